//! An account's statement over a range of value dates: a page of its postings, and all of them as CSV.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Router;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::{Account, Asset, Day, LineKind, Outcome, Pending, PendingStatus, Refusal, RequestId};
use raftbank_client::payment::State;
use raftbank_client::{AccountSummary, ApiError, Calendar, Culprit, Posting, Span, StatementHeader, account as name};
use serde::Deserialize;

use crate::api::statement;
use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::amounts::{balance, change, grouped, number};
use crate::ui::shared::balance_chart;
use crate::ui::shared::document::{download, file_name};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{Field, Kind, Mistake};
use crate::ui::shared::layout::{account, account_between, badge, count, forced, hidden, note, url};
use crate::ui::shared::month::{Month, date_range, day_at, days_in_name, ordinal, span, true_end};
use crate::ui::shared::payment_summary::tone;
use crate::ui::shared::session::Visitor;

/// The page size.
const ROWS_MAX: u64 = 50;

/// Selects a statement and a page of it.
#[derive(Deserialize)]
pub struct StatementParams {
    pub name: String,
    /// Short for its first and last day.
    #[serde(default)]
    month: String,
    #[serde(default)]
    from: String,
    #[serde(default)]
    to: String,
    /// The page ends with this posting. They count from the oldest, so that new ones do not shift the pages.
    until: Option<u64>,
}

/// The days of a statement. Without a first one, it starts with the account.
#[derive(Clone, Copy)]
struct Range {
    first: Option<Day>,
    last: Day,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/statement.csv", get(csv))
}

impl StatementParams {
    /// The form that selects a range. Without one, it shows what was typed.
    pub fn form(&self, range: Option<[&str; 2]>, mistake: Option<&Mistake>) -> Markup {
        let [from, to] = range.unwrap_or([&self.from, &self.to]);
        html! { form.inline action="/account" {
            (hidden(&[("name", &self.name)]))
            (Field::new("from", "From", Kind::Date, from, mistake))
            (Field::new("to", "To", Kind::Date, to, mistake))
            button { "Show" }
        } }
    }
}

impl Range {
    fn of(StatementParams { month, from, to, .. }: &StatementParams, today: Day) -> Result<Self, Mistake> {
        let wrong = || Mistake::new("month", format!("invalid month {month:?}; expected YYYY-MM"));
        let month = match (month.as_str(), date_range(from, to)?) {
            ("", (None, None)) => Month::of(today),
            ("", (first, last)) => {
                return Ok(Self { first, last: last.unwrap_or(first.map_or(today, |first| first.max(today))) });
            }
            _ => Month::parse(month).ok_or_else(wrong)?,
        };
        let (first, last) = month.days();
        Ok(Self { first: Some(first), last })
    }

    fn span(self) -> Span {
        span(self.first, Some(self.last))
    }

    fn end(self, calendar: &Calendar) -> Day {
        true_end(calendar, self.span()).unwrap_or(self.last)
    }

    /// The month, if it is exactly one.
    fn month(self) -> Option<Month> {
        let month = Month::of(self.last);
        (self.first.map(|first| (first, self.last)) == Some(month.days())).then_some(month)
    }
}

/// The statement, after the future-dated payments if it reaches today. The visitor must have access to the account.
///
/// # Errors
/// The range is invalid, or no node responds.
pub async fn sections(visitor: &Visitor, account: &Account, params: &StatementParams) -> Result<Markup, Mistake> {
    let today = visitor.calendar.today();
    let range = Range::of(params, today)?;
    let caller = &visitor.caller;
    let end = range.end(&visitor.calendar);
    let client = caller.client();
    let _place = caller.long_read().await?;
    let summary = client.account_summary(
        account.clone(),
        range.span(),
        params.until.map(|until| until.max(1)),
        ROWS_MAX as usize,
    );
    let AccountSummary { header, mut postings, chart } =
        summary.await.map_err(|error| Problem::from(error).of_lookup())?;
    caller.token.rights.redact_postings(&mut postings);
    let future = if header.ends_today {
        future_dated(visitor, &header, end).await?
    } else {
        html! {}
    };
    let rows = rows(visitor, &header.account, header.asset, range, &postings).await?;
    let first = chart.first().map(|oldest| range.first.unwrap_or(oldest.date));
    let chart = first.map(|first| balance_chart::draw(&header, &chart, first, end));
    let navigation = Navigation::new(&params.name, range);
    Ok(html! {
        (future)
        section.card #statement {
            (navigation.heading(today))
            (params.form(Some([&navigation.from, &navigation.to]), None))
            @if end != range.last {
                p.faint { "This statement ends today, on " time { (end) } ", without future-dated payments." }
            }
            (figures(&header))
            @if let Some(chart) = chart { (chart) }
            @if header.turnover.lines == 0 { p.faint { "No activity in this range." } } @else {
                (rows)
                (navigation.pager(&header, postings.len() as u64))
            }
        }
    })
}

fn figures(header: &StatementHeader) -> Markup {
    let figures = [
        ("Opening balance", header.opening),
        ("Money in", header.turnover.money_in),
        ("Money out", header.turnover.money_out),
        ("Closing balance", header.closing),
    ];
    html! { dl.figures {
        @for (label, units) in figures { div { dt { (label) } dd { (balance(header.asset, units)) } } }
    } }
}

/// The links and the form that lead from a statement to its other pages, and to other ranges.
struct Navigation<'a> {
    account: &'a str,
    range: Range,
    /// The first day as a URL parameter. It is empty if the range has none.
    from: String,
    /// The last day as a URL parameter.
    to: String,
}

impl<'a> Navigation<'a> {
    fn new(account: &'a str, range: Range) -> Self {
        let from = range.first.map(|first| first.to_string()).unwrap_or_default();
        Self { account, range, from, to: range.last.to_string() }
    }

    fn link(&self, path: &str, until: &str) -> String {
        url(path, &[("name", self.account), ("from", &self.from), ("to", &self.to), ("until", until)])
    }

    fn heading(&self, today: Day) -> Markup {
        let in_month = |month: Month| url("/account", &[("name", self.account), ("month", &month.to_string())]);
        html! { div.row {
            h2 { "Statement" }
            @if let Some(month) = self.range.month() {
                @if let Some(before) = month.before() { a href=(in_month(before)) { "← " (before) } }
                @if month < Month::of(today) { a href=(in_month(month.next())) { (month.next()) " →" } }
            } @else {
                a href=(in_month(Month::of(today))) { "This month" }
            }
            a href=(self.link("/statement.csv", "")) { "Download CSV" }
        } }
    }

    /// `shown` is the number of postings on this page.
    fn pager(&self, header: &StatementHeader, shown: u64) -> Markup {
        // `start` and `end` count from the oldest posting, as links do. The text counts from the newest.
        let total = header.turnover.lines;
        let start = header.left_out;
        let end = start + shown;
        let page_until = |until: u64| self.link("/account", &until.to_string()) + "#statement";
        html! { div.row {
            span.faint.grow {
                (grouped(&(total - end + 1).to_string())) "–" (grouped(&(total - start).to_string()))
                " of " (count(total, "line"))
            }
            @if end < total { a href=(page_until(end + ROWS_MAX)) { "Newer" } }
            @if start > 0 { a href=(page_until(start)) { "Older" } }
        } }
    }
}

/// What is in no statement up to `today`: payments with a later value date.
async fn future_dated(visitor: &Visitor, current: &StatementHeader, today: Day) -> Result<Markup, ApiError> {
    // The ledger accepts value dates up to 366 days ahead.
    let last = day_at(ordinal(today) + 367);
    let mut tables = Vec::new();
    let mut listed_until = today;
    // Without a ledger zone, tomorrow may have begun on this machine. A statement from then on ends with that day.
    while listed_until < last {
        let range = Range { first: Some(day_at(ordinal(listed_until) + 1)), last };
        tables.extend(oldest_rows(visitor, &current.account, range).await?);
        listed_until = range.end(&visitor.calendar);
    }
    Ok(html! {
        @if !tables.is_empty() { section.card {
            h2 { "Future-dated" }
            p.faint { "The balance above includes " (balance(current.asset, current.later)) " with a value date after today." }
            @for table in tables.iter().rev() { (table) }
        } }
    })
}

/// The first page of postings in a range, if it has any, with a link to all if they are more.
async fn oldest_rows(visitor: &Visitor, account: &Account, range: Range) -> Result<Option<Markup>, ApiError> {
    let client = visitor.caller.client();
    let AccountSummary { header, mut postings, .. } =
        client.account_summary(account.clone(), range.span(), Some(ROWS_MAX), ROWS_MAX as usize).await?;
    if postings.is_empty() {
        return Ok(None);
    }
    visitor.caller.token.rights.redact_postings(&mut postings);
    let from = range.first.map(|first| first.to_string()).unwrap_or_default();
    let all = url("/account", &[("name", account.as_str()), ("from", &from), ("to", &range.last.to_string())]);
    Ok(Some(html! {
        @if header.turnover.lines > ROWS_MAX { p { a href=(all) { "Show all" } } }
        (rows(visitor, account, header.asset, range, &postings).await?)
    }))
}

/// A table of postings, the last one first.
async fn rows(
    visitor: &Visitor,
    account: &Account,
    asset: Asset,
    range: Range,
    postings: &[Posting],
) -> Result<Markup, ApiError> {
    let placed = postings.iter().filter(|posting| posting.holds.is_some());
    let ids: Vec<_> = placed.map(|posting| hold_id(posting).to_string()).collect();
    let holds = if ids.is_empty() { Vec::new() } else { visitor.caller.client().held_by_id(ids).await?.rows };
    let holds = BTreeMap::from_iter(holds);
    let culprits = culprits(visitor, postings).await?;
    Ok(html! { div.table { table.postings {
        thead { tr { th { "Date" } th { "Details" } th.number { "Amount" } th.number { "Balance" } } }
        tbody { @for posting in postings.iter().rev() { tr {
            @let part = posting.holds.and_then(|_| own_part(holds.get(hold_id(posting))?, account, posting));
            @let hold = part.as_ref();
            td.when { time { (posting.date) } }
            td.name {
                @if let Some(other) = &posting.counterpart { (account_between(visitor, other, range.first, range.last)) " " }
                (badges(posting, hold))
                @if let Outcome::Refused(why) = posting.outcome {
                    span.faint.sentence { (decline_reason(visitor, posting, why, culprits.get(&posting.id))) }
                }
                (note(posting.id.as_str(), &posting.memo))
            }
            td.number.change { (amount_cell(asset, posting, hold)) }
            td.number.running { @if posting.change != 0 { (number(asset, posting.balance)) } }
        } } }
    } } })
}

/// The part of a hold that one of its postings is about. A payee has a posting for each payer.
fn own_part(hold: &Pending, account: &Account, posting: &Posting) -> Option<Pending> {
    let payer = if hold.to == *account { posting.counterpart.as_ref()? } else { account };
    // A part that was lowered to nothing has been released.
    let released = || {
        Some(Pending {
            status: PendingStatus::Voided,
            ..Pending::new(payer.clone(), hold.to.clone(), posting.holds?, 0)
        })
    };
    hold.visible_to(|other| other == payer).or_else(released)
}

/// The change of the balance, or else the amount that was declined or held. `hold` is the one that the posting placed,
/// as it is now.
fn amount_cell(asset: Asset, posting: &Posting, hold: Option<&Pending>) -> Markup {
    html! {
        @if posting.change != 0 {
            span.good[posting.change > 0] { (change(asset, posting.change)) }
        } @else if posting.outcome != Outcome::Committed && let Some(amount) = posting.amount {
            s.faint { (number(amount.asset, amount.into())) }
        } @else if let Some(placed) = posting.holds {
            @let held = hold.filter(|hold| hold.is_open()).map(|hold| hold.amount);
            span.faint {
                (number(asset, placed.into())) @if held == Some(placed) { " held" } @else { " held at first" }
            }
            @if let Some(hold) = hold.filter(|hold| hold.posted > 0) {
                span.faint { (number(asset, hold.posted.into())) " captured" }
            }
            @if let Some(held) = held.filter(|held| *held != placed) {
                span.faint { (number(asset, held.into())) " held now" }
            }
        } @else if posting.kind == Some(LineKind::Adjust) && let Some(held) = posting.amount {
            span.faint { "to " (number(asset, held.into())) }
        }
    }
}

/// The step and the account that failed in each declined transaction among these postings.
async fn culprits(visitor: &Visitor, postings: &[Posting]) -> Result<BTreeMap<RequestId, Culprit>, ApiError> {
    let declined =
        postings.iter().filter(|posting| posting.verb == "transaction" && posting.outcome != Outcome::Committed);
    let mut culprits = BTreeMap::new();
    for id in declined.map(|posting| &posting.id).collect::<BTreeSet<_>>() {
        culprits.insert(id.clone(), Culprit::of_transaction(&visitor.caller.look_up(id).await?.entry));
    }
    Ok(culprits)
}

/// The refusal is that of the whole request, so on its own it would seem to be about this account.
fn decline_reason(visitor: &Visitor, posting: &Posting, why: Refusal, culprit: Option<&Culprit>) -> Markup {
    let at_fault = culprit.and_then(|culprit| culprit.account.as_ref());
    let is_other_step = culprit.is_some_and(|culprit| culprit.step.is_some() && culprit.step != posting.leg);
    let is_visible = |name: &&Account| visitor.caller.token.rights.sees(name);
    html! {
        @if is_other_step { "another step failed: " }
        @else if posting.leg.is_some() && culprit.is_none() { "one of its transfers failed: " }
        (why)
        @if let Some(name) = at_fault.filter(is_visible) { ": " (account(visitor, name)) }
        @else if at_fault.is_some() { " (not about your accounts)" }
    }
}

/// The id of the hold that a posting places. That of a transaction's step is not the request's.
fn hold_id(posting: &Posting) -> &RequestId {
    posting.pending.as_ref().unwrap_or(&posting.id)
}

/// Badges for a posting's kind and state, unless it is a plain payment. `hold` is the one that it placed, as it is now.
fn badges(posting: &Posting, hold: Option<&Pending>) -> Markup {
    if let Some(state) = hold.map(State::of_hold) {
        let tone = if tone(state) == "open" { "open" } else { "plain" };
        return badge(tone, &format!("Hold, {}", state.name().to_lowercase()));
    }
    let is_committed = posting.outcome == Outcome::Committed;
    let kind = match (posting.verb, posting.kind) {
        (_, Some(LineKind::Transfer | LineKind::Deposit | LineKind::Withdrawal)) => "",
        (_, Some(LineKind::Draw)) if posting.amount.is_none() && is_committed => "Sweep, nothing moved",
        (_, Some(LineKind::Open)) | ("open", _) if !is_committed => "Open account",
        (_, Some(kind)) => kind.label(),
        ("open", _) => "Account opened",
        ("close", _) => "Account closed",
        ("overdraft", _) => "Overdraft changed",
        ("annotate", _) => "Metadata changed",
        ("freeze", _) => "Frozen",
        ("unfreeze", _) => "Unfrozen",
        _ => "",
    };
    html! {
        @if !kind.is_empty() { (badge("plain", kind)) " " }
        @if posting.is_forced { (forced()) " " }
        @if !is_committed { (badge("bad", "Declined")) }
        @if let Some((amount, _)) = &posting.returned { (badge("open", &format!("{} refunded", grouped(amount)))) }
    }
}

/// The file that `bankctl -o csv --excel statement` writes.
async fn csv(visitor: Visitor, Params(params): Params<StatementParams>) -> Result<Response, Problem> {
    let range = Range::of(&params, visitor.calendar.today()).map_err(|mistake| *mistake.problem)?;
    let body = statement::csv(visitor.caller, name(&params.name)?, range.span()).await?;
    let range = Range { last: range.end(&visitor.calendar), ..range };
    let days = range.month().map_or_else(|| days_in_name(range.first, Some(range.last)), |month| month.to_string());
    Ok(download(&file_name(&[&params.name, &days], "csv"), body))
}
