//! Rows as a dense table. On a phone, the stylesheet folds each into four lines.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, LineKind, Outcome};
use raftbank_client::text::visible;
use raftbank_client::{Calendar, when};

use super::row::Row;
use crate::ui::shared::activity::subject;
use crate::ui::shared::amounts::{money, number};
use crate::ui::shared::layout::{badge, text};
use crate::ui::shared::payment_summary::{listed, tone};
use crate::ui::shared::session::Visitor;

/// A name that does not fit loses what precedes this many characters: names that share a prefix differ at their end.
const NAME_END_CHARS: usize = 10;

/// A table of payments and other requests.
pub fn table(visitor: &Visitor, rows: &[Row]) -> Markup {
    let zone = visitor.calendar.time_zone().unwrap_or("UTC");
    html! { table.payments {
        thead { tr {
            th.number { "Amount" } th { "State" } th { "Type" } th { "From" } th { "To" } th { "Memo" }
            th.time { "Time (" (zone.rsplit('/').next().unwrap_or(zone).replace('_', " ")) ")" }
        } }
        tbody { @for one in rows { (row(visitor, one)) } }
    } }
}

fn row(visitor: &Visitor, row: &Row) -> Markup {
    let Row { moved, summary, memo, .. } = row;
    let id = &moved.entry.request.id;
    let state = summary.state;
    let link = format!("/request?id={id}");
    let why = &row.detail;
    let is_refund = row.kind == Some(LineKind::Refund) && moved.entry.outcome == Outcome::Committed;
    let tone = if is_refund && tone(state) == "good" { "plain" } else { tone(state) };
    html! { tr {
        td.number.amount {
            @if let [main, others @ ..] = &summary.amounts[..] {
                a href=(link) title=[(!others.is_empty()).then(|| listed(&summary.amounts))] {
                    @if is_refund { "−" } (number(main.asset, (*main).into())) @if !main.asset.is_none() { " " small { (main.asset) } }
                }
                @if let [other] = others { span.faint { @if is_refund { "−" } (money(*other)) } }
                @else if !others.is_empty() { span.faint { "+" (others.len()) " currencies" } }
            } @else { "–" }
        }
        td.status title=[(!why.is_empty()).then_some(why)] { (badge(tone, state.name())) }
        td.type {
            @if is_refund { (badge("open", row.label)) } @else { (row.label) }
            @if row.is_forced { " " (badge("bad", "Forced")) }
        }
        @if row.payers.is_empty() {
            td.subject colspan="2" { (about(visitor, row)) }
        } @else {
            td.from { (parties(visitor, &row.payers)) }
            td.to { (parties(visitor, &row.payees)) }
        }
        td.memo {
            @if memo.is_empty() { a.faint href=(link) title=(id) { (id) } }
            @else { a href=(link) title=(visible(memo)) { (text(memo)) } }
        }
        td.time { (moment(&visitor.calendar, row)) }
    } }
}

/// The first account, and the number of the others.
fn parties(visitor: &Visitor, accounts: &[Account]) -> Markup {
    let [first, others @ ..] = accounts else { return html! {} };
    let short = shortened(first.as_str());
    html! { div {
        @if visitor.caller.token.rights.sees(first) {
            a href={ "/account?name=" (first) } title=(first) { (short) }
        } @else {
            span title=(first) { (short) }
        }
        @if !others.is_empty() {
            " " small title=(others.iter().map(Account::as_str).collect::<Vec<_>>().join(", ")) { "+" (others.len()) }
        }
    } }
}

/// What a request without visible lines is about.
fn about(visitor: &Visitor, row: &Row) -> Markup {
    let entry = &row.moved.entry;
    let rights = &visitor.caller.token.rights;
    let Some(transaction) = entry.request.transaction() else { return subject(visitor, entry) };
    let mut accounts = Vec::new();
    for account in entry.request.operation.managed_accounts().filter(|account| rights.sees(account)) {
        if !accounts.contains(account) {
            accounts.push(account.clone());
        }
    }
    match transaction.steps.iter().find_map(|step| step.summary().related) {
        Some(id) if rights.sees_all() && accounts.is_empty() => html! { "of " a href={ "/request?id=" (id) } { (id) } },
        _ => parties(visitor, &accounts),
    }
}

/// The block's time to the minute. The value date takes its place if it is another day, because filters go by that.
fn moment(calendar: &Calendar, row: &Row) -> Markup {
    let full = calendar.time(row.moved.time_ms);
    let date = row.date;
    html! { @if date == calendar.day_of(row.moved.time_ms) {
        time datetime=(when::utc(row.moved.time_ms)) title=(full) { (full.get(..16).unwrap_or(&full)) }
    } @else {
        time datetime=(date) title={ "Value date. Booked at " (full) } { (date) " " small { "(value)" } }
    } }
}

/// A name in two parts, of which the stylesheet may cut the first. Account names are ASCII.
fn shortened(name: &str) -> Markup {
    let (start, end) = name.split_at(name.len().saturating_sub(NAME_END_CHARS));
    html! { @if start.len() < NAME_END_CHARS { (name) } @else { span.start { (start) } (end) } }
}
