//! The turnover on the month-end page: a bar chart and a page of rows, or all rows as CSV.

mod chart;

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use futures_util::stream;
use maud::{Markup, html};
use raftbank_client::api::{TURNOVER_ROWS_MAX, TurnoverGroup, UNSUPPORTED, When};
use raftbank_client::journal::Audience;
use raftbank_client::ledger::{Account, Day};
use raftbank_client::text::BOM;
use raftbank_client::{Span, TurnoverReport, TurnoverRow};
use serde::Deserialize;

use super::amounts::number;
use super::document::download;
use super::error_page::ErrorPage;
use super::layout::{account, url};
use super::month::{Month, date_field, ordinal};
use super::session::Visitor;
use crate::api::turnover::report;
use crate::app::App;
use crate::problem::Problem;
use crate::streaming::Download;

/// The page size.
const ROWS_MAX: usize = 50;
/// The chart of a longer span goes by month, unless the rows are days.
const CHART_DAYS_MAX: u32 = 92;

/// Selects a turnover and a page of it. It shares `at` and `under` with the trial balance.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct TurnoverParams {
    /// By default, the start of the last day's month.
    from: String,
    at: String,
    under: String,
    group: String,
    /// The cursor.
    page: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/turnover.csv", get(csv))
}

impl TurnoverParams {
    fn report(&self, visitor: &Visitor, last: Day) -> Result<TurnoverReport, Problem> {
        let first = date_field(&self.from)?.unwrap_or(Month::of(last).days().0);
        let [from, to] = [first, last].map(|day| Some(When::Day(day.number())));
        report(
            &visitor.caller,
            self.under.trim().trim_end_matches('*'),
            Span { from, to },
            &self.group,
            &visitor.calendar,
        )
    }
}

/// The section for the days up to `last`.
///
/// # Errors
/// A parameter is invalid, or no node responds.
pub async fn section(visitor: &Visitor, params: &TurnoverParams, last: Day) -> Result<Markup, Problem> {
    let report = params.report(visitor, last)?;
    let first = report.from.unwrap_or(last);
    let client = visitor.caller.client();
    let _turn = visitor.caller.long_read().await?;
    let after = Some(params.page.as_str()).filter(|cursor| !cursor.is_empty());
    let page = match client.turnover(&report, after, ROWS_MAX, |_, _| {}).await {
        Err(error) if error.code == UNSUPPORTED => {
            return Ok(html! { p.says { "Turnover appears here once a node has been upgraded." } });
        }
        page => page?,
    };
    let mut by_period = report.clone();
    by_period.group = match report.group {
        group @ (TurnoverGroup::Day | TurnoverGroup::Month) => group,
        _ if ordinal(last) - ordinal(first) < CHART_DAYS_MAX => TurnoverGroup::Day,
        _ => TurnoverGroup::Month,
    };
    let bars = client.turnover(&by_period, None, TURNOVER_ROWS_MAX as usize, |_, _| {}).await?;
    let [from, at] = [first, last].map(|day| day.to_string());
    let link = |path: &str, cursor: &str| {
        let group = report.group.name();
        url(
            path,
            &[("from", &from), ("at", &at), ("under", report.prefix.as_str()), ("group", group), ("page", cursor)],
        )
    };
    Ok(html! { section.card #turnover {
        div.row {
            h2 { "Turnover from " time { (first) } " through " time { (last) } }
            a href=(link("/turnover.csv", "")) { "Download CSV" }
        }
        form.inline action="/month-end#turnover" {
            label { "From" input type="date" name="from" value=(first); }
            label { "Through" input type="date" name="at" value=(last); }
            label { "Names that start with" input name="under" value=(report.prefix) placeholder="sales:" maxlength="64" autocapitalize="off"; }
            label { "One row for each" select name="group" { @for group in TurnoverGroup::ALL {
                option selected[*group == report.group] { (group.name()) }
            } } }
            button { "Show" }
        }
        @if bars.next.is_some() { p.faint { "For a chart, choose a shorter span or rows by month." } }
        @else { (chart::draw(&bars.rows, by_period.group, first, last)) }
        @if page.rows.is_empty() { p.faint { "Nothing to report for these names and days." } }
        @else { (table(visitor, report.group, &page.rows)) }
        div.row {
            @if after.is_some() { a href={ (link("/month-end", "")) "#turnover" } { "First rows" } }
            @if let Some(next) = &page.next { a href={ (link("/month-end", next)) "#turnover" } { "Next rows" } }
        }
    } })
}

fn table(visitor: &Visitor, group: TurnoverGroup, rows: &[TurnoverRow]) -> Markup {
    let has_balances = group == TurnoverGroup::Account;
    let is_account = has_balances || group == TurnoverGroup::Counterpart;
    let labels = ["Opening", "Money in", "Money out", "Closing"];
    html! { div.table { table.turnover {
        thead { tr {
            th.sentence { (group.name()) }
            @for label in if has_balances { &labels[..] } else { &labels[1..3] } { th.number { (label) } }
        } }
        tbody { @for row in rows { tr {
            th scope="row" {
                @if let Some(name) = Account::parse(&row.key).ok().filter(|_| is_account) { (account(visitor, &name)) }
                @else { time { (row.key) } }
                " " span.faint { (row.asset.code()) }
            }
            @let figures = [row.opening, Some(row.money_in), Some(row.money_out), row.closing()];
            @for (label, units) in labels.into_iter().zip(figures) { @if let Some(units) = units {
                td.number data-label=(label) { (number(row.asset, units)) }
            } }
        } } }
    } } }
}

/// The file that `bankctl -o csv --excel turnover` writes. It holds one page at a time.
async fn csv(visitor: Visitor, Query(params): Query<TurnoverParams>) -> Result<Response, ErrorPage> {
    let last = date_field(&params.at)?.unwrap_or(visitor.calendar.today());
    let report = params.report(&visitor, last)?;
    let name = format!("turnover-{}-to-{last}.csv", report.from.unwrap_or(last));
    let client = visitor.caller.client();
    let sending = Download::admit(visitor.caller)?;
    client.catch_up().await?;
    let mut header = BOM.to_owned();
    report.write_csv_header(&mut header);
    let pieces = stream::try_unfold(Some((client, report, None::<String>)), |state| async move {
        let Some((client, report, after)) = state else { return Ok(None) };
        let page = client.turnover(&report, after.as_deref(), TURNOVER_ROWS_MAX as usize, |_, _| {}).await?;
        let mut text = String::new();
        page.rows.iter().for_each(|row| report.write_csv_row(&mut text, row, Audience::Spreadsheet));
        Ok(Some((text.into_bytes(), page.next.map(|next| (client, report, Some(next))))))
    });
    Ok(download(&name, sending.respond(header.into(), pieces).await?))
}
