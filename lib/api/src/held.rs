//! Holds (pending transfers).

use serde::{Deserialize, Serialize};

/// Maximum number of rows in a response, and of ids in a request.
pub const HELD_ROWS_MAX: usize = 1_000;

/// A page of at most [`HELD_ROWS_MAX`] holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldReply {
    /// The height at which the holds were read.
    pub height: u64,
    /// Timestamp of that block in Unix milliseconds, which is the ledger's current time.
    pub time_ms: u64,
    /// Sorted by expiry time.
    pub rows: Vec<HeldRow>,
    /// Cursor for the next page, if there may be one.
    pub next: Option<(u64, String)>,
}

/// A hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldRow {
    /// The id of the request that created the hold.
    pub id: String,
    /// The canonically encoded hold.
    #[serde(with = "serde_bytes")]
    pub pending: Vec<u8>,
}
