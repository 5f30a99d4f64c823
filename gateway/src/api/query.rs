//! Query strings on routes that take none.
//!
//! Ignoring `?amount=1` on a refund would refund everything. So a parameter that names a field or an option is refused. Others,
//! such as cache busters and tracking tags, have always been ignored here and still are.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;

use crate::problem::Problem;

/// Every field and parameter of a request, `bankctl`'s options, and their usual synonyms. In lower case, without separators.
const MEANINGFUL: &str = "\
    account accounts after amount amounts asof asset assets at batch before by check checkpoint currency cursor date decimals \
    dry dryrun expires expiresin expiresins force format foureyes from height hold id idempotencykey idprefix lasteventid leg \
    limit local memo minheight offset output overdraft page pending preview proof reverses simulate since stale test timeout \
    timeoutms to transfers until validate validateonly valuedate";

/// The query string says nothing that the route would have to honour.
pub struct NoQuery;

impl<S: Send + Sync> FromRequestParts<S> for NoQuery {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let Some(name) = parts.uri.query().and_then(meaningful) else { return Ok(Self) };
        let advice = match (parts.method.as_str(), name.as_str()) {
            ("POST", _) => "Nothing was executed. The fields of a write go into its JSON body",
            (_, "at") => "For a past balance, read `closing` of /v1/accounts/ACCOUNT/statement?to=WHEN",
            _ => "See /openapi.json",
        };
        Err(Problem::usage("bad_request", format!("this route does not take the query parameter {name:?}. {advice}")))
    }
}

/// The first parameter that the caller expects to have an effect.
fn meaningful(query: &str) -> Option<String> {
    // Some clients separate parameters with semicolons.
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(&query.replace(';', "&")).unwrap_or_default();
    pairs.into_iter().map(|(name, _)| name).find(|name| {
        // `dryRun`, `dry-run`, `amount[]` and `transfers[0].amount` count too.
        let word = name.split(['[', '.']).next().unwrap_or_default();
        let word = word.replace(|c: char| !c.is_alphanumeric(), "").to_lowercase();
        MEANINGFUL.split(' ').any(|known| known == word)
    })
}

#[cfg(test)]
mod tests {
    use super::meaningful;

    #[test]
    fn a_field_or_option_is_recognised_in_any_spelling() {
        for query in
            ["amount=1", "x=1&Amount", "dry-run", "dryRun=0", "%61mount=1", "amount[]=1", "x=%ff;at=1", "?to=b"]
        {
            assert!(meaningful(query).is_some(), "{query}");
        }
        for query in ["", "&&", "_=1712", "utm_source=mail&nonce=7", "note=amount", "v=2&t=1", "%ff"] {
            assert_eq!(meaningful(query), None, "{query}");
        }
    }
}
