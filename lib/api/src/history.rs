//! Historical reads: past balances, movements and chain verification.

use serde::{Deserialize, Serialize};

/// An account's balance after a block, with its state proof.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceAtReply {
    /// The account's name.
    pub account: String,
    /// The canonically encoded account state; `None` if the account did not exist.
    pub state: Option<Vec<u8>>,
    /// The block's height.
    pub height: u64,
    /// For a non-membership proof: the key and value hash of the leaf found on the account's path.
    pub other: Option<([u8; 32], [u8; 32])>,
    /// Sibling hashes from the account's leaf up to the root.
    pub siblings: Vec<[u8; 32]>,
    /// `None` if the account does not exist, or its leaf is not blinded yet.
    pub salt: Option<[u8; 16]>,
}

/// One end of a range. Days select by value date; heights and times select by block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum When {
    /// A block.
    Height(u64),
    /// Unix time in milliseconds: the first block at or after it (start), or the last at or before it (end).
    Time(u64),
    /// A date as `YYYYMMDD`, such as 20261130.
    Day(u32),
}

impl From<u64> for When {
    fn from(height: u64) -> Self {
        Self::Height(height)
    }
}

/// A request that involves an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementRow {
    /// Height of the containing block.
    pub height: u64,
    /// Zero-based index in the block.
    pub index: u32,
    /// Time of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The canonically encoded request and its outcome.
    #[serde(with = "serde_bytes")]
    pub entry: Vec<u8>,
}

/// The result of a verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedReply {
    /// Whether verification passed.
    pub ok: bool,
    /// Height of the last block that was verified.
    pub height: u64,
    /// Hash of that block.
    pub head: [u8; 32],
    /// Number of blocks re-executed, including block 0.
    pub blocks: u64,
    /// Number of requests in those blocks.
    pub transactions: u64,
    /// Number of log entries not known to be committed. These are not verified.
    pub uncommitted: u64,
    /// Why verification failed.
    pub problem: Option<String>,
    /// The only problem was damage that the node has repaired by itself.
    pub is_repaired: bool,
}
