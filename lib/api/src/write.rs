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
    /// The request was recorded by an earlier submission, or earlier in the same batch. `height` and `index` refer to
    /// the original. Always set if the request was acknowledged before this submission began.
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

/// Where a request was refused. Whatever does not apply, or cannot be established, is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusalCause {
    /// The zero-based leg of a linked transfer, or of the one that a refund reverses.
    pub leg: Option<u8>,
    /// The zero-based step of a transaction.
    pub step: Option<u8>,
    /// The account that lacked the funds, did not exist, was closed, and so on.
    pub account: Option<String>,
    /// That account at the moment of the refusal, if it lacked the funds for a single payment.
    pub funds: Option<BalanceAfter>,
}
