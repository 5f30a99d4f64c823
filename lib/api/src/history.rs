//! Reads of the past: old balances, movements and verification.

use serde::{Deserialize, Serialize};

/// An account's balance after a block, with what proves it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceAtReply {
    /// The account's name.
    pub account: String,
    /// The ledger's canonical bytes of its state; none: there was no such account.
    pub state: Option<Vec<u8>>,
    /// The block's height.
    pub height: u64,
    /// Where another leaf stands in the place of an account that does not exist: its key and its value's hash.
    pub other: Option<([u8; 32], [u8; 32])>,
    /// Sibling subtrees from the account's place up to the root.
    pub siblings: Vec<[u8; 32]>,
}

/// Where a span of time begins or ends. Days go by value dates, heights and times by blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum When {
    /// A block.
    Height(u64),
    /// The first block from then on, or the last one until then: Unix time in milliseconds.
    Time(u64),
    /// A day, as the number that its digits make, such as 20261130.
    Day(u32),
}

impl From<u64> for When {
    fn from(height: u64) -> Self {
        Self::Height(height)
    }
}

/// A request that concerns an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementRow {
    /// Height of its block.
    pub height: u64,
    /// Its place in the block, from 0.
    pub index: u32,
    /// Time of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The ledger's canonical bytes of the request with its outcome.
    #[serde(with = "serde_bytes")]
    pub entry: Vec<u8>,
    /// The pending transfer that it posts or voids: the ledger's canonical bytes, as it was made, and its memo.
    pub hold: Option<(Vec<u8>, String)>,
}

/// What lies around the movements of a span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedReply {
    /// First height that was looked at for the span.
    pub from: u64,
    /// The last one.
    pub to: u64,
    /// What had come to the account before the span, in the smallest unit.
    pub before: i128,
    /// What came to it after the span, up to the last height.
    pub after: i128,
    /// The ledger's canonical bytes of the account's state after the last height; `None`: there was no such account, or none
    /// was asked for.
    pub state: Option<Vec<u8>>,
}

/// The result of a verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedReply {
    /// Nothing is wrong.
    pub ok: bool,
    /// Height of the last block that was verified.
    pub height: u64,
    /// Its hash.
    pub head: [u8; 32],
    /// Blocks executed again, block 0 included.
    pub blocks: u64,
    /// Requests in them.
    pub transactions: u64,
    /// Entries in the log that are not known to be committed; not verified.
    pub uncommitted: u64,
    /// What is wrong.
    pub problem: Option<String>,
}
