//! Reads of the ledger, and how recent their answers must be.

use serde::{Deserialize, Serialize};

use super::{Command, NodeRequest};
use crate::{AccountQuery, FactsQuery, HistoryQuery, PaymentQuery, ReportQuery, TaggedSearch, TurnoverQuery, When};

/// Which writes the answer to a read includes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consistency {
    /// Every write that was acknowledged before the read was sent. The node gets a read index from the leader, and
    /// answers once it has applied that block.
    #[default]
    Linearizable,
    /// At least the blocks up to this height, which a quorum has confirmed for an earlier read. Several reads can so
    /// share one confirmation.
    AtLeast(u64),
    /// Whatever the node has applied. It needs no quorum, and may be stale.
    Local,
}

impl Consistency {
    /// Whether an answer may lack acknowledged writes.
    pub fn is_stale(self) -> bool {
        self == Self::Local
    }

    /// The strongest consistency up to this one that asks no quorum of a node which has kept up.
    #[must_use]
    pub fn without_quorum(self) -> Self {
        if self == Self::Linearizable { Self::Local } else { self }
    }

    /// Whether a node that has applied the blocks up to `height` must first catch up with the quorum.
    pub fn needs_quorum(self, height: u64) -> bool {
        match self {
            Self::Linearizable => true,
            Self::AtLeast(height_min) => height < height_min,
            Self::Local => false,
        }
    }
}

/// A read of the ledger.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Query {
    /// The state machine serves it from memory.
    State(StateQuery),
    /// A worker thread serves it from the index.
    Index(IndexQuery),
    /// A worker thread serves it from a snapshot of all accounts.
    Listing(Listing),
    /// All that the steps of a write refer to, from memory and the index. Response: `Facts`.
    Facts(Box<FactsQuery>),
    /// A page of an account's history. Response: `HistoryPage`.
    History(HistoryQuery),
}

/// A read of the current state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateQuery {
    /// Nothing but the node's height. Response: `Height`.
    Height,
    /// An account's balance and freeze. Response: `Account`.
    Account {
        /// The account's name.
        account: String,
        /// Also return its metadata at the same height, which the daemon reads from the index.
        with_metadata: bool,
    },
    /// The value under a key. Response: `Value`.
    Get(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The keys of the key-value store, sorted. Response: `Keys`.
    Keys {
        /// Only keys with this prefix.
        #[serde(with = "serde_bytes")]
        prefix: Vec<u8>,
        /// Cursor: `next` of the previous response.
        after: Option<Vec<u8>>,
    },
    /// The open holds. Response: `Held`.
    OpenHolds {
        /// Only those that need a second person's approval.
        needs_approval: bool,
        /// Only those from or to one of these accounts, unless there are none. At most
        /// [`HELD_ACCOUNTS_MAX`](crate::HELD_ACCOUNTS_MAX).
        accounts: Vec<String>,
        /// Cursor: `next` of the previous response.
        after: Option<(u64, String)>,
    },
    /// The holds that expired before they were captured or voided. Response: `Held`, complete up to its `time_ms`. Some
    /// may still be marked pending, because a burst of expiries is recorded over several blocks.
    ExpiredHolds {
        /// Cursor: `next` of the previous response, or a time in Unix milliseconds with an empty id, which selects the
        /// holds that expired after that time.
        after: (u64, String),
        /// Only holds that expired at or before this time, in Unix milliseconds.
        until_ms: u64,
    },
    /// The position, hold and refund totals under each of at most [`crate::HELD_ROWS_MAX`] ids. Response: `Ids`.
    Ids(Vec<String>),
    /// The cluster's settings and the ledger's date. Response: `Settings`.
    Settings {
        /// Cursor: a page of those after this key; empty for the first page. `None` asks for no rows.
        after: Option<Vec<u8>>,
    },
}

/// A read of the past.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum IndexQuery {
    /// The entries with these request ids or hold ids, of which at most [`crate::HELD_ROWS_MAX`] are looked up.
    /// Response: `Entries`.
    Entries(Vec<String>),
    /// A request with what has become of it. Response: `Payment`, after the lists that the query asks for.
    Payment(Box<PaymentQuery>),
    /// One page of a report. Response: `Report`, after any number of `Progress`.
    Report(Box<ReportQuery>),
    /// One page of a search, newest first. A stream of `Progress`, `Movements` and `RelatedHolds`, then `Searched`.
    Search(Box<TaggedSearch>),
    /// One block. Response: `Block`.
    Block {
        /// Its height; 0 is the genesis block.
        height: u64,
        /// Without its entries, only its header and blinding are returned.
        with_entries: bool,
    },
    /// A stream of `Block`, then `End`.
    Blocks {
        /// The first block, by height or time.
        from: When,
        /// The last block; `None` for the node's head.
        to: Option<When>,
    },
    /// An inclusion proof for a block in the log tree. Response: `Hashes`.
    Inclusion {
        /// The block's height.
        height: u64,
        /// Size of the tree.
        size: u64,
    },
    /// A consistency proof between two log trees. Response: `Hashes`.
    Consistency {
        /// Size of the older tree, at least 1.
        old: u64,
        /// Size of the newer tree.
        new: u64,
    },
    /// Every voter change, with its proof. A stream of `Progress` and `Voters`, then `End`.
    Voters,
    /// An account's balance after a block, with its proof. Response: `BalanceAt`, after any number of `Progress`.
    BalanceProof {
        /// The account's name.
        account: String,
        /// The block's height; `None` for the node's head.
        height: Option<u64>,
    },
}

/// A read of many accounts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Listing {
    /// One page of the accounts. Response: `AccountPage`.
    Page(AccountQuery),
    /// One page of the balances at a past point, without totals. Response: `AccountPage`, after any number of
    /// `Progress`.
    PageAt(Box<AccountQuery>, When),
    /// The accounts at one point. A stream of `Progress` and `Accounts`, then `End`.
    Accounts {
        /// The start of the accounts' names.
        prefix: String,
        /// The point in the chain; `None` for the current state.
        at: Option<When>,
    },
    /// One account at a past point. The same stream, with no row if the account did not exist.
    Account(String, When),
    /// The sums of the balances under a prefix. Response: `Totals`, after any number of `Progress`.
    Totals {
        /// The start of the accounts' names.
        prefix: String,
        /// The point in the chain; `None` for the current state.
        at: Option<When>,
    },
    /// One page of a turnover. Response: `Turnover`, after any number of `Progress`.
    Turnover(Box<TurnoverQuery>),
}

impl NodeRequest {
    /// A read.
    pub fn read(query: impl Into<Query>, consistency: Consistency) -> Self {
        Command::Read(query.into(), consistency).into()
    }
}

impl From<StateQuery> for Query {
    fn from(query: StateQuery) -> Self {
        Self::State(query)
    }
}

impl From<IndexQuery> for Query {
    fn from(query: IndexQuery) -> Self {
        Self::Index(query)
    }
}

impl From<Listing> for Query {
    fn from(listing: Listing) -> Self {
        Self::Listing(listing)
    }
}
