//! Query strings on routes that take no parameter, or only a few.
//!
//! Ignoring `?amount=1` on a refund would refund everything. So a parameter that names a field or an option is refused. Others,
//! such as cache busters and tracking tags, have always been ignored here and still are.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;

use crate::problem::Problem;

/// The fields, parameters and `bankctl` options of release 0.3.0, and their usual synonyms. In lower case, without
/// separators. `order` and `q` are left out: they are common tags, and ignoring them cannot change what a request does.
///
/// A word that is added here breaks the programs that send it. A newer one counts only on the routes that it concerns.
const MEANINGFUL: &str = "\
    account accounts after amount amounts asof asset assets at batch before by check checkpoint currency cursor date day \
    decimals dry dryrun expires expiresin expiresins force format foureyes from height hold id idempotencykey idprefix \
    lasteventid leg limit local memo meta metadata minheight offset output overdraft page pending prefix preview proof \
    reverses simulate since stale step steps test timeout timeoutms to transfers until validate validateonly valuedate";
const PRECONDITIONS: [&str; 3] = ["If-Match", "If-None-Match", "If-Unmodified-Since"];

/// Rejects a query string with any meaningful parameter.
pub struct NoQuery;

impl<S: Send + Sync> FromRequestParts<S> for NoQuery {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        only(parts, []).map(|_| Self)
    }
}

/// What the query string and the headers say about how to execute a write.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mode {
    /// Only report its outcome, and record nothing.
    pub is_dry_run: bool,
    /// A conditional header, which has no effect. Released gateways accept it, so it cannot become an error.
    precondition: Option<&'static str>,
}

impl Mode {
    /// The warning for a caller who believes that the write is conditional.
    pub fn warning(self) -> Option<String> {
        let advice = "To make sure that funds are available, place a hold";
        self.precondition
            .map(|name| format!("the header {name} has no effect, because writes are unconditional. {advice}"))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Mode {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let [dry_run] = only(parts, ["dry_run"])?;
        let precondition = PRECONDITIONS.into_iter().find(|name| parts.headers.contains_key(*name));
        Ok(Self { is_dry_run: flag("dry_run", dry_run)?, precondition })
    }
}

/// The [`Mode`] of a post. Rejects a query that asks to keep the rest held, because the post would release it.
pub struct PostMode(pub Mode);

impl<S: Send + Sync> FromRequestParts<S> for PostMode {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        for (name, value) in meaningful(parts.uri.query().unwrap_or_default(), &["final", "partial"]) {
            let is_default = |default: &str| value.eq_ignore_ascii_case(default);
            if word(&name) == "final" && !is_default("true") || word(&name) == "partial" && !is_default("false") {
                let why = format!(
                    "this route does not take the query parameter {name:?}. Nothing was executed. To keep the rest \
                     held, put \"final\": false into the JSON body"
                );
                return Err(Problem::usage("bad_request", why));
            }
        }
        Mode::from_request_parts(parts, state).await.map(Self)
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

/// The values of the parameters that a route takes.
pub(super) fn only<const N: usize>(parts: &Parts, taken: [&str; N]) -> Result<[Option<String>; N], Problem> {
    let mut found: [Option<String>; N] = [const { None }; N];
    for (name, value) in meaningful(parts.uri.query().unwrap_or_default(), &taken) {
        let why = match (taken.iter().position(|taken| *taken == name), parts.method.as_str()) {
            (Some(at), _) if found[at].is_none() => {
                found[at] = Some(value);
                continue;
            }
            (Some(_), _) => format!("the query parameter {name:?} is repeated"),
            (None, "POST") => format!(
                "this route does not take the query parameter {name:?}. Nothing was executed. The fields of a write go \
                 into its JSON body, and its only parameter is dry_run=true"
            ),
            (None, _) => format!("this route does not take the query parameter {name:?}. See /openapi.json"),
        };
        return Err(Problem::usage("bad_request", why));
    }
    Ok(found)
}

/// The parameters that the caller expects to have an effect, on a route that also knows the words `own`.
fn meaningful(query: &str, own: &[&str]) -> Vec<(String, String)> {
    // Some clients separate parameters with semicolons.
    let mut pairs: Vec<(String, String)> = serde_urlencoded::from_str(&query.replace(';', "&")).unwrap_or_default();
    pairs.retain(|(name, _)| {
        let word = word(name);
        MEANINGFUL.split(' ').chain(own.iter().copied()).any(|known| known == word)
    });
    pairs
}

/// The name of a parameter without its spelling: `dryRun`, `dry-run`, `amount[]` and `transfers[0].amount` count too.
fn word(name: &str) -> String {
    let word = name.split(['[', '.']).next().unwrap_or_default();
    word.replace(|c: char| !c.is_alphanumeric(), "").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::meaningful;

    #[test]
    fn field_or_option_is_recognised_in_any_spelling() {
        for query in
            ["amount=1", "x=1&Amount", "dry-run", "dryRun=0", "%61mount=1", "amount[]=1", "x=%ff;at=1", "?to=b"]
        {
            assert!(!meaningful(query, &[]).is_empty(), "{query}");
        }
        for query in ["", "&&", "_=1712", "utm_source=mail&nonce=7", "note=amount", "v=2&t=1", "%ff"] {
            assert_eq!(meaningful(query, &[]), [], "{query}");
        }
    }

    #[test]
    fn word_that_release_0_3_0_ignored_counts_only_on_its_own_routes() {
        let query = "final=1&partial=1&follow=1&old=1&Witnessed=1";
        assert_eq!(meaningful(query, &["dry_run"]), []);
        assert_eq!(meaningful(query, &["witnessed"]), [("Witnessed".to_owned(), "1".to_owned())]);
    }
}
