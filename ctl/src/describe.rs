//! Requests and times in words.

use std::time::Duration;

use raftbank_client::text::visible;
use raftbank_ledger::{
    Attestation, Effect, Entry, Leg, Line, MemberChange, Metadata, Movement, Operation, Original, Request, Step, Total,
    Transaction, movements,
};

/// A time span, in words.
pub fn duration(ms: u64) -> String {
    humantime::format_duration(Duration::from_millis(ms)).to_string()
}

/// What a request is about, for a column of a table: a line for each transfer of a linked one, else one line.
pub fn about(operation: &Operation) -> Vec<String> {
    let with = |text: String, memo: &str| match memo {
        "" => text,
        memo => format!("{text}  {memo:?}"),
    };
    vec![match operation {
        Operation::Open { account, asset, overdraft } | Operation::Overdraft { account, asset, overdraft } => {
            let terms = match overdraft {
                0 => String::new(),
                some => format!("  overdraft {}", asset.show_overdraft(*some)),
            };
            let asset = if asset.is_none() { String::new() } else { format!("  {asset}") };
            format!("{account}{asset}{terms}")
        }
        Operation::Close { account } | Operation::Freeze { account } | Operation::Unfreeze { account } => {
            account.to_string()
        }
        Operation::ClosePeriod { through } => format!("through {through}"),
        Operation::ReopenPeriod { from } => format!("from {from}"),
        Operation::Transaction(transaction) => return steps(transaction),
        Operation::Attest(attestation) => {
            let Attestation { prefix, as_of, totals } = &**attestation;
            let sums = totals.rows().iter().map(total);
            return [format!("{prefix}*  as of height {as_of}")].into_iter().chain(sums).collect();
        }
        Operation::Asset(asset) => format!("{asset}, {} decimals", asset.decimals()),
        Operation::Reverse { original, memo, .. } => {
            let mut lines = Vec::new();
            movements(operation, None, |Movement { from, to, amount, .. }| {
                lines.push(format!("{from} -> {to}  {amount}  back from {}", original.id));
            });
            lines.last_mut().into_iter().for_each(|last| *last = with(last.clone(), memo));
            return lines;
        }
        Operation::Transfer { from, to, amount, memo } => with(format!("{from} -> {to}  {amount}"), memo),
        Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
            let eyes = if *four_eyes { ", to be posted by somebody else" } else { "" };
            with(format!("{from} -> {to}  {amount}  for {}{eyes}", duration(*timeout_ms)), memo)
        }
        Operation::Linked { legs } => {
            let leg = |Leg { from, to, amount, memo }: &Leg| with(format!("{from} -> {to}  {amount}"), memo);
            return legs.iter().map(leg).collect();
        }
        Operation::Post { pending, amount: Some(amount), memo } => with(format!("{amount} of {pending}"), memo),
        Operation::Post { pending, amount: None, memo } => with(format!("all of {pending}"), memo),
        Operation::Void { pending } => pending.to_string(),
        Operation::Credit { account, amount, memo } | Operation::Debit { account, amount, memo } => {
            with(format!("{account}  {amount}"), memo)
        }
        Operation::Member(change) => member(change),
        Operation::Put { key, value } => format!("{:?}  {} bytes", String::from_utf8_lossy(key), value.len()),
    }]
}

/// The sums of one asset.
pub fn total(Total { asset, accounts, positive, negative }: &Total) -> String {
    let noun = if *accounts == 1 { "account" } else { "accounts" };
    format!("{accounts} {noun}: {} positive, {} negative", asset.tell(*positive), asset.tell(*negative))
}

/// A line for each step, and one more for each movement that it caused.
fn steps(transaction: &Transaction) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, step) in transaction.steps.iter().enumerate() {
        let what = match step {
            Step::Refund { request, step, amount, memo } => {
                let amount = amount.map_or("the rest".to_owned(), |amount| amount.to_string());
                let step = step.map(|step| format!(", step {step}")).unwrap_or_default();
                let memo = if memo.is_empty() { String::new() } else { format!("  {memo:?}") };
                format!("{amount} of {request}{step}{memo}")
            }
            other => other.operation().iter().flat_map(about).collect(),
        };
        let id = if let Step::Hold { id, .. } = step { format!(" {id}") } else { String::new() };
        lines.push(format!("{number}: {}{id}  {what}", step.op()));
        let released = if step.moves_money() { "" } else { "  released" };
        let effects = transaction.effects.iter().filter(|effect| usize::from(effect.step) == number);
        lines.extend(effects.map(|Effect { from, to, amount, .. }| format!("   {from} -> {to}  {amount}{released}")));
    }
    lines
}

/// What the posts, voids and refunds of an executed transaction did, a line each.
pub fn effects(transaction: &Transaction) -> Vec<String> {
    let line = |Line { number, step, part, from, to, amount, .. }: Line<'_>| {
        let done = match step {
            Step::Post { .. } => format!("posted {amount}"),
            Step::Void { .. } => format!("released {amount}"),
            Step::Refund { request, .. } if transaction.original(request).is_some_and(Original::has_parts) => {
                format!("refunded {amount} of {request}, step {part}")
            }
            Step::Refund { request, .. } => format!("refunded {amount} of {request}"),
            Step::Transfer(_) | Step::Hold { .. } => return None,
        };
        let own = if transaction.steps.len() > 1 { format!("step {number} ") } else { String::new() };
        Some(format!("{own}{done}: {from} -> {to}"))
    };
    transaction.lines().into_iter().filter_map(line).collect()
}

/// Each pair of metadata, safe for a terminal.
pub fn pairs(metadata: &Metadata) -> Vec<String> {
    metadata.iter().map(|(key, value)| format!("{}={value:?}", visible(key))).collect()
}

/// [`about`] a request's operation, and a last line with its metadata if it has any.
pub fn request(request: &Request) -> Vec<String> {
    let mut lines = about(&request.operation);
    lines.extend((!request.metadata.is_empty()).then(|| pairs(&request.metadata).join(" ")));
    lines
}

fn member(change: &MemberChange) -> String {
    match change {
        MemberChange::Add { name, votes: true, .. } => format!("add {name}"),
        MemberChange::Add { name, votes: false, .. } => format!("add {name} as a learner"),
        MemberChange::Promote { number } => format!("number {number} votes"),
        MemberChange::Remove { name } => format!("remove {name}"),
        MemberChange::Rekey { name, .. } => format!("a new key for {name}"),
        MemberChange::Signed { .. } => "the last change is signed".to_owned(),
        MemberChange::Refound { number, .. } => format!("the bank is founded anew with number {number} alone"),
    }
}

/// A request and what became of it, for a sentence.
pub fn entry(Entry { request, outcome }: &Entry) -> String {
    let outcome = match outcome.code() {
        "committed" => "committed".to_owned(),
        code => format!("refused ({code})"),
    };
    format!("request {}: {} {}: {outcome}", request.id, request.verb(), self::request(request).join("; "))
}
