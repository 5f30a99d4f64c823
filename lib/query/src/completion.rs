//! Completes the state machine's reply to a write with the details of a refusal, and a retry's reply with its recorded
//! entry. Most replies need only the node's memory.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ExecutedReply, HeldRow};
use raftbank_ledger::{
    Account, Day, Entry, Money, Operation, Outcome, Pending, Refusal, Request, RequestId, State, Step, accounts_named,
};

use crate::facts::Finder;
use crate::warnings::period_unchanged;
use crate::{Error, Position, Source, backdated, recorded_cause};

/// Adds what `state` can tell. Returns whether the reply is complete without [`from_index`]. `today` is in the
/// ledger's zone.
pub fn from_memory(reply: &mut ExecutedReply, state: &State, today: impl FnOnce() -> Day) -> bool {
    if reply.entry.is_empty() {
        return !reply.is_partial;
    }
    let entry = decode_entry(reply);
    let holds = decode_holds(reply);
    let operation = &entry.request.operation;
    if let Outcome::Refused(refusal) = entry.outcome {
        if entry.request.transaction().is_some() {
            reply.cause = recorded_cause(&entry);
        }
        reply.detail = match refusal {
            Refusal::UnknownAccount => missing_accounts(operation, state),
            Refusal::InsufficientFunds => available(&entry.request, state),
            _ => None,
        };
        return exceeded_payment(&entry).is_none();
    }
    reply.warnings.extend(period_unchanged(operation, state.closed_through()));
    let is_recorded = reply.written.height <= state.tip().height;
    holds.len() == operation.holds_behind().len() && (is_recorded || backdated::date_of(&entry, today).is_none())
}

/// Adds the rest. If the write `is_recorded`, `source` must have its block.
///
/// # Errors
/// See [`Error`]. The dry run of a backdated sweep or draw is rejected if it is probably a mistake.
pub fn from_index(reply: &mut ExecutedReply, source: &impl Source, today: Day, is_recorded: bool) -> Result<(), Error> {
    let position = (reply.written.height, reply.written.index);
    if reply.entry.is_empty() {
        reply.entry = source.entry(Position::new(position.0, position.1))?.1.encode();
    }
    let entry = decode_entry(reply);
    let holds = decode_holds(reply);
    let mut finder = Finder::new(source);
    let request = &entry.request;
    reply.is_partial = false;
    if entry.outcome != Outcome::Committed {
        if request.transaction().is_some() {
            reply.cause = recorded_cause(&entry);
        }
        if let Some((payment, Money { asset, .. })) = exceeded_payment(&entry) {
            let total = source.refund_total(&payment, 0..=source.head())?;
            reply.detail = total.map(|total| format!("{} already refunded", asset.tell(total.amount.into())));
        }
        return Ok(());
    }
    for id in request.operation.holds_behind() {
        // A dry run's own hold is nowhere.
        if !holds.contains_key(id)
            && let Some(hold) = finder.hold(id)?
        {
            reply.holds.push(HeldRow { id: id.to_string(), pending: hold.encode() });
        }
    }
    if !is_recorded && let Some(date) = backdated::date_of(&entry, || today) {
        backdated::check(source, &entry, date)?;
    }
    Ok(())
}

fn decode_entry(reply: &ExecutedReply) -> Entry {
    Entry::decode(&reply.entry).expect("this node has encoded it")
}

fn decode_holds(reply: &ExecutedReply) -> BTreeMap<RequestId, Pending> {
    let decode = |row: &HeldRow| RequestId::parse(&row.id).ok().zip(Pending::decode(&row.pending).ok());
    reply.holds.iter().map(|row| decode(row).expect("this node has encoded it")).collect()
}

/// The payment and the amount of a single refund that was refused as too large.
fn exceeded_payment(entry: &Entry) -> Option<(RequestId, Money)> {
    let is_exceeded = entry.outcome == Outcome::Refused(Refusal::ExceedsOriginal);
    if !is_exceeded || entry.request.transaction().is_some() {
        return None;
    }
    let [Step::Refund { request, amount, .. }] = &entry.request.steps()[..] else { return None };
    Some((request.clone(), (*amount)?))
}

fn missing_accounts(operation: &Operation, state: &State) -> Option<String> {
    let mut missing = BTreeSet::new();
    accounts_named(operation, None, |name| missing.extend(state.account(name).is_none().then(|| name.to_string())));
    (!missing.is_empty()).then(|| Vec::from_iter(missing).join(", "))
}

fn available(request: &Request, state: &State) -> Option<String> {
    let has = |name: &Account, may_overdraw: bool, least: i128| {
        let account = state.account(name)?;
        let overdraft = if may_overdraw { account.overdraft().into() } else { 0 };
        let units = account.balance.saturating_add(overdraft).saturating_sub(state.pendings().held(name));
        Some(format!("{name} has {}", account.asset.tell(units.max(least))))
    };
    let each_has = |from: Vec<&Account>| match from[..] {
        [only] => has(only, true, i128::MIN),
        _ => {
            let each = from.iter().map(|source| has(source, Some(source) == from.last(), 0));
            Some(each.collect::<Option<Vec<_>>>()?.join(", "))
        }
    };
    // After other steps, the current balances would not be those that the step found.
    let funds = match &request.steps()[..] {
        [Step::Transfer(leg)] => each_has(vec![&leg.from])?,
        [Step::Draw { from, .. } | Step::Hold { from, .. }] => each_has(from.iter().collect())?,
        [Step::Adjust { hold, .. }] => each_has(state.pendings().get(hold)?.from.iter().collect())?,
        _ => return None,
    };
    Some(format!("{funds} available"))
}
