//! Extractors that validate the parts of a request, and reject invalid ones with a problem.

use std::fmt;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, FromRequest, FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use raftbank_client::api::When;
pub use raftbank_client::bodies::Amount;
use raftbank_client::bodies::NewMetadata;
use raftbank_client::ledger::{Day, RequestId};
use raftbank_client::{Span, request_id, when};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use utoipa::ToSchema;

use crate::problem::Problem;

/// The maximum body size of a route without a [`BodyLimit`], in bytes. It fits a linked transfer with long memos.
const BODY_BYTES_MAX: usize = 256 << 10;
/// The timeout for reading a body.
const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// The header with the idempotency key.
pub const KEY: &str = "idempotency-key";

/// A request extension that overrides the maximum body size, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct BodyLimit(pub usize);

/// A body that was received within the size limit and the timeout.
pub struct Whole(pub Bytes);

impl<S: Send + Sync> FromRequest<S> for Whole {
    type Rejection = Problem;

    async fn from_request(mut request: Request, state: &S) -> Result<Self, Problem> {
        let limit = request.extensions().get::<BodyLimit>().map_or(BODY_BYTES_MAX, |limit| limit.0);
        DefaultBodyLimit::max(limit).apply(&mut request);
        let Ok(bytes) = timeout(BODY_TIME_MAX, Bytes::from_request(request, state)).await else {
            let why = format!("the request body was not received within {} seconds", BODY_TIME_MAX.as_secs());
            return Err(Problem::new(StatusCode::REQUEST_TIMEOUT, "slow_body", why));
        };
        bytes.map(Self).map_err(|error| {
            let why = match error.status() {
                StatusCode::PAYLOAD_TOO_LARGE => {
                    format!("the body exceeds this route's limit of {limit} bytes ({} KiB)", limit >> 10)
                }
                _ => error.body_text(),
            };
            Problem::new(error.status(), "bad_body", why)
        })
    }
}

/// A JSON body, whatever its content type says.
pub struct Body<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        let Whole(bytes) = Whole::from_request(request, state).await?;
        // A verb whose members may all be left out needs no body.
        let bytes = if bytes.is_empty() { b"{}" } else { &*bytes };
        let body = serde_json::from_slice(bytes);
        body.map(Self).map_err(|error| {
            let what = if error.is_data() { "invalid request body" } else { "the body is not valid JSON" };
            Problem::usage("bad_json", format!("{what}: {error}"))
        })
    }
}

/// The body of a write that has no other fields. It may be omitted.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
// Generated clients know it by the name that it had while it was empty.
#[schema(as = Nothing)]
pub struct MetadataOnly {
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// Wraps an axum extractor, and converts its rejections to problems.
pub struct Checked<E>(pub E);

impl<S: Send + Sync, E: FromRequestParts<S, Rejection: fmt::Display>> FromRequestParts<S> for Checked<E> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let part = E::from_request_parts(parts, state).await;
        part.map(Self).map_err(|error| Problem::usage("bad_request", error.to_string()))
    }
}

/// The account name or the id in a path. URL parsers remove the segments `.` and `..`, which are valid names, so any name may
/// be prefixed with `~`, which is part of none.
pub struct Segment(pub String);

impl<S: Send + Sync> FromRequestParts<S> for Segment {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let Checked(Path(name)) = Checked::<Path<String>>::from_request_parts(parts, state).await?;
        Ok(Self(name.strip_prefix('~').unwrap_or(&name).to_owned()))
    }
}

/// The idempotency key of a write.
pub struct Key(pub RequestId);

impl<S: Send + Sync> FromRequestParts<S> for Key {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        key(&parts.headers).map(Self)
    }
}

fn key(headers: &HeaderMap) -> Result<RequestId, Problem> {
    let mut ids = headers.get_all(KEY).iter().map(|value| unquoted(&String::from_utf8_lossy(value.as_bytes())));
    let Some(id) = ids.next().transpose()? else {
        let why = "writes require an Idempotency-Key header: a unique request id that makes retries safe";
        return Err(Problem::usage("missing_id", why));
    };
    if ids.any(|other| other.as_ref() != Ok(&id)) {
        return Err(Problem::usage("bad_id", "the request has several Idempotency-Key headers that differ; send one"));
    }
    Ok(id)
}

/// The IETF draft puts the key in quotes. Both spellings are the same id.
fn unquoted(value: &str) -> Result<RequestId, Problem> {
    Ok(request_id(value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value))?)
}

/// Reads a value date.
///
/// # Errors
/// `bad_date`.
pub fn day(text: Option<&str>) -> Result<Option<Day>, Problem> {
    text.map(when::day).transpose().map_err(|why| Problem::usage("bad_date", why))
}

/// Reads a date, a time, a relative time or a block height.
///
/// # Errors
/// `bad_range`.
pub fn moment(text: Option<&str>) -> Result<Option<When>, Problem> {
    text.map(when::when).transpose().map_err(|why| Problem::usage("bad_range", why))
}

/// Reads the parameters `from` and `to`.
///
/// # Errors
/// `bad_range`.
pub fn span(from: Option<&str>, to: Option<&str>) -> Result<Span, Problem> {
    Ok(Span { from: moment(from)?, to: moment(to)? })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn amount_is_never_rounded() {
        let read =
            |text: &str| serde_json::from_str::<Amount>(text).map(|amount| amount.0).map_err(|error| error.to_string());
        assert_eq!(read("\"12.50\""), Ok("12.50".to_owned()));
        assert_eq!((read("12"), read("-3")), (Ok("12".to_owned()), Ok("-3".to_owned())));
        assert!(read("12.5").unwrap_err().contains("as a string"));
        assert!(read("null").is_err() && read("[1]").is_err());
    }
}
