//! Response bodies of any length, which are produced only as fast as the client reads them.
//!
//! A short body is sent whole, so its errors have a status code. A long one that fails midway aborts its connection; see
//! [`listen`](crate::listen). When the client leaves, the body is dropped, and with it the query that feeds it. An
//! HTTP/1.0 client might not notice the abort, so its body is [`delimited`] first.

pub mod frame;
mod length;
mod spool;

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, Stream, StreamExt, TryStreamExt};
use raftbank_client::ApiError;
use raftbank_client::ledger::Author;
use tokio::time::{Instant, timeout_at};

pub use self::length::{HasEndMarker, delimited};
pub use self::spool::Spool;
use crate::caller::Caller;
use crate::limits::{Permit, until_sent};
use crate::problem::Problem;
use crate::proxy;
use crate::rights::Denied;

/// A body that is complete within this size and time is sent whole.
const WHOLE_BYTES_MAX: usize = 1 << 20;
const WHOLE_TIME_MAX: Duration = Duration::from_secs(5);

/// A download that counts against its token's limit until it has been sent.
#[derive(Debug)]
pub struct Download {
    caller: Caller,
    permit: Permit<Author>,
}

impl Download {
    /// Call this before the query starts.
    ///
    /// # Errors
    /// The token has too many downloads in flight.
    pub fn admit(caller: Caller) -> Result<Self, Problem> {
        Ok(Self { permit: caller.download()?, caller })
    }

    /// The client of the download.
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Responds with `start`, followed by `pieces`. The caller adds the content type.
    ///
    /// # Errors
    /// A piece fails before the response has begun, or the gateway has too many long downloads in flight.
    pub async fn respond(
        self,
        mut start: Vec<u8>,
        pieces: impl Stream<Item = Result<Vec<u8>, ApiError>> + Send + 'static,
    ) -> Result<Response, Problem> {
        let mut pieces = Box::pin(pieces);
        let deadline = Instant::now() + WHOLE_TIME_MAX;
        while start.len() < WHOLE_BYTES_MAX
            && let Ok(piece) = timeout_at(deadline, pieces.try_next()).await
        {
            match piece? {
                Some(piece) => start.extend(piece),
                None => return Ok(Response::new(until_sent(self.permit, start).into())),
            }
        }
        // Only long downloads share this limit, so that slow readers cannot lock out short ones.
        let slot = self.caller.long_download()?;
        let long = Arc::new(LongDownload { download: self, _slot: slot });
        let body = Arc::clone(&long).body(stream::once(ready(Ok(start))).chain(pieces));
        // Otherwise nginx reads ahead into a file and then stalls for so long that its connection is closed.
        Ok(([proxy::UNBUFFERED], Extension(long), body).into_response())
    }
}

/// A download that is streamed. Its response has it as an extension, so that its limits cover [`delimited`].
#[derive(Debug)]
struct LongDownload {
    download: Download,
    _slot: Permit<()>,
}

/// Why a body ended early.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.detail)]
struct Aborted(Problem);

impl LongDownload {
    /// A body that holds the download's permits, and fails once its token is revoked.
    fn body(self: Arc<Self>, pieces: impl Stream<Item = Result<Vec<u8>, ApiError>> + Send + 'static) -> Body {
        let checked = stream::try_unfold((Box::pin(pieces), self), async |(mut pieces, long)| {
            // Formatting is CPU work, between whose pieces other requests get their turn.
            tokio::task::yield_now().await;
            let piece = pieces.try_next().await;
            let caller = &long.download.caller;
            let piece = match piece {
                Ok(Some(_)) if caller.is_revoked() => Err(Aborted(Denied::Revoked.into())),
                piece => piece.map_err(|error| Aborted(error.into())),
            };
            let piece =
                piece.inspect_err(|why| tracing::warn!(token = %caller.token.name, "download aborted: {why}"))?;
            Ok::<_, Aborted>(piece.map(|piece| (piece, (pieces, long))))
        });
        Body::from_stream(checked.try_filter(|piece| ready(!piece.is_empty())).map_ok(Bytes::from))
    }
}
