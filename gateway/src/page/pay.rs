//! Payments that people make: at once or held first, and given back.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::ledger::{Operation, RequestId};
use raftbank_client::{Shown, request_id};
use rand::distr::{Alphanumeric, SampleString};
use serde::Deserialize;

use super::frame::{Trouble, guard, page, request, says_bad};
use super::session::{Sent, Visitor};
use crate::api::input::Amount;
use crate::api::payments::money_between;
use crate::api::write;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Role;

/// Random characters of an id.
const RANDOM: usize = 16;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The form as it was filled in.
#[derive(Default, Deserialize)]
struct Payment {
    /// The payment's id. It comes with the form, so a form that is sent twice pays once.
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

/// An id that the visitor may use and nobody has used.
pub fn fresh_id(visitor: &Visitor) -> String {
    let begins = visitor.caller.token.ids.as_ref().map_or("web-", RequestId::as_str);
    let random = Alphanumeric.sample_string(&mut rand::rng(), RANDOM);
    // An id has 64 characters. Most of those that begin the ids of a token leave room for all of it.
    format!("{begins}{random}").chars().take(64).collect()
}

async fn ask(visitor: Visitor, Query(payment): Query<Payment>) -> Markup {
    let id = fresh_id(&visitor);
    form(&visitor, &Payment { id, ..payment }, None)
}

async fn pay(State(app): State<Arc<App>>, Sent(visitor, payment): Sent<Payment>) -> Response {
    match send(&app, &visitor, &payment).await {
        Ok(id) => Redirect::to(&format!("/request?id={id}")).into_response(),
        Err(problem) => {
            // An id that stands in the chain is of no more use. Any other stays: the same payment may be under way.
            let is_used = problem.height.is_some() || problem.code == "id_reused";
            let id = if is_used { fresh_id(&visitor) } else { payment.id.clone() };
            (problem.code(), form(&visitor, &Payment { id, ..payment }, Some(&problem))).into_response()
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
        let days: u64 = days.trim().parse().map_err(|_| Problem::usage("bad_argument", "give the number of days"))?;
        let four_eyes = how == "eyes";
        Operation::Pending { from, to, amount, timeout_ms: days.saturating_mul(DAY_MS), memo, four_eyes }
    } else {
        Operation::Transfer { from, to, amount, memo }
    };
    write::send(&visitor.caller, id.clone(), None, operation, None).await?;
    Ok(id)
}

fn form(visitor: &Visitor, payment: &Payment, problem: Option<&Problem>) -> Markup {
    let Payment { id, from, to, amount, memo, how, days } = payment;
    let ways = [
        ("now", "Pay now"),
        ("hold", "Hold the money now, and pay later"),
        ("eyes", "Hold the money until somebody else approves"),
    ];
    let [how, days] = [(how, "now"), (days, "7")].map(|(text, usual)| if text.is_empty() { usual } else { text });
    let body = html! {
        @if let Some(problem) = problem {
            (says_bad(&problem.detail))
            @match problem.status {
                409 => p { "This form was sent before: " (request(problem.id.as_deref().unwrap_or_default())) },
                504 => p { "Nobody knows yet whether it was paid. Send the form again: it is paid only once." },
                _ => {},
            }
        }
        @if !may(visitor) {
            p.says { "Your token is for looking only." }
        } @else {
            form.card method="post" { div.fields {
                (guard(visitor))
                input type="hidden" name="id" value=(id);
                @for (name, label, value) in [("from", "From", from), ("to", "To", to)] {
                    label { (label) input name=(name) value=(value) required maxlength="64" autocapitalize="off"; }
                }
                label { "Amount" input name="amount" value=(amount) required inputmode="decimal" autocomplete="off"; }
                label { "What for" input name="memo" value=(memo) maxlength="256"; }
                fieldset {
                    legend { "How" }
                    @for (value, label) in ways {
                        label.tick { input type="radio" name="how" value=(value) checked[value == how]; (label) }
                    }
                }
                label { "Days until held money is free again" input name="days" inputmode="numeric" value=(days); }
                button.main { "Send" }
            } }
        }
    };
    page(visitor, "/pay", "Pay", &body)
}

/// The visitor may move money.
fn may(visitor: &Visitor) -> bool {
    [Role::Pay, Role::Cash].iter().any(|role| visitor.caller.token.rights.need(*role).is_ok())
}

async fn back(Sent(visitor, Back { id, payment, amount, memo }): Sent<Back>) -> Result<Redirect, Trouble> {
    let (id, payment) = (request_id(&id)?, request_id(&payment)?);
    let amount = Some(amount.trim()).filter(|amount| !amount.is_empty());
    let operation = visitor.caller.bank().reversal(Some(&id), &payment, amount, memo).await;
    let operation = operation.map_err(Trouble::of_lookup)?;
    let to = format!("/request?id={id}");
    write::submit(&visitor.caller, id, None, operation, None, amount.is_none()).await?;
    Ok(Redirect::to(&to))
}

/// The form that gives a payment back, if it can be and the visitor may.
pub fn give_back(visitor: &Visitor, shown: &Shown) -> Markup {
    let request = &shown.found.entry.request;
    let is_payment = match &request.operation {
        Operation::Transfer { .. } | Operation::Credit { .. } | Operation::Debit { .. } | Operation::Linked { .. } => {
            true
        }
        Operation::Pending { .. } => shown.hold.as_ref().is_some_and(|hold| hold.pending.posted > 0),
        _ => false,
    };
    html! { @if is_payment && may(visitor) {
        details.card {
            summary { "Give it back" }
            form.fields method="post" action="/back" {
                (guard(visitor))
                input type="hidden" name="id" value=(fresh_id(visitor));
                input type="hidden" name="payment" value=(request.id);
                @if !matches!(request.operation, Operation::Linked { .. }) {
                    label { "Amount (empty: all that is left)" input name="amount" inputmode="decimal" autocomplete="off"; }
                }
                label { "Why" input name="memo" maxlength="256"; }
                button { "Give back" }
            }
        }
    } }
}
