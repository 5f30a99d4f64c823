//! The events of a committed transaction: one per step, as its single verb would yield it.
//!
//! Consumers that predate transactions deduplicate by `id` and leg, so every step needs an id of its own. A hold has one.
//! Any other step gets `TRANSACTION/STEP`, which is no request's id.

use raftbank_client::bodies::{EntryBody, HoldBody, OperationBody};
use raftbank_client::ledger::{
    Account, Entry, Line, Metadata, Movement, Operation, Pending, PendingStatus, Request, RequestId, Step, Transaction,
};

use super::block::{EventBody, Holds};
use crate::api::search::leg_body;

/// The hold that a step creates, posts or voids, and its status afterwards.
pub(super) fn hold_of(step: &Step) -> Option<(&RequestId, PendingStatus)> {
    match step {
        Step::Hold { id, .. } => Some((id, PendingStatus::Pending)),
        Step::Post { hold, .. } => Some((hold, PendingStatus::Posted)),
        Step::Void { hold } => Some((hold, PendingStatus::Voided)),
        Step::Transfer(_) | Step::Refund { .. } => None,
    }
}

/// Each step's event, without the metadata, and the accounts that it concerns.
pub(super) fn events(
    entry: &Entry,
    transaction: &Transaction,
    (height, time_ms): (u64, u64),
    holds: &Holds,
) -> Vec<(EventBody, Vec<Account>)> {
    let (all_lines, request) = (transaction.lines(), &entry.request);
    let event = |(number, step): (usize, &Step)| {
        let lines: Vec<&Line<'_>> = all_lines.iter().filter(|line| line.number == number).collect();
        let hold = hold_of(step).and_then(|(id, status)| Some((id, status, holds.get(id)?)));
        let mut body = as_single(entry, step, &lines);
        body.id = match step {
            Step::Hold { id, .. } => id.to_string(),
            _ => format!("{}/{number}", request.id),
        };
        let leg = |&&Line { from, to, amount, memo, .. }: &&Line<'_>| {
            leg_body(Movement { from, to, amount, memo }, hold.map_or("", |(.., (_, memo))| memo))
        };
        let body = EventBody {
            entry: body,
            height,
            time_ms,
            movements: lines.iter().filter(|_| step.moves_money()).map(leg).collect(),
            hold: hold.map(|(id, status, (hold, _))| HoldBody::new(id, &Pending { status, ..hold.clone() })),
            transaction: Some(request.id.to_string()),
            step: Some(number),
        };
        (body, lines.iter().flat_map(|line| [line.from.clone(), line.to.clone()]).collect())
    };
    transaction.steps.iter().enumerate().map(event).collect()
}

/// A step in the JSON of its single verb.
fn as_single(entry: &Entry, step: &Step, lines: &[&Line<'_>]) -> EntryBody {
    let Request { id, by, date, .. } = &entry.request;
    let body_of = |operation| {
        let request = Request { id: id.clone(), by: by.clone(), date: *date, metadata: Metadata::default(), operation };
        EntryBody::from(&Entry { request, outcome: entry.outcome })
    };
    let Step::Refund { request, memo, .. } = step else {
        return body_of(step.operation().expect("only a refund has none"));
    };
    // The single verb embeds its original, which here could be a whole transaction of other people's steps.
    let mut body = body_of(Operation::Void { pending: request.clone() });
    let amount = if let [only] = lines { Some(only.amount) } else { None };
    body.operation = OperationBody {
        verb: step.op().to_owned(),
        pending: None,
        reverses: Some(request.to_string()),
        amount: amount.map(|amount| amount.number()),
        asset: amount.filter(|amount| !amount.asset.is_none()).map(|amount| amount.asset.to_string()),
        memo: Some(memo.clone()),
        ..body.operation
    };
    body
}
