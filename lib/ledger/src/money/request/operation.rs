//! The operations that a request can carry.

use super::{DIGEST_DOMAIN, Metadata, Request, Step, Transaction};
use crate::chain::members::MemberChange;
use crate::day::Day;
use crate::hash::Hash;
use crate::money::asset::{Asset, Money};
use crate::money::totals::Attestation;
use crate::money::verb::{HAS_METADATA, Privilege, Verb};
use crate::names::{Account, RequestId};

/// One leg of a linked transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leg {
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount.
    pub amount: Money,
    /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
    pub memo: String,
}

/// The action of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Opens an account with a zero balance, or reopens a closed one.
    Open {
        /// The account.
        account: Account,
        /// The account's asset, which never changes.
        asset: Asset,
        /// The overdraft limit, up to [`OVERDRAFT_UNLIMITED`](crate::OVERDRAFT_UNLIMITED).
        overdraft: u64,
    },
    /// Moves money between two accounts.
    Transfer {
        /// The payer.
        from: Account,
        /// The payee.
        to: Account,
        /// The amount.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// A deposit: from `world` to the account.
    Credit {
        /// The payee.
        account: Account,
        /// The amount.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// A withdrawal: from the account to `world`.
    Debit {
        /// The payer.
        account: Account,
        /// The amount.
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
    /// Executes several transfers atomically and in order; each sees the effects of the previous ones.
    Linked {
        /// [`LEGS_MIN`](crate::LEGS_MIN) to [`LEGS_MAX`](crate::LEGS_MAX).
        legs: Vec<Leg>,
    },
    /// Creates a hold (pending transfer) under this request's id, to be posted or voided later.
    Pending {
        /// The payer.
        from: Account,
        /// The payee.
        to: Account,
        /// The amount to reserve, which is the most that can be posted.
        amount: Money,
        /// 1 to [`TIMEOUT_MS_MAX`](crate::TIMEOUT_MS_MAX), measured from the timestamp of the containing block.
        timeout_ms: u64,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
        /// Only another author may post it.
        four_eyes: bool,
    },
    /// Posts a hold and releases any remainder.
    Post {
        /// The id of the hold.
        pending: RequestId,
        /// The amount to post; `None` for the whole hold.
        amount: Option<Money>,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// Voids a hold, releasing its funds.
    Void {
        /// The id of the hold.
        pending: RequestId,
    },
    /// Changes the cluster membership.
    Member(MemberChange),
    /// Changes an account's overdraft limit. An existing negative balance is unaffected.
    Overdraft {
        /// The account.
        account: Account,
        /// The account's asset.
        asset: Asset,
        /// Up to [`OVERDRAFT_UNLIMITED`](crate::OVERDRAFT_UNLIMITED).
        overdraft: u64,
    },
    /// Closes an account with a zero balance and no open holds.
    Close {
        /// The account.
        account: Account,
    },
    /// Adds an asset to a ledger that already has assets.
    Asset(Asset),
    /// Refunds a payment. Refunds cannot exceed the original amount in total.
    Reverse {
        /// The original payment, as recorded in the chain.
        original: Box<Original>,
        /// The amount; `None` for linked transfers, which are refunded in full.
        amount: Option<Money>,
        /// Free text of at most [`MEMO_BYTES_MAX`](crate::MEMO_BYTES_MAX) bytes.
        memo: String,
    },
    /// Executes steps in order, atomically.
    Transaction(Box<Transaction>),
    /// Stops money from leaving an account: by transfer, hold, post or refund. Money can still come in.
    Freeze {
        /// The account.
        account: Account,
    },
    /// Lifts a freeze.
    Unfreeze {
        /// The account.
        account: Account,
    },
    /// Refuses every later payment with a value date on or before a past day.
    ClosePeriod {
        /// The last closed day.
        through: Day,
    },
    /// Accepts value dates from a past day on again.
    ReopenPeriod {
        /// The first open day.
        from: Day,
    },
    /// Records the sums of the balances under a prefix. A block has at most one.
    Attest(Box<Attestation>),
    /// Merges the request's metadata into an account's. An empty value removes its key.
    Annotate {
        /// The account, which may be closed.
        account: Account,
    },
}

/// The payment being refunded. The ledger checks it against the digest stored for its id, so no block has to be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Original {
    /// Its request id. For a posted hold, the id of the request that created the hold.
    pub id: RequestId,
    /// Its value date, if it was given one.
    pub date: Option<Day>,
    /// Its metadata.
    pub metadata: Metadata,
    /// A transfer, credit, debit, hold or linked transfer. A transaction can also refund a post or a transaction.
    pub operation: Operation,
}

impl Original {
    /// A recorded request as the original of a refund.
    pub fn of(request: &Request) -> Self {
        let operation = match request.transaction() {
            Some(transaction) => {
                Operation::Transaction(Box::new(Transaction::new(transaction.steps.clone(), Vec::new())))
            }
            None => request.operation.clone(),
        };
        Self { id: request.id.clone(), date: request.date, metadata: request.metadata.clone(), operation }
    }

    pub(crate) fn digest(&self) -> Hash {
        self.operation.digest(self.date, &self.metadata)
    }
}

impl Operation {
    /// Payer, payee and amount of an operation that moves or reserves money in a single transfer.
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

    /// The memo of an operation for which [`Operation::payment`] is `Some`.
    pub(crate) fn memo(&self) -> &str {
        match self {
            Self::Transfer { memo, .. }
            | Self::Pending { memo, .. }
            | Self::Credit { memo, .. }
            | Self::Debit { memo, .. } => memo,
            _ => "",
        }
    }

    /// The hold that a post or void finishes. For a transaction, that of its first such step.
    pub fn ended_hold(&self) -> Option<&RequestId> {
        match self {
            Self::Post { pending, .. } | Self::Void { pending } => Some(pending),
            Self::Transaction(transaction) => transaction.ended_holds().next(),
            _ => None,
        }
    }

    /// Whether it moves money immediately, and therefore has a value date.
    pub fn moves_money(&self) -> bool {
        match self.kind() {
            Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Post | Verb::Reverse => true,
            Verb::Transaction => {
                matches!(self, Self::Transaction(all) if all.steps.iter().any(Step::moves_money))
            }
            Verb::Open
            | Verb::Put
            | Verb::Pending
            | Verb::Void
            | Verb::Member
            | Verb::Overdraft
            | Verb::Close
            | Verb::Asset
            | Verb::Freeze
            | Verb::Unfreeze
            | Verb::ClosePeriod
            | Verb::ReopenPeriod
            | Verb::Attest
            | Verb::Annotate => false,
        }
    }

    /// Whether one of its steps is forced.
    pub fn is_forced(&self) -> bool {
        matches!(self, Self::Transaction(transaction) if transaction.steps.iter().any(Step::is_forced))
    }

    /// The privilege that it requires on a node's socket.
    pub fn privilege(&self) -> Privilege {
        match self {
            Self::Put { key, .. } if crate::is_setting(key) => Privilege::Admin,
            _ if self.is_forced() => Privilege::Gateway,
            _ => self.kind().privilege(),
        }
    }

    /// The lowest feature level that has its verb and its steps, including those of the payments that it quotes.
    pub(super) fn level(&self) -> u32 {
        let Self::Transaction(transaction) = self else { return self.kind().level() };
        let quoted = transaction.originals.iter().map(|original| original.operation.level());
        transaction.steps.iter().map(Step::level).chain(quoted).fold(self.kind().level(), u32::max)
    }

    /// The verb, as `bankctl` spells it.
    pub fn verb(&self) -> &'static str {
        self.kind().name()
    }

    /// Its entry in the verb table.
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
            Self::Transaction(_) => Verb::Transaction,
            Self::Freeze { .. } => Verb::Freeze,
            Self::Unfreeze { .. } => Verb::Unfreeze,
            Self::ClosePeriod { .. } => Verb::ClosePeriod,
            Self::ReopenPeriod { .. } => Verb::ReopenPeriod,
            Self::Attest(_) => Verb::Attest,
            Self::Annotate { .. } => Verb::Annotate,
        }
    }

    pub(super) fn first_byte(&self, metadata: &Metadata) -> u8 {
        self.kind().byte() | if metadata.is_empty() { 0 } else { HAS_METADATA }
    }

    /// Encodes what an id is bound to: verb, value date, metadata and arguments.
    #[inline]
    pub(super) fn put_content(&self, date: Option<Day>, metadata: &Metadata, out: &mut Vec<u8>) {
        out.push(self.first_byte(metadata));
        Day::put(date, out);
        metadata.encode_into(out);
        self.put_arguments(out);
    }

    /// The digest of that encoding.
    pub(crate) fn digest(&self, date: Option<Day>, metadata: &Metadata) -> Hash {
        let mut content = Vec::new();
        self.put_content(date, metadata, &mut content);
        Hash::of(&[DIGEST_DOMAIN, &content])
    }
}
