//! The form for transfers and holds: fill it in, review it, confirm it.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::codes;
use raftbank_client::bodies::NewStep;
use raftbank_client::{Form, request_id};
use serde::Deserialize;

use crate::api::input::{Amount, day};
use crate::api::write::Write;
use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::amounts::ungrouped;
use crate::ui::shared::error_page::{ErrorPage, problem_alert};
use crate::ui::shared::form_id::{FormId, fresh_id, id_after};
use crate::ui::shared::layout::{hidden, page, request, url};
use crate::ui::shared::review::{Confirmation, Review, already_submitted};
use crate::ui::shared::session::{Submitted, Visitor};

const DAY_S: u64 = 24 * 60 * 60;

/// The form as it was filled in.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PaymentForm {
    /// The payment's id. It is in the form and in its URL, so a form that is sent twice pays once.
    id: String,
    from: String,
    to: String,
    amount: String,
    memo: String,
    date: String,
    /// `now`, `hold` or `eyes`.
    how: String,
    days: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/pay", get(edit).post(pay)).route("/pay/review", get(review_page))
}

impl PaymentForm {
    fn fields(&self) -> [(&str, &str); 8] {
        let Self { id, from, to, amount, memo, date, how, days } = self;
        [
            ("id", id),
            ("from", from),
            ("to", to),
            ("amount", amount),
            ("memo", memo),
            ("date", date),
            ("how", how),
            ("days", days),
        ]
        .map(|(name, value)| (name, value.as_str()))
    }

    async fn write<'a>(&self, visitor: &'a Visitor) -> Result<Write<'a>, Problem> {
        let Self { id, from, to, amount, memo, date, how, days } = self;
        let id = request_id(id)?;
        let date = day(Some(date.trim()).filter(|date| !date.is_empty()))?;
        let [from, to, memo] = [from, to, memo].map(|text| text.trim().to_owned());
        let amount = Amount::Typed(ungrouped(amount).into_owned());
        let step = if how == "hold" || how == "eyes" {
            if date.is_some() {
                let why = "a hold has no value date: its money counts from the day that it is captured";
                return Err(Problem::usage("bad_date", why));
            }
            let wrong = |_| Problem::usage("bad_argument", "the expiry must be a number of days");
            let expires_in_s = days.trim().parse::<u64>().map_err(wrong)?.saturating_mul(DAY_S);
            NewStep::Hold {
                id: id.to_string(),
                from,
                to,
                amount,
                asset: None,
                expires_in_s,
                memo,
                four_eyes: how == "eyes",
            }
        } else {
            NewStep::transfer(from, to, amount, None, memo)
        };
        Write::of(&visitor.caller, id, date, &[step], Form::Single).await
    }
}

async fn edit(visitor: Visitor, Query(payment): Query<PaymentForm>) -> Result<Response, ErrorPage> {
    if !visitor.caller.token.rights.may_pay() {
        return Ok(form(&visitor, &payment, &html! {}).into_response());
    }
    if payment.id.is_empty() {
        return Ok(
            Redirect::to(&url("/pay", &PaymentForm { id: fresh_id(&visitor), ..payment }.fields())).into_response()
        );
    }
    let FormId { id, is_done } = FormId::resolve(&visitor, request_id(&payment.id)?.as_str()).await;
    let notice = html! { @if is_done { (already_submitted(&id, "/pay", "Start a new payment")) } };
    Ok(form(&visitor, &PaymentForm { id, ..payment }, &notice).into_response())
}

/// The review changes nothing, so it is a GET, which Back and reload can repeat.
async fn review_page(visitor: Visitor, Query(payment): Query<PaymentForm>) -> Result<Response, ErrorPage> {
    if payment.id.is_empty() {
        return edit(visitor, Query(payment)).await;
    }
    let FormId { id, is_done } = FormId::resolve(&visitor, request_id(&payment.id)?.as_str()).await;
    let payment = PaymentForm { id, ..payment };
    if is_done {
        return edit(visitor, Query(payment)).await;
    }
    let label = if ["hold", "eyes"].contains(&&*payment.how) { "Confirm hold" } else { "Confirm transfer" };
    let fields = &payment.fields();
    let confirmation = Confirmation { action: "/pay", fields, label, back: ("Edit", &url("/pay", fields)) };
    let review = async { Review::of(&visitor, &payment.write(&visitor).await?).await };
    Ok(match review.await {
        Ok(review) => {
            page(&visitor, "/pay", "Review transfer", &review.draw(&visitor, &html! {}, &confirmation)).into_response()
        }
        Err(problem) => (problem.code(), form(&visitor, &payment, &problem_alert(&problem))).into_response(),
    })
}

async fn pay(Submitted(visitor, payment): Submitted<PaymentForm>) -> Response {
    let sent = async { payment.write(&visitor).await?.send().await };
    match sent.await {
        Ok(_) => Redirect::to(&url("/request", &[("id", &payment.id)])).into_response(),
        Err(problem) => {
            let id = id_after(&visitor, &payment.id, &problem);
            (problem.code(), form(&visitor, &PaymentForm { id, ..payment }, &refusal(&problem))).into_response()
        }
    }
}

/// Explains why a confirmed form moved no money.
pub fn refusal(problem: &Problem) -> Markup {
    html! { @if problem.code == codes::ID_REUSED {
        p.says.bad role="alert" {
            "This form was already submitted with different details: "
            (request(problem.id.as_deref().unwrap_or_default()))
            ". No further payment was made. Submit it again only if you want a second payment."
        }
    } @else {
        (problem_alert(problem))
    } }
}

fn form(visitor: &Visitor, payment: &PaymentForm, notice: &Markup) -> Markup {
    let PaymentForm { id, from, to, amount, memo, date, how, days } = payment;
    let choices = [
        ("now", "Immediate transfer"),
        ("hold", "Hold: reserve now, capture later"),
        ("eyes", "Four-eyes hold: someone else must approve"),
    ];
    let [how, days] = [(how, "now"), (days, "7")].map(|(text, default)| if text.is_empty() { default } else { text });
    let body = html! {
        (notice)
        @if !visitor.caller.token.rights.may_pay() {
            p.says { "Your token is not allowed to make transfers." }
        } @else {
            form.card.narrow action="/pay/review" { div.fields {
                (hidden(&[("id", id)]))
                @for (name, label, value) in [("from", "From", from), ("to", "To", to)] {
                    label { (label) input name=(name) value=(value) required maxlength="64" autocapitalize="off"; }
                }
                label { "Amount" input name="amount" value=(amount) required inputmode="decimal" autocomplete="off"; }
                label { "Memo" input name="memo" value=(memo) maxlength="256"; }
                fieldset {
                    legend { "Type" }
                    @for (value, label) in choices {
                        label.tick { input type="radio" name="how" value=(value) checked[value == how]; (label) }
                    }
                }
                (date_input(visitor, date))
                label.for-holds { "Hold expiry (days)" input name="days" inputmode="numeric" value=(days); }
                button.main { "Review" }
            } }
        }
    };
    page(visitor, "/pay", "New transfer", &body)
}

/// The field for a value date, if the visitor may set one.
pub fn date_input(visitor: &Visitor, date: &str) -> Markup {
    html! { @if visitor.caller.token.rights.may_date() { label {
        span { "Value date " span.faint { "(default: today)" } }
        input type="date" name="date" value=(date);
    } } }
}
