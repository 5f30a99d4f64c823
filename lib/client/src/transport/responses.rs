//! Errors for responses that the client cannot use.

use std::fmt::Debug;

use raftbank_api::{ApiError, FailKind, NEWER_VERSION};
use raftbank_ledger::DecodeError;

/// The error for ledger bytes that do not decode.
pub(crate) fn damaged(error: DecodeError) -> ApiError {
    let message = format!("the node sent malformed data: {error}");
    newer(&error).unwrap_or_else(|| ApiError::new(FailKind::Corruption, "bad_bytes", message))
}

/// The error for bytes of a later version, which are not corruption.
pub(crate) fn newer(error: &DecodeError) -> Option<ApiError> {
    if !error.is_newer() {
        return None;
    }
    Some(ApiError::new(FailKind::Usage, NEWER_VERSION, format!("the ledger has an entry {error}. Upgrade this client")))
}

/// The error for a response of the wrong type.
pub(crate) fn unexpected(reply: &impl Debug) -> ApiError {
    let shown: String = format!("{reply:?}").chars().take(80).collect();
    let message = format!("the daemon's response does not match the request: {shown}");
    ApiError::new(FailKind::Internal, "internal", message)
}

/// Destructures the expected response, or returns [`unexpected`].
macro_rules! answer {
    ($reply:expr, $wanted:pat $(if $guard:expr)? => $value:expr) => {
        match $reply {
            $wanted $(if $guard)? => Ok($value),
            other => Err($crate::transport::unexpected(&other)),
        }
    };
}
pub(crate) use answer;
