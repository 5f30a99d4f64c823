//! The steps of a transaction.

use super::Leg;
use crate::money::asset::{Asset, Money};
use crate::money::verb::{SOURCES_LEVEL, Verb, WALLET_LEVEL};
use crate::names::{Account, RequestId};

/// Maximum number of sources of a draw or a hold. The minimum is 1.
pub const SOURCES_MAX: usize = 8;

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// As [`Operation::Transfer`](super::Operation::Transfer).
    Transfer(Leg),
    /// Reserves what a draw would take. With one source, as [`Operation::Pending`](super::Operation::Pending).
    Hold {
        /// The hold's own id. It is taken like a request id, and only if the transaction commits. A hold on several
        /// accounts has no single verb, so as the only step it may have the id of its transaction.
        id: RequestId,
        /// As in [`Step::Draw`].
        from: Vec<Account>,
        /// The payee.
        to: Account,
        /// The amount to reserve.
        amount: Money,
        /// Free text.
        memo: String,
        /// 1 to [`TIMEOUT_MS_MAX`](crate::TIMEOUT_MS_MAX).
        timeout_ms: u64,
        /// Only another author may post it.
        four_eyes: bool,
    },
    /// As [`Operation::Post`](super::Operation::Post).
    Post {
        /// The id of the hold.
        hold: RequestId,
        /// `None` for all that is held.
        amount: Option<Money>,
        /// Free text.
        memo: String,
    },
    /// As [`Operation::Void`](super::Operation::Void).
    Void {
        /// The id of the hold.
        hold: RequestId,
    },
    /// Refunds a payment, or one step or leg of it.
    Refund {
        /// The id of the payment, or of a hold that was posted.
        request: RequestId,
        /// The step or leg, from 0. `None`: all that moved money, the last one first.
        step: Option<u8>,
        /// `None`: whatever has not been refunded yet.
        amount: Option<Money>,
        /// Free text. Without one, the original's is shown.
        memo: String,
        /// As [`Step::ForcedTransfer`].
        force: bool,
    },
    /// A transfer that may overdraw its payer, even a frozen one.
    ForcedTransfer(Leg),
    /// Pays from several accounts, emptying each before it turns to the next.
    Draw {
        /// 1 to [`SOURCES_MAX`] different accounts. Only the last may use its overdraft or be `world`.
        from: Vec<Account>,
        /// The payee.
        to: Account,
        /// `None` sweeps what is available, without any overdraft or `world`.
        amount: Option<Money>,
        /// Free text.
        memo: String,
    },
    /// Captures a part of a hold, and keeps the rest held.
    PartialPost {
        /// The id of the hold.
        hold: RequestId,
        /// If it is all that is held, the hold ends.
        amount: Money,
        /// Free text.
        memo: String,
    },
    /// Changes an open hold's amount, its deadline or both.
    Adjust {
        /// The id of the hold.
        hold: RequestId,
        /// The amount to hold from now on, apart from what was captured.
        amount: Option<Money>,
        /// 1 to [`TIMEOUT_MS_MAX`](crate::TIMEOUT_MS_MAX), from the time of this step's block.
        timeout_ms: Option<u64>,
    },
    /// As [`Operation::Open`](super::Operation::Open).
    Open {
        /// The account.
        account: Account,
        /// The account's asset.
        asset: Asset,
        /// Up to [`OVERDRAFT_UNLIMITED`](crate::OVERDRAFT_UNLIMITED).
        overdraft: u64,
    },
}

impl Step {
    /// A hold on one account.
    pub fn hold(id: RequestId, Leg { from, to, amount, memo }: Leg, timeout_ms: u64, four_eyes: bool) -> Self {
        Self::Hold { id, from: vec![from], to, amount, memo, timeout_ms, four_eyes }
    }

    /// Its name in JSON.
    pub fn op(&self) -> &'static str {
        match self {
            Self::Transfer(_) | Self::ForcedTransfer(_) => "transfer",
            Self::Hold { .. } => "hold",
            Self::Post { .. } | Self::PartialPost { .. } => "post",
            Self::Void { .. } => "void",
            Self::Refund { .. } => "reverse",
            Self::Draw { .. } => "draw",
            Self::Adjust { .. } => "adjust",
            Self::Open { .. } => "open",
        }
    }

    /// Its memo; empty for the steps that have none.
    pub fn memo(&self) -> &str {
        match self {
            Self::Transfer(Leg { memo, .. })
            | Self::ForcedTransfer(Leg { memo, .. })
            | Self::Hold { memo, .. }
            | Self::Post { memo, .. }
            | Self::PartialPost { memo, .. }
            | Self::Draw { memo, .. }
            | Self::Refund { memo, .. } => memo,
            Self::Void { .. } | Self::Adjust { .. } | Self::Open { .. } => "",
        }
    }

    /// Payer, payee and amount, if the step states all three.
    pub fn terms(&self) -> Option<(&Account, &Account, Money)> {
        match self {
            Self::Transfer(leg) | Self::ForcedTransfer(leg) => Some((&leg.from, &leg.to, leg.amount)),
            Self::Hold { from, to, amount, .. } if from.len() == 1 => Some((&from[0], to, *amount)),
            _ => None,
        }
    }

    /// Whether it ignores its payer's funds and freeze.
    pub fn is_forced(&self) -> bool {
        matches!(self, Self::ForcedTransfer(_) | Self::Refund { force: true, .. })
    }

    /// Whether it moves an amount that it leaves to the state. An [`AmountLimit`](super::AmountLimit) bounds those.
    pub fn is_open_ended(&self) -> bool {
        matches!(
            self,
            Self::Post { amount: None, .. } | Self::Refund { amount: None, .. } | Self::Draw { amount: None, .. }
        )
    }

    /// The lowest feature level at which a chain may contain it.
    pub fn level(&self) -> u32 {
        match self {
            Self::Hold { from, .. } if from.len() > 1 => SOURCES_LEVEL,
            Self::Transfer(_)
            | Self::Hold { .. }
            | Self::Post { .. }
            | Self::Void { .. }
            | Self::Refund { force: false, .. } => Verb::Transaction.level(),
            Self::Refund { force: true, .. }
            | Self::ForcedTransfer(_)
            | Self::Draw { .. }
            | Self::PartialPost { .. }
            | Self::Adjust { .. }
            | Self::Open { .. } => WALLET_LEVEL,
        }
    }
}
