//! The one way in which the UI writes: edit, review, submit, result.
//!
//! A form's id is in its URL before anything can be confirmed, so Back, a reload, a double click and another gateway all
//! lead to the same request. Every step first asks what has become of that id. No state is kept in the gateway.

mod id;
mod input;
mod outcome;
mod review;

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::{Consistency, codes};
use raftbank_client::ledger::RequestId;
use raftbank_client::request_id;

use self::id::{FormId, derived_id, fresh_id};
use self::input::SENT;
pub use self::input::{Input, REVIEWED, SEEN};
pub use self::outcome::confirmation;
pub use self::review::Review;
use super::document::refresh;
use super::field::Mistake;
use super::layout::{guard, hidden, page, url, with_pair};
use super::session::{DONE, LoggedIn, REPEATED, Submitted, Visitor, is_from_another_site};
use super::{error_page, quorum};
use crate::api::write::{Done, Write};
use crate::app::App;
use crate::problem::Problem;

/// What is particular to one form. A value holds what the form has read from the ledger.
pub trait Action: Sized + Send + Sync + 'static {
    /// The form is here and is posted here. Its review is under `/review`.
    const PATH: &'static str;
    /// Its entry in the navigation.
    const SECTION: &'static str;
    /// The heading of the form.
    const TITLE: &'static str;

    /// The label and the URL of the page that the form belongs to.
    fn origin(input: &Input) -> (&'static str, String);

    /// The request in a few words, for when the ledger cannot be read.
    fn summary(input: &Input) -> String;

    /// The page that shows what the request has done.
    fn result(input: &Input) -> String {
        url("/request", &[("id", &input.id)])
    }

    /// Reads what the form is about. It may correct the input.
    fn load(visitor: &Visitor, input: &mut Input) -> impl Future<Output = Result<Self, Problem>> + Send;

    /// Fails if nothing is left for a new request to do.
    fn check(&self) -> Result<(), Problem> {
        Ok(())
    }

    /// A text that changes whenever a review becomes obsolete, as by a colleague's refund.
    fn fingerprint(&self) -> String {
        String::new()
    }

    /// The form, unless there is nothing to fill in.
    fn edit(&self, _visitor: &Visitor, _input: &Input) -> Option<Markup> {
        None
    }

    /// The request that the input asks for.
    fn write<'a>(
        &self,
        visitor: &'a Visitor,
        id: RequestId,
        input: &Input,
    ) -> impl Future<Output = Result<Write<'a>, Mistake>> + Send;

    /// Gives a review its title, its button and its details.
    fn describe(&self, visitor: &Visitor, input: &Input, review: &mut Review);

    /// Finds the field that has caused an error of the write.
    fn blame(&self, input: &Input, problem: Problem) -> Mistake {
        blame(input, problem)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Edit,
    Review,
}

/// The routes of a form.
pub fn routes<A: Action>() -> Router<Arc<App>> {
    let step = |step| get(move |State(app), parts| open::<A>(app, parts, step));
    Router::new()
        .route(A::PATH, step(Step::Edit).post(submit::<A>))
        .route(&format!("{}/review", A::PATH), step(Step::Review))
}

/// A form without input or review. Use it only for a request that has no effect when it is repeated under another id.
pub fn button<A: Action>(visitor: &Visitor, fields: &[(&str, &str)], button: &Markup) -> Markup {
    html! { form method="post" action=(A::PATH) {
        (guard(visitor)) (hidden(&[("id", &fresh_id(visitor))])) (hidden(fields)) (button)
    } }
}

/// The default of [`Action::blame`].
pub fn blame(input: &Input, problem: Problem) -> Mistake {
    let of_account =
        ["from", "to", "account"].into_iter().find(|name| problem.account.as_deref() == Some(input.get(name)));
    let field = match problem.code.as_str() {
        "bad_amount" | codes::INSUFFICIENT_FUNDS | codes::EXCEEDS_ORIGINAL | codes::EXCEEDS_PENDING => "amount",
        "bad_date" | codes::DATE_AHEAD | codes::PERIOD_CLOSED => "date",
        codes::ACCOUNT_EXISTS => "account",
        _ => of_account.unwrap_or_default(),
    };
    Mistake { field: field.to_owned(), ..problem.into() }
}

async fn open<A: Action>(app: Arc<App>, mut parts: Parts, step: Step) -> Result<Response, Response> {
    let parse = |query: &str| Input::new(A::PATH, serde_urlencoded::from_str(query).unwrap_or_default());
    let mut input = parse(parts.uri.query().unwrap_or_default());
    if is_from_another_site(&parts.headers) {
        // No other site may prefill a payment.
        return Ok(refresh(&A::origin(&input).1));
    }
    let LoggedIn(mut visitor) = LoggedIn::from_request_parts(&mut parts, &app).await?;
    if input.id.is_empty() {
        input.id = fresh_id(&visitor);
        return Ok(
            Redirect::to(&if step == Step::Edit { input.edit_url() } else { input.review_url() }).into_response()
        );
    }
    let doubt = outcome::take_doubt(&mut visitor, &input);
    if let Some((_, query)) = doubt.as_ref().and_then(|url| url.split_once('?')) {
        input = parse(query);
    }
    let shown = show::<A>(&app, &mut visitor, &mut input, step).await;
    Ok(finish::<A>(&visitor, &input, doubt.is_some(), shown))
}

async fn submit<A: Action>(
    State(app): State<Arc<App>>,
    Submitted(mut visitor, fields): Submitted<BTreeMap<String, String>>,
) -> Response {
    let mut input = Input::new(A::PATH, fields);
    let was_in_doubt = outcome::take_doubt(&mut visitor, &input).is_some();
    input.set(SENT, "");
    let sent = match input.get(outcome::DISMISS) {
        "" => send::<A>(&app, &mut visitor, &mut input).await,
        _ => Ok(A::origin(&input).1),
    };
    let shown = match sent {
        Ok(next) => Ok(Redirect::to(&next).into_response()),
        // Even if this attempt was not executed, an earlier one whose response was lost may have been.
        Err(mistake) if mistake.problem.may_pass() => {
            input.set(SENT, "true");
            Ok(Redirect::to(&input.review_url()).into_response())
        }
        Err(mistake) if mistake.problem.status == 401 => return mistake.problem.into_response(),
        Err(mistake) => {
            input.mistake = Some(mistake);
            show::<A>(&app, &mut visitor, &mut input, Step::Edit).await
        }
    };
    finish::<A>(&visitor, &input, was_in_doubt, shown)
}

/// Sends the request, and returns the page to go to.
async fn send<A: Action>(app: &App, visitor: &mut Visitor, input: &mut Input) -> Result<String, Mistake> {
    let id = request_id(&input.id)?;
    visitor.caller.consistency = quorum::catch_up(app).await?;
    let action = A::load(visitor, input).await?;
    // In this order, because a form that is sent twice has itself changed what it is about.
    if FormId::resolve(visitor, &id).await?.done.is_none() {
        action.check()?;
        if !["", &action.fingerprint()].contains(&input.get(SEEN)) {
            return Ok(input.review_url());
        }
    }
    let sent = async { Ok(action.write(visitor, id, input).await?.send().await?) };
    let Done(written) = sent.await.map_err(|mistake| blamed(&action, input, mistake))?;
    Ok(with_pair(&A::result(input), if written.duplicate { REPEATED } else { DONE }, &input.id))
}

/// Draws a step, or else what has become of the form.
async fn show<A: Action>(app: &App, visitor: &mut Visitor, input: &mut Input, step: Step) -> Result<Response, Problem> {
    let first = request_id(&input.id)?;
    let quorum = quorum::catch_up(app).await;
    visitor.caller.consistency = quorum.as_ref().map_or(Consistency::Local, |confirmed| *confirmed);
    let is_reused = input.mistake.as_ref().is_some_and(|mistake| mistake.problem.code == codes::ID_REUSED);
    let resolved = FormId::resolve(visitor, &first).await;
    if !input.get(SENT).is_empty() {
        match &resolved {
            Ok(FormId { declined: Some(problem), .. }) => input.mistake = Some(blame(input, problem.clone())),
            Ok(FormId { done: Some(_), .. }) => {}
            _ => return Ok(outcome::in_doubt::<A>(visitor, input, quorum.and(resolved).is_ok())),
        }
        input.set(SENT, "");
    }
    if let Ok(FormId { done: Some(found), .. }) = &resolved {
        // That one click was not executed is misleading, if another was.
        visitor.notice = html! {};
        return outcome::already_done::<A>(visitor, input, found, is_reused).await;
    }
    let visitor = &*visitor;
    let FormId { id, .. } = quorum.and(resolved)?;
    // Somebody else has taken the id.
    let id = if is_reused && id == first { derived_id(visitor, &id)? } else { id };
    input.id = id.to_string();
    input.set(REVIEWED, "");
    let action = A::load(visitor, input).await?;
    action.check()?;
    if input.mistake.is_none() && (step == Step::Review || action.edit(visitor, input).is_none()) {
        match async { Ok(Review::of(visitor, &action.write(visitor, id, input).await?).await?) }.await {
            Ok(review) => return Ok(review.page(visitor, &action, input).into_response()),
            Err(mistake) => input.mistake = Some(blamed(&action, input, mistake)),
        }
    }
    input.set(SEEN, &action.fingerprint());
    match (action.edit(visitor, input), input.mistake.take()) {
        (form, None) => Ok(page(visitor, A::SECTION, A::TITLE, &form.unwrap_or_default()).into_response()),
        (Some(form), Some(mistake)) => {
            Ok((mistake.problem.code(), page(visitor, A::SECTION, A::TITLE, &mistake.with(&form))).into_response())
        }
        (None, Some(mistake)) => Err(*mistake.problem),
    }
}

fn blamed(action: &impl Action, input: &Input, mistake: Mistake) -> Mistake {
    let is_open = mistake.field.is_empty() && !mistake.problem.may_pass();
    if is_open { action.blame(input, *mistake.problem) } else { mistake }
}

/// Draws an error, and tells the browser whether the form is in doubt.
fn finish<A: Action>(
    visitor: &Visitor,
    input: &Input,
    was_in_doubt: bool,
    shown: Result<Response, Problem>,
) -> Response {
    let response = shown.unwrap_or_else(|problem| {
        let (label, origin) = A::origin(input);
        let links = html! { @if problem.may_pass() {
            a.button href=(input.edit_url()) { "Try again" }
            p { "If you have already confirmed this form, do not start another: this page will show its outcome." }
        } @else { a href=(origin) { (label) } } };
        error_page::page(visitor, A::SECTION, &problem, &links)
    });
    outcome::with_doubt(visitor, input, was_in_doubt, response)
}
