//! Requests, times and sizes in words.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, HELD_ROWS_MAX};
use raftbank_client::text::visible;
use raftbank_client::words::{counted, duration, listed};
use raftbank_client::{Moved, NodeClient};
use raftbank_ledger::{
    Account, AccountState, Asset, Attestation, Effect, Entry, EntryLine, HoldPart, Leg, LineKind, MemberChange,
    Metadata, Operation, Outcome, Pending, PendingStatus, Request, RequestId, Step, StepSummary, Total, Transaction,
    movements,
};

/// A request's or a step's verb as the commands name it. The chain, JSON and CSV keep the released names.
pub fn verb(recorded: &str) -> &str {
    match recorded {
        "credit" => "deposit",
        "debit" => "withdraw",
        "pending" => "hold",
        "post" => "capture",
        "reverse" => "refund",
        other => other,
    }
}

/// What a line did to an amount between two accounts.
pub fn effect(kind: LineKind, amount: &str, from: &Account, to: &Account) -> String {
    match kind {
        // With an arrow, it would seem to have been released to the payee.
        LineKind::Void => format!("released {amount} that {from} had on hold for {to}"),
        // The ledger's word for it is "posted".
        _ if kind.captures() => format!("captured {amount}: {from} -> {to}"),
        _ => format!("{} {amount}: {from} -> {to}", kind.participle()),
    }
}

/// Formats a size in binary units.
pub fn bytes(bytes: u64) -> String {
    match bytes {
        0..0x10_0000 => format!("{} KiB", bytes >> 10),
        0x10_0000..0x4000_0000 => format!("{} MiB", bytes >> 20),
        _ => format!("{:.1} GiB", bytes as f64 / f64::from(1 << 30)),
    }
}

/// The arguments of a request, for a column of a table: one line for each leg or step.
pub fn about(request: &Request) -> Vec<String> {
    vec![match &request.operation {
        Operation::Overdraft { account, asset, overdraft } => with_overdraft(account, *asset, *overdraft),
        Operation::Close { account }
        | Operation::Freeze { account }
        | Operation::Unfreeze { account }
        | Operation::Annotate { account } => account.to_string(),
        Operation::ClosePeriod { through } => format!("through {through}"),
        Operation::ReopenPeriod { from } => format!("from {from}"),
        Operation::Transaction(transaction) => return steps(transaction),
        Operation::Attest(attestation) => {
            let Attestation { prefix, as_of, totals } = &**attestation;
            let sums = totals.rows().iter().map(total);
            return [format!("{prefix}*  as of height {as_of}")].into_iter().chain(sums).collect();
        }
        Operation::Asset(asset) => format!("{asset}, {}", counted(asset.decimals(), "decimal")),
        Operation::Member(change) => member(change),
        Operation::Put { key, value } => format!("{:?}  {} bytes", String::from_utf8_lossy(key), value.len()),
        _ => return unnumbered_steps(request),
    }]
}

fn with_overdraft(account: &Account, asset: Asset, overdraft: u64) -> String {
    let limit = if overdraft == 0 { String::new() } else { format!("  overdraft {}", asset.show_overdraft(overdraft)) };
    let asset = if asset.is_none() { String::new() } else { format!("  {asset}") };
    format!("{account}{asset}{limit}")
}

/// The steps of a request whose verb says what they do.
fn unnumbered_steps(request: &Request) -> Vec<String> {
    match (request.operation.single_kind(), &request.steps()[..]) {
        (Some(LineKind::Deposit), [Step::Transfer(Leg { to: account, amount, memo, .. })])
        | (Some(LineKind::Withdrawal), [Step::Transfer(Leg { from: account, amount, memo, .. })]) => {
            vec![with_memo(format!("{account}  {amount}"), memo)]
        }
        (_, [Step::Refund { request: payment, memo, .. }]) => {
            let mut lines = Vec::new();
            movements(&request.operation, None, |EntryLine { from, to, amount, .. }| {
                lines.push(format!("{from} -> {to}  {amount}  refunds {payment}"));
            });
            if let Some(last) = lines.last_mut() {
                *last = with_memo(last.clone(), memo);
            }
            lines
        }
        (_, steps) => steps.iter().map(arguments).collect(),
    }
}

/// The sums of one asset.
pub fn total(Total { asset, accounts, positive, negative }: &Total) -> String {
    let noun = if *accounts == 1 { "account" } else { "accounts" };
    format!("{accounts} {noun}: {} positive, {} negative", asset.tell(*positive), asset.tell(*negative))
}

/// A line for each step, and one more for each movement that execution recorded for it.
fn steps(transaction: &Transaction) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, step) in transaction.steps.iter().enumerate() {
        let StepSummary { kind, related } = step.summary();
        let id = match related {
            Some(id) if kind == LineKind::Hold => format!(" {id}"),
            _ => String::new(),
        };
        lines.push(format!("{number}: {}{id}  {}", verb(step.op()), arguments(step)));
        for effect @ Effect { from, to, amount, .. } in transaction.effects_of(number) {
            let kind = if effect.is_release_by(step) { LineKind::Void } else { kind };
            let note = if kind.moves_money() { String::new() } else { format!("  {}", kind.participle()) };
            lines.push(format!("   {from} -> {to}  {amount}{note}"));
        }
    }
    lines
}

/// The arguments of a step.
fn arguments(step: &Step) -> String {
    let text = match step {
        Step::Refund { request, step, amount, .. } => {
            let amount = amount.map_or("the rest".to_owned(), |amount| amount.to_string());
            format!("{amount} of {request}{}", step.map(|step| format!(", step {step}")).unwrap_or_default())
        }
        Step::Transfer(Leg { from, to, amount, .. }) | Step::ForcedTransfer(Leg { from, to, amount, .. }) => {
            format!("{from} -> {to}  {amount}")
        }
        Step::Hold { from, to, amount, timeout_ms, four_eyes, .. } => {
            let eyes = if *four_eyes { ", needs a second person's approval" } else { "" };
            format!("{} -> {to}  {amount}  for {}{eyes}", names(from), duration(*timeout_ms))
        }
        Step::Post { hold, amount: Some(amount), .. } => format!("{amount} of {hold}"),
        Step::Post { hold, amount: None, .. } => format!("all of {hold}"),
        Step::Void { hold } => hold.to_string(),
        Step::Open { account, asset, overdraft } => with_overdraft(account, *asset, *overdraft),
        Step::Draw { from, to, amount, .. } => {
            let amount = amount.map_or("all that is available".to_owned(), |amount| amount.to_string());
            format!("{} -> {to}  {amount}", names(from))
        }
        Step::PartialPost { hold, amount, .. } => format!("{amount} of {hold}, keeping the rest held"),
        Step::Adjust { hold, amount, timeout_ms } => {
            let amount = amount.map(|amount| format!("  to {amount}")).unwrap_or_default();
            format!("{hold}{amount}{}", timeout_ms.map(|ms| format!("  for {}", duration(ms))).unwrap_or_default())
        }
    };
    with_memo(text + forced(step.is_forced()), step.memo())
}

fn names(accounts: &[Account]) -> String {
    accounts.iter().map(Account::as_str).collect::<Vec<_>>().join(", ")
}

/// What a hold reserves of each account that has a part in it.
pub fn held_parts(hold: &Pending) -> String {
    let part = |part: HoldPart| Some(format!("{} of {}", hold.amount.with_units(part.amount)?.number(), part.account));
    listed(&hold.parts().filter_map(part).collect::<Vec<_>>())
}

/// The mark that follows a forced movement.
fn forced(is_forced: bool) -> &'static str {
    if is_forced { "  forced" } else { "" }
}

/// The movements of a transaction that only execution could determine, such as those of draws, captures and refunds.
pub fn effects(entry: &Entry) -> Vec<String> {
    let Some(transaction) = entry.request.transaction() else { return Vec::new() };
    let text = |EntryLine { kind, from, to, amount, hold, refunds, refunded_step, is_forced, .. }: &EntryLine<'_>| {
        if *kind == LineKind::Adjust
            && let Some(hold) = hold
        {
            return format!("adjusted {hold}, which holds {amount}: {from} -> {to}");
        }
        let payment = refunds.map(|id| format!(" of {id}")).unwrap_or_default();
        let part = refunded_step.map(|step| format!(", step {step}")).unwrap_or_default();
        effect(*kind, &format!("{amount}{payment}{part}"), from, to) + forced(*is_forced)
    };
    let lines = entry.lines(&[]);
    let mut texts = Vec::new();
    for (number, step) in transaction.steps.iter().enumerate().filter(|(_, step)| step.terms().is_none()) {
        let own = if transaction.steps.len() > 1 { format!("step {number} ") } else { String::new() };
        if matches!(step, Step::Draw { .. }) && transaction.effects_of(number).is_empty() {
            texts.push(format!("{own}found nothing to sweep"));
        }
        texts.extend(lines.iter().filter(|line| line.step == number).map(|line| format!("{own}{}", text(line))));
    }
    texts
}

/// The memo and inherited metadata of each line that belongs to an earlier hold or payment.
pub fn inherited(row: &Moved) -> Vec<String> {
    let has_steps = row.entry.request.operation.has_steps();
    let text = |line: EntryLine<'_>| {
        if line.kind == LineKind::Hold {
            return None;
        }
        let id = line.related()?;
        let pairs = line.inherited().collect::<BTreeSet<_>>().into_iter().map(|pair| format!("  {}", self::pair(pair)));
        let details = with_memo(String::new(), line.memo) + &pairs.collect::<String>();
        let step = if has_steps { format!("step {} ", line.step) } else { String::new() };
        (!details.is_empty()).then(|| format!("{step}{} of {id}{details}", line.kind.label().to_lowercase()))
    };
    let mut lines: Vec<_> = row.lines().into_iter().filter_map(text).collect();
    lines.dedup();
    lines
}

/// For each row, its outcome, or else what became of the holds that it placed.
///
/// # Errors
/// No node answers.
pub async fn states(node: &NodeClient, rows: &[Moved]) -> Result<Vec<String>, ApiError> {
    let placed = |row: &Moved| -> Vec<RequestId> {
        if row.entry.outcome != Outcome::Committed {
            return Vec::new();
        }
        let steps = row.entry.request.steps();
        steps.iter().filter_map(|step| if let Step::Hold { id, .. } = step { Some(id.clone()) } else { None }).collect()
    };
    let ids: Vec<_> = rows.iter().flat_map(placed).map(|id| id.to_string()).collect();
    let mut holds = BTreeMap::new();
    for ids in ids.chunks(HELD_ROWS_MAX) {
        holds.extend(node.local().held_by_id(ids.to_vec()).await?.rows);
    }
    let state =
        |row: &Moved| match placed(row).iter().filter_map(|id| holds.get(id)).map(hold_state).collect::<Vec<_>>() {
            none if none.is_empty() => row.entry.outcome.code().to_owned(),
            states => states.join("; "),
        };
    Ok(rows.iter().map(state).collect())
}

fn hold_state(Pending { status, ended_by, posted, .. }: &Pending) -> String {
    let part = if *posted > 0 { "partly captured, " } else { "" };
    let by = ended_by.as_ref().map(|id| format!(" by {id}")).unwrap_or_default();
    match status {
        PendingStatus::Pending => format!("{part}open"),
        PendingStatus::Posted => format!("captured{by}"),
        PendingStatus::Voided => format!("{part}voided{by}"),
        PendingStatus::Expired => format!("{part}expired"),
    }
}

fn with_memo(text: String, memo: &str) -> String {
    if memo.is_empty() { text } else { format!("{text}  {memo:?}") }
}

fn pair((key, value): (&str, &str)) -> String {
    format!("{}={value:?}", visible(key))
}

/// Each pair of metadata, safe for a terminal.
pub fn pairs(metadata: &Metadata) -> Vec<String> {
    metadata.iter().map(pair).collect()
}

/// [`about`] a request's operation, and a last line with its metadata if it has any.
pub fn request(request: &Request) -> Vec<String> {
    let mut lines = about(request);
    if !request.metadata.is_empty() {
        lines.push(pairs(&request.metadata).join(" "));
    }
    lines
}

fn member(change: &MemberChange) -> String {
    match change {
        MemberChange::Add { name, votes: true, .. } => format!("add {name}"),
        MemberChange::Add { name, votes: false, .. } => format!("add {name} as a learner"),
        MemberChange::Promote { number } => format!("make member number {number} a voter"),
        MemberChange::Remove { name } => format!("remove {name}"),
        MemberChange::Rekey { name, .. } => format!("a new key for {name}"),
        MemberChange::Signed { .. } => "the last change is signed".to_owned(),
        MemberChange::Refound { number, .. } => format!("force a new cluster with only member number {number}"),
    }
}

/// A request and its outcome, for use in a sentence.
pub fn entry(Entry { request, outcome }: &Entry) -> String {
    let outcome = match outcome.code() {
        "committed" => "committed".to_owned(),
        code => format!("refused ({code})"),
    };
    format!("request {}: {} {}: {outcome}", request.id, verb(request.verb()), self::request(request).join("; "))
}

/// Describes an account's overdraft limit or closed state; empty if it has neither.
pub fn terms(state: &AccountState) -> String {
    match state.overdraft() {
        _ if state.is_closed() => "closed".to_owned(),
        0 => String::new(),
        some => format!("overdraft {}", state.asset.show_overdraft(some)),
    }
}
