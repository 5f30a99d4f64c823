//! What accounts hold for pending transfers.

use serde::{Deserialize, Serialize};

/// Most rows of one answer, and most ids of one question.
pub const HELD_ROWS_MAX: usize = 1_000;

/// Pending transfers, at most [`HELD_ROWS_MAX`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldReply {
    /// Height of the last block in them.
    pub height: u64,
    /// Time of that block, in Unix milliseconds: what the chain takes for now.
    pub time_ms: u64,
    /// In the order in which they expire.
    pub rows: Vec<HeldRow>,
    /// There may be more behind this place.
    pub next: Option<(u64, String)>,
}

/// A pending transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldRow {
    /// The id of the request that made it.
    pub id: String,
    /// The ledger's canonical bytes of it.
    #[serde(with = "serde_bytes")]
    pub pending: Vec<u8>,
}
