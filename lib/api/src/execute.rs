//! The one read before a write, and the reply that leaves nothing to read after it.

use serde::{Deserialize, Serialize};

use crate::{BalanceAfter, HeldRow, RefusalCause, Written};

/// What the steps of a write refer to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FactsQuery {
    /// The accounts whose assets are wanted.
    pub accounts: Vec<String>,
    /// The holds that are captured, adjusted or voided. For an id that is no hold's, its entry is returned instead.
    pub holds: Vec<String>,
    /// The payments that are refunded, each with its step or leg. Their entries, holds, captures and refund totals are
    /// returned.
    pub payments: Vec<(String, Option<u8>)>,
    /// Further ids whose entries are wanted.
    pub entries: Vec<String>,
}

impl FactsQuery {
    /// The most `accounts` in one query.
    pub const ACCOUNTS_MAX: usize = 10_000;
    /// The most `entries` in one query.
    pub const ENTRIES_MAX: usize = 256;
}

/// The response to a [`FactsQuery`]. It omits what does not exist.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FactsReply {
    /// The height that the node has applied.
    pub height: u64,
    /// The chain's feature level.
    pub level: u32,
    /// The ledger's assets, canonically encoded.
    #[serde(with = "serde_bytes")]
    pub assets: Vec<u8>,
    /// Accounts with the codes of their assets.
    pub accounts: Vec<(String, String)>,
    /// Holds in any status.
    pub holds: Vec<HeldRow>,
    /// Ids with their block's time and their canonically encoded entry. Under the id of a transaction's hold, the
    /// transaction has only that step.
    pub entries: Vec<(String, u64, serde_bytes::ByteBuf)>,
    /// Ids with their canonically encoded refund totals.
    pub refunded: Vec<(String, Vec<u8>)>,
}

/// All that the caller of a write or a dry run is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecutedReply {
    /// The outcome.
    pub written: Written,
    /// The accounts involved, sorted by name, as of that block. For a request that was already in the chain, their
    /// current state. Empty if the request was refused.
    pub balances: Vec<BalanceAfter>,
    /// The canonically encoded entry. Empty for a committed write that states all of its accounts and amounts.
    #[serde(with = "serde_bytes")]
    pub entry: Vec<u8>,
    /// The hold of a single capture or void, and the holds whose captures it refunds.
    pub holds: Vec<HeldRow>,
    /// The cause of a refusal.
    pub cause: RefusalCause,
    /// A remark for people on a refusal, from the node's current state.
    pub detail: Option<String>,
    /// Remarks for people on a write that commits.
    pub warnings: Vec<String>,
    /// The state machine no longer has the entry at hand, so the daemon must read it from the index before it responds.
    pub is_partial: bool,
}

impl ExecutedReply {
    /// A reply that has only the outcome and the balances so far.
    pub fn partial(written: Written, balances: Vec<BalanceAfter>) -> Box<Self> {
        let (entry, holds, cause, detail, warnings) = Default::default();
        Box::new(Self { written, balances, entry, holds, cause, detail, warnings, is_partial: true })
    }
}
