//! Refunds: choose the capture of a hold, fill in the form, review it, confirm it.
//!
//! A confirmation moves the amounts that its review showed. If what is left of the payment has changed since, it leads
//! to a new review instead, because somebody else may just have made the same refund.

mod form;
mod remainder;

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::{Hold, PaymentDetails, request_id};

use self::form::{RefundForm, reviewed_amounts};
use self::remainder::Remainder;
pub use self::remainder::own_parts;
use super::pay::refusal;
use crate::api::lookup::{self, shown};
use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::activity::parties;
use crate::ui::shared::amounts::balance;
use crate::ui::shared::error_page::{ErrorPage, problem_alert};
use crate::ui::shared::form_id::{FormId, fresh_id, id_after};
use crate::ui::shared::hold_history::HoldHistory;
use crate::ui::shared::layout::{page, request, text, url};
use crate::ui::shared::review::{Confirmation, Review, already_submitted};
use crate::ui::shared::session::{Submitted, Visitor};

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/refund", get(edit)).route("/refund/review", get(review_page)).route("/back", post(refund))
}

/// The link to the form, if the visitor may refund any part of a payment.
pub fn button(visitor: &Visitor, payment: &str, details: &PaymentDetails) -> Markup {
    let remainder = Remainder::of(payment, &details.request.entry, &details.refundable, &visitor.caller.token.rights);
    html! { @if remainder.offered().next().is_some() {
        a.button href=(url("/refund", &[("payment", payment)])) { "Refund" }
    } }
}

async fn edit(visitor: Visitor, Query(form): Query<RefundForm>) -> Result<Response, ErrorPage> {
    if form.id.is_empty() {
        return Ok(Redirect::to(&url("/refund", &form.with_id(fresh_id(&visitor)).fields())).into_response());
    }
    Ok(match open(&visitor, form).await? {
        Ok((form, remainder)) => form.draw(&visitor, &remainder, &html! {}).into_response(),
        Err(instead) => instead,
    })
}

/// The form under its first unspent key, and what is left of its payment. Or else the response that replaces it.
async fn open(visitor: &Visitor, form: RefundForm) -> Result<Result<(RefundForm, Remainder), Response>, Problem> {
    // A node that is cut off would offer what has been refunded already.
    let freshness = visitor.caller.client().confirm_freshness().await?;
    let FormId { id, is_done } = FormId::resolve(visitor, request_id(&form.id)?.as_str()).await;
    if is_done {
        let notice = already_submitted(&id, &url("/refund", &[("payment", &form.payment)]), "Refund more");
        return Ok(Err(page(visitor, "/payments", "Refund", &notice).into_response()));
    }
    let (shown, _) = shown(&visitor.caller, &form.payment, Some(&freshness)).await?;
    if let Some(hold) = shown.hold.as_ref().filter(|hold| hold.id.as_str() == form.payment)
        && let Some(response) = choose_capture(visitor, hold).await?
    {
        return Ok(Err(response));
    }
    let remainder = Remainder::of(&form.payment, &shown.found.entry, &shown.refundable, &visitor.caller.token.rights);
    Ok(Ok((form.with_id(id), remainder)))
}

/// A refund of the hold itself would keep whatever was paid along with a capture. `None` if it has no capture.
async fn choose_capture(visitor: &Visitor, hold: &Hold) -> Result<Option<Response>, Problem> {
    let payment = lookup::payment(&visitor.caller, hold.id.as_str(), None).await?;
    let history = HoldHistory::of(&payment, &hold.id, payment.holds.get(&hold.id).unwrap_or(&hold.pending));
    let captures: Vec<_> = history.captures().map(|row| row.entry.request.id.as_str()).collect();
    match captures[..] {
        [] => return Ok(None),
        [only] if history.has_all_captures() => {
            return Ok(Some(Redirect::to(&url("/refund", &[("payment", only)])).into_response()));
        }
        _ => {}
    }
    let table = history.captures_table(visitor, true);
    let body = html! { section.card {
        p { "Hold " (request(hold.id.as_str())) " was captured in parts. Choose the capture to refund." }
        (table)
    } };
    Ok(Some(page(visitor, "/payments", "Refund", &body).into_response()))
}

async fn review_page(visitor: Visitor, Query(form): Query<RefundForm>) -> Result<Response, ErrorPage> {
    if form.id.is_empty() {
        return edit(visitor, Query(form)).await;
    }
    let (mut form, remainder) = match open(&visitor, form).await? {
        Ok(opened) => opened,
        Err(instead) => return Ok(instead),
    };
    let notice = html! { @if form.is_stale(&remainder) { (changed(&form.payment, &remainder)) } };
    form.seen = remainder.fingerprint();
    let review = match async { Review::of(&visitor, &form.write(&visitor, &remainder).await?).await }.await {
        Ok(review) => review,
        Err(problem) => {
            let problem = form.explained(problem, &remainder);
            let notice = html! { (notice) (problem_alert(&problem)) };
            return Ok((problem.code(), form.draw(&visitor, &remainder, &notice)).into_response());
        }
    };
    let back = url("/refund", &form.fields());
    let reviewed = reviewed_amounts(&review.entry);
    let fields = &[form.fields(), vec![("reviewed", reviewed.as_str())]].concat();
    let confirmation = Confirmation { action: "/back", fields, label: "Confirm refund", back: ("Edit", &back) };
    let details = html! { dt { "Refund of" } dd { (request(&form.payment)) } (kept(&visitor, &remainder, &review)) };
    let body = html! { (notice) (review.draw(&visitor, &details, &confirmation)) };
    Ok(page(&visitor, "/payments", "Review refund", &body).into_response())
}

fn changed(payment: &str, remainder: &Remainder) -> Markup {
    html! { p.says.open #changed role="status" {
        "What is left to refund of " (request(payment)) " has changed since you saw it"
        @if let [step] = &remainder.steps[..] { ", and is now " (balance(step.asset, step.left)) }
        ". This refund has not been made. Check that it is still due."
    } }
}

/// The rows of a review for the movements that the refund leaves alone, such as a fee.
fn kept(visitor: &Visitor, remainder: &Remainder, review: &Review) -> Markup {
    let lines = review.entry.lines(&[]);
    let is_refunded =
        |number: u8| lines.iter().any(|line| line.refunded_step.is_none_or(|step| step == usize::from(number)));
    html! { @for step in remainder.steps.iter().filter(|step| step.left > 0 && !is_refunded(step.number)) {
        dt { "Not refunded" }
        dd {
            (balance(step.asset, step.left))
            @if let [payer] = &step.payers[..] { ", " (parties(visitor, payer, &step.payee)) }
            @if !step.memo.is_empty() { " " span.faint { (text(&step.memo)) } }
        }
    } }
}

async fn refund(Submitted(visitor, form): Submitted<RefundForm>) -> Result<Response, ErrorPage> {
    let read = async || {
        let (shown, _) = shown(&visitor.caller, &form.payment, None).await?;
        Ok::<_, Problem>(Remainder::of(
            &form.payment,
            &shown.found.entry,
            &shown.refundable,
            &visitor.caller.token.rights,
        ))
    };
    let remainder = read().await?;
    // A form that is sent twice has changed the remainder itself.
    if form.is_stale(&remainder) && !FormId::resolve(&visitor, &form.id).await.is_done {
        return Ok(Redirect::to(&url("/refund/review", &form.fields())).into_response());
    }
    let Err(problem) = async { form.write(&visitor, &remainder).await?.send().await }.await else {
        return Ok(Redirect::to(&url("/request", &[("id", &form.id)])).into_response());
    };
    let problem = form.explained(problem, &remainder);
    // In an outage the form cannot be drawn, and what happened to the refund matters more than why.
    let Ok(remainder) = read().await else { return Err(problem.into()) };
    let retry = form.clone().with_id(id_after(&visitor, &form.id, &problem));
    Ok((problem.code(), retry.draw(&visitor, &remainder, &refusal(&problem))).into_response())
}
