//! Reads the query strings of routes that take only a few parameters. The router has refused all others.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;

use crate::problem::Problem;

/// What the query string says about how to execute a write.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mode {
    /// Only report its outcome, and record nothing.
    pub is_dry_run: bool,
}

impl<S: Send + Sync> FromRequestParts<S> for Mode {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let [dry_run] = only(parts, ["dry_run"])?;
        Ok(Self { is_dry_run: flag("dry_run", dry_run)? })
    }
}

/// The parameter `at`, on a route that takes no other.
pub struct At(pub Option<String>);

impl<S: Send + Sync> FromRequestParts<S> for At {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        only(parts, ["at"]).map(|[at]| Self(at))
    }
}

/// A parameter that is `true` or `false`, and false by default.
pub(super) fn flag(name: &str, value: Option<String>) -> Result<bool, Problem> {
    match value.as_deref() {
        None | Some("false") => Ok(false),
        Some("true") => Ok(true),
        Some(other) => Err(Problem::usage(
            "bad_request",
            format!("{name} must be true or false, but is {other:?}. Nothing was executed"),
        )),
    }
}

/// The values of the only parameters that a route takes.
pub(super) fn only<const N: usize>(parts: &Parts, taken: [&str; N]) -> Result<[Option<String>; N], Problem> {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(parts.uri.query().unwrap_or_default())
        .map_err(|error| Problem::usage("bad_request", format!("invalid query: {error}")))?;
    Ok(taken.map(|taken| pairs.iter().find(|(name, _)| name == taken).map(|(_, value)| value.clone())))
}
