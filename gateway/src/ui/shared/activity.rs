//! Requests in lists: their type, their lines, or else their subject.

use maud::{Markup, html};
use raftbank_client::Moved;
use raftbank_client::bodies::EntryBody;
use raftbank_client::ledger::{Account, Entry, LineKind, Operation, Outcome, Pending, Step, Verb};

use super::amounts::{money, number};
use super::layout::{account, accounts_under, badge, count, forced, note, request, text, time};
use super::payment_summary::decline_reason;
use super::session::Visitor;
use crate::api::lookup::visible_lines;

/// The most lines of one request that a list shows.
const LISTED_MAX: usize = 4;

/// The type of a request, as pages name it.
pub fn kind(operation: &Operation) -> &'static str {
    match operation.kind() {
        Verb::Transaction if operation.steps().all(|step| step.kind == LineKind::Refund) => LineKind::Refund.label(),
        Verb::Transaction => match steps_of(operation) {
            [only] => step_kind(only),
            _ if operation.steps().all(|step| step.kind == LineKind::Hold) => LineKind::Hold.label(),
            _ if operation.steps().all(|step| step.kind.captures()) => LineKind::Capture.label(),
            _ => "Transaction",
        },
        Verb::Linked => "Linked transfer",
        Verb::Open => "Open account",
        Verb::Close => "Close account",
        Verb::Overdraft => "Change overdraft",
        Verb::Annotate => "Change metadata",
        Verb::Freeze => "Freeze",
        Verb::Unfreeze => "Unfreeze",
        Verb::ClosePeriod => "Close period",
        Verb::ReopenPeriod => "Reopen period",
        Verb::Attest => "Attestation",
        Verb::Asset => "Add asset",
        Verb::Member => "Membership change",
        Verb::Put => "Set key",
        verb => operation.single_step().map_or(verb.name(), |step| step.kind.label()),
    }
}

/// The type of a step, as pages name it.
pub fn step_kind(step: &Step) -> &'static str {
    match step {
        Step::Draw { amount: None, .. } => "Sweep",
        Step::Open { .. } => "Open account",
        _ => step.summary().kind.label(),
    }
}

/// The steps of a transaction. Other requests have none.
pub fn steps_of(operation: &Operation) -> &[Step] {
    if let Operation::Transaction(all) = operation { &all.steps } else { &[] }
}

/// The subject of a request that has no lines.
pub fn subject(visitor: &Visitor, entry: &Entry) -> Markup {
    let operation = &entry.request.operation;
    if let Some(name) = operation.managed_account() {
        return account(visitor, name);
    }
    let mut managed: Vec<_> =
        operation.managed_accounts().filter(|name| visitor.caller.token.rights.sees(name)).collect();
    managed.dedup();
    if !managed.is_empty() {
        return html! {
            @for (at, name) in managed.iter().take(LISTED_MAX).enumerate() { @if at > 0 { ", " } (account(visitor, name)) }
            @if managed.len() > LISTED_MAX { " and " (managed.len() - LISTED_MAX) " more" }
        };
    }
    if let Some(id) = operation.single_step().and_then(|step| step.related) {
        return request(id.as_str());
    }
    html! { @match operation {
        Operation::ClosePeriod { through } => { "through " (through) },
        Operation::ReopenPeriod { from } => { "from " (from) },
        Operation::Attest(attestation) => (accounts_under(&attestation.prefix)),
        Operation::Transaction(all) => (count(all.steps.len() as u64, "step")),
        _ => {
            @let body = EntryBody::from(entry).operation;
            span.name { (text(&body.member.or(body.key).or(body.asset).unwrap_or_default())) }
        },
    } }
}

/// Payer and payee.
/// An account that stands in for a hidden payee is named once.
pub fn parties(visitor: &Visitor, from: &Account, to: &Account) -> Markup {
    html! { (account(visitor, from)) @if to != from { " → " (account(visitor, to)) } }
}

/// The payers and the payee of a hold. Each of several payers comes with what it has on hold.
pub fn hold_parties(visitor: &Visitor, hold: &Pending) -> Markup {
    html! {
        @for (at, part) in hold.parts().enumerate() {
            @if at > 0 { ", " }
            (account(visitor, &part.account))
            @if hold.from.are_several() { " (" (number(hold.amount.asset, part.amount.into())) ")" }
        }
        " → " (account(visitor, &hold.to))
    }
}

/// The first few lines of a request, or else its subject.
pub fn summary(visitor: &Visitor, moved: &Moved) -> Markup {
    let lines = visible_lines(&visitor.caller, moved);
    let is_mixed = lines.iter().any(|line| line.kind != lines[0].kind);
    html! {
        @if lines.is_empty() { div { (subject(visitor, &moved.entry)) } }
        @for line in lines.iter().take(LISTED_MAX) {
            div.flow {
                span {
                    (parties(visitor, &line.from, &line.to))
                    @if is_mixed && line.kind != LineKind::Transfer { " " (badge("plain", line.kind.label())) }
                    @if line.is_forced { " " (forced()) }
                }
                span.number { @if line.kind == LineKind::Adjust { "to " } (money(line.amount)) }
            }
        }
        @if lines.len() > LISTED_MAX { span.faint { "and " (lines.len() - LISTED_MAX) " more" } }
    }
}

/// A table of requests.
pub fn table(visitor: &Visitor, rows: &[Moved]) -> Markup {
    html! { div.table { table.requests {
        thead { tr { th { "Time" } th { "Type" } th { "Details" } th.wide { "Author" } } }
        tbody { @for moved in rows { (row(visitor, moved)) } }
    } } }
}

fn row(visitor: &Visitor, moved: &Moved) -> Markup {
    let Entry { request, outcome } = &moved.entry;
    let lines = visible_lines(&visitor.caller, moved);
    let memo = lines.first().map_or("", |line| line.memo);
    html! { tr {
        td.when {
            (time(visitor, moved.time_ms))
            @if let Some(date) = request.date.filter(|date| *date != visitor.calendar.day_of(moved.time_ms)) {
                span.faint { "value date " time { (date) } }
            }
        }
        td.kind {
            a href={ "/request?id=" (request.id) } { (kind(&request.operation)) }
            @if *outcome != Outcome::Committed { " " (badge("bad", "Declined")) }
            @if !memo.is_empty() { span.faint.id { (request.id) } }
        }
        td.details {
            (summary(visitor, moved))
            (note(request.id.as_str(), memo))
            @if let Some(why) = decline_reason(&moved.entry, &lines, &visitor.caller.token.rights) {
                span.faint.sentence { (why) }
            }
        }
        td.name.wide { @if let Some(by) = &request.by { (by) } }
    } }
}
