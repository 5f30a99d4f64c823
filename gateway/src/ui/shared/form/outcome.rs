//! What has become of a submitted form: it is done, or it is in doubt.
//!
//! A cookie keeps the URL of a form in doubt, so that every page leads back to it instead of to a second payment.

use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use raftbank_client::Found;
use raftbank_client::ledger::{Operation, Outcome, RequestId};
use tokio::time::timeout;

use super::input::SENT;
use super::{Action, Input};
use crate::api::lookup;
use crate::problem::Problem;
use crate::ui::shared::activity::{kind, subject, summary};
use crate::ui::shared::layout::{page, request, text, time};
use crate::ui::shared::quorum::PATIENCE;
use crate::ui::shared::session::Visitor;

/// The name of the button that gives up a form in doubt.
pub const DISMISS: &str = "dismiss";
/// The most bytes of URLs in cookies. Proxies refuse a request with much more.
const DOUBTS_BYTES_MAX: usize = 4_000;

/// The banner on a form's result. Anyone can write `id` into a link, so the ledger must confirm it.
pub async fn confirmation(visitor: &Visitor, id: &str, is_repeated: bool) -> Option<Markup> {
    // An unused id takes longer to look up, which would tell a narrow token which ids of others exist.
    let parsed = RequestId::parse(id).ok().filter(|id| visitor.caller.may_learn_is_unused(id))?;
    let found = timeout(PATIENCE, visitor.caller.look_up(&parsed)).await.ok()?.ok()?;
    let operation = &found.entry.request.operation;
    let is_period = matches!(operation, Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. });
    (visitor.caller.wrote(&found) && found.entry.outcome == Outcome::Committed).then(|| {
        html! { p #done .says.(if is_repeated { "open" } else { "good" }) role="status" {
            strong { @if is_repeated { "Already done: " } @else { "Done: " } } (kind(operation))
            @if is_period || operation.managed_account().is_some() { " " (subject(visitor, &found.entry)) }
            " was recorded as " (request(id)) " at " (time(visitor, found.block.header.time_ms)) "."
            @if is_repeated { " Sending that form again has changed nothing." }
        } }
    })
}

/// The page that replaces a form once it has been executed. `is_reused`: it was just sent with other details.
pub async fn already_done<A: Action>(
    visitor: &Visitor,
    input: &Input,
    found: &Found,
    is_reused: bool,
) -> Result<Response, Problem> {
    let moved = lookup::row(&visitor.caller, found).await?;
    let (label, origin) = A::origin(input);
    let own = &moved.entry.request;
    let body = html! {
        p #done .says.(if is_reused { "open" } else { "good" }) role="status" {
            "This form has already been submitted as " (request(own.id.as_str()))
            @if is_reused { ", with other details" } ". It was executed once, and cannot be executed again."
        }
        section.card.narrow {
            p { strong { (kind(&own.operation)) } " · " (time(visitor, moved.time_ms)) }
            (summary(visitor, &moved))
            p { a href=(origin) { (label) } }
        }
    };
    let status = if is_reused { StatusCode::CONFLICT } else { StatusCode::OK };
    Ok((status, page(visitor, A::SECTION, "Already done", &body)).into_response())
}

/// The page of a form that was sent, and of which the ledger has no record so far.
pub fn in_doubt<A: Action>(visitor: &Visitor, input: &Input, has_quorum: bool) -> Response {
    let buttons = html! {
        button.main { "Retry" }
        a href=(input.review_url()) { "Check again" }
        @if has_quorum { button name=(DISMISS) value="true" { "Do not retry" } }
    };
    let body = html! {
        p.says.open role="alert" {
            "The cluster has not confirmed this request, so it may or may not have been executed. Do not enter it again."
        }
        section.card.narrow {
            p.name { strong { (text(&A::summary(input))) } }
            dl { dt { "Id" } dd { code { (input.id) } } }
            p {
                @if has_quorum { "The cluster works, and has no record of it so far. " }
                @else { "This gateway " a href="/" { "cannot reach a quorum" } ". " }
                "A retry is safe: it has the same id, so the request is executed at most once."
            }
            (input.confirmation(visitor, &buttons))
        }
    };
    page(visitor, A::SECTION, "Outcome unknown", &body).into_response()
}

/// Returns the URL of this form if it is in doubt. Its own pages then need no reminder.
pub fn take_doubt(visitor: &mut Visitor, input: &Input) -> Option<String> {
    let start = input.review_url().split('&').next().map(|start| format!("{start}&"))?;
    let at = visitor.doubts.iter().position(|url| url.starts_with(&start))?;
    Some(visitor.doubts.remove(at))
}

/// Sets the cookie of a form in doubt, and removes it once that form is settled.
pub fn with_doubt(visitor: &Visitor, input: &Input, was_in_doubt: bool, response: Response) -> Response {
    let url = if input.get(SENT).is_empty() { String::new() } else { input.review_url() };
    let bytes: usize = visitor.doubts.iter().chain([&url]).map(String::len).sum();
    if url.is_empty() && !was_in_doubt || bytes > DOUBTS_BYTES_MAX {
        return response;
    }
    ([(SET_COOKIE, visitor.doubt_cookie(&input.first_id, &url))], response).into_response()
}
