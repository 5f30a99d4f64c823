//! What all pages have in common: head, navigation, messages, and how a few things are written.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use maud::{DOCTYPE, Markup, html};
use raftbank_client::ApiError;
use raftbank_client::ledger::Hash;
use raftbank_client::text::visible;
use raftbank_client::when;

use super::session::Visitor;
use crate::app::App;
use crate::problem::Problem;

/// How pages look.
pub const STYLE: &str = include_str!("assets/page.css");
const SCRIPT: &str = include_str!("assets/page.js");
const ICON: &str = include_str!("assets/icon.svg");

/// In the address of each file, so that a browser keeps it until it changes.
static VERSION: LazyLock<String> =
    LazyLock::new(|| Hash::of(&[STYLE, SCRIPT, ICON].map(str::as_bytes)).to_string()[..16].to_owned());

/// What pages load.
pub fn assets() -> Router<Arc<App>> {
    let asset = |kind: &'static str, text: &'static str| {
        get(async move || ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "public, max-age=31536000, immutable")], text))
    };
    Router::new()
        .route("/assets/{version}/page.css", asset("text/css; charset=utf-8", STYLE))
        .route("/assets/{version}/page.js", asset("text/javascript; charset=utf-8", SCRIPT))
        .route("/assets/{version}/icon.svg", asset("image/svg+xml", ICON))
}

const PLACES: [(&str, &str); 6] = [
    ("/", "Bank"),
    ("/accounts", "Accounts"),
    ("/payments", "Payments"),
    ("/pay", "Pay"),
    ("/holds", "Holds"),
    ("/check", "Receipts"),
];

/// A page for who has logged in. `place` is the part of the navigation that it belongs to.
pub fn page(visitor: &Visitor, place: &str, title: &str, body: &Markup) -> Markup {
    let top = html! {
        nav { @for (to, name) in PLACES { a href=(to) aria-current=[(to == place).then_some("page")] { (name) } } }
        form method="post" action="/logout" {
            (guard(visitor))
            span.faint { (visitor.caller.token.name) }
            button.small { "Log out" }
        }
    };
    document(title, &top, body)
}

/// A page for anybody.
pub fn bare(title: &str, body: &Markup) -> Markup {
    document(title, &html! {}, body)
}

fn document(title: &str, top: &Markup, body: &Markup) -> Markup {
    let asset = |name: &str| format!("/assets/{}/{name}", *VERSION);
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                title { (title) " · raftbank" }
                link rel="icon" href=(asset("icon.svg"));
                link rel="stylesheet" href=(asset("page.css"));
                script src=(asset("page.js")) defer {}
            }
            body {
                header.top { strong { a href="/" { "raftbank" } } (top) }
                main { h1 { (title) } (body) }
            }
        }
    }
}

/// What each form carries.
pub fn guard(visitor: &Visitor) -> Markup {
    html! { input type="hidden" name="guard" value=(visitor.guard); }
}

/// Something is wrong.
pub fn says_bad(what: &str) -> Markup {
    html! { p.says.bad role="alert" { (visible(what)) } }
}

/// A problem, with advice for a browser. The node's own advice in an outage is about `bankctl`.
pub fn says_problem(problem: &Problem) -> Markup {
    match problem.code() {
        StatusCode::GATEWAY_TIMEOUT => says_bad(
            "The cluster did not confirm this in time, so it may or may not have been executed. Reload this page to send \
             the same request again: it is executed at most once.",
        ),
        StatusCode::SERVICE_UNAVAILABLE => html! {
            (says_bad("The ledger is unavailable right now. Reload this page in a moment to try again."))
            p.faint { "For the operator: " (visible(&problem.detail)) }
        },
        _ => match &problem.account {
            Some(account) if problem.height.is_some() && problem.leg.is_none() => {
                says_bad(&format!("{}: {account}", problem.detail))
            }
            _ => says_bad(&problem.detail),
        },
    }
}

/// Why a page cannot be shown.
pub struct Trouble(pub Problem);

impl<E: Into<Problem>> From<E> for Trouble {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl Trouble {
    /// Of something that was looked up.
    pub fn of_lookup(error: ApiError) -> Self {
        Self(Problem::from(error).of_lookup())
    }
}

impl IntoResponse for Trouble {
    fn into_response(self) -> Response {
        let body = html! { (says_problem(&self.0)) p { a href="/" { "Back to the bank" } } };
        (self.0.code(), bare(self.0.title, &body)).into_response()
    }
}

impl Problem {
    /// Its HTTP status.
    pub fn code(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

/// Text that a user wrote. It can neither hide characters nor change the direction of the text around it.
pub fn text(text: &str) -> Markup {
    html! { bdi { (visible(text)) } }
}

/// An account, as a link.
pub fn account(name: &str) -> Markup {
    html! { a.name href={ "/account?name=" (name) } { (name) } }
}

/// A request, as a link.
pub fn request(id: &str) -> Markup {
    html! { a.name href={ "/request?id=" (id) } { (id) } }
}

/// What a request says that it is for, as a link to it.
pub fn note(id: &str, memo: &str) -> Markup {
    html! { a.note href={ "/request?id=" (id) } { @if memo.is_empty() { (id) } @else { (text(memo)) } } }
}

/// A moment in UTC, to the second.
pub fn time(ms: u64) -> Markup {
    let full = when::utc(ms);
    // `2026-11-30T18:00:00.000Z`, unless a header says nonsense.
    let text = if full.len() == 24 { full[..19].replace('T', " ") } else { full.clone() };
    html! { time datetime=(full) { (text) } }
}

#[cfg(test)]
mod tests {
    use super::{Problem, StatusCode, says_problem};

    #[test]
    fn an_outage_gets_advice_for_a_browser() {
        let unknown = Problem::new(StatusCode::GATEWAY_TIMEOUT, "outcome_unknown", "ask again with --id web-1");
        let page = says_problem(&unknown).into_string();
        assert!(page.contains("Reload this page") && !page.contains("--id"), "{page}");
    }
}
