//! Month-end: the trial balance at a date, and exports for accounting programs.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::When;
use raftbank_client::journal::Audience;
use raftbank_client::ledger::{Asset, Balance, Day};
use raftbank_client::text::{BOM, text_cell, write_row};
use raftbank_client::{ScanAt, ScannedAccount, Span, when};
use serde::Deserialize;

use super::amounts::{grouped, number};
use super::document::download;
use super::error_page::ErrorPage;
use super::layout::{page, url};
use super::month::{Month, date_field};
use super::session::Visitor;
use super::{accounts, period};
use crate::api::export::{Format, journal};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::streaming::{Download, Spool};

/// The page size.
const ROWS_MAX: usize = 200;

#[derive(Default, Deserialize)]
#[serde(default)]
struct At {
    /// By default, the end of last month.
    at: String,
    /// The page starts after this account.
    after: String,
}

#[derive(Deserialize)]
struct Export {
    format: Format,
    #[serde(default)]
    from: String,
    #[serde(default)]
    to: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/month-end", get(show)).route("/trial-balance.csv", get(csv)).route("/export", get(export))
}

/// Calls `each` with the rows of the trial balance, in name order. Returns its day, and the sum of each asset.
async fn trial_balance(
    caller: &Caller,
    at: &str,
    each: impl FnMut(ScannedAccount),
) -> Result<(Day, BTreeMap<Asset, Balance>), Problem> {
    caller.see_all()?;
    let last_month = Month::now().before().unwrap_or(Month::now());
    let day = date_field(at)?.unwrap_or(last_month.days().1);
    if when::until_now(When::Day(day.number())) != When::Day(day.number()) {
        return Err(Problem::usage("bad_range", format!("{day} is in the future; choose today or an earlier day")));
    }
    let (client, _place) = (caller.client(), caller.report()?);
    client.catch_up().await?;
    let (_, sums) = client.scan_accounts(ScanAt::Past(When::Day(day.number())), |_, _| {}, each).await?;
    Ok((day, sums))
}

async fn show(visitor: Visitor, Query(At { at, after }): Query<At>) -> Result<Markup, ErrorPage> {
    let (mut rows, mut more, mut positive) = (Vec::new(), 0_u64, BTreeMap::<Asset, Balance>::new());
    let add = |ScannedAccount { account, state, .. }| {
        *positive.entry(state.asset).or_default() += state.balance.max(0);
        if account.as_str() > after.as_str() {
            if rows.len() < ROWS_MAX { rows.push((account, state)) } else { more += 1 }
        }
    };
    let (day, sums) = trial_balance(&visitor.caller, &at, add).await?;
    let (period, at) = (period::section(&visitor, day).await?, day.to_string());
    let body = html! {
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
        section.card #trial-balance {
            div.row {
                h2 { "Trial balance at the end of " time { (day) } }
                a href=(url("/trial-balance.csv", &[("at", &at)])) { "Download CSV" }
            }
            form.inline action="/month-end" {
                label { "Date" input type="date" name="at" value=(day); }
                button { "Show" }
            }
            (totals(&sums, &positive))
            (accounts::table(&visitor, &rows))
            @if let Some((last, _)) = rows.last() && more > 0 {
                p {
                    a href={ (url("/month-end", &[("at", &at), ("after", last.as_str())])) "#trial-balance" } { "Next" }
                    " (" (grouped(&more.to_string())) " more)"
                }
            }
        }
    };
    Ok(page(&visitor, "/month-end", "Month-end", &body))
}

/// For each asset, the positive and the negative balances, which cancel out.
fn totals(sums: &BTreeMap<Asset, Balance>, positive: &BTreeMap<Asset, Balance>) -> Markup {
    html! { div.table { table.totals {
        thead { tr { th { "Asset" } th.number { "Positive" } th.number { "Negative" } th.number { "Total" } } }
        tbody { @for (asset, sum) in sums { tr {
            @let positive = positive.get(asset).copied().unwrap_or(0);
            th scope="row" { @if asset.is_none() { "Units" } @else { (asset.code()) } }
            @for units in [positive, sum - positive, *sum] { td.number { (number(*asset, units)) } }
        } } }
    } } }
}

async fn csv(visitor: Visitor, Query(At { at, .. }): Query<At>) -> Result<Response, ErrorPage> {
    let (sending, mut spool, mut line) = (Download::admit(visitor.caller)?, Spool::default(), String::new());
    let add = |ScannedAccount { account, state, .. }| {
        line.clear();
        write_row(&mut line, &[&*text_cell(account.as_str()), &state.asset.show(state.balance), state.asset.code()]);
        spool.push(&line);
    };
    let (day, _) = trial_balance(sending.caller(), &at, add).await?;
    let body = sending.respond(format!("{BOM}account,balance,asset\n").into(), spool.into_pieces()).await?;
    Ok(download(&format!("trial-balance-{day}.csv"), body))
}

async fn export(visitor: Visitor, Query(Export { format, from, to }): Query<Export>) -> Result<Response, ErrorPage> {
    let (from, to) = (date_field(&from)?, date_field(&to)?);
    let first = from.map(|from| format!("{from}-")).unwrap_or_default();
    let name = format!("journal-{first}to-{}.{}", to.unwrap_or_else(when::today), format.extension());
    let [from, to] = [from, to].map(|day| day.map(|day| When::Day(day.number())));
    Ok(download(&name, journal(visitor.caller, format, Span { from, to }, Audience::Spreadsheet).await?))
}
