//! Gives a streamed body a length, for an HTTP/1.0 client.
//!
//! HTTP/1.0 has no chunks, so a body without a length ends when the connection closes. A proxy that speaks it, as nginx
//! does by default, turns the reset of an aborted download into such a close, and part of a file passes for the whole.

use std::error::Error;
use std::future::ready;
use std::sync::Arc;

use axum::body::{Body, HttpBody};
use axum::http::StatusCode;
use axum::http::header::CONTENT_LENGTH;
use axum::response::Response;
use futures_util::stream::{self, StreamExt, TryStreamExt};

use super::{Aborted, LongDownload, Spool};
use crate::problem::Problem;

/// The longest body that is buffered in a temporary file. The limit on long downloads bounds the number of such files.
const BYTES_MAX: usize = 256 << 20;

/// The extension of a response whose body shows where it ends, and so needs no length.
#[derive(Clone, Copy, Debug)]
pub struct HasEndMarker;

/// Buffers the body of a response that has neither a length nor an end marker.
///
/// # Errors
/// The body fails or is too long, or the temporary file cannot be written.
pub async fn delimited(response: Response) -> Result<Response, Problem> {
    if response.body().size_hint().exact().is_some() || response.extensions().get::<HasEndMarker>().is_some() {
        return Ok(response);
    }
    buffered(response, BYTES_MAX).await
}

async fn buffered(response: Response, bytes_max: usize) -> Result<Response, Problem> {
    let (mut parts, body) = response.into_parts();
    let mut pieces = body.into_data_stream();
    let mut spool = Spool::default();
    let mut length = 0;
    while let Some(piece) = pieces.try_next().await.map_err(|error| cause(&error))? {
        length += piece.len();
        if length > bytes_max {
            let why = format!(
                "this download exceeds the {} MiB that can be sent over HTTP/1.0; ask for a shorter period, or use \
                 HTTP/1.1 on every hop (in nginx: proxy_http_version 1.1)",
                bytes_max >> 20
            );
            return Err(Problem::usage("bad_request", why));
        }
        spool.push(piece);
    }
    let mut pieces = Box::pin(spool.into_pieces());
    // A full disk surfaces here, while the response can still have an error status.
    let first = pieces.try_next().await?.unwrap_or_default();
    let pieces = stream::once(ready(Ok(first))).chain(pieces);
    let body = match parts.extensions.remove::<Arc<LongDownload>>() {
        Some(download) => download.body(pieces),
        None => Body::from_stream(pieces),
    };
    parts.headers.insert(CONTENT_LENGTH, length.into());
    Ok(Response::from_parts(parts, body))
}

/// Finds the problem that axum has wrapped in errors of its own.
fn cause(error: &axum::Error) -> Problem {
    let mut sources = std::iter::successors(error.source(), |&error| error.source());
    match sources.find_map(|error| error.downcast_ref::<Aborted>()) {
        Some(Aborted(problem)) => problem.clone(),
        None => Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", error.to_string()),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn streamed(last: Result<&'static str, Aborted>) -> Response {
        Response::new(Body::from_stream(stream::iter([Ok("ab"), last])))
    }

    #[tokio::test]
    async fn body_gets_its_length_or_becomes_an_error_status() {
        let whole = buffered(streamed(Ok("cd")), 4).await.unwrap();
        assert_eq!(whole.headers()[CONTENT_LENGTH], "4");
        assert_eq!(axum::body::to_bytes(whole.into_body(), 4).await.unwrap(), "abcd");

        let too_long = buffered(streamed(Ok("cde")), 4).await.unwrap_err();
        assert_eq!(too_long.status, 400);
        assert!(too_long.detail.contains("proxy_http_version 1.1"), "{too_long:?}");

        let lost = Problem::new(StatusCode::SERVICE_UNAVAILABLE, "connection_lost", "the node has gone");
        assert_eq!(buffered(streamed(Err(Aborted(lost.clone()))), 4).await.unwrap_err(), lost);
    }
}
