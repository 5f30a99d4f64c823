//! Extractors that validate the parts of a request, and reject invalid ones with a problem.

use std::fmt;
use std::time::Duration;

use axum::body::HttpBody;
use axum::extract::{FromRequest, FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use futures_util::StreamExt;
use raftbank_client::api::When;
pub use raftbank_client::bodies::Amount;
use raftbank_client::bodies::NewMetadata;
use raftbank_client::ledger::{Day, RequestId};
use raftbank_client::{Calendar, Span, request_id, when};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};
use utoipa::ToSchema;

use crate::caller::Caller;
use crate::problem::Problem;

/// The maximum body size of a route without a [`BodyLimit`], in bytes. It fits a linked transfer with long memos.
const BODY_BYTES_MAX: usize = 256 << 10;
/// The most memory that is reserved for a body before it arrives.
const RESERVED_BYTES_MAX: usize = 1 << 20;
/// The timeout for reading a body.
const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// The header with the idempotency key.
pub const KEY: &str = "idempotency-key";

/// A request extension that overrides the maximum body size, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct BodyLimit(pub usize);

/// A body that was received within the size limit and the timeout.
pub struct Whole(pub Vec<u8>);

impl<S: Send + Sync> FromRequest<S> for Whole {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        let limit = request.extensions().get::<BodyLimit>().map_or(BODY_BYTES_MAX, |limit| limit.0);
        Self::read(request.into_body(), limit).await
    }
}

impl Whole {
    /// Receives a body of up to `limit` bytes.
    ///
    /// # Errors
    /// It is too long, too slow or cut off.
    pub async fn read(body: axum::body::Body, limit: usize) -> Result<Self, Problem> {
        let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        let mut bytes = Vec::with_capacity(announced.min(limit).min(RESERVED_BYTES_MAX));
        let mut chunks = body.into_data_stream();
        let deadline = Instant::now() + BODY_TIME_MAX;
        while let Some(chunk) = timeout_at(deadline, chunks.next()).await.map_err(|_| slow_body())? {
            let chunk = chunk
                .map_err(|error| Problem::usage("bad_body", format!("Failed to buffer the request body: {error}")))?;
            if bytes.len() + chunk.len() > limit {
                let why = format!("the body exceeds this route's limit of {limit} bytes ({} KiB)", limit >> 10);
                return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "bad_body", why));
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok(Self(bytes))
    }

    /// Parses it as JSON.
    ///
    /// # Errors
    /// `bad_json`.
    pub fn json<'a, T: Deserialize<'a>>(&'a self) -> Result<T, Problem> {
        // A verb whose members may all be left out needs no body.
        let bytes: &[u8] = if self.0.is_empty() { b"{}" } else { &self.0 };
        // Validating UTF-8 once is faster than in each string, but only `from_slice` tells where it is invalid. It reads
        // a `Value`, so that each type's parser is compiled once.
        let parsed = match str::from_utf8(bytes) {
            Ok(text) => serde_json::from_str(text),
            Err(invalid) => {
                Err(serde_json::from_slice::<Value>(bytes).err().unwrap_or_else(|| serde::de::Error::custom(invalid)))
            }
        };
        parsed.map_err(|error| {
            let what = if error.is_data() { "invalid request body" } else { "the body is not valid JSON" };
            Problem::usage("bad_json", format!("{what}: {error}"))
        })
    }
}

fn slow_body() -> Problem {
    let why = format!("the request body was not received within {} seconds", BODY_TIME_MAX.as_secs());
    Problem::new(StatusCode::REQUEST_TIMEOUT, "slow_body", why)
}

/// A JSON body, whatever its content type says.
pub struct Body<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        Whole::from_request(request, state).await?.json().map(Self)
    }
}

/// A block height in a path or a query: `120` or `block:120`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Height(pub u64);

impl TryFrom<String> for Height {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        when::height(&text).map(Self).ok_or_else(|| format!("expected a block height such as 120, but got {text:?}"))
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

/// Decodes a query, and returns the values of its parameter `repeated` apart, because the form decoder cannot collect them.
///
/// # Errors
/// `bad_request`.
pub fn with_repeated<T: DeserializeOwned>(
    pairs: Vec<(String, String)>,
    repeated: &str,
) -> Result<(T, Vec<String>), Problem> {
    let (values, rest): (Vec<_>, Vec<_>) = pairs.into_iter().partition(|(name, _)| name == repeated);
    let query = serde_urlencoded::from_str(&serde_urlencoded::to_string(rest).unwrap_or_default());
    let query = query.map_err(|error| Problem::usage("bad_request", format!("invalid query: {error}")))?;
    Ok((query, values.into_iter().map(|(_, value)| value).collect()))
}

/// Reads a value date.
///
/// # Errors
/// `bad_date`.
pub fn day(text: Option<&str>) -> Result<Option<Day>, Problem> {
    text.map(when::day).transpose().map_err(|why| Problem::usage("bad_date", why))
}

/// Reads the parameter `at`: a date, a time, a relative time or a block height. A future day becomes today.
///
/// # Errors
/// As [`span`].
pub async fn past_moment(caller: &Caller, at: Option<&str>) -> Result<Option<When>, Problem> {
    let (span, calendar) = span_and_calendar(caller, None, at).await?;
    Ok(span.to.map(|at| calendar.until_now(at)))
}

/// Reads the parameters `from` and `to`.
///
/// # Errors
/// `bad_range`, or no node responds.
pub async fn span(caller: &Caller, from: Option<&str>, to: Option<&str>) -> Result<Span, Problem> {
    let (span, _) = span_and_calendar(caller, from, to).await?;
    Ok(span)
}

/// Asks for the ledger's calendar only if the span is one of days.
async fn span_and_calendar(caller: &Caller, from: Option<&str>, to: Option<&str>) -> Result<(Span, Calendar), Problem> {
    let mut calendar = Calendar::default();
    if span_on(&calendar, from, to)?.is_of_days() {
        calendar = caller.client().local().calendar().await?;
    }
    Ok((span_on(&calendar, from, to)?, calendar))
}

/// [`span`] with a calendar that is already known.
///
/// # Errors
/// `bad_range`.
pub fn span_on(calendar: &Calendar, from: Option<&str>, to: Option<&str>) -> Result<Span, Problem> {
    let read = |text: Option<&str>| {
        text.map(|text| calendar.when(text)).transpose().map_err(|why| Problem::usage("bad_range", why))
    };
    Ok(Span { from: read(from)?, to: read(to)? })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn body_is_joined_from_its_chunks_within_the_limit() {
        let read = async |last: Result<&'static str, &'static str>| {
            let body = axum::body::Body::from_stream(futures_util::stream::iter([Ok("ab"), Ok(""), last]));
            Whole::read(body, 4).await.map(|whole| whole.0).map_err(|problem| (problem.status, problem.code))
        };
        assert_eq!(read(Ok("cd")).await, Ok(b"abcd".to_vec()));
        assert_eq!(read(Ok("cde")).await, Err((413, "bad_body".to_owned())));
        assert_eq!(read(Err("reset")).await, Err((400, "bad_body".to_owned())));
    }

    #[test]
    fn invalid_utf8_is_reported_with_its_position() {
        let problem = Whole(b"\n\"a\xff\"".to_vec()).json::<String>().unwrap_err();
        assert_eq!(problem.code, "bad_json", "{problem:?}");
        assert!(problem.detail.contains("line 2"), "{problem:?}");
    }

    #[test]
    fn amount_is_never_rounded() {
        let read = |text: &str| {
            serde_json::from_str::<Amount>(text)
                .map(|amount| amount.text().to_owned())
                .map_err(|error| error.to_string())
        };
        assert_eq!(read("\"12.50\""), Ok("12.50".to_owned()));
        assert_eq!((read("12"), read("-3")), (Ok("12".to_owned()), Ok("-3".to_owned())));
        assert!(read("12.5").unwrap_err().contains("as a string"));
        assert!(read("null").is_err());
        assert!(read("[1]").is_err());
    }
}
