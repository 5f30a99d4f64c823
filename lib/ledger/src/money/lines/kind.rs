//! The kinds of step, and what a request says about its steps before it is executed.

use serde::{Deserialize, Serialize};

use crate::counts;
use crate::money::holds::PendingStatus;
use crate::money::request::{Operation, Step};
use crate::names::{Account, RequestId};

/// What a step does, whether it is a single verb or part of a transaction. Reports send its number and the
/// movement tree hashes it, so a new kind goes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LineKind {
    /// Moves money between two accounts.
    Transfer,
    /// Moves money from `world`.
    Deposit,
    /// Moves money to `world`.
    Withdrawal,
    /// Reserves money.
    Hold,
    /// Moves reserved money.
    Capture,
    /// Releases reserved money.
    Void,
    /// Moves money back along a payment.
    Refund,
    /// Moves money from one of several sources.
    Draw,
    /// Moves reserved money, and keeps the rest reserved.
    PartialCapture,
    /// Changes a hold. The amount is what it now reserves.
    Adjust,
    /// Opens an account. Such a step has no line.
    Open,
}

impl LineKind {
    /// Every kind, in the order of their numbers.
    pub const ALL: [Self; 11] = [
        Self::Transfer,
        Self::Deposit,
        Self::Withdrawal,
        Self::Hold,
        Self::Capture,
        Self::Void,
        Self::Refund,
        Self::Draw,
        Self::PartialCapture,
        Self::Adjust,
        Self::Open,
    ];

    /// Its name for people, capitalized.
    pub fn label(self) -> &'static str {
        match self {
            Self::Transfer => "Transfer",
            Self::Deposit => "Deposit",
            Self::Withdrawal => "Withdrawal",
            Self::Hold => "Hold",
            Self::Capture => "Capture",
            Self::Void => "Void",
            Self::Refund => "Refund",
            Self::Draw => "Draw",
            Self::PartialCapture => "Partial capture",
            Self::Adjust => "Hold adjustment",
            Self::Open => "Account opened",
        }
    }

    /// What it did to its amount, as in "released 5.00".
    pub fn participle(self) -> &'static str {
        match self {
            Self::Transfer | Self::Deposit | Self::Withdrawal | Self::Draw => "moved",
            Self::Hold | Self::Adjust => "reserved",
            Self::Capture | Self::PartialCapture => "posted",
            Self::Void => "released",
            Self::Refund => "refunded",
            Self::Open => "opened",
        }
    }

    /// Whether it changes balances if it commits.
    #[inline]
    pub fn moves_money(self) -> bool {
        !matches!(self, Self::Hold | Self::Void | Self::Adjust | Self::Open)
    }

    /// Whether it moves reserved money.
    pub fn captures(self) -> bool {
        matches!(self, Self::Capture | Self::PartialCapture)
    }

    /// The status in which it leaves the hold that it places, changes or ends.
    pub fn hold_status(self) -> Option<PendingStatus> {
        match self {
            Self::Hold | Self::PartialCapture | Self::Adjust => Some(PendingStatus::Pending),
            Self::Capture => Some(PendingStatus::Posted),
            Self::Void => Some(PendingStatus::Voided),
            Self::Transfer | Self::Deposit | Self::Withdrawal | Self::Refund | Self::Draw | Self::Open => None,
        }
    }

    /// Whether it voids a hold or captures it for the last time.
    pub fn ends_hold(self) -> bool {
        self.hold_status().is_some_and(|status| status != PendingStatus::Pending)
    }
}

/// A step without its amounts. Unlike a line, it exists whatever the outcome and needs no lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepSummary<'a> {
    /// The kind of step.
    pub kind: LineKind,
    /// The hold that it uses, the payment that it refunds, or the hold that a step of a transaction places.
    pub related: Option<&'a RequestId>,
}

impl Step {
    /// Its kind and the id that it names.
    pub fn summary(&self) -> StepSummary<'_> {
        counts::visit(1);
        let (kind, related) = match self {
            Self::Transfer(_) | Self::ForcedTransfer(_) => (LineKind::Transfer, None),
            Self::Draw { .. } => (LineKind::Draw, None),
            Self::Open { .. } => (LineKind::Open, None),
            Self::PartialPost { hold, .. } => (LineKind::PartialCapture, Some(hold)),
            Self::Adjust { hold, .. } => (LineKind::Adjust, Some(hold)),
            Self::Hold { id, .. } => (LineKind::Hold, Some(id)),
            Self::Post { hold, .. } => (LineKind::Capture, Some(hold)),
            Self::Void { hold } => (LineKind::Void, Some(hold)),
            Self::Refund { request, .. } => (LineKind::Refund, Some(request)),
        };
        StepSummary { kind, related }
    }
}

impl Operation {
    /// Its steps, numbered as in [`EntryLine::step`](super::EntryLine::step). None if it is not about money.
    pub fn steps(&self) -> impl Iterator<Item = StepSummary<'_>> {
        let (legs, steps) = match self {
            Self::Linked { legs } => (&legs[..], &[][..]),
            Self::Transaction(transaction) => (&[][..], &transaction.steps[..]),
            _ => (&[][..], &[][..]),
        };
        let legs = legs.iter().map(|_| StepSummary { kind: LineKind::Transfer, related: None });
        self.single_step().into_iter().chain(legs).chain(steps.iter().map(Step::summary))
    }

    /// Whether its steps are numbered: it is a transaction or a linked transfer.
    pub fn has_steps(&self) -> bool {
        matches!(self, Self::Linked { .. } | Self::Transaction(_))
    }

    /// The only step of a single verb that is about money.
    pub fn single_step(&self) -> Option<StepSummary<'_>> {
        let (kind, related) = match self {
            Self::Transfer { .. } => (LineKind::Transfer, None),
            Self::Credit { .. } => (LineKind::Deposit, None),
            Self::Debit { .. } => (LineKind::Withdrawal, None),
            Self::Pending { .. } => (LineKind::Hold, None),
            Self::Post { pending, .. } => (LineKind::Capture, Some(pending)),
            Self::Void { pending } => (LineKind::Void, Some(pending)),
            Self::Reverse { original, .. } => (LineKind::Refund, Some(&original.id)),
            _ => return None,
        };
        Some(StepSummary { kind, related })
    }

    /// The payments that it refunds, and the holds behind the captures among them. Ids may repeat.
    #[inline]
    pub fn refunded_ids(&self) -> Vec<&RequestId> {
        match self {
            Self::Reverse { original, .. } => vec![&original.id],
            Self::Transaction(transaction) => transaction.refunded_ids(),
            _ => Vec::new(),
        }
    }

    /// The hold of a capture that is a single verb, whose entry records neither the accounts nor what was held.
    pub fn single_capture(&self) -> Option<&RequestId> {
        if let Self::Post { pending, .. } = self { Some(pending) } else { None }
    }

    /// The kind of [`Operation::single_step`].
    pub fn single_kind(&self) -> Option<LineKind> {
        self.single_step().map(|step| step.kind)
    }

    /// The hold of a single post or void, without which it has no line.
    #[inline]
    pub fn ended_hold_of_single_verb(&self) -> Option<&RequestId> {
        if let Self::Post { pending, .. } | Self::Void { pending } = self { Some(pending) } else { None }
    }

    /// The accounts to whose history it belongs even without a line: [`Operation::managed_account`], those that its
    /// steps open, and those of its draws that moved nothing. Accounts may repeat.
    pub fn managed_accounts(&self) -> impl Iterator<Item = &Account> {
        let transaction = if let Self::Transaction(transaction) = self { Some(transaction) } else { None };
        let of_steps = transaction.into_iter().flat_map(|transaction| {
            transaction.steps.iter().enumerate().flat_map(move |(number, step)| {
                let (many, one) = match step {
                    Step::Open { account, .. } => (&[][..], Some(account)),
                    Step::Draw { from, to, .. } if transaction.effects_of(number).is_empty() => (&from[..], Some(to)),
                    _ => (&[][..], None),
                };
                many.iter().chain(one)
            })
        });
        self.managed_account().into_iter().chain(of_steps)
    }

    /// The account that a single verb opens, closes, freezes, unfreezes, annotates or gives an overdraft limit.
    #[inline]
    pub fn managed_account(&self) -> Option<&Account> {
        match self {
            Self::Open { account, .. }
            | Self::Overdraft { account, .. }
            | Self::Close { account }
            | Self::Freeze { account }
            | Self::Annotate { account }
            | Self::Unfreeze { account } => Some(account),
            _ => None,
        }
    }
}
