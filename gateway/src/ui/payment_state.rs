//! The states that the console tells apart.

use raftbank_client::ledger::{Pending, PendingStatus};

/// What has become of a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Completed,
    Pending,
    AwaitingApproval,
    PartlyCaptured,
    Captured,
    Voided,
    Expired,
    PartlyRefunded,
    Refunded,
    FutureDated,
    Declined,
}

/// A state as pages show it.
#[derive(Debug, PartialEq, Eq)]
pub struct PaymentState {
    pub kind: State,
    pub name: &'static str,
    /// See [`badge`](super::layout::badge).
    pub tone: &'static str,
    /// A sentence, for a state that is not that of a hold.
    pub detail: String,
}

impl State {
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

    pub fn name(self) -> &'static str {
        self.name_and_tone().0
    }

    /// Its name in URLs and CSV files, such as `partly_refunded`.
    pub fn code(self) -> String {
        self.name().to_lowercase().replace([' ', '-'], "_")
    }

    pub fn because(self, detail: String) -> PaymentState {
        let (name, tone) = self.name_and_tone();
        PaymentState { kind: self, name, tone, detail }
    }

    fn name_and_tone(self) -> (&'static str, &'static str) {
        match self {
            Self::Completed => ("Completed", "good"),
            Self::Pending => ("Pending", "open"),
            Self::AwaitingApproval => ("Awaiting approval", "open"),
            Self::PartlyCaptured => ("Partly captured", "open"),
            Self::Captured => ("Captured", "good"),
            Self::Voided => ("Voided", "plain"),
            Self::Expired => ("Expired", "plain"),
            Self::PartlyRefunded => ("Partly refunded", "plain"),
            Self::Refunded => ("Refunded", "plain"),
            Self::FutureDated => ("Future-dated", "open"),
            Self::Declined => ("Declined", "bad"),
        }
    }
}

impl PaymentState {
    /// See [`State::of_hold`].
    pub fn of_hold(hold: &Pending) -> Self {
        State::of_hold(hold).because(String::new())
    }
}
