//! Errors as HTML, inside the normal page.

use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use raftbank_client::text::visible;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::layout::{self, url};
use super::quorum::NO_QUORUM;
use super::session::{Visitor, home, previous_page};
use crate::problem::Problem;

/// A page's query string.
pub struct Params<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequestParts<S> for Params<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let Query(params) = Query::try_from_uri(&parts.uri).map_err(|error| {
            let cause = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
            Problem::usage("bad_request", format!("this address is incomplete or mistyped ({cause})"))
        })?;
        Ok(Self(params))
    }
}

/// A problem in a sentence for a browser. In an outage, the node's own advice is about `bankctl`.
pub fn sentence(problem: &Problem) -> String {
    let Problem { status, code, detail, account, .. } = problem;
    let text = match (*status, account) {
        (404, _) if code == "not_found" => "there is no page at this address".to_owned(),
        (405, _) => "this address cannot be opened in this way".to_owned(),
        (503 | 504, _) if code != NO_QUORUM => "the ledger is unavailable right now".to_owned(),
        (422, Some(account)) if problem.leg.or(problem.step).is_none() => format!("{detail}: {account}"),
        _ => detail.clone(),
    };
    let mut text = visible(&text).into_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

/// An error banner.
pub fn problem_alert(problem: &Problem) -> Markup {
    html! {
        p.says.bad.verbatim role="alert" { (sentence(problem)) }
        @if problem.code == NO_QUORUM { p { "The " a href="/" { "Cluster page" } " shows why." } }
        @else if [503, 504].contains(&problem.status) { p.faint { "For the operator: " (visible(&problem.detail)) } }
    }
}

/// The heading of a problem's page.
pub fn title(problem: &Problem) -> &'static str {
    match problem.status {
        401 | 403 => "Not allowed",
        404 => "Not found",
        429 | 500.. => "Unavailable",
        _ => "That did not work",
    }
}

/// The page for a problem, with links that lead on.
pub fn page(visitor: &Visitor, section: &str, problem: &Problem, links: &Markup) -> Response {
    let body = html! { (problem_alert(problem)) div.row { (links) } };
    (problem.code(), layout::page(visitor, section, title(problem), &body)).into_response()
}

/// The names under which pages take the object that they are about.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Concerned {
    id: String,
    name: String,
}

/// Where a visitor can go from a page that has failed.
pub fn links(visitor: &Visitor, parts: &Parts, problem: &Problem) -> Markup {
    let Query(Concerned { id, name }) = Query::try_from_uri(&parts.uri).unwrap_or_default();
    let (label, to) = match parts.uri.path() {
        "/request" => ("Search for it", url("/search", &[("q", &id)])),
        "/receipt" if !id.is_empty() => ("Open the request", url("/request", &[("id", &id)])),
        "/statement.csv" if !name.is_empty() => ("Open the account", url("/account", &[("name", &name)])),
        "/account" => ("All accounts", "/accounts".to_owned()),
        "/block" if problem.status != 403 => ("All blocks", "/blocks".to_owned()),
        _ => ("Start page", home(&visitor.caller.token.rights).to_owned()),
    };
    let previous = previous_page(&parts.headers).filter(|previous| parts.uri != **previous);
    html! {
        @if problem.may_pass() && parts.method == Method::GET { a.button href="" { "Try again" } }
        @if let Some(previous) = previous { a href=(previous) { "Go back" } }
        a href=(to) { (label) }
    }
}

impl Problem {
    /// Its HTTP status.
    pub fn code(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// Whether the same request may succeed later.
    pub fn may_pass(&self) -> bool {
        self.status == 429 || self.status >= 500
    }
}

#[cfg(test)]
mod tests {
    use super::{Problem, sentence};

    #[test]
    fn sentence_begins_with_a_capital_unless_it_quotes_input() {
        for (detail, shown) in [("no funds", "No funds"), ("\"ten\" is wrong", "\"ten\" is wrong"), ("é", "é")] {
            assert_eq!(sentence(&Problem::usage("bad_amount", detail)), shown);
        }
    }
}
