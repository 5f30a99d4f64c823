//! Checks that single requests and client batches share.

use raftbank_api::{ApiError, FailKind, UNSUPPORTED};
use raftbank_ledger::{DecodeError, Operation, Request};

/// Reports a request that a later version may know as `unsupported`, and any other as malformed.
pub(crate) fn decode_error(error: DecodeError) -> ApiError {
    match error {
        DecodeError::Newer(what) => {
            ApiError::new(FailKind::Usage, UNSUPPORTED, format!("this node does not support {what}: upgrade it"))
        }
        error => ApiError::new(FailKind::Usage, "bad_request", error.to_string()),
    }
}

/// Returns an error message if, as an ordinary write, the request would bypass the leader's checks.
pub(crate) fn needs_dedicated_request(request: &Request) -> Option<&'static str> {
    match request.operation {
        Operation::Member(_) => Some("membership changes require a dedicated request"),
        _ => request.raises_level().map(|_| "use `bankctl upgrade finalize` to raise the feature level"),
    }
}
