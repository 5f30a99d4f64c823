//! The turnover on the month-end page: a bar chart and a page of rows, or all rows as CSV.

mod chart;
mod prefixes;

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
use raftbank_client::{ReportPrefix, Span, TurnoverReport, TurnoverRow};
use raftbank_frontend::turnover::count_accounts;
use serde::Deserialize;

use crate::api::turnover::report;
use crate::app::App;
use crate::problem::Problem;
use crate::streaming::Download;
use crate::ui::shared::amounts::number;
use crate::ui::shared::document::download;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::layout::{account_between, count, url};
use crate::ui::shared::month::{Month, date_field, ordinal};
use crate::ui::shared::session::Visitor;

/// The page size.
const ROWS_MAX: usize = 50;
/// The default of `group`.
const BY_PREFIX: &str = "prefix";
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
    /// Exactly this account, in place of `under`.
    account: String,
    /// A [`TurnoverGroup`]. By default, a row stands for the accounts whose names agree up to the next colon.
    group: String,
    /// The cursor.
    page: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/turnover.csv", get(csv))
}

impl TurnoverParams {
    fn only(&self) -> Option<&str> {
        Some(self.account.trim()).filter(|name| !name.is_empty())
    }

    fn is_by_prefix(&self) -> bool {
        ["", BY_PREFIX].contains(&self.group.as_str())
    }

    /// Rows by prefix are folded from a report by account.
    async fn report(&self, visitor: &Visitor, last: Day) -> Result<TurnoverReport, Problem> {
        let first = date_field(&self.from)?.unwrap_or(Month::of(last).days().0);
        let [from, to] = [first, last].map(|day| Some(When::Day(day.number())));
        let under = Some(self.under.trim()).filter(|under| !under.is_empty() && self.only().is_none());
        let group = if self.is_by_prefix() { "" } else { &self.group };
        report(&visitor.caller, under, self.only(), Span { from, to }, group, &visitor.calendar).await
    }
}

/// The section for the days up to `last`.
///
/// # Errors
/// A parameter is invalid, or no node responds.
pub async fn section(visitor: &Visitor, params: &TurnoverParams, last: Day) -> Result<Markup, Problem> {
    let report = params.report(visitor, last).await?;
    let first = report.from.unwrap_or(last);
    let client = visitor.caller.client();
    let _turn = visitor.caller.long_read().await?;
    let after = Some(params.page.as_str()).filter(|cursor| !cursor.is_empty());
    let page = if params.is_by_prefix() {
        prefixes::page(&client, &report, after, ROWS_MAX).await
    } else {
        client.turnover(&report, after, ROWS_MAX, |_, _| {}).await.map(|page| (page.rows, page.next))
    };
    let (rows, next) = match page {
        Err(error) if error.code == UNSUPPORTED => {
            return Ok(html! { p.says { "Turnover appears here once a node has been upgraded." } });
        }
        page => page?,
    };
    // Over all accounts, money in equals money out, and is no figure of the business.
    let is_all = report.prefix.start().as_str().is_empty();
    let chart = if is_all { None } else { Some(chart(visitor, &report, first, last).await?) };
    let accounts = count_accounts(&client, &report, 0).await?;
    let selection = Selection::new(params, &report, first, last);
    let account = |name: &Account| account_between(visitor, name, Some(first), last);
    Ok(html! { section.card #turnover {
        (selection.heading())
        (selection.form())
        (selection.description(accounts))
        @if let Some(chart) = chart { (chart) }
        @if rows.is_empty() { p.faint { "Nothing to report for these names and days." } }
        @else { (table(account, report.group, &rows, |under| selection.page_link(under, ""))) }
        div.row {
            @if after.is_some() { a href=(selection.page_link(selection.under, "")) { "First rows" } }
            @if let Some(next) = &next { a href=(selection.page_link(selection.under, next)) { "Next rows" } }
        }
    } })
}

/// [`TurnoverParams`] with the defaults filled in, as the form and the links repeat them.
struct Selection<'a> {
    first: Day,
    last: Day,
    /// The only account, or else empty.
    only: &'a str,
    /// The prefix as it was typed. It is empty if `only` is not.
    under: &'a str,
    prefix: &'a ReportPrefix,
    group: &'a str,
}

impl<'a> Selection<'a> {
    fn new(params: &'a TurnoverParams, report: &'a TurnoverReport, first: Day, last: Day) -> Self {
        let only = params.only().unwrap_or_default();
        let under = if only.is_empty() { params.under.trim() } else { "" };
        let group = if params.is_by_prefix() { BY_PREFIX } else { report.group.name() };
        Self { first, last, only, under, prefix: &report.prefix, group }
    }

    fn link(&self, path: &str, under: &str, cursor: &str) -> String {
        let Self { first, last, only, group, .. } = *self;
        let from = first.to_string();
        let at = last.to_string();
        url(
            path,
            &[("from", &from), ("at", &at), ("under", under), ("account", only), ("group", group), ("page", cursor)],
        )
    }

    /// The link to a page of rows under a prefix.
    fn page_link(&self, under: &str, cursor: &str) -> String {
        self.link("/month-end", under, cursor) + "#turnover"
    }

    fn heading(&self) -> Markup {
        html! { div.row {
            h2 { "Turnover from " time { (self.first) } " through " time { (self.last) } }
            a href=(self.link("/turnover.csv", self.under, "")) { "Download CSV" }
        } }
    }

    fn form(&self) -> Markup {
        let Self { first, last, only, under, group, .. } = *self;
        let groups = [BY_PREFIX].into_iter().chain(TurnoverGroup::ALL.iter().map(|group| group.name()));
        html! { form.inline action="/month-end#turnover" {
            label { "From" input type="date" name="from" value=(first); }
            label { "Through" input type="date" name="at" value=(last); }
            label { "Prefix" input name="under" value=(under) maxlength="65" autocapitalize="off"; }
            label { "Or exactly this account" input name="account" value=(only) maxlength="64" autocapitalize="off"; }
            label {
                "One row for each"
                select name="group" { @for name in groups { option selected[name == group] { (name) } } }
            }
            button { "Show" }
        } }
    }

    /// Says which accounts are selected. `accounts` is their number.
    fn description(&self, accounts: u64) -> Markup {
        let accounts = count(accounts, "account");
        html! { p.name {
            @if !self.only.is_empty() {
                "Account " strong { (self.only) } "."
            } @else if self.prefix.start().as_str().is_empty() {
                "The whole ledger (" (accounts) "). "
                "Each payment counts as money out of one account and as money into another."
            } @else {
                strong { (self.prefix.patterns().join(" and ")) } " (" (accounts) ")."
            }
        } }
    }
}

async fn chart(visitor: &Visitor, report: &TurnoverReport, first: Day, last: Day) -> Result<Markup, Problem> {
    let mut by_period = report.clone();
    by_period.group = match report.group {
        group @ (TurnoverGroup::Day | TurnoverGroup::Month) => group,
        _ if ordinal(last) - ordinal(first) < CHART_DAYS_MAX => TurnoverGroup::Day,
        _ => TurnoverGroup::Month,
    };
    let bars = visitor.caller.client().turnover(&by_period, None, TURNOVER_ROWS_MAX as usize, |_, _| {}).await?;
    Ok(html! {
        @if bars.next.is_some() { p.faint { "For a chart, choose a shorter span or rows by month." } }
        @else { (chart::draw(&bars.rows, by_period.group, first, last)) }
    })
}

/// `link` leads to the turnover under a prefix.
fn table(
    account: impl Fn(&Account) -> Markup,
    group: TurnoverGroup,
    rows: &[TurnoverRow],
    link: impl Fn(&str) -> String,
) -> Markup {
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
                @if let Some(prefix) = row.key.strip_suffix('*') { a.name href=(link(prefix)) { (row.key) } }
                @else if is_account && let Ok(name) = Account::parse(&row.key) { (account(&name)) }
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
    let report = params.report(&visitor, last).await?;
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
        for row in &page.rows {
            report.write_csv_row(&mut text, row, Audience::Spreadsheet);
        }
        Ok(Some((text.into_bytes(), page.next.map(|next| (client, report, Some(next))))))
    });
    Ok(download(&name, sending.respond(header.into(), pieces).await?))
}
