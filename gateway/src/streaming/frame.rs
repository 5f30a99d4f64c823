//! Puts a file between an opening and a closing line, for a client that asks with `framed=true`.
//!
//! A proxy can turn an aborted response into one that ends regularly, and a journal or CSV file that is cut off still
//! looks valid. Only the body passes every proxy unchanged, so it both announces the frame and closes it.

use std::future::ready;

use axum::body::{Body, Bytes};
use axum::http::Uri;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH};
use axum::response::Response;
use futures_util::stream::{self, StreamExt};

use super::HasEndMarker;

/// Frames a body. One that fails is not read any further, so it gets no closing line.
pub fn framed(mut response: Response) -> Response {
    // Random, so that no memo can imitate the closing line.
    let nonce: u128 = rand::random();
    let line = |word: &str| stream::once(ready(Ok(Bytes::from(format!("; raftbank {word} {nonce:032x}\n")))));
    response.headers_mut().remove(CONTENT_LENGTH);
    response.extensions_mut().insert(HasEndMarker);
    response.map(|body| Body::from_stream(line("begin").chain(body.into_data_stream()).chain(line("end"))))
}

/// A middleware that frames any attachment on request.
pub async fn on_request(uri: Uri, response: Response) -> Response {
    let is_requested = uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "framed=true"));
    if is_requested && response.headers().contains_key(CONTENT_DISPOSITION) { framed(response) } else { response }
}
