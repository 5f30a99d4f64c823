//! A request as every page tells it: what kind it is, and which money it moves, holds or releases.

use maud::{Markup, html};
use raftbank_client::bodies::EntryBody;
use raftbank_client::ledger::{
    Account, Day, Entry, Money, Movement, Operation, Original, Outcome, Pending, RequestId, Step, movements,
};
use raftbank_client::{ApiError, Found, Moved, NodeClient};

use super::amounts::money;
use super::layout::{account, badge, count, note, request, text, time};
use super::session::Visitor;

/// Movements of one request that a list shows.
const LISTED_MAX: usize = 4;

/// Money that a request moves, holds or releases, or would have had it not been declined.
#[derive(Clone, Debug)]
pub struct Flow {
    /// The step or leg, from 0.
    pub step: usize,
    pub kind: &'static str,
    pub from: Account,
    pub to: Account,
    pub amount: Money,
    pub memo: String,
    /// The hold that it places or ends, or the payment that it refunds.
    pub related: Option<RequestId>,
    /// The step or leg of that payment, if it has several.
    pub refunded_step: Option<usize>,
}

/// Every flow of a request, in order.
pub fn flows(moved: &Moved) -> Vec<Flow> {
    let operation = &moved.entry.request.operation;
    if let Operation::Transaction(transaction) = operation {
        let lines = transaction.lines();
        let flows = lines.iter().map(|line| {
            let (kind, related) = step_kind(line.step);
            let (from, to, memo) = (line.from.clone(), line.to.clone(), moved.memo_of(line).to_owned());
            let original = related.filter(|_| kind == "Refund").and_then(|id| transaction.original(id));
            let refunded_step = original.is_some_and(Original::has_parts).then_some(line.part);
            Flow {
                step: line.number,
                kind,
                from,
                to,
                amount: line.amount,
                memo,
                related: related.cloned(),
                refunded_step,
            }
        });
        return flows.collect();
    }
    let (hold, hold_memo) = moved.hold.as_ref().map(|(hold, memo)| (hold, memo.as_str())).unzip();
    let mut flows = Vec::new();
    let mut add = |Movement { from, to, amount, memo }: Movement<'_>| {
        let memo = if memo.is_empty() { hold_memo.unwrap_or_default() } else { memo }.to_owned();
        let kind = if matches!(operation, Operation::Linked { .. }) { "Transfer" } else { kind(operation) };
        let (from, to, related) = (from.clone(), to.clone(), related(operation).cloned());
        flows.push(Flow { step: flows.len(), kind, from, to, amount, memo, related, refunded_step: None });
    };
    match (operation, hold) {
        (Operation::Pending { from, to, amount, memo, .. }, _) => add(Movement { from, to, amount: *amount, memo }),
        (Operation::Void { .. }, Some(Pending { from, to, amount, .. })) => {
            add(Movement { from, to, amount: *amount, memo: "" });
        }
        _ => movements(operation, hold, add),
    }
    flows
}

/// The flows that touch an account that the visitor may see. Whoever wrote a request sees all of it.
pub fn visible_flows(visitor: &Visitor, moved: &Moved) -> Vec<Flow> {
    let token = &visitor.caller.token;
    let is_author = token.is_author(moved.entry.request.by.as_ref(), moved.time_ms);
    let mut flows = flows(moved);
    flows.retain(|flow| is_author || token.rights.sees(&flow.from) || token.rights.sees(&flow.to));
    flows
}

/// What a step is called, and the hold or payment that it names.
pub fn step_kind(step: &Step) -> (&'static str, Option<&RequestId>) {
    match step {
        Step::Transfer(_) => ("Transfer", None),
        Step::Hold { id, .. } => ("Hold", Some(id)),
        Step::Post { hold, .. } => ("Capture", Some(hold)),
        Step::Void { hold } => ("Void", Some(hold)),
        Step::Refund { request, .. } => ("Refund", Some(request)),
    }
}

/// What a request is called.
pub fn kind(operation: &Operation) -> &'static str {
    match operation {
        Operation::Transfer { .. } => "Transfer",
        Operation::Credit { .. } => "Deposit",
        Operation::Debit { .. } => "Withdrawal",
        Operation::Linked { .. } => "Linked transfer",
        Operation::Pending { .. } => "Hold",
        Operation::Post { .. } => "Capture",
        Operation::Void { .. } => "Void",
        Operation::Reverse { .. } => "Refund",
        Operation::Transaction(all) if all.steps.iter().all(|step| matches!(step, Step::Refund { .. })) => "Refund",
        Operation::Transaction(_) => "Transaction",
        Operation::Open { .. } => "Open account",
        Operation::Close { .. } => "Close account",
        Operation::Overdraft { .. } => "Change overdraft",
        Operation::Freeze { .. } => "Freeze",
        Operation::Unfreeze { .. } => "Unfreeze",
        Operation::ClosePeriod { .. } => "Close period",
        Operation::ReopenPeriod { .. } => "Reopen period",
        Operation::Attest(_) => "Attestation",
        Operation::Asset(_) => "Add asset",
        Operation::Member(_) => "Membership change",
        Operation::Put { .. } => "Set key",
    }
}

/// The hold that a single request ends, or the payment that it refunds.
pub fn related(operation: &Operation) -> Option<&RequestId> {
    match operation {
        Operation::Post { pending, .. } | Operation::Void { pending } => Some(pending),
        Operation::Reverse { original, .. } => Some(&original.id),
        _ => None,
    }
}

/// What a request without flows is about.
pub fn subject(visitor: &Visitor, entry: &Entry) -> Markup {
    let operation = &entry.request.operation;
    html! { @match operation {
        Operation::Open { account: name, .. }
        | Operation::Close { account: name }
        | Operation::Overdraft { account: name, .. }
        | Operation::Freeze { account: name }
        | Operation::Unfreeze { account: name } => (account(visitor, name)),
        Operation::ClosePeriod { through } => { "through " (through) },
        Operation::ReopenPeriod { from } => { "from " (from) },
        Operation::Attest(attestation) => (super::totals::subject(&attestation.prefix)),
        Operation::Transaction(all) => (count(all.steps.len() as u64, "step")),
        _ => {
            @if let Some(id) = related(operation) { (request(id.as_str())) } @else {
                @let body = EntryBody::from(entry).operation;
                span.name { (text(&body.member.or(body.key).or(body.asset).unwrap_or_default())) }
            }
        },
    } }
}

/// A request that was looked up, with the hold that it ends.
///
/// # Errors
/// No node answers.
pub async fn with_hold(bank: &NodeClient, found: &Found) -> Result<Moved, ApiError> {
    let mut hold = None;
    if let Some(id) = found.entry.request.operation.ended_hold()
        && let Some((_, pending)) = bank.held_by_id(vec![id.to_string()]).await?.rows.pop()
    {
        hold = Some((pending, hold_memo(&bank.look_up(id).await?.entry, id)));
    }
    let header = &found.block.header;
    Ok(Moved {
        height: header.height,
        index: found.index,
        time_ms: header.time_ms,
        entry: found.entry.clone(),
        hold,
        related: Vec::new(),
    })
}

/// The memo of a hold that this entry has placed.
pub fn hold_memo(entry: &Entry, id: &RequestId) -> String {
    match entry.request.placed_hold(id) {
        Some(Operation::Pending { memo, .. }) => memo,
        _ => String::new(),
    }
}

/// Payer and payee.
pub fn parties(visitor: &Visitor, from: &Account, to: &Account) -> Markup {
    html! { (account(visitor, from)) " → " (account(visitor, to)) }
}

/// The first few flows of a request, one on each line, or else its subject.
pub fn summary(visitor: &Visitor, moved: &Moved) -> Markup {
    let flows = visible_flows(visitor, moved);
    html! {
        @if flows.is_empty() { div { (subject(visitor, &moved.entry)) } }
        @for flow in flows.iter().take(LISTED_MAX) {
            div.flow { span { (parties(visitor, &flow.from, &flow.to)) } span.number { (money(flow.amount)) } }
        }
        @if flows.len() > LISTED_MAX { span.faint { "and " (flows.len() - LISTED_MAX) " more" } }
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
    let memo = visible_flows(visitor, moved).into_iter().next().map(|flow| flow.memo).unwrap_or_default();
    html! { tr {
        td.when {
            (time(moved.time_ms))
            @if let Some(date) = request.date.filter(|date| *date != Day::of(moved.time_ms)) {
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
            (note(request.id.as_str(), &memo))
            @if let Outcome::Refused(why) = outcome { span.faint.sentence { (why) } }
        }
        td.name.wide { @if let Some(by) = &request.by { (by) } }
    } }
}
