//! What a proof proves, in one sentence for a customer. `verifier/verify.py` and the JavaScript verifier use the same
//! words. A sentence quotes no memo, and never starts with a name that a user chose.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::words::listed;
use raftbank_ledger::{
    Account, AccountState, Asset, Attestation, Balance, Day, Entry, LineKind, MovementRecord, Operation, Outcome, Step,
};

use super::facts::{ONLY_HELD, is_local_date, reason};
use super::flows::{self, Flow};

/// How many pairs of accounts, or assets, a sentence names one by one.
const LISTED_MAX: usize = 3;
const MONTHS: &str = "January February March April May June July August September October November December";

/// The sentence for a request with these proven movements, in a block of this time.
pub fn of_entry(Entry { request, outcome }: &Entry, movements: &[MovementRecord], time_ms: u64) -> String {
    let id = &request.id;
    let when = when_of(time_ms, request.date, request.operation.single_capture().is_some());
    if *outcome != Outcome::Committed {
        return format!("No money moved: request {id} was refused {} ({})", at_minute(time_ms), reason(*outcome));
    }
    if !movements.is_empty() {
        return of_movements(movements, None, time_ms, request.date);
    }
    let event = match &request.operation {
        Operation::Attest(attestation) => return of_attestation(attestation, &when),
        Operation::Open { account, .. } => format!("Account {account} opened"),
        Operation::Close { account } => format!("Account {account} closed"),
        Operation::Freeze { account } => format!("Account {account} frozen"),
        Operation::Unfreeze { account } => format!("Account {account} unfrozen"),
        Operation::Overdraft { account, asset, overdraft } => {
            format!("Overdraft limit of {account} set to {}", asset.show_overdraft(*overdraft))
        }
        Operation::Annotate { account } => format!("Metadata of account {account} changed"),
        Operation::Asset(asset) => format!("Asset {asset} added"),
        Operation::ClosePeriod { through } => format!("Books closed through {through}"),
        Operation::ReopenPeriod { from } => format!("Books reopened from {from}"),
        Operation::Put { .. } => "A value stored".to_owned(),
        Operation::Member(_) => "A membership change recorded".to_owned(),
        Operation::Transaction(_) => format!("Request {id} moved no money"),
        _ => match &request.steps()[..] {
            [Step::Post { hold, amount: Some(amount), .. }] => {
                return format!("{amount} of hold {hold} captured {when}: no accounts are proven");
            }
            [Step::Post { hold, amount: None, .. }] => {
                return format!("Hold {hold} captured {when}: no amount is proven, and no accounts");
            }
            [Step::Void { hold }] => format!("Hold {hold} released"),
            _ => format!("Request {id} moved no money"),
        },
    };
    format!("{event} {when}: not a payment")
}

/// The sentence for all movements of a request, or of one `account` in it. It states net amounts, so that no step can
/// be shown off while another one undoes it.
pub fn of_movements(
    movements: &[MovementRecord],
    account: Option<&Account>,
    time_ms: u64,
    date: Option<Day>,
) -> String {
    let payments = flows::of_kind(movements, LineKind::moves_money);
    let held = flows::still_held(movements);
    let released = flows::of_kind(movements, |kind| kind == LineKind::Void);
    let (mut clauses, mut notes) = payment_clauses(&payments, account);
    clauses.extend(hold_clause(&held, "held"));
    clauses.extend(hold_clause(&released, "no longer held"));
    match (payments.is_empty(), held.is_empty()) {
        (true, false) => notes += &format!(": {ONLY_HELD}"),
        (true, true) => notes += ": not a payment",
        (false, false) => notes += "; what is held is not yet paid",
        (false, true) => {}
    }
    if movements.iter().any(|movement| movement.is_forced) {
        notes += "; FORCED, regardless of funds and freezes";
    }
    let mut text = format!("{} {}{notes}", listed(&clauses), when_of(time_ms, date, !payments.is_empty()));
    text[..1].make_ascii_uppercase();
    text
}

/// The sentence for an account after a block of this time.
pub fn of_balance(account: &Account, state: Option<&AccountState>, time_ms: u64) -> String {
    let when = at_minute(time_ms);
    let Some(state) = state else { return format!("There was no account {account} {when}") };
    let closed = if state.is_closed() { ": the account was closed" } else { "" };
    format!("The balance of {account} was {} {when}{closed}", state.asset.tell(state.balance))
}

fn of_attestation(attestation: &Attestation, when: &str) -> String {
    let prefix = attestation.prefix.as_str();
    let totals = attestation.totals.rows();
    let named = if prefix.is_empty() { String::new() } else { format!(" whose names start with \"{prefix}\"") };
    if totals.is_empty() {
        return format!("There were no accounts{named} {when}");
    }
    let positive = summed(totals.iter().map(|total| (total.asset, total.positive)));
    let negative = summed(totals.iter().filter(|total| total.negative != 0).map(|total| (total.asset, total.negative)));
    let except = if negative.is_empty() { "" } else { ", not counting negative balances of " };
    format!("The balances of all accounts{named} totalled {positive} {when}{except}{negative}")
}

/// The clauses, and a note on each account that they show as both payer and payee.
fn payment_clauses(payments: &[Flow<'_>], account: Option<&Account>) -> (Vec<String>, String) {
    let mut pairs: Vec<Vec<Flow<'_>>> = Vec::new();
    for each in payments {
        let both_ways = [(each.from, each.to), (each.to, each.from)];
        match pairs.iter().position(|pair| both_ways.contains(&(pair[0].from, pair[0].to))) {
            Some(known) => pairs[known].push(*each),
            None if pairs.len() < LISTED_MAX => pairs.push(vec![*each]),
            None => return (vec![bulk_clause(payments, account)], bulk_note(payments).to_owned()),
        }
    }
    let (nets, clauses): (Vec<_>, Vec<_>) = pairs.iter().map(|pair| pair_clause(pair)).unzip();
    let changes = flows::net_changes(payments);
    let mut notes = String::new();
    for name in flows::paying_and_paid(&nets) {
        let (asset, units) = changes[name];
        notes += &format!("; net change for {name}: {}{}", if units > 0 { "+" } else { "" }, asset.tell(units));
    }
    (clauses, notes)
}

/// The net payment between two accounts, and its words.
fn pair_clause<'a>(payments: &[Flow<'a>]) -> (Flow<'a>, String) {
    let Flow { mut from, mut to, asset, .. } = payments[0];
    let mut forth = paid_by(payments, from);
    let mut back = paid_by(payments, to);
    // The sentence leads with whoever paid more.
    if back > forth {
        std::mem::swap(&mut from, &mut to);
        std::mem::swap(&mut forth, &mut back);
    }
    let units = forth - back;
    let net = asset.tell(units);
    let text = if back == 0 {
        format!("{net} {} from {from} to {to}", paid_word(payments))
    } else {
        let parts = format!("{} less {} TAKEN BACK in the same request", asset.tell(forth), asset.tell(back));
        format!("{net} net paid from {from} to {to} ({parts})")
    };
    (Flow { from, to, units, ..payments[0] }, text)
}

fn paid_by(payments: &[Flow<'_>], payer: &str) -> Balance {
    payments.iter().filter(|each| each.from == payer).map(|each| each.units).sum()
}

/// The net result of payments between many accounts; that for `account` if they are only its own.
fn bulk_clause(payments: &[Flow<'_>], account: Option<&Account>) -> String {
    let changes = flows::net_changes(payments);
    let count = payments.len();
    let is_net = !flows::paying_and_paid(payments).is_empty();
    if is_net
        && let Some(account) = account
        && let Some((name, (asset, units))) = changes.get_key_value(account.as_str())
    {
        let way = if *units > 0 { "to" } else { "from" };
        return format!("{} net paid {way} {name} in {count} movements", asset.tell(units.abs()));
    }
    let total = summed(changes.values().copied().filter(|(_, units)| *units > 0));
    if total.is_empty() {
        return format!("no balance changed in {count} movements");
    }
    let from = parties(changes.iter().filter(|(_, (_, units))| *units < 0).map(|(name, _)| *name));
    let to = parties(changes.iter().filter(|(_, (_, units))| *units > 0).map(|(name, _)| *name));
    let word = if is_net { "net paid" } else { paid_word(payments) };
    format!("{total} {word} from {from} to {to} in {count} movements")
}

/// A net total would hide that one payee kept less than its payment says.
fn bulk_note(payments: &[Flow<'_>]) -> &'static str {
    let ways: BTreeSet<_> = payments.iter().map(|each| (each.from, each.to)).collect();
    if ways.iter().any(|(from, to)| ways.contains(&(*to, *from))) {
        "; money was TAKEN BACK in the same request"
    } else {
        ""
    }
}

fn hold_clause(holds: &[Flow<'_>], word: &str) -> Option<String> {
    let total = summed(holds.iter().map(|hold| (hold.asset, hold.units)));
    let from = parties(holds.iter().map(|hold| hold.from));
    let to = parties(holds.iter().map(|hold| hold.to));
    (!holds.is_empty()).then(|| format!("{total} {word} from {from} for {to}"))
}

fn paid_word(payments: &[Flow<'_>]) -> &'static str {
    if payments.iter().all(|each| each.kind == LineKind::Refund) {
        "refunded"
    } else if payments.iter().all(|each| each.from == Account::world(each.asset).as_str()) {
        "deposited"
    } else if payments.iter().all(|each| each.to == Account::world(each.asset).as_str()) {
        "withdrawn"
    } else {
        "paid"
    }
}

/// The sum in each asset, in the order of their codes. Empty without amounts.
fn summed(amounts: impl Iterator<Item = (Asset, Balance)>) -> String {
    let mut sums = BTreeMap::<Asset, Balance>::new();
    for (asset, units) in amounts {
        *sums.entry(asset).or_default() += units;
    }
    if sums.len() > LISTED_MAX {
        return format!("amounts in {} assets", sums.len());
    }
    listed(&sums.iter().map(|(asset, units)| asset.tell(*units)).collect::<Vec<_>>())
}

fn parties<'a>(accounts: impl Iterator<Item = &'a str>) -> String {
    let accounts: BTreeSet<_> = accounts.collect();
    if accounts.len() == 1 { String::from_iter(accounts) } else { format!("{} accounts", accounts.len()) }
}

/// The UTC day of a block's time, and a value date that differs from it. One that was current somewhere comes first.
fn on_day(time_ms: u64, date: Option<Day>) -> String {
    let day = Day::of(time_ms);
    let Some(date) = date.filter(|date| *date != day) else { return format!("on {}", long_date(day)) };
    if is_local_date(date, time_ms) {
        return format!("on {} (recorded {})", long_date(date), at_minute(time_ms));
    }
    let word = if date > day { "LATER" } else { "EARLIER" };
    format!("{}, with the {word} value date {}", at_minute(time_ms), long_date(date))
}

/// What moves no money has no value date, and its day in the ledger's zone is not proven. So it gets its time in UTC.
fn when_of(time_ms: u64, date: Option<Day>, is_payment: bool) -> String {
    if is_payment || date.is_some() { on_day(time_ms, date) } else { at_minute(time_ms) }
}

fn at_minute(time_ms: u64) -> String {
    let minutes = time_ms / 60_000;
    format!("{} at {:02}:{:02} UTC", on_day(time_ms, None), minutes / 60 % 24, minutes % 60)
}

/// The notice for signers who have left, each with the time at which it did.
pub fn of_signers_left(left: &[(String, u64)]) -> String {
    let each: Vec<_> = left.iter().map(|(name, time_ms)| format!("{name} {}", on_day(*time_ms, None))).collect();
    format!(
        "Signed by members who have since left: {}. A fresh receipt or proof rules out backdating.",
        each.join(", ")
    )
}

fn long_date(date: Day) -> String {
    let (year, month, day) = date.parts();
    format!("{day} {} {year}", MONTHS.split(' ').nth(month as usize - 1).expect("a month"))
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::Day;

    use super::on_day;

    #[test]
    fn value_date_is_flagged_unless_it_was_current_somewhere() {
        const HOUR_MS: u64 = 3_600_000;
        for (time_ms, date, words) in [
            (36 * HOUR_MS - 1, "1970-01-01", "on 1 January 1970 (recorded on 2 January 1970 at 11:59 UTC)"),
            (36 * HOUR_MS, "1970-01-01", "on 2 January 1970 at 12:00 UTC, with the EARLIER value date 1 January 1970"),
            (34 * HOUR_MS, "1970-01-03", "on 3 January 1970 (recorded on 2 January 1970 at 10:00 UTC)"),
            (
                34 * HOUR_MS - 1,
                "1970-01-03",
                "on 2 January 1970 at 09:59 UTC, with the LATER value date 3 January 1970",
            ),
            (34 * HOUR_MS, "1970-01-02", "on 2 January 1970"),
        ] {
            assert_eq!(on_day(time_ms, Day::parse(date)), words);
        }
    }
}
