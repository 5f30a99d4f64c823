//! Holds, and what else the state records under an id.

use serde::{Deserialize, Serialize};

/// Maximum number of rows in a response, and of ids in a request.
pub const HELD_ROWS_MAX: usize = 1_000;
/// Maximum number of accounts whose holds one request lists.
pub const HELD_ACCOUNTS_MAX: usize = 256;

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

/// What the state records under some ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdsReply {
    /// The height of that state.
    pub height: u64,
    /// Timestamp of that block in Unix milliseconds.
    pub time_ms: u64,
    /// One row for each id, in order.
    pub rows: Vec<IdRow>,
}

/// What the state records under one id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdRow {
    /// The height and index of its request.
    pub position: Option<(u64, u32)>,
    /// Its canonically encoded hold, in any status.
    #[serde(with = "serde_bytes")]
    pub hold: Option<Vec<u8>>,
    /// Its canonically encoded refund totals, if anything was refunded or drawn.
    #[serde(with = "serde_bytes")]
    pub refunded: Option<Vec<u8>>,
}
