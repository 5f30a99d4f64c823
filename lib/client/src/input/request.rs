//! Builds a request, and checks it against the ledger's limits.

use raftbank_api::ApiError;
use raftbank_ledger::{Day, Operation, Request, RequestId};

use super::json::NewMetadata;
use super::names::usage_error;

/// Builds a request, with an optional value date.
///
/// # Errors
/// `bad_argument` if a memo, key or value is too long. `bad_date` if it has a date but moves no money.
pub fn request(id: RequestId, date: Option<Day>, operation: Operation) -> Result<Request, ApiError> {
    let request = Request::new(id, operation).map_err(|error| usage_error("bad_argument", error))?;
    request.dated(date).map_err(|error| usage_error("bad_date", error))
}

/// Adds metadata to a request.
///
/// # Errors
/// `bad_metadata`.
pub fn with_metadata(request: Request, metadata: NewMetadata) -> Result<Request, ApiError> {
    request.with_metadata(metadata.check()?).map_err(|error| usage_error("bad_metadata", error))
}
