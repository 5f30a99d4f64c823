//! JSON responses.

use axum::body::Bytes;
use axum::http::HeaderValue;
use axum::http::header::CONTENT_TYPE;
use axum::response::Response;
use raftbank_client::ledger::Author;
use serde::Serialize;

use crate::limits::{Permit, Turn, until_sent};

/// Like `axum::Json`, but faster. A large response counts against its token's limit (`permit`) until it has been sent.
pub fn json(body: &impl Serialize, permit: Option<Permit<Author>>) -> Response {
    // Enough for the outcome of a payment.
    let mut bytes = Vec::with_capacity(256);
    append(&mut bytes, body);
    response(bytes, permit)
}

/// [`json`] for a report, which keeps its turn until it has been sent.
pub fn report(body: &impl Serialize, turn: Turn) -> Response {
    let mut bytes = Vec::new();
    append(&mut bytes, body);
    with_content_type(until_sent(turn, bytes))
}

/// Appends a value as JSON.
pub fn append(bytes: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(bytes, value).expect("responses serialise to JSON");
}

/// [`json`] for a body that is already serialised.
pub fn response(bytes: Vec<u8>, permit: Option<Permit<Author>>) -> Response {
    with_content_type(match permit {
        Some(permit) => until_sent(permit, bytes),
        None => bytes.into(),
    })
}

fn with_content_type(body: Bytes) -> Response {
    let mut response = Response::new(body.into());
    response.headers_mut().insert(CONTENT_TYPE, const { HeaderValue::from_static("application/json") });
    response
}
