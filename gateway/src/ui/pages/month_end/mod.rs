//! The month-end page, and its exports for accounting programs.

mod period;
pub mod totals;
mod trial_balance;
mod turnover;

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::Span;
use raftbank_client::api::When;
use raftbank_client::journal::{AccountTypes, Audience};
use serde::Deserialize;

use self::trial_balance::TrialBalanceParams;
use self::turnover::TurnoverParams;
use crate::api::export::{Format, export_body};
use crate::app::App;
use crate::ui::shared::document::download;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::layout::page;
use crate::ui::shared::month::date_field;
use crate::ui::shared::session::Visitor;

#[derive(Deserialize)]
struct Export {
    format: Format,
    #[serde(default)]
    from: String,
    #[serde(default)]
    to: String,
    /// Rules, separated by spaces or commas.
    #[serde(default)]
    account_type: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/month-end", get(show))
        .route("/export", get(export))
        .merge(trial_balance::router())
        .merge(turnover::router())
        .merge(period::router())
        .merge(totals::router())
}

async fn show(
    visitor: Visitor,
    Query(params): Query<TrialBalanceParams>,
    Query(turnover): Query<TurnoverParams>,
) -> Result<Markup, ErrorPage> {
    let (day, trial_balance) = trial_balance::section(&visitor, &params).await?;
    let turnover = turnover::section(&visitor, &turnover, day).await?;
    let period = period::section(&visitor, &params.from, day).await?;
    let body = html! {
        (trial_balance)
        (turnover)
        div.two {
            (period)
            section.card {
                h2 { "Export the journal" }
                form.inline action="/export" {
                    label { "From" input type="date" name="from" value=(params.first_day(day)?); }
                    label { "To" input type="date" name="to" value=(day); }
                    label { "Format" select name="format" {
                        option value="csv" { "CSV" }
                        option value="hledger" { "hledger" }
                        option value="beancount" { "Beancount" }
                    } }
                    label {
                        "Account types" input name="account_type" placeholder="sales=income" autocapitalize="off" spellcheck="false";
                    }
                    button { "Download" }
                }
                p.faint {
                    "For a balance sheet and an income statement in hledger or Beancount, list prefixes with their types: "
                    "asset, liability, equity, income or expense. Other accounts become liabilities. "
                    "A journal starts with opening balances, so limit an income statement to the same dates."
                }
            }
        }
        (self::totals::section(&visitor, day))
    };
    Ok(page(&visitor, "/month-end", "Month-end", &body))
}

async fn export(
    visitor: Visitor,
    Query(Export { format, from, to, account_type }): Query<Export>,
) -> Result<Response, ErrorPage> {
    let types = AccountTypes::parse(account_type.split([' ', ',']).filter(|rule| !rule.is_empty()))?;
    let from = date_field(&from)?;
    let to = date_field(&to)?;
    let first = from.map(|from| format!("{from}-")).unwrap_or_default();
    let name = format!("journal-{first}to-{}.{}", to.unwrap_or(visitor.calendar.today()), format.extension());
    let [from, to] = [from, to].map(|day| day.map(|day| When::Day(day.number())));
    Ok(download(&name, export_body(visitor.caller, format, Span { from, to }, types, Audience::Spreadsheet).await?))
}
