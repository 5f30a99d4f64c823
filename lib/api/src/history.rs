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
    /// The hold that it posts or voids, canonically encoded as it was created, and the hold's memo. Of a
    /// transaction, the first such hold. For a committed single verb, its amount is what was held when it ended.
    pub hold: Option<(Vec<u8>, String)>,
}

/// The totals before and after a range of movements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedReply {
    /// First height scanned.
    pub from: u64,
    /// Last height scanned.
    pub to: u64,
    /// Net change of the account before the range, in minor units.
    pub before: i128,
    /// Net change after the range, up to the last height.
    pub after: i128,
    /// The canonically encoded account state after the last height; `None` if the account did not exist or none was
    /// requested.
    pub state: Option<Vec<u8>>,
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
}

/// One end of a history. A request is never split, so a window can have a few more lines than were asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryWindow {
    /// The oldest lines.
    Oldest {
        /// Only those after this height and index.
        after: Option<(u64, u32)>,
        /// How many.
        lines: u64,
    },
    /// The newest lines.
    Newest {
        /// How many.
        lines: u64,
    },
}

/// The balances and line counts around a window of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryReply {
    /// The span, with `before` and `after` relative to the window.
    pub moved: MovedReply,
    /// The lines of the span before a window of the newest ones.
    pub left_out: u64,
    /// The span has more lines than the window.
    pub has_more: bool,
}
