//! The form that refunds a payment, or some of its steps or legs: fill it in, review it, confirm it.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::Balance;
use raftbank_client::{RefundablePart, request_id};
use serde::Deserialize;

use super::amounts::{balance, check_typed, money, ungrouped};
use super::error_page::{ErrorPage, problem_alert};
use super::form_id::{FormId, fresh_id, id_after};
use super::layout::{hidden, page, request, url};
use super::pay::{date_input, refusal};
use super::review::{Reviewed, already_submitted, review};
use super::session::{Submitted, Visitor};
use crate::api::input::day;
use crate::api::lookup::shown;
use crate::api::write::{Refund, Write};
use crate::app::App;
use crate::problem::Problem;

/// With a step's number, the name of the field for its amount.
const STEP: &str = "step-";

/// The form as it was filled in.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RefundForm {
    /// The refund's id. It is in the form and in its URL, so a form that is sent twice refunds once.
    id: String,
    payment: String,
    /// The amount, if the payment has one movement. Empty for all that is left.
    amount: String,
    /// If the payment has several movements: `all` for all that is left, or `steps` for the amounts of its steps.
    scope: String,
    memo: String,
    date: String,
    #[serde(flatten)]
    others: BTreeMap<String, String>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/refund", get(edit)).route("/refund/review", get(review_page)).route("/back", post(refund))
}

/// The link to the form, if the visitor may refund any of these parts of a payment.
pub fn button(visitor: &Visitor, payment: &str, parts: &[RefundablePart]) -> Markup {
    html! { @if parts.iter().any(|part| is_offered(visitor, part)) {
        div.row { a.button href=(url("/refund", &[("payment", payment)])) { "Refund" } }
    } }
}

fn left(part: &RefundablePart) -> Balance {
    Balance::from(part.amount) - Balance::from(part.refunded)
}

fn is_offered(visitor: &Visitor, part: &RefundablePart) -> bool {
    left(part) > 0 && visitor.caller.token.rights.may_refund(&part.from, &part.to)
}

impl RefundForm {
    fn fields(&self) -> Vec<(&str, &str)> {
        let Self { id, payment, amount, scope, memo, date, .. } = self;
        let own =
            [("id", id), ("payment", payment), ("amount", amount), ("scope", scope), ("memo", memo), ("date", date)];
        let steps = self.others.iter().filter(|(name, _)| name.starts_with(STEP));
        let all = own.into_iter().chain(steps.map(|(name, value)| (name.as_str(), value)));
        all.map(|(name, value)| (name, value.as_str())).collect()
    }

    async fn write<'a>(&self, visitor: &'a Visitor) -> Result<Write<'a>, Problem> {
        let (id, payment) = (request_id(&self.id)?, request_id(&self.payment)?);
        let (date, memo) = (day(Some(self.date.trim()).filter(|date| !date.is_empty()))?, self.memo.trim().to_owned());
        let read = |text: &str| Some(Amount(ungrouped(text).into_owned())).filter(|amount| !amount.0.is_empty());
        let step = |(name, text): (&String, &String)| Some((name.strip_prefix(STEP)?.parse().ok()?, read(text)?));
        let amounts: BTreeMap<u8, Amount> = self.others.iter().filter_map(step).collect();
        let parts = shown(&visitor.caller, &self.payment).await?.refundable;
        // The error would tell the asset of a foreign step.
        for part in parts.iter().filter(|part| visitor.caller.token.rights.may_refund(&part.from, &part.to)) {
            let typed = amounts.get(&part.step).map_or(self.amount.trim(), |amount| &amount.0);
            check_typed(typed, part.amount.asset)?;
        }
        match (self.scope == "steps", amounts.is_empty()) {
            (true, true) => Err(Problem::usage("bad_amount", "enter an amount for at least one movement")),
            (false, false) => {
                Err(Problem::usage("bad_amount", "to refund everything, clear the amounts of the single movements"))
            }
            (false, true) => {
                let refund = Refund { payment, step: None, amount: read(&self.amount), asset: None, memo };
                Write::refund(&visitor.caller, id, date, refund).await
            }
            (true, false) => {
                // The last one first: a seller gets the fee back before repaying the buyer.
                let steps = amounts.into_iter().rev().map(|(step, amount)| NewStep::Reverse {
                    request: payment.to_string(),
                    step: Some(step),
                    amount: Some(amount),
                    asset: None,
                    memo: memo.clone(),
                    force: false,
                });
                Write::transaction(&visitor.caller, id, date, &Vec::from_iter(steps)).await
            }
        }
    }

    /// A problem names a step of the refund, but the form has those of the payment.
    fn renumbered(&self, problem: Problem) -> Problem {
        let filled = self.others.iter().filter(|(_, amount)| !amount.trim().is_empty());
        let mut steps = Vec::from_iter(filled.filter_map(|(name, _)| name.strip_prefix(STEP)?.parse::<usize>().ok()));
        steps.sort_unstable();
        match problem.step.and_then(|step| steps.iter().rev().nth(step)) {
            Some(step) => problem.without_step().in_step(*step),
            None => problem,
        }
    }
}

async fn edit(visitor: Visitor, Query(form): Query<RefundForm>) -> Result<Response, ErrorPage> {
    if form.id.is_empty() {
        return Ok(
            Redirect::to(&url("/refund", &RefundForm { id: fresh_id(&visitor), ..form }.fields())).into_response()
        );
    }
    let FormId { id, is_done } = FormId::resolve(&visitor, request_id(&form.id)?.as_str()).await;
    if is_done {
        let notice = already_submitted(&id, &url("/refund", &[("payment", &form.payment)]), "Refund more");
        return Ok(page(&visitor, "/payments", "Refund", &notice).into_response());
    }
    Ok(draw(&visitor, &RefundForm { id, ..form }, &html! {}).await?.into_response())
}

async fn review_page(visitor: Visitor, Query(form): Query<RefundForm>) -> Result<Response, ErrorPage> {
    let FormId { id, is_done } = FormId::resolve(&visitor, &form.id).await;
    let form = RefundForm { id, ..form };
    if is_done || form.id.is_empty() {
        return edit(visitor, Query(form)).await;
    }
    let fields = form.fields();
    let reviewed = Reviewed { form: "/refund", action: "/back", fields: &fields, confirm: "Confirm refund" };
    let body = async { review(&visitor, &form.write(&visitor).await?, reviewed).await };
    Ok(match body.await.map_err(|problem| form.renumbered(problem)) {
        Ok(body) => page(&visitor, "/payments", &format!("Review refund of {}", form.payment), &body).into_response(),
        Err(problem) => (problem.code(), draw(&visitor, &form, &problem_alert(&problem)).await?).into_response(),
    })
}

async fn refund(Submitted(visitor, form): Submitted<RefundForm>) -> Result<Response, ErrorPage> {
    let sent = async { form.write(&visitor).await?.send().await };
    let Err(problem) = sent.await.map_err(|problem| form.renumbered(problem)) else {
        return Ok(Redirect::to(&url("/request", &[("id", &form.id)])).into_response());
    };
    let form = RefundForm { id: id_after(&visitor, &form.id, &problem), ..form };
    // In an outage the form cannot be drawn, and what happened to the refund matters more than why.
    match draw(&visitor, &form, &refusal(&problem)).await {
        Ok(page) => Ok((problem.code(), page).into_response()),
        Err(_) => Err(problem.into()),
    }
}

async fn draw(visitor: &Visitor, form: &RefundForm, notice: &Markup) -> Result<Markup, Problem> {
    let parts = shown(&visitor.caller, &form.payment).await?.refundable;
    let offered = Vec::from_iter(parts.iter().filter(|part| is_offered(visitor, part)));
    let may_refund_all = parts.iter().all(|part| left(part) == 0 || is_offered(visitor, part));
    let field = |part: &RefundablePart, name: &str, value: &str| {
        html! { label {
            span.name {
                @if parts.len() > 1 { span.step { "Step " (part.step) } " " }
                span.name { (part.to) } " → " span.name { (part.from) }
            }
            span.faint { "Up to " (balance(part.amount.asset, left(part))) " of " (money(part.amount)) }
            input name=(name) value=(value) inputmode="decimal" autocomplete="off";
        } }
    };
    let body = html! {
        (notice)
        @if offered.is_empty() {
            p.says { "Nothing is left of " (request(&form.payment)) " that your token may refund." }
        } @else {
            form.card.narrow action="/refund/review" { div.fields {
                (hidden(&[("id", &form.id), ("payment", &form.payment)]))
                p { "Refund of " (request(&form.payment)) }
                @if let [part] = &parts[..] {
                    (field(part, "amount", &form.amount))
                    p.faint { "Leave the amount empty to refund all that is left." }
                } @else {
                    fieldset {
                        legend { "Amounts to refund" }
                        @for part in &offered {
                            @let name = format!("{STEP}{}", part.step);
                            (field(part, &name, form.others.get(&name).map_or("", String::as_str)))
                        }
                    }
                }
                label { "Memo" input name="memo" value=(form.memo) maxlength="256"; }
                (date_input(visitor, &form.date))
                div.row { @if parts.len() == 1 { button.main { "Review" } } @else {
                    button.main name="scope" value="steps" { "Review" }
                    @if may_refund_all { button name="scope" value="all" { "Review a full refund" } }
                } }
            } }
        }
    };
    Ok(page(visitor, "/payments", "Refund", &body))
}
