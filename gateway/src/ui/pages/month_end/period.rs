//! The closed accounting period, and the forms that close and reopen it.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Redirect;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::{Day, Operation};
use raftbank_client::{ApiError, request_id};
use serde::Deserialize;

use crate::api::write::Write;
use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::form_id::fresh_id;
use crate::ui::shared::layout::{guard, hidden, page, url};
use crate::ui::shared::month::{Month, date_field};
use crate::ui::shared::session::{Submitted, Visitor};

#[derive(Default, Deserialize)]
#[serde(default)]
struct PeriodForm {
    id: String,
    /// `close` or `reopen`.
    how: String,
    day: String,
    /// The period of the report to return to.
    from: String,
    at: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/period", get(review).post(change))
}

/// The state of the period, with the forms if the visitor may use them. The page reports on `from` to `day`, and
/// `day` is proposed for closing.
///
/// # Errors
/// No node responds.
pub async fn section(visitor: &Visitor, from: &str, day: Day) -> Result<Markup, ApiError> {
    let closed = visitor.caller.client().closed_through(false).await?;
    let at = day.to_string();
    let form = |how: &str, label: &str, day: Option<Day>, button: &str| {
        html! { form.inline action="/period" {
            (hidden(&[("how", how), ("from", from), ("at", &at)]))
            label { (label) input type="date" name="day" value=[day] required; }
            button { (button) }
        } }
    };
    Ok(html! { section.card #period {
        h2 { "Accounting period" }
        p { @if let Some(closed) = closed {
            "Closed through " strong { time { (closed) } }
            ". Payments with that value date or an earlier one are declined."
        } @else {
            "No period is closed, so a back-dated payment can still change any report."
        } }
        @if visitor.caller.token.rights.may_change_period() {
            (form("close", "Close through", Some(day).filter(|day| Some(*day) > closed), "Close…"))
            @if let Some(closed) = closed {
                (form("reopen", "Reopen from", Some(Month::of(closed).days().0), "Reopen…"))
            }
        }
    } })
}

impl PeriodForm {
    fn report_url(&self) -> String {
        url("/month-end", &[("from", &self.from), ("at", &self.at)]).trim_end_matches('?').to_owned()
    }

    fn write<'a>(&self, visitor: &'a Visitor) -> Result<Write<'a>, Problem> {
        let day = date_field(&self.day)?.ok_or_else(|| Problem::usage("bad_date", "choose a day"))?;
        let operation = match self.how.as_str() {
            "close" => Operation::ClosePeriod { through: day },
            "reopen" => Operation::ReopenPeriod { from: day },
            _ => return Err(Problem::usage("bad_argument", "a period can only be closed or reopened")),
        };
        Write::control(&visitor.caller, request_id(&self.id)?, operation)
    }
}

async fn review(visitor: Visitor, Query(change): Query<PeriodForm>) -> Result<Markup, ErrorPage> {
    let change = PeriodForm { id: fresh_id(&visitor), ..change };
    let tried = change.write(&visitor)?.dry_run().await?;
    let PeriodForm { id, how, day, from, at } = &change;
    let (title, effect) = match how.as_str() {
        "close" => (
            "Close the period",
            format!(
                "Payments with a value date on or before {day} will be declined, so reports up to that day \
                 stay as they are."
            ),
        ),
        _ => (
            "Reopen the period",
            format!(
                "Payments with a value date from {day} on will be accepted again, so reports that were \
                 already handed out may change."
            ),
        ),
    };
    let body = html! { form.card.narrow method="post" action="/period" {
        @for warning in &tried.warnings { p.says.open role="status" { (warning) "." } }
        @if tried.warnings.is_empty() { p { (effect) } }
        p.faint { "The ledger records this under your token's name." }
        (guard(&visitor))
        (hidden(&[("id", id), ("how", how), ("day", day), ("from", from), ("at", at)]))
        div.row { button.main { (title) } a href=(change.report_url()) { "Cancel" } }
    } };
    Ok(page(&visitor, "/month-end", title, &body))
}

async fn change(Submitted(visitor, change): Submitted<PeriodForm>) -> Result<Redirect, ErrorPage> {
    change.write(&visitor)?.send().await?;
    Ok(Redirect::to(&change.report_url()))
}
