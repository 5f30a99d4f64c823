//! Accounts: all of them, and one with its statement.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::api::AccountQuery;
use raftbank_client::bodies::{AccountBody, BalanceBody, PostingBody, StatementBody};
use raftbank_client::ledger::{Author, Day, Operation};
use raftbank_client::text::{BOM, text_cell, write_row};
use raftbank_client::{Posting, Report, account as name, when};
use serde::Deserialize;
use tokio::task::block_in_place;

use super::chart::Chart;
use super::error_page::ErrorPage;
use super::form_id::fresh_id;
use super::layout::{account, guard, note, page};
use super::month::Month;
use super::session::{Sent, Visitor};
use crate::api::{accounts, write};
use crate::app::App;
use crate::limits::Place;
use crate::problem::Problem;
use crate::rights::Role;

/// Accounts, and movements, of a page.
const ROWS_MAX: usize = 200;

#[derive(Deserialize)]
struct Which {
    /// A part of the name.
    #[serde(default)]
    find: String,
    /// Only those behind this name.
    #[serde(default)]
    after: String,
}

#[derive(Deserialize)]
struct One {
    name: String,
    #[serde(default)]
    month: String,
}

#[derive(Deserialize)]
struct New {
    id: String,
    account: String,
    #[serde(default)]
    asset: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/accounts", get(all))
        .route("/account", get(one))
        .route("/statement.csv", get(csv))
        .route("/open", post(open))
}

async fn all(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Query(Which { find, after }): Query<Which>,
) -> Result<Markup, ErrorPage> {
    let (rights, limit) = (&visitor.caller.token.rights, u32::try_from(ROWS_MAX).unwrap_or(u32::MAX));
    let query = AccountQuery { after, contains: find.trim().to_owned(), limit, ..AccountQuery::default() };
    let found = app.accounts(query, rights).await?;
    let rows = Vec::from_iter(found.rows.iter().map(|(name, state)| AccountBody::new(name, state)));
    let more = found.more;
    let body = html! {
        section.card {
            form.search role="search" {
                input name="find" value=(find) aria-label="Search by name" placeholder="Search by name";
                button { "Search" }
            }
            @if rows.is_empty() { p.faint { "No matching accounts." } } @else {
                div.table { table {
                    thead { tr { th { "Account" } th.number { "Balance" } } }
                    tbody { @for row in &rows { tr {
                        th scope="row" {
                            (account(&row.account))
                            @if row.closed == Some(true) { " " span.faint { "closed" } }
                        }
                        td.number { (row.balance) @if let Some(asset) = &row.asset { " " (asset) } }
                    } } }
                } }
            }
            @if let Some(last) = rows.last() && more > 0 {
                @let place = [("find", &find), ("after", &last.account)];
                @let query = serde_urlencoded::to_string(place).unwrap_or_default();
                p { a href={ "/accounts?" (query) } { "Next" } " (" (more) " more)" }
            }
        }
        @if [Role::Pay, Role::Cash, Role::Operate].iter().any(|role| rights.need(*role).is_ok()) {
            section.card {
                h2 { "Open an account" }
                form.fields method="post" action="/open" {
                    (guard(&visitor))
                    input type="hidden" name="id" value=(fresh_id(&visitor));
                    label {
                        "Name"
                        input name="account" required maxlength="64" pattern="[a-zA-Z0-9._:\\-]+" autocomplete="off";
                    }
                    @if found.sums.len() > 1 {
                        label { "Asset" select name="asset" { @for asset in found.sums.keys() { option { (asset) } } } }
                    }
                    button { "Open" }
                }
            }
        }
    };
    Ok(page(&visitor, "/accounts", "Accounts", &body))
}

async fn open(Sent(visitor, New { id, account, asset }): Sent<New>) -> Result<Redirect, ErrorPage> {
    let (id, account) = (raftbank_client::request_id(&id)?, name(&account)?);
    let code = Some(asset.as_str()).filter(|code| !code.is_empty());
    let asset = visitor.caller.bank().asset_to_open(&account, code).await?;
    let to = format!("/account?name={account}");
    write::send(&visitor.caller, id, None, Operation::Open { account, asset, overdraft: 0 }, None).await?;
    Ok(Redirect::to(&to))
}

/// A month of an account that the visitor may see.
async fn report(
    visitor: &Visitor,
    One { name: account, month }: &One,
) -> Result<(Report, Month, Place<Author>), ErrorPage> {
    let month = match month.as_str() {
        "" => Month::now(),
        text => Month::parse(text)
            .ok_or_else(|| Problem::usage("bad_range", format!("invalid month {text:?}; expected YYYY-MM")))?,
    };
    let (mut report, place) = accounts::report(&visitor.caller, name(account)?, month.span()).await?;
    report.postings.retain(|posting| posting.change != 0);
    Ok((report, month, place))
}

async fn one(visitor: Visitor, Query(which): Query<One>) -> Result<Markup, ErrorPage> {
    let (mut report, month, _place) = report(&visitor, &which).await?;
    let now = visitor.caller.bank().balance(which.name.as_str(), false).await.map_err(ErrorPage::of_lookup)?;
    // A month can be long: others are served meanwhile.
    let (holds, now, chart) = (now.held != 0, BalanceBody::from(&now), block_in_place(|| balance_chart(&report)));
    let (came, went) = report.sums();
    let (came, went) = (report.asset.show(came), report.asset.show(went));
    report.keep_newest(ROWS_MAX);
    let left_out = report.left_out;
    let statement = StatementBody::from(&report);
    let at = |month: Month| format!("/account?name={}&month={month}", which.name);
    let asset = now.account.asset.as_deref().unwrap_or_default();
    let body = html! {
        section.card {
            div.row {
                p.big { (now.account.balance) " " (asset) }
                @if visitor.caller.token.rights.pays_from(&report.account) {
                    a.button href={ "/pay?from=" (which.name) } { "New transfer" }
                }
            }
            dl {
                @if now.available != now.account.balance { dt { "Available" } dd { (now.available) } }
                @if holds {
                    dt { "On hold" } dd { (now.held) " · " a href={ "/holds?account=" (which.name) } { "View holds" } }
                }
                @if let Some(later) = &statement.later { dt { "Future-dated" } dd { (later) } }
                @if let Some(overdraft) = &now.account.overdraft { dt { "Overdraft limit" } dd { (overdraft) } }
                @if now.account.closed == Some(true) { dt { "Status" } dd { "Closed" } }
            }
        }
        section.card {
            div.row {
                h2 { (month) }
                @if let Some(before) = month.before() { a href=(at(before)) { "← " (before) } }
                @if month < Month::now() || report.later != 0 { a href=(at(month.next())) { (month.next()) " →" } }
            }
            @if statement.postings.is_empty() {
                p.faint { "No activity in this month. The balance was " (statement.closing) "." }
            } @else {
                (chart)
                dl { dt { "Money in" } dd { (came) } dt { "Money out" } dd { (went) } }
                div.table { (table(&statement, left_out)) }
                p { a href={ "/statement.csv?name=" (which.name) "&month=" (month) } { "Download CSV" } }
            }
        }
    };
    Ok(page(&visitor, "/accounts", &which.name, &body))
}

fn table(statement: &StatementBody, left_out: usize) -> Markup {
    let opening =
        html! { tr { th scope="row" colspan="2" { "Opening balance" } td {} td.number { (statement.opening) } } };
    html! {
        table {
            thead { tr { th { "Day" } th { "Counterparty" } th.number { "Amount" } th.number { "Balance" } } }
            tbody {
                tr { th scope="row" colspan="2" { "Closing balance" } td {} td.number { (statement.closing) } }
                @for posting in statement.postings.iter().rev() { tr {
                    @let PostingBody { date, counterpart, memo, id, change, balance, .. } = posting;
                    td { (date.get(8..).unwrap_or_default()) }
                    td.name { @if let Some(with) = counterpart { (account(with)) } (note(id, memo)) }
                    td.number { (change) }
                    td.number { (balance) }
                } }
                @if left_out == 0 { (opening) } @else {
                    tr { td colspan="4" .faint { (left_out) " older postings are only in the CSV download." } }
                }
            }
        }
    }
}

/// The balance from the first movement to the last one.
fn balance_chart(report: &Report) -> Markup {
    let (Some(first), Some(last)) = (report.postings.first(), report.postings.last()) else { return html! {} };
    // They stand by their value dates. One that counts for another day than that of its block has no time there.
    let time = |posting: &Posting| (posting.date == Day::of(posting.time_ms)).then_some(posting.time_ms as f64);
    let mut moment = report.postings.iter().find_map(time).unwrap_or(0.0);
    let begin = moment;
    let balance = |posting: &Posting| {
        moment = moment.max(time(posting).unwrap_or(moment));
        (moment, Some(posting.balance as f64))
    };
    let mut points: Vec<(f64, Option<f64>)> = report.postings.iter().map(balance).collect();
    let margin = ((moment - begin) / 20.0).max(1.0);
    points.insert(0, (begin - margin, Some(report.opening as f64)));
    points.push((moment + margin, Some(report.closing as f64)));
    let closing = report.asset.show(report.closing);
    let ends = [first, last].map(|posting| posting.date.to_string());
    Chart { title: "Balance", now: &closing, points: &points, steps: true, ends: [&ends[0], &ends[1]], top: None }
        .draw()
}

async fn csv(visitor: Visitor, Query(which): Query<One>) -> Result<Response, ErrorPage> {
    let (report, month, place) = report(&visitor, &which).await?;
    let text = place.until_sent(block_in_place(|| spreadsheet(&report)));
    let file = format!("attachment; filename=\"{}-{month}.csv\"", which.name);
    Ok(([(CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()), (CONTENT_DISPOSITION, file)], text).into_response())
}

fn spreadsheet(report: &Report) -> Vec<u8> {
    let statement = StatementBody::from(report);
    let mut text = String::new();
    write_row(&mut text, &["date", "time", "id", "verb", "counterpart", "change", "balance", "memo", "by"]);
    write_row(&mut text, &["", "", "", "opening", "", "", &statement.opening, "", ""]);
    for PostingBody { date, time_ms, id, verb, counterpart, change, balance, memo, by, .. } in &statement.postings {
        let counterpart = counterpart.as_deref().unwrap_or_default();
        let [id, counterpart, memo, by] = [id.as_str(), counterpart, memo, by].map(text_cell);
        write_row(&mut text, &[date, &when::utc(*time_ms), &id, verb, &counterpart, change, balance, &memo, &by]);
    }
    write_row(&mut text, &["", "", "", "closing", "", "", &statement.closing, "", ""]);
    // Without the mark, Excel assumes a legacy code page. That makes no difference to ASCII.
    if !text.is_ascii() {
        text.insert_str(0, BOM);
    }
    text.into_bytes()
}
