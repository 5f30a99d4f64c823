//! What programs send: each part is checked where it arrives, and what cannot be is a problem that says so.

use std::fmt;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use raftbank_client::ledger::{Day, RequestId};
use raftbank_client::{request_id, when};
use serde::de::{DeserializeOwned, Error, Visitor};
use serde::{Deserialize, Deserializer};
use tokio::time::timeout;
use utoipa::openapi::schema::{ObjectBuilder, OneOfBuilder, SchemaType};
use utoipa::openapi::{RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::problem::Problem;

/// For a whole body.
const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// The header that has the id of a write.
pub const KEY: &str = "idempotency-key";

/// A body that has come in time.
pub struct Whole(pub Bytes);

impl<S: Send + Sync> FromRequest<S> for Whole {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        let Ok(bytes) = timeout(BODY_TIME_MAX, Bytes::from_request(request, state)).await else {
            let why = format!("the body did not come within {} seconds", BODY_TIME_MAX.as_secs());
            return Err(Problem::new(StatusCode::REQUEST_TIMEOUT, "slow_body", why));
        };
        bytes.map(Self).map_err(|error| Problem::new(error.status(), "bad_body", error.body_text()))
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
            let what = if error.is_data() { "the body is not what is expected" } else { "the body is no JSON" };
            Problem::usage("bad_json", format!("{what}: {error}"))
        })
    }
}

/// An extractor of axum whose complaints become problems.
pub struct Checked<E>(pub E);

impl<S: Send + Sync, E: FromRequestParts<S, Rejection: fmt::Display>> FromRequestParts<S> for Checked<E> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let part = E::from_request_parts(parts, state).await;
        part.map(Self).map_err(|error| Problem::usage("bad_request", error.to_string()))
    }
}

/// The id of a write.
pub struct Key(pub RequestId);

impl<S: Send + Sync> FromRequestParts<S> for Key {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        key(&parts.headers).map(Self)
    }
}

fn key(headers: &HeaderMap) -> Result<RequestId, Problem> {
    let Some(value) = headers.get(KEY) else {
        let why =
            "a write needs the header Idempotency-Key: the id that you keep it under. The same id executes only once";
        return Err(Problem::usage("missing_id", why));
    };
    Ok(request_id(&String::from_utf8_lossy(value.as_bytes()))?)
}

/// Reads a value date.
///
/// # Errors
/// It is none.
pub fn day(text: Option<&str>) -> Result<Option<Day>, Problem> {
    text.map(when::day).transpose().map_err(|why| Problem::usage("bad_date", why))
}

/// An amount as it was written: a text, or a whole number. A number with a point is refused: it would be rounded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Amount(pub String);

impl<'de> Deserialize<'de> for Amount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Written;
        impl Visitor<'_> for Written {
            type Value = Amount;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an amount as a text, such as \"12.50\"")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Amount, E> {
                Ok(Amount(text.to_owned()))
            }

            fn visit_u64<E: Error>(self, number: u64) -> Result<Amount, E> {
                Ok(Amount(number.to_string()))
            }

            fn visit_i64<E: Error>(self, number: i64) -> Result<Amount, E> {
                Ok(Amount(number.to_string()))
            }
        }
        deserializer.deserialize_any(Written)
    }
}

impl ToSchema for Amount {}

impl PartialSchema for Amount {
    fn schema() -> RefOr<Schema> {
        let text =
            ObjectBuilder::new().schema_type(SchemaType::Type(Type::String)).pattern(Some(r"^[0-9]+(\.[0-9]+)?$"));
        let number = ObjectBuilder::new().schema_type(SchemaType::Type(Type::Integer)).minimum(Some(1));
        let either = OneOfBuilder::new().item(text).item(number);
        either
            .description(Some("With the decimals of its asset, such as \"12.50\"; whole numbers may be JSON numbers."))
            .into()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_never_rounded() {
        let read =
            |text: &str| serde_json::from_str::<Amount>(text).map(|amount| amount.0).map_err(|error| error.to_string());
        assert_eq!(read("\"12.50\""), Ok("12.50".to_owned()));
        assert_eq!((read("12"), read("-3")), (Ok("12".to_owned()), Ok("-3".to_owned())));
        assert!(read("12.5").unwrap_err().contains("as a text"));
        assert!(read("null").is_err() && read("[1]").is_err());
    }
}
