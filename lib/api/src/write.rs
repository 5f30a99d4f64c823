//! The outcome of a write.

use serde::{Deserialize, Serialize};

use crate::ApiError;

/// The result of a write. An error means that this attempt has no recorded outcome to report.
pub type WriteResult = Result<Written, ApiError>;

/// The recorded outcome of a write and its position in the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Committed or refused. Both are recorded in the chain.
    pub outcome: WriteOutcome,
    /// Height of the containing block.
    pub height: u64,
    /// Zero-based index in the block.
    pub index: u32,
    /// The client had already submitted this request, possibly earlier in the same batch. `height` and `index` refer to
    /// the original.
    pub duplicate: bool,
}

/// The recorded outcome of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteOutcome {
    /// The request took effect.
    Committed,
    /// The request had no effect, and the refusal is recorded.
    Refused {
        /// Machine-readable code, such as `insufficient_funds`.
        code: String,
        /// Human-readable explanation.
        message: String,
    },
}

/// An account's state after a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceAfter {
    /// The account's name.
    pub account: String,
    /// The canonically encoded account state: balance, asset and overdraft.
    #[serde(with = "serde_bytes")]
    pub state: Vec<u8>,
    /// The amount on hold, in minor units.
    pub held: i128,
}
