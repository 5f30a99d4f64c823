//! Payments that people make: at once or held first, and given back.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, RawQuery, State};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::ledger::{Amount as Units, Leg, Money, Movement, Operation, RequestId, movements};
use raftbank_client::{Shown, request_id};
use serde::Deserialize;

use super::error_page::{ErrorPage, problem_alert};
use super::form_id::{FormId, derived_id, fresh_id};
use super::layout::{guard, page, request};
use super::session::{Sent, Visitor};
use crate::api::input::Amount;
use crate::api::payments::money_between;
use crate::api::write;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Role;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The form as it was filled in.
#[derive(Default, Deserialize)]
struct Payment {
    /// The payment's id. It is in the form and in its URL, so a form that is sent twice pays once.
    #[serde(default)]
    id: String,
    #[serde(default)]
    from: String,
    #[serde(default)]
    to: String,
    #[serde(default)]
    amount: String,
    #[serde(default)]
    memo: String,
    /// `now`, `hold` or `eyes`.
    #[serde(default)]
    how: String,
    #[serde(default)]
    days: String,
}

#[derive(Deserialize)]
struct Back {
    id: String,
    payment: String,
    #[serde(default)]
    amount: String,
    #[serde(default)]
    memo: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/pay", get(ask).post(pay)).route("/back", post(back))
}

async fn ask(
    visitor: Visitor,
    RawQuery(query): RawQuery,
    Query(payment): Query<Payment>,
) -> Result<Response, ErrorPage> {
    if !may(&visitor) {
        return Ok(form(&visitor, &payment, &html! {}).into_response());
    }
    if payment.id.is_empty() {
        let rest = query.as_deref().unwrap_or_default().split('&').filter(|pair| !["", "id", "id="].contains(pair));
        let to = rest.fold(format!("/pay?id={}", fresh_id(&visitor)), |to, pair| format!("{to}&{pair}"));
        return Ok(Redirect::to(&to).into_response());
    }
    let FormId { id, is_done } = FormId::resolve(&visitor, request_id(&payment.id)?.as_str()).await;
    let notice = html! { @if is_done {
        p.says role="status" {
            "This form has already been submitted as " (request(&id)) ". Resubmitting it will not pay twice. "
            a href="/pay" { "Start a new payment" }
        }
    } };
    Ok(form(&visitor, &Payment { id, ..payment }, &notice).into_response())
}

async fn pay(State(app): State<Arc<App>>, Sent(visitor, payment): Sent<Payment>) -> Response {
    match send(&app, &visitor, &payment).await {
        Ok(id) => Redirect::to(&format!("/request?id={id}")).into_response(),
        Err(problem) => {
            // An id that stands in the chain is of no more use. Any other stays: the same payment may be under way.
            let is_used = problem.height.is_some() || problem.code == "id_reused";
            let id = if is_used { derived_id(&visitor, &payment.id) } else { payment.id.clone() };
            (problem.code(), form(&visitor, &Payment { id, ..payment }, &refusal(&problem))).into_response()
        }
    }
}

async fn send(app: &App, visitor: &Visitor, payment: &Payment) -> Result<RequestId, Problem> {
    let Payment { id, from, to, amount, memo, how, days } = payment;
    let id = request_id(id)?;
    let amount = Amount(amount.trim().to_owned());
    let (from, to, amount) = money_between(app, from.trim(), to.trim(), &amount).await?;
    let memo = memo.trim().to_owned();
    let operation = if how == "hold" || how == "eyes" {
        let days: u64 =
            days.trim().parse().map_err(|_| Problem::usage("bad_argument", "the expiry must be a number of days"))?;
        let four_eyes = how == "eyes";
        Operation::Pending { from, to, amount, timeout_ms: days.saturating_mul(DAY_MS), memo, four_eyes }
    } else {
        Operation::Transfer { from, to, amount, memo }
    };
    write::send(&visitor.caller, id.clone(), None, operation, None).await?;
    Ok(id)
}

fn refusal(problem: &Problem) -> Markup {
    html! { @if problem.code == "id_reused" {
        p.says.bad role="alert" {
            "This form was already submitted with different details: " (request(problem.id.as_deref().unwrap_or_default()))
            ". No further payment was made. Submit it again only if you want a second payment."
        }
    } @else {
        (problem_alert(problem))
    } }
}

fn form(visitor: &Visitor, payment: &Payment, notice: &Markup) -> Markup {
    let Payment { id, from, to, amount, memo, how, days } = payment;
    let ways = [
        ("now", "Immediate transfer"),
        ("hold", "Hold: reserve now, post later"),
        ("eyes", "Four-eyes hold: someone else must approve"),
    ];
    let [how, days] = [(how, "now"), (days, "7")].map(|(text, usual)| if text.is_empty() { usual } else { text });
    let body = html! {
        (notice)
        @if !may(visitor) {
            p.says { "Your token is not allowed to make transfers." }
        } @else {
            form.card method="post" action={ "/pay?id=" (id) } { div.fields {
                (guard(visitor))
                input type="hidden" name="id" value=(id);
                @for (name, label, value) in [("from", "From", from), ("to", "To", to)] {
                    label { (label) input name=(name) value=(value) required maxlength="64" autocapitalize="off"; }
                }
                label { "Amount" input name="amount" value=(amount) required inputmode="decimal" autocomplete="off"; }
                label { "Memo" input name="memo" value=(memo) maxlength="256"; }
                fieldset {
                    legend { "Type" }
                    @for (value, label) in ways {
                        label.tick { input type="radio" name="how" value=(value) checked[value == how]; (label) }
                    }
                }
                label { "Hold expiry (days)" input name="days" inputmode="numeric" value=(days); }
                button.main { "Submit" }
            } }
        }
    };
    page(visitor, "/pay", "New transfer", &body)
}

/// The visitor may move money.
fn may(visitor: &Visitor) -> bool {
    [Role::Pay, Role::Cash].iter().any(|role| visitor.caller.token.rights.need(*role).is_ok())
}

async fn back(Sent(visitor, Back { id, payment, amount, memo }): Sent<Back>) -> Result<Redirect, ErrorPage> {
    let (id, payment) = (request_id(&id)?, request_id(&payment)?);
    let amount = Some(amount.trim()).filter(|amount| !amount.is_empty());
    let operation = visitor.caller.bank().reversal(Some(&id), &payment, amount, memo).await;
    let operation = operation.map_err(ErrorPage::of_lookup)?;
    let to = format!("/request?id={id}");
    write::submit(&visitor.caller, id, None, operation, None, amount.is_none()).await?;
    Ok(Redirect::to(&to))
}

/// The refund form of a payment, if it can be refunded and the visitor may. `key` is the form's id in the page's URL, if any.
pub async fn refund_form(visitor: &Visitor, shown: &Shown, key: Option<&str>) -> Markup {
    if !may_refund(visitor, shown) {
        return html! {};
    }
    let payment = &shown.found.entry.request;
    let first = key.map_or_else(|| derived_id(visitor, &format!("refund {}", payment.id)), str::to_owned);
    let FormId { id, is_done } = FormId::resolve(visitor, &first).await;
    let is_linked = matches!(payment.operation, Operation::Linked { .. });
    html! { @if is_done {
        p.says role="status" {
            "You have already submitted the refund " (request(&id)) ". "
            @if !is_linked { a href={ "/request?id=" (payment.id) "&refund=" (fresh_id(visitor)) } { "Refund more" } }
        }
    } @else {
        details.card open[key.is_some()] {
            summary { "Refund" }
            form.fields method="post" action="/back" {
                (guard(visitor))
                input type="hidden" name="id" value=(id);
                input type="hidden" name="payment" value=(payment.id);
                @if !is_linked {
                    label { "Amount (default: the remainder)" input name="amount" inputmode="decimal" autocomplete="off"; }
                }
                label { "Memo" input name="memo" maxlength="256"; }
                button { "Submit refund" }
            }
        }
    } }
}

/// Whether the request is a payment, and the visitor may send its smallest possible refund.
fn may_refund(visitor: &Visitor, shown: &Shown) -> bool {
    let operation = &shown.found.entry.request.operation;
    let mut legs = Vec::new();
    let mut back = |Movement { from, to, amount, .. }: Movement<'_>| {
        legs.push(Leg { from: to.clone(), to: from.clone(), amount, memo: String::new() });
    };
    match operation {
        Operation::Transfer { .. } | Operation::Credit { .. } | Operation::Debit { .. } | Operation::Linked { .. } => {
            movements(operation, None, back);
        }
        Operation::Pending { from, to, amount, .. }
            if shown.hold.as_ref().is_some_and(|hold| hold.pending.posted > 0) =>
        {
            back(Movement { from, to, amount: *amount, memo: "" });
        }
        _ => return false,
    }
    // A single payment can be refunded in part.
    if let [Leg { amount, .. }] = legs.as_mut_slice() {
        *amount = Money { amount: Units::new(1).expect("above zero"), ..*amount };
    }
    visitor.caller.token.rights.check(&Operation::Linked { legs }, None).is_ok()
}
