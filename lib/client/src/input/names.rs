//! Account names and request ids, and the error for invalid input.

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Account, RequestId};

/// Reads an account's name.
///
/// # Errors
/// `bad_name`.
pub fn account(text: &str) -> Result<Account, ApiError> {
    Account::parse(text).map_err(|error| usage_error("bad_name", error))
}

/// Reads the id of a request.
///
/// # Errors
/// `bad_id`.
pub fn request_id(text: &str) -> Result<RequestId, ApiError> {
    RequestId::parse(text).map_err(|error| usage_error("bad_id", error))
}

pub(crate) fn usage_error(code: &str, message: impl ToString) -> ApiError {
    ApiError::new(FailKind::Usage, code, message.to_string())
}
