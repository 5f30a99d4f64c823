//! Checks that single requests and client batches share.

use raftbank_api::{ApiError, FailKind, UNSUPPORTED};
use raftbank_ledger::DecodeError;

/// Reports a request that a later version may know as `unsupported`, and any other as malformed.
pub(crate) fn decode_error(error: DecodeError) -> ApiError {
    match error {
        DecodeError::Newer(what) => {
            ApiError::new(FailKind::Usage, UNSUPPORTED, format!("this node does not support {what}: upgrade it"))
        }
        error => ApiError::new(FailKind::Usage, "bad_request", error.to_string()),
    }
}

/// The refusal of a write that would raise the feature level without the leader's survey of the members.
pub(crate) const RAISES_LEVEL: &str = "use `bankctl upgrade finalize` to raise the feature level";
