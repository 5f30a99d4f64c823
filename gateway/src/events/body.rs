//! The JSON of events.
//!
//! A committed transaction has one event per step, as its single verb would yield it. Consumers that predate
//! transactions deduplicate by `id` and leg, so every step needs an id of its own. A hold has one. Any other step gets
//! `TRANSACTION/STEP`, which is no request's id.

use std::collections::BTreeSet;

use raftbank_client::bodies::{EntryBody, HoldBody, LegBody};
use raftbank_client::ledger::{
    Account, Entry, EntryLine, Header, HoldRef, LineKind, Metadata, Outcome, Pending, Request, RequestId, Step,
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use super::holds::Holds;

/// A ledger event.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct EventBody {
    /// The request. For an expired hold: the hold's id and the verb `expire`. For a step of a committed transaction:
    /// the step as its single verb, with the id `TRANSACTION/STEP`, or a hold's own id.
    #[serde(flatten)]
    pub entry: EntryBody,
    /// Height of the block.
    pub height: u64,
    /// Block time in Unix milliseconds.
    pub time_ms: u64,
    /// Every movement of money that the request caused.
    pub movements: Vec<LegBody>,
    /// The hold that was created, posted or voided, or that expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<HoldBody>,
    /// Id of the transaction that this is a step of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transaction: Option<String>,
    /// Zero-based index of the step in that transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    /// The indexes of the movements that inherit their memo from a hold, which not every subscriber may read.
    #[serde(skip)]
    pub(super) inheriting: Vec<usize>,
}

/// The event of a hold that expired, and the accounts that it concerns.
pub(super) fn of_expiry(header: &Header, id: &RequestId, hold: &Pending) -> (EventBody, Vec<Account>) {
    let body = EventBody { hold: Some(HoldBody::new(id, hold)), ..plain(header, bare_entry(id, "expire")) };
    (body, vec![hold.from.clone(), hold.to.clone()])
}

/// The events of an entry, each with the accounts that it concerns. Those of steps lack the transaction's metadata.
pub(super) fn of_entry(header: &Header, entry: &Entry, holds: &Holds) -> Vec<(EventBody, Vec<Account>)> {
    let (request, is_committed) = (&entry.request, entry.outcome == Outcome::Committed);
    let find = |id: &RequestId| holds.get(id).filter(|_| is_committed);
    let mut lines = Vec::new();
    entry.for_each_line(|id| find(id).map(HoldRef::from), |line| lines.push(line));
    // A single line is sent only to tokens that may read its hold.
    let mut without_memo = BTreeSet::new();
    if lines.len() > 1 {
        entry.for_each_line(
            |_| None,
            |line| without_memo.extend(line.memo.is_empty().then_some((line.step, line.refunded_step))),
        );
    }
    let inherits =
        |line: &EntryLine<'_>| !line.memo.is_empty() && without_memo.contains(&(line.step, line.refunded_step));
    let event = |entry: EntryBody, lines: &[EntryLine<'_>]| {
        let hold = lines.first().and_then(|line| {
            // As it was after this step, whatever became of it since.
            let (id, status) = line.hold.zip(line.kind.hold_status())?;
            Some(HoldBody::new(id, &Pending { status, ..find(id)?.0.clone() }))
        });
        let moved = || lines.iter().filter(|line| line.moved);
        let movements = moved().map(LegBody::from).collect();
        let inheriting = moved().enumerate().filter(|(_, line)| inherits(line)).map(|(index, _)| index).collect();
        let accounts = lines.iter().flat_map(EntryLine::accounts).chain(request.operation.managed_account());
        (EventBody { movements, hold, inheriting, ..plain(header, entry) }, accounts.cloned().collect())
    };
    let Some(transaction) = request.transaction().filter(|_| is_committed) else {
        return vec![event(EntryBody::from(entry), &lines)];
    };
    let mut rest = &lines[..];
    let events = transaction.steps.iter().enumerate().map(|(number, step)| {
        let own;
        (own, rest) = rest.split_at(rest.partition_point(|line| line.step == number));
        let placed = own.first().filter(|line| line.kind == LineKind::Hold).and_then(|line| line.hold);
        let id = placed.map_or_else(|| format!("{}/{number}", request.id), ToString::to_string);
        let (body, accounts) = event(EntryBody { id, ..as_single_verb(request, step, own) }, own);
        (EventBody { transaction: Some(request.id.to_string()), step: Some(number), ..body }, accounts)
    });
    events.collect()
}

/// A committed step in the JSON of its single verb.
fn as_single_verb(Request { id, by, date, .. }: &Request, step: &Step, lines: &[EntryLine<'_>]) -> EntryBody {
    if let Some(operation) = step.operation() {
        let request = Request {
            id: id.clone(),
            by: by.clone(),
            date: *date,
            metadata: Metadata::default(),
            operation,
            limit: None,
        };
        return EntryBody::from(&Entry { request, outcome: Outcome::Committed });
    }
    // A single refund embeds its original, which here could be a whole transaction of other people's steps.
    let mut body = bare_entry(id, step.op());
    body.by = by.as_ref().map(ToString::to_string).unwrap_or_default();
    body.operation.date = date.map(|date| date.to_string());
    body.operation.memo = Some(step.memo().to_owned());
    body.operation.reverses = lines.first().and_then(|line| line.refunds).map(ToString::to_string);
    if let [only] = lines {
        let LegBody { amount, asset, .. } = only.into();
        (body.operation.amount, body.operation.asset) = (Some(amount), asset);
    }
    body
}

fn bare_entry(id: &RequestId, verb: &str) -> EntryBody {
    let entry = json!({ "id": id.as_str(), "by": "", "outcome": "committed", "verb": verb });
    serde_json::from_value(entry).expect("all other fields are optional")
}

fn plain(&Header { height, time_ms, .. }: &Header, entry: EntryBody) -> EventBody {
    EventBody {
        entry,
        height,
        time_ms,
        movements: Vec::new(),
        hold: None,
        transaction: None,
        step: None,
        inheriting: Vec::new(),
    }
}
