//! Errors of queries.

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::NameError;

/// The reason that a query failed.
#[derive(Debug)]
pub enum Error {
    /// The request cannot be served. The node is healthy.
    Rejected(ApiError),
    /// The stored data contradicts itself. No request can provoke this on a healthy node.
    Corrupt(String),
    /// The [`Source`](crate::Source) failed.
    Storage(Box<dyn std::error::Error + Send + Sync>),
    /// The client has disconnected.
    Disconnected,
}

impl Error {
    pub(crate) fn failed(kind: FailKind, code: &str, message: impl Into<String>) -> Self {
        Self::Rejected(ApiError::new(kind, code, message))
    }

    pub(crate) fn bad_range(message: impl Into<String>) -> Self {
        Self::failed(FailKind::Usage, "bad_range", message)
    }

    pub(crate) fn unknown_block(height: u64, head: u64) -> Self {
        let advice = crate::mistaken_height(height, head).map(|advice| format!("; {advice}")).unwrap_or_default();
        Self::failed(FailKind::Refused, "unknown_block", format!("this node has no block {height} yet{advice}"))
    }

    /// A committed block has not reached the disk in time.
    pub fn disk_slow(height: u64) -> Self {
        let message = format!("the disk is slow: block {height} is not stored yet; try again");
        Self::failed(FailKind::NotExecuted, "disk_slow", message)
    }
}

impl From<NameError> for Error {
    fn from(error: NameError) -> Self {
        Self::failed(FailKind::Usage, "bad_name", error.to_string())
    }
}
