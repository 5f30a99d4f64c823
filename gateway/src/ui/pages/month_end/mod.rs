//! The month-end page. A mistake in one section's form leaves the other sections as they are.

mod export;
mod period;
pub mod totals;
mod trial_balance;
mod turnover;

use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::Day;
use serde::Deserialize;

use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{InField, Mistake, or_form};
use crate::ui::shared::form;
use crate::ui::shared::layout::page;
use crate::ui::shared::month::{Month, date_field, date_range};
use crate::ui::shared::session::Visitor;

/// Selects the reports of the page, and a page of each.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ReportParams {
    /// The first day of the turnover. By default, the start of the last day's month.
    from: String,
    /// The last day. By default, the end of last month.
    at: String,
    /// Only the accounts whose names start with this.
    under: String,
    /// The trial balance has only the accounts of the asset with this code.
    asset: String,
    /// The trial balance starts after this account.
    after: String,
    /// The turnover is of exactly this account, in place of `under`.
    account: String,
    /// The turnover leaves out the movements to and from this account.
    exclude: String,
    /// How the turnover's rows are grouped.
    group: String,
    /// The turnover's cursor.
    page: String,
}

impl ReportParams {
    fn last_day(&self, today: Day) -> Result<Day, Mistake> {
        let this_month = Month::of(today);
        Ok(date_field(&self.at).in_field("at")?.unwrap_or(this_month.before().unwrap_or(this_month).days().1))
    }

    fn first_day(&self, last: Day) -> Result<Day, Mistake> {
        Ok(date_range(&self.from, &last.to_string())?.0.unwrap_or(Month::of(last).days().0))
    }
}

pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/month-end", get(show))
        .route("/export", get(export::download))
        .route("/trial-balance.csv", get(trial_balance::csv))
        .route("/turnover.csv", get(turnover::csv))
        .route("/totals", get(totals::show))
        .merge(form::routes::<period::Period>())
        .merge(form::routes::<totals::Attest>())
}

async fn show(visitor: Visitor, Params(params): Params<ReportParams>) -> Result<(StatusCode, Markup), Problem> {
    visitor.caller.see_all()?;
    let today = visitor.calendar.today();
    let last = params.last_day(today).unwrap_or(today);
    let mut status = StatusCode::OK;
    let section = trial_balance::section(&visitor, &params).await;
    let form = |mistake: &Mistake| trial_balance::form(&params, last, Some(mistake));
    let mut reports = or_form(section, &mut status, "Trial balance", form)?;
    // Otherwise the turnover would repeat the mistake.
    if status.is_success() {
        let section = turnover::section(&visitor, &params, last).await;
        let form = |mistake: &Mistake| turnover::form(&params, last, Some(mistake));
        reports = html! { (reports) (or_form(section, &mut status, "Turnover", form)?) };
    }
    let body = html! {
        (reports)
        div.two {
            (period::section(&visitor, &params.from, last).await?)
            (export::section(params.first_day(last).ok(), last))
        }
        (totals::section(&visitor, last.min(today)))
    };
    Ok((status, page(&visitor, "/month-end", "Month-end", &body)))
}
