//! The facts that a receipt or balance proof proves, worded for a customer. `verifier/verify.py` and the web UI print
//! the same rows.

mod account;

use std::fmt;

use raftbank_api::codes;
use raftbank_client::text::visible;
use raftbank_client::when;
use raftbank_ledger::{
    Account, AccountState, AmountLimit, Asset, Day, Effect, Entry, Leg, LineKind, LocalDate, MemberChange, Metadata,
    Money, MovementRecord, Operation, Original, Outcome, Request, RequestId, Step, movements,
};

pub use self::account::of_account;
use super::flows;
use crate::output::describe;

/// A label and its text. Neither has a line break or a control character.
pub type Fact = (String, String);

/// Describes a request that only reserves money.
pub const ONLY_HELD: &str = "a hold, not yet a payment";
const LATER_REFUNDS: &str = "whether it was refunded later";
const LATER_CHANGES: &str = "whether a hold was later adjusted, captured, voided or expired";

/// The first fact of a receipt: what became of its request.
#[derive(Clone, Copy, Debug)]
pub enum State {
    Refused(Outcome),
    /// Committed with a forced step.
    Forced,
    /// Committed, but it only reserves money.
    OnlyHeld,
    Committed,
}

impl State {
    pub fn of(outcome: Outcome, proven: &[MovementRecord]) -> Self {
        let moves_money = proven.iter().any(|each| each.kind.moves_money());
        if outcome != Outcome::Committed {
            Self::Refused(outcome)
        } else if proven.iter().any(|each| each.is_forced) {
            Self::Forced
        } else if !moves_money && !flows::still_held(proven).is_empty() {
            Self::OnlyHeld
        } else {
            Self::Committed
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(outcome) => write!(f, "refused: {}", reason(*outcome)),
            Self::Forced => f.write_str("committed: FORCED, regardless of funds and freezes"),
            Self::OnlyHeld => write!(f, "committed: {ONLY_HELD}"),
            Self::Committed => f.write_str("committed"),
        }
    }
}

fn fact(label: &str, text: impl Into<String>) -> Fact {
    (label.to_owned(), text.into())
}

/// The facts of a request with these proven movements, in a block of this time. The state comes first.
pub fn of_entry(entry: &Entry, proven: &[MovementRecord], time_ms: u64) -> Vec<Fact> {
    let request = &entry.request;
    let operation = &request.operation;
    let mut rows = if entry.outcome == Outcome::Committed {
        Rows { facts: Vec::new(), prefix: "", executed_ms: Some(time_ms) }
    } else {
        Rows { facts: Vec::new(), prefix: "not executed: ", executed_ms: None }
    };
    rows.push("state", State::of(entry.outcome, proven).to_string());
    if let Some(failure) = request.transaction().and_then(|transaction| transaction.failure.as_ref()) {
        let account = failure.account.as_ref().map(|account| format!(", account {account}")).unwrap_or_default();
        rows.push("refused at", format!("step {}{account}", failure.step));
    }
    if has_step(request, Step::moves_money) {
        rows.push("value date", value_date(request.date, time_ms));
    }
    rows.operation(&request.id, operation, &request.metadata);
    if let (Some(_), [MovementRecord { leg, .. }]) = (operation.single_capture(), proven) {
        rows.push("captured", movement(leg.amount, &leg.from, &leg.to));
    }
    if let Some(limit) = &request.limit {
        rows.facts.push(of_limit(limit));
    }
    for original in operation.originals() {
        rows.facts.extend(of_original(original));
    }
    rows.push("request id", request.id.as_str());
    rows.push("author", request.by.as_ref().map_or("not recorded", |author| author.as_str()));
    rows.push("recorded", readable_time(time_ms));
    for text in not_shown(entry, proven) {
        rows.push("not shown", text);
    }
    rows.facts
}

/// What a reader might take the receipt of this request to prove, although it does not.
fn not_shown(entry: &Entry, proven: &[MovementRecord]) -> Vec<String> {
    let request = &entry.request;
    let mut texts = Vec::new();
    if proven.is_empty() {
        texts.extend(hold_not_shown(request));
    }
    let is_committed = entry.outcome == Outcome::Committed;
    if is_committed && has_step(request, is_payment) {
        texts.push(LATER_REFUNDS.to_owned());
    }
    if is_committed && has_step(request, leaves_hold) {
        texts.push(LATER_CHANGES.to_owned());
    }
    if matches!(request.operation, Operation::Attest(_)) {
        texts.push("accounts under other names, and whether reserves back these balances".to_owned());
        texts.push("totals by value date: a payment counts from when it is recorded".to_owned());
    }
    if !is_committed && !request.operation.originals().is_empty() {
        texts.push("whether the original is in the ledger as quoted".to_owned());
    }
    texts
}

/// Whether the request has a step of this kind.
fn has_step(request: &Request, is_wanted: impl Fn(&Step) -> bool) -> bool {
    request.steps().iter().any(is_wanted)
}

fn is_payment(step: &Step) -> bool {
    step.moves_money() && !matches!(step, Step::Refund { .. })
}

fn leaves_hold(step: &Step) -> bool {
    matches!(step, Step::Hold { .. } | Step::Adjust { .. } | Step::PartialPost { .. })
}

/// The facts of an account after a block of this time.
pub fn of_balance(account: &Account, state: Option<&AccountState>, time_ms: u64) -> Vec<Fact> {
    let name = fact("account", account.as_str());
    let as_of = fact("as of", readable_time(time_ms));
    let Some(state) = state else { return vec![fact("state", "no such account"), name, as_of] };
    let balance = fact("balance", state.asset.tell(state.balance));
    if state.is_closed() {
        return vec![fact("state", "closed"), name, balance, as_of];
    }
    vec![
        fact("state", "open"),
        name,
        balance,
        fact("overdraft", state.asset.show_overdraft(state.overdraft())),
        as_of,
        fact("not shown", "holds and freezes, which reduce what can be spent"),
        fact("not shown", "the balance by value date: a payment counts from when it is recorded"),
    ]
}

/// A refusal in plain English.
pub fn reason(outcome: Outcome) -> String {
    let reason = match outcome.code() {
        codes::UNKNOWN_PENDING => "unknown hold",
        codes::ALREADY_POSTED => "the hold was already captured",
        codes::ALREADY_VOIDED => "the hold was already voided",
        codes::PENDING_EXPIRED => "the hold had expired",
        codes::EXCEEDS_PENDING => "more than the amount held",
        codes::NOT_EMPTY => "the account is not empty",
        codes::UNKNOWN_REQUEST => "unknown payment",
        codes::EXCEEDS_ORIGINAL => "more than is left to refund",
        codes::SAME_AUTHOR => "a second person must approve",
        codes::DATE_AHEAD => "the value date is too far ahead",
        codes::FOUR_EYES_HOLD => "a hold that needs approval cannot be raised or extended",
        codes::EXCEEDS_LIMIT => "more than the request's limit",
        code => code,
    };
    reason.replace('_', " ")
}

/// Whether this was the current date somewhere at that time. A receipt does not prove the ledger's time zone.
pub fn is_local_date(date: Day, time_ms: u64) -> bool {
    LocalDate::of(Some(date), time_ms).get().is_some()
}

fn value_date(date: Option<Day>, time_ms: u64) -> String {
    let day = Day::of(time_ms);
    match date {
        Some(date) if date != day && is_local_date(date, time_ms) => {
            let side = if date > day { "east" } else { "west" };
            format!("{date}, the day it was recorded (in a time zone {side} of UTC)")
        }
        Some(date) if date > day => format!("{date}, LATER than the day it was recorded ({day} UTC)"),
        Some(date) if date < day => format!("{date}, EARLIER than the day it was recorded ({day} UTC)"),
        _ => format!("{day}, the day it was recorded (UTC)"),
    }
}

/// A single capture or void names only its hold. In a transaction, the effects say the rest.
fn hold_not_shown(request: &Request) -> Option<String> {
    let hold = request.operation.ended_hold_of_single_verb()?;
    let has_amount = matches!(request.steps()[..], [Step::Post { amount: Some(_), .. }]);
    let what = if has_amount { "the accounts" } else { "the amount and the accounts" };
    Some(format!("{what}: see the receipts that created and changed hold {hold}"))
}

fn of_limit(limit: &AmountLimit) -> Fact {
    let amounts: Vec<_> = limit.amounts().iter().map(Money::to_string).collect();
    let most = if amounts.is_empty() { "nothing".to_owned() } else { format!("at most {}", amounts.join(" and ")) };
    fact("limit", format!("{most} may move where no amount is stated"))
}

fn of_original(Original { id, date, metadata, operation }: &Original) -> Vec<Fact> {
    let mut rows = Rows { facts: Vec::new(), prefix: "", executed_ms: None };
    if let Some(date) = date {
        rows.push("value date", date.to_string());
    }
    rows.operation(id, operation, metadata);
    rows.facts.into_iter().map(|(label, text)| fact("original", format!("{id}, {label}: {text}"))).collect()
}

struct Rows {
    facts: Vec<Fact>,
    /// Precedes each action.
    prefix: &'static str,
    /// When the actions were executed, if the receipt proves that.
    executed_ms: Option<u64>,
}

impl Rows {
    fn push(&mut self, label: &str, text: impl Into<String>) {
        self.facts.push(fact(label, text));
    }

    /// A request or an original, with its legs, steps and metadata.
    fn operation(&mut self, id: &RequestId, operation: &Operation, metadata: &Metadata) {
        let steps = operation.to_steps(id);
        self.action("action", &action(operation, &steps));
        match operation {
            Operation::Transaction(transaction) => {
                for (number, step) in steps.iter().enumerate() {
                    self.step(&format!("step {number}"), step, transaction.effects_of(number));
                }
            }
            Operation::Attest(attestation) => {
                let as_of = attestation.as_of;
                let totals = attestation.totals.rows();
                self.push("as of", format!("block {as_of}; a balance proof at that height shows what was counted"));
                self.facts.extend(totals.iter().map(|total| fact("total", describe::total(total))));
                if totals.is_empty() {
                    self.push("total", "no such accounts");
                }
            }
            _ if operation.has_steps() => {
                for (number, step) in steps.iter().enumerate() {
                    self.step(&format!("leg {number}"), step, &[]);
                }
            }
            _ => {
                for step in steps.iter() {
                    self.terms(step);
                }
                for original in operation.originals().iter().filter(|original| original.operation.has_steps()) {
                    self.refunded_legs(&original.operation.to_steps(&original.id));
                }
            }
        }
        for (key, value) in metadata.iter() {
            self.push("metadata", format!("{} = {}", quoted(key), quoted(value)));
        }
    }

    fn refunded_legs(&mut self, steps: &[Step]) {
        for (number, step) in steps.iter().enumerate().rev() {
            if let Some((from, to, amount)) = step.terms() {
                self.action(&format!("leg {number}"), &format!("refund {}", movement(amount, to, from)));
            }
        }
    }

    fn step(&mut self, label: &str, step: &Step, effects: &[Effect]) {
        self.action(label, &format!("{}{}", if step.is_forced() { "FORCED " } else { "" }, step_action(step)));
        self.terms(step);
        self.facts.extend(effects.iter().map(|effect| of_effect(step, effect)));
        if matches!(step, Step::Draw { .. }) && effects.is_empty() && self.executed_ms.is_some() {
            self.push("drawn", "nothing");
        }
    }

    fn expiry(&mut self, timeout_ms: u64) {
        match self.executed_ms {
            Some(time_ms) => self.push("expires", readable_time(time_ms.saturating_add(timeout_ms))),
            None => self.push("timeout", format!("{timeout_ms} ms")),
        }
    }

    fn action(&mut self, label: &str, text: &str) {
        self.push(label, format!("{}{text}", self.prefix));
    }

    /// The fields that [`step_action`] leaves out.
    fn terms(&mut self, step: &Step) {
        if let Step::Hold { timeout_ms, .. } | Step::Adjust { timeout_ms: Some(timeout_ms), .. } = step {
            self.expiry(*timeout_ms);
        }
        if matches!(step, Step::Hold { four_eyes: true, .. }) {
            self.push("approval", "a second person must capture the hold");
        }
        self.memo(step.memo());
    }

    fn memo(&mut self, memo: &str) {
        if !memo.is_empty() {
            self.push("memo", quoted(memo));
        }
    }
}

fn of_effect(step: &Step, effect @ Effect { part, from, to, amount, .. }: &Effect) -> Fact {
    let text = movement(*amount, from, to);
    match step {
        Step::Refund { request, .. } => fact("refunded", format!("{text} (part {part} of {request})")),
        _ if matches!(step, Step::Void { .. }) || effect.is_release_by(step) => {
            fact("released", release(*amount, from, to))
        }
        Step::Draw { .. } => fact("drawn", text),
        Step::Hold { .. } => fact("held", text),
        Step::Adjust { .. } => fact("now held", text),
        // For a partial capture, `part` is 1 if it has left nothing held.
        Step::PartialPost { .. } if *part == 0 => fact("captured", format!("{text} (the hold stays open)")),
        Step::PartialPost { .. } => fact("captured", format!("{text} (nothing is left: the hold has ended)")),
        _ => fact("captured", text),
    }
}

fn step_action(step: &Step) -> String {
    match step {
        Step::Transfer(leg) | Step::ForcedTransfer(leg) => format!("transfer {}", of_leg(leg)),
        Step::Hold { id, from, to, amount, .. } => match &from[..] {
            [only] => format!("hold {} as {id}", movement(*amount, only, to)),
            _ => format!("hold {amount} for {to} from {} as {id}", in_order(from)),
        },
        Step::PartialPost { hold, amount, .. } => {
            format!("capture {amount} of hold {hold} as a partial capture, keeping the rest held")
        }
        Step::Adjust { hold, amount: Some(amount), .. } => format!("adjust hold {hold} to {amount}"),
        Step::Adjust { hold, amount: None, .. } => format!("adjust the expiry of hold {hold}"),
        Step::Refund { request, step, amount, .. } => {
            let amount = amount.map_or("the rest".to_owned(), |amount| amount.to_string());
            let step = step.map(|step| format!("step {step} of ")).unwrap_or_default();
            format!("refund {amount} of {step}{request}")
        }
        Step::Draw { from, to, amount, .. } => {
            let what = amount.map_or("sweep all that is available".to_owned(), |amount| format!("draw {amount}"));
            format!("{what} to {to} from {}", in_order(from))
        }
        Step::Post { hold, amount: Some(amount), .. } => format!("capture {amount} of hold {hold}"),
        Step::Post { hold, amount: None, .. } => format!("capture all of hold {hold}"),
        Step::Void { hold } => format!("void hold {hold}"),
        Step::Open { account, asset, overdraft } => {
            format!("open {} with overdraft limit {}", named(account, *asset), asset.show_overdraft(*overdraft))
        }
    }
}

fn in_order(sources: &[Account]) -> String {
    sources.iter().map(Account::as_str).collect::<Vec<_>>().join(", then ")
}

fn of_leg(leg: &Leg) -> String {
    movement(leg.amount, &leg.from, &leg.to)
}

fn named(account: &Account, asset: Asset) -> String {
    if asset.is_none() { format!("account {account}") } else { format!("account {account} in {asset}") }
}

/// The action of steps that are stored as a single verb.
fn single_action(operation: &Operation, steps: &[Step]) -> String {
    match (operation.single_kind(), steps) {
        (Some(LineKind::Deposit), [Step::Transfer(leg)]) => format!("deposit {}", of_leg(leg)),
        (Some(LineKind::Withdrawal), [Step::Transfer(leg)]) => format!("withdraw {}", of_leg(leg)),
        (_, [Step::Hold { from, to, amount, .. }]) => format!("hold {}", movement(*amount, &from[0], to)),
        (_, [Step::Refund { request, amount: None, .. }]) => format!("refund all of {request}"),
        (_, [Step::Refund { request, .. }]) => {
            let mut moved = String::new();
            movements(operation, None, |line| moved = movement(line.amount, &line.from, &line.to));
            format!("refund {moved} for {request}")
        }
        (_, [step]) => step_action(step),
        _ => "make these transfers, all or none".to_owned(),
    }
}

fn action(operation: &Operation, steps: &[Step]) -> String {
    match operation {
        Operation::Overdraft { account, asset, overdraft } => {
            format!("set the overdraft limit of {} to {}", named(account, *asset), asset.show_overdraft(*overdraft))
        }
        Operation::Transaction(_) => "run these steps, all or none".to_owned(),
        Operation::Close { account } => format!("close account {account}"),
        Operation::Freeze { account } => format!("freeze account {account}"),
        Operation::Unfreeze { account } => format!("unfreeze account {account}"),
        Operation::Annotate { account } => {
            format!("change the metadata of account {account}; an empty value removes its key")
        }
        Operation::ClosePeriod { through } => format!("close the books through {through}"),
        Operation::ReopenPeriod { from } => format!("reopen the books from {from}"),
        Operation::Attest(attestation) => match attestation.prefix.as_str() {
            "" => "sum the balances of all accounts".to_owned(),
            prefix => format!("sum the balances of all accounts whose names start with \"{prefix}\""),
        },
        Operation::Asset(asset) => format!("add asset {asset} with {} decimals", asset.decimals()),
        Operation::Put { key, value } => format!("set key {} to {}", quoted_bytes(key), quoted_bytes(value)),
        Operation::Member(change) => member_action(change),
        _ => single_action(operation, steps),
    }
}

fn member_action(change: &MemberChange) -> String {
    match change {
        MemberChange::Add { name, key, votes } => {
            format!("add member {name} as a {} with key {key}", if *votes { "voter" } else { "learner" })
        }
        MemberChange::Promote { number } => format!("make member number {number} a voter"),
        MemberChange::Remove { name } => format!("remove member {name}"),
        MemberChange::Rekey { name, key } => format!("change the key of member {name} to {key}"),
        MemberChange::Signed { note } => format!("record the checkpoint of the last voter change: {}", quoted(note)),
        MemberChange::Refound { number, identity } => {
            format!("force a new cluster of member number {number} alone, with identity {identity}")
        }
    }
}

fn movement(amount: Money, from: &Account, to: &Account) -> String {
    format!("{amount} from {from} to {to}")
}

fn release(amount: Money, from: &Account, to: &Account) -> String {
    format!("{amount} that {from} had on hold for {to}")
}

fn readable_time(time_ms: u64) -> String {
    when::utc(time_ms).replace('T', " ").replace('Z', " UTC")
}

/// Quotes a user's text, so that it can neither close the quotes, nor start a line, nor control a terminal.
fn quoted(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            // `visible` would turn these into spaces.
            '\t' | '\n' | '\r' => out.extend(c.escape_unicode()),
            _ => out.push(c),
        }
    }
    format!("\"{}\"", visible(&out))
}

fn quoted_bytes(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| format!("hex {}", hex::encode(bytes)), quoted)
}
