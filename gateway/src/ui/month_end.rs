//! The month-end page, and its exports for accounting programs.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::Span;
use raftbank_client::api::When;
use raftbank_client::journal::Audience;
use serde::Deserialize;

use super::document::download;
use super::error_page::ErrorPage;
use super::layout::page;
use super::month::{Month, date_field};
use super::period;
use super::session::Visitor;
use super::trial_balance::{self, TrialBalanceParams};
use super::turnover::{self, TurnoverParams};
use crate::api::export::{Format, export_body};
use crate::app::App;

#[derive(Deserialize)]
struct Export {
    format: Format,
    #[serde(default)]
    from: String,
    #[serde(default)]
    to: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/month-end", get(show)).route("/export", get(export))
}

async fn show(
    visitor: Visitor,
    Query(params): Query<TrialBalanceParams>,
    Query(turnover): Query<TurnoverParams>,
) -> Result<Markup, ErrorPage> {
    let (day, trial_balance) = trial_balance::section(&visitor, &params).await?;
    let turnover = turnover::section(&visitor, &turnover, day).await?;
    let period = period::section(&visitor, day).await?;
    let body = html! {
        (trial_balance)
        (turnover)
        div.two {
            (period)
            section.card {
                h2 { "Export the journal" }
                form.inline action="/export" {
                    label { "From" input type="date" name="from" value=(Month::of(day).days().0); }
                    label { "To" input type="date" name="to" value=(day); }
                    label { "Format" select name="format" {
                        option value="csv" { "CSV" }
                        option value="hledger" { "hledger" }
                        option value="beancount" { "Beancount" }
                    } }
                    button { "Download" }
                }
            }
        }
        (super::totals::section(&visitor, day))
    };
    Ok(page(&visitor, "/month-end", "Month-end", &body))
}

async fn export(visitor: Visitor, Query(Export { format, from, to }): Query<Export>) -> Result<Response, ErrorPage> {
    let (from, to) = (date_field(&from)?, date_field(&to)?);
    let first = from.map(|from| format!("{from}-")).unwrap_or_default();
    let name = format!("journal-{first}to-{}.{}", to.unwrap_or(visitor.calendar.today()), format.extension());
    let [from, to] = [from, to].map(|day| day.map(|day| When::Day(day.number())));
    Ok(download(&name, export_body(visitor.caller, format, Span { from, to }, Audience::Spreadsheet).await?))
}
