//! The outcome of a write.

use serde::{Deserialize, Serialize};

use crate::ApiError;

/// What became of a write. An error: nothing was recorded by it.
pub type WriteResult = Result<Written, ApiError>;

/// The recorded outcome of a write, and where it stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Committed or refused; both stand in the chain.
    pub outcome: WriteOutcome,
    /// Height of the block that holds it.
    pub height: u64,
    /// Its place in that block, from 0.
    pub index: u32,
    /// The client has asked this before, perhaps in an earlier row of the batch. Height and index are those of the first
    /// time.
    pub duplicate: bool,
}

/// The recorded outcome of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteOutcome {
    /// It was done.
    Committed,
    /// It was not done, and the chain says so.
    Refused {
        /// For programs, such as `insufficient_funds`.
        code: String,
        /// For people.
        message: String,
    },
}

/// What an account has after a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceAfter {
    /// Its name.
    pub account: String,
    /// The ledger's canonical bytes of its state: balance, asset and overdraft.
    #[serde(with = "serde_bytes")]
    pub state: Vec<u8>,
    /// What it holds of its balance for pending transfers, in the smallest unit.
    pub held: i128,
}
