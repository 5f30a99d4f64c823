//! JSON responses.

use axum::http::HeaderValue;
use axum::http::header::CONTENT_TYPE;
use axum::response::Response;
use raftbank_client::ledger::Author;
use serde::Serialize;

use crate::limits::Permit;

/// Like `axum::Json`, but faster. A large response counts against its token's limit (`permit`) until it has been sent.
pub fn json(body: &impl Serialize, permit: Option<Permit<Author>>) -> Response {
    let bytes = serde_json::to_vec(body).expect("responses serialise to JSON");
    let mut response = Response::new(match permit {
        Some(permit) => permit.until_sent(bytes).into(),
        None => bytes.into(),
    });
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
