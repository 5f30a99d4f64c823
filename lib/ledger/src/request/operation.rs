//! The operations that a request can carry.

use super::DIGEST_DOMAIN;
use crate::asset::{Asset, Money};
use crate::day::Day;
use crate::hash::Hash;
use crate::members::MemberChange;
use crate::names::{Account, RequestId};
use crate::verb::Verb;

/// One transfer of several that are done together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leg {
    /// Who pays.
    pub from: Account,
    /// Who is paid.
    pub to: Account,
    /// How much.
    pub amount: Money,
    /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
    pub memo: String,
}

/// What a request does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Opens an account with balance 0, or one again that was closed.
    Open {
        /// The account.
        account: Account,
        /// What it counts, for ever.
        asset: Asset,
        /// How far below 0 payments may take it, up to [`OVERDRAFT_UNLIMITED`](crate::OVERDRAFT_UNLIMITED).
        overdraft: u64,
    },
    /// Moves money between two accounts.
    Transfer {
        /// Who pays.
        from: Account,
        /// Who is paid.
        to: Account,
        /// How much.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// Cash in: from `world` to the account.
    Credit {
        /// Who is paid.
        account: Account,
        /// How much.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// Cash out: from the account to `world`.
    Debit {
        /// Who pays.
        account: Account,
        /// How much.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// Sets a key of the key-value store.
    Put {
        /// 1 to [`KEY_BYTES_MAX`](crate::KEY_BYTES_MAX) bytes.
        key: Vec<u8>,
        /// At most [`VALUE_BYTES_MAX`](crate::VALUE_BYTES_MAX) bytes.
        value: Vec<u8>,
    },
    /// Several transfers, each on what those before it left: all of them, or none.
    Linked {
        /// [`LEGS_MIN`](crate::LEGS_MIN) to [`LEGS_MAX`](crate::LEGS_MAX).
        legs: Vec<Leg>,
    },
    /// Reserves money for a transfer that is posted or voided later, under this request's id.
    Pending {
        /// Who will pay.
        from: Account,
        /// Who will be paid.
        to: Account,
        /// At most how much.
        amount: Money,
        /// 1 to [`TIMEOUT_MS_MAX`](crate::TIMEOUT_MS_MAX), counted from the time of the block that the request is in.
        timeout_ms: u64,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
        /// Only another author may post it.
        four_eyes: bool,
    },
    /// Moves the money of a pending transfer; what is left of it is free again.
    Post {
        /// The id of the pending transfer.
        pending: RequestId,
        /// How much; `None`: all of it.
        amount: Option<Money>,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// Frees the money of a pending transfer.
    Void {
        /// The id of the pending transfer.
        pending: RequestId,
    },
    /// Changes who is in the bank.
    Member(MemberChange),
    /// Changes how far below 0 payments may take an account. What is used already stays used.
    Overdraft {
        /// The account.
        account: Account,
        /// What it counts.
        asset: Asset,
        /// Up to [`OVERDRAFT_UNLIMITED`](crate::OVERDRAFT_UNLIMITED).
        overdraft: u64,
    },
    /// Closes an account that has nothing and owes nothing.
    Close {
        /// The account.
        account: Account,
    },
    /// Adds an asset to a bank that has some.
    Asset(Asset),
    /// Moves money back along a payment: not more in all than went.
    Reverse {
        /// The payment, as the chain has it.
        original: Box<Original>,
        /// How much; `None` for linked transfers, which are reversed as a whole.
        amount: Option<Money>,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
}

/// A payment that is reversed. The bank compares it with what it knows of the id, so no block has to be read again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Original {
    /// Its id. That of a posted pending transfer is the one that it was reserved under.
    pub id: RequestId,
    /// Its value date, if it was given one.
    pub date: Option<Day>,
    /// A transfer, a credit, a debit, a pending or a linked one.
    pub operation: Operation,
}

impl Operation {
    /// Who pays whom, in a request that moves or reserves the money of one transfer.
    pub(crate) fn payment(&self) -> Option<(Account, Account, Money)> {
        match self {
            Self::Transfer { from, to, amount, .. } | Self::Pending { from, to, amount, .. } => {
                Some((from.clone(), to.clone(), *amount))
            }
            Self::Credit { account, amount, .. } => Some((Account::world(amount.asset), account.clone(), *amount)),
            Self::Debit { account, amount, .. } => Some((account.clone(), Account::world(amount.asset), *amount)),
            _ => None,
        }
    }

    /// What such a request says about it.
    pub(crate) fn memo(&self) -> &str {
        match self {
            Self::Transfer { memo, .. }
            | Self::Pending { memo, .. }
            | Self::Credit { memo, .. }
            | Self::Debit { memo, .. } => memo,
            _ => "",
        }
    }

    /// It moves money at once, and so has a value date.
    pub fn moves_money(&self) -> bool {
        match self.kind() {
            Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Post | Verb::Reverse => true,
            Verb::Open
            | Verb::Put
            | Verb::Pending
            | Verb::Void
            | Verb::Member
            | Verb::Overdraft
            | Verb::Close
            | Verb::Asset => false,
        }
    }

    /// The verb, as `bankctl` spells it.
    pub fn verb(&self) -> &'static str {
        self.kind().name()
    }

    /// Its row in the table of verbs.
    pub fn kind(&self) -> Verb {
        match self {
            Self::Open { .. } => Verb::Open,
            Self::Transfer { .. } => Verb::Transfer,
            Self::Credit { .. } => Verb::Credit,
            Self::Debit { .. } => Verb::Debit,
            Self::Put { .. } => Verb::Put,
            Self::Linked { .. } => Verb::Linked,
            Self::Pending { .. } => Verb::Pending,
            Self::Post { .. } => Verb::Post,
            Self::Void { .. } => Verb::Void,
            Self::Member(_) => Verb::Member,
            Self::Overdraft { .. } => Verb::Overdraft,
            Self::Close { .. } => Verb::Close,
            Self::Asset(_) => Verb::Asset,
            Self::Reverse { .. } => Verb::Reverse,
        }
    }

    /// What an id stands for: verb, value date and arguments.
    pub(super) fn put_asked(&self, date: Option<Day>, out: &mut Vec<u8>) {
        out.push(self.kind().byte());
        Day::put(date, out);
        self.put_arguments(out);
    }

    /// The digest of that.
    pub(crate) fn digest(&self, date: Option<Day>) -> Hash {
        let mut asked = Vec::new();
        self.put_asked(date, &mut asked);
        Hash::of(&[DIGEST_DOMAIN, &asked])
    }
}
