//! The turnover on the month-end page: a bar chart and a page of rows, or all rows as CSV.

mod chart;
mod prefixes;

use axum::response::Response;
use futures_util::stream;
use maud::{Markup, html};
use raftbank_client::api::{TURNOVER_ROWS_MAX, TurnoverGroup};
use raftbank_client::journal::Audience;
use raftbank_client::ledger::{Account, Day};
use raftbank_client::text::BOM;
use raftbank_client::{ReportPrefix, TurnoverReport, TurnoverRow, count_accounts};

use super::ReportParams;
use crate::api::turnover::{excluded, report};
use crate::problem::Problem;
use crate::streaming::Download;
use crate::ui::shared::amounts::number;
use crate::ui::shared::document::{download, file_name};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{Field, InField, Kind, Mistake};
use crate::ui::shared::layout::{account_between, count, url};
use crate::ui::shared::month::{Month, days_in_name, ordinal, span};
use crate::ui::shared::session::Visitor;

/// The page size.
const ROWS_MAX: usize = 50;
/// The default of `group`.
const BY_PREFIX: &str = "prefix";
/// The chart of a longer span goes by month, unless the rows are days.
const CHART_DAYS_MAX: u32 = 92;

impl ReportParams {
    fn only(&self) -> Option<&str> {
        Some(self.account.trim()).filter(|name| !name.is_empty())
    }

    /// By default, a row stands for the accounts whose names agree up to the next colon.
    fn is_by_prefix(&self) -> bool {
        ["", BY_PREFIX].contains(&self.group.as_str())
    }

    /// Rows by prefix are folded from a report by account.
    async fn report(&self, visitor: &Visitor, last: Day) -> Result<TurnoverReport, Mistake> {
        let span = span(Some(self.first_day(last)?), Some(last));
        let under = Some(self.under.trim()).filter(|under| !under.is_empty() && self.only().is_none());
        let group = if self.is_by_prefix() { "" } else { &self.group };
        let field = if group.is_empty() || group.parse::<TurnoverGroup>().is_ok() { "account" } else { "group" };
        let mut report =
            report(&visitor.caller, under, self.only(), span, group, &visitor.calendar).await.in_field(field)?;
        let names = Some(self.exclude.trim()).filter(|name| !name.is_empty());
        report.excluded = excluded(&visitor.caller, Vec::from_iter(names)).await.in_field("exclude")?;
        Ok(report)
    }
}

/// The form of the section.
pub(super) fn form(params: &ReportParams, last: Day, mistake: Option<&Mistake>) -> Markup {
    let groups = [BY_PREFIX].into_iter().chain(TurnoverGroup::ALL.iter().map(|group| group.name()));
    let groups = Kind::Choice(groups.map(|name| (name.to_owned(), name.to_owned())).collect());
    html! { form.inline action="/month-end#turnover" {
        (Field::new("from", "From", Kind::Date, &params.from, mistake).or(&Month::of(last).days().0))
        (Field::new("at", "Through", Kind::Date, &params.at, mistake).or(&last))
        (Field::new("under", "Prefix", Kind::Name, &params.under, mistake))
        (Field::new("account", "Or exactly this account", Kind::Name, &params.account, mistake))
        (Field::new("exclude", "Leave out this account", Kind::Name, &params.exclude, mistake))
        (Field::new("group", "One row for each", groups, &params.group, mistake))
        button { "Show" }
    } }
}

/// The section for the days up to `last`.
///
/// # Errors
/// A parameter is invalid, or no node responds.
pub(super) async fn section(visitor: &Visitor, params: &ReportParams, last: Day) -> Result<Markup, Mistake> {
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
    let (rows, next) = page?;
    // Over all accounts, money in equals money out, and is no figure of the business.
    let is_all = report.prefix.start().as_str().is_empty();
    let chart = if is_all { None } else { Some(chart(visitor, &report, first, last).await?) };
    let accounts = count_accounts(&client, &report, 0).await?;
    let selection = Selection::new(params, &report, first, last);
    let account = |name: &Account| account_between(visitor, name, Some(first), last);
    Ok(html! { section.card #turnover {
        (selection.heading())
        (form(params, last, None))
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

/// [`ReportParams`] with the defaults filled in, as the links repeat them.
struct Selection<'a> {
    first: Day,
    last: Day,
    /// The only account, or else empty.
    only: &'a str,
    /// The prefix as it was typed. It is empty if `only` is not.
    under: &'a str,
    prefix: &'a ReportPrefix,
    /// The account that is left out, or else empty.
    exclude: &'a str,
    group: &'a str,
}

impl<'a> Selection<'a> {
    fn new(params: &'a ReportParams, report: &'a TurnoverReport, first: Day, last: Day) -> Self {
        let only = params.only().unwrap_or_default();
        let under = if only.is_empty() { params.under.trim() } else { "" };
        let group = if params.is_by_prefix() { BY_PREFIX } else { report.group.name() };
        Self { first, last, only, under, prefix: &report.prefix, exclude: params.exclude.trim(), group }
    }

    fn link(&self, path: &str, under: &str, cursor: &str) -> String {
        let Self { first, last, only, exclude, group, .. } = *self;
        let from = first.to_string();
        let at = last.to_string();
        url(
            path,
            &[
                ("from", &from),
                ("at", &at),
                ("under", under),
                ("account", only),
                ("exclude", exclude),
                ("group", group),
                ("page", cursor),
            ],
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
            @if !self.exclude.is_empty() { " Payments to and from " strong { (self.exclude) } " are left out." }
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
pub(super) async fn csv(visitor: Visitor, Params(params): Params<ReportParams>) -> Result<Response, Problem> {
    let report = async { params.report(&visitor, params.last_day(visitor.calendar.today())?).await };
    let report = report.await.map_err(|mistake| *mistake.problem)?;
    let name =
        file_name(&["turnover", report.prefix.start().as_str(), &days_in_name(report.from, Some(report.to))], "csv");
    let client = visitor.caller.client();
    let sending = Download::admit(visitor.caller)?;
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
