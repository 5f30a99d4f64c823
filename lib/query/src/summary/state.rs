//! The states of a payment.

use raftbank_api::{TagClause, Tags};
use raftbank_ledger::{LineKind, Pending, PendingStatus};

/// What has become of a payment. [`Summary::of`](super::Summary::of) decides it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It has committed, and none of the other states applies.
    Completed,
    /// A hold that is open.
    Pending,
    /// An open hold that a second person must capture.
    AwaitingApproval,
    /// An open hold, if it has a capture or another hold of its transaction does.
    PartlyCaptured,
    /// A capture, or a hold that has ended after one.
    Captured,
    /// A void, or a hold that was voided without a capture.
    Voided,
    /// A hold that has expired without a capture.
    Expired,
    /// Some of it was refunded, if only a fee, but its payers did not get everything back.
    PartlyRefunded,
    /// Its payers got everything back.
    Refunded,
    /// Its money has moved, but its value date has not come.
    FutureDated,
    /// The ledger refused it.
    Declined,
}

impl State {
    /// All of them.
    pub const ALL: [Self; 11] = [
        Self::Completed,
        Self::Pending,
        Self::AwaitingApproval,
        Self::PartlyCaptured,
        Self::Captured,
        Self::Voided,
        Self::Expired,
        Self::PartlyRefunded,
        Self::Refunded,
        Self::FutureDated,
        Self::Declined,
    ];

    /// The state of a hold, whatever was refunded. One that moved money counts as captured, however it ended.
    pub fn of_hold(hold: &Pending) -> Self {
        match hold.status {
            PendingStatus::Pending if hold.not_by.is_some() => Self::AwaitingApproval,
            PendingStatus::Pending if hold.posted > 0 => Self::PartlyCaptured,
            PendingStatus::Pending => Self::Pending,
            PendingStatus::Voided if hold.posted == 0 => Self::Voided,
            PendingStatus::Expired if hold.posted == 0 => Self::Expired,
            PendingStatus::Posted | PendingStatus::Voided | PendingStatus::Expired => Self::Captured,
        }
    }

    /// Its name for people.
    pub fn name(self) -> &'static str {
        match self {
            Self::Completed => "Completed",
            Self::Pending => "Pending",
            Self::AwaitingApproval => "Awaiting approval",
            Self::PartlyCaptured => "Partly captured",
            Self::Captured => "Captured",
            Self::Voided => "Voided",
            Self::Expired => "Expired",
            Self::PartlyRefunded => "Partly refunded",
            Self::Refunded => "Refunded",
            Self::FutureDated => "Future-dated",
            Self::Declined => "Declined",
        }
    }

    /// Its name in JSON, URLs and CSV files, such as `partly_refunded`.
    pub fn code(self) -> String {
        self.name().to_lowercase().replace([' ', '-'], "_")
    }

    /// Conditions on the index's tags, of which every request in this state meets one. They only let a search skip
    /// requests, and decide no state. `is_exact`: the reader sees the whole request, and its tags are not ambiguous.
    pub fn candidates(self, is_exact: bool, has_zone: bool) -> Vec<TagClause> {
        let exactly = |tags: Tags| tags.when(is_exact);
        let [hold, capture, void] =
            [LineKind::Hold, LineKind::Capture, LineKind::Void].map(|kind| main_step(kind, is_exact));
        // These take precedence over all other states.
        let undone = Tags::REFUSED | exactly(Tags::REFUNDED);
        let closed = undone | Tags::HOLDS_ENDED;
        match self {
            Self::Declined => vec![TagClause::requiring(Tags::REFUSED)],
            Self::Refunded => vec![TagClause::requiring(Tags::REFUNDED | exactly(Tags::REFUNDED_IN_FULL))],
            Self::PartlyRefunded => vec![Tags::REFUNDED.without(exactly(Tags::REFUNDED_IN_FULL))],
            // The tag goes by the block's day in UTC, which in the west is already tomorrow.
            Self::FutureDated => vec![Tags::DATED_AHEAD.when(!has_zone).without(undone)],
            Self::Pending => vec![hold.without(closed | exactly(Tags::FOUR_EYES | Tags::HOLD_CAPTURED))],
            Self::AwaitingApproval => vec![Tags::FOUR_EYES.without(closed)],
            Self::PartlyCaptured => vec![Tags::HOLD_CAPTURED.without(closed | exactly(Tags::FOUR_EYES))],
            Self::Captured => {
                vec![capture.without(undone), (Tags::HOLD_CAPTURED | exactly(Tags::HOLDS_ENDED)).without(undone)]
            }
            Self::Voided => vec![void.without(undone), Tags::HOLD_VOIDED.without(undone)],
            Self::Expired => vec![Tags::HOLD_EXPIRED.without(undone)],
            Self::Completed => vec![TagClause::forbidding(undone | exactly(hold | capture | void))],
        }
    }
}

/// The tag of a request whose main step may be of this kind. Unless `is_exact`, any of its steps may be the main one.
pub fn main_step(kind: LineKind, is_exact: bool) -> Tags {
    if is_exact { Tags::main(kind as u8) } else { Tags::step(kind as u8) }
}
