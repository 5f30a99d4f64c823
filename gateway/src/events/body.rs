//! The JSON of events.
//!
//! A committed transaction has one event per step, as its single verb would yield it. Consumers that predate
//! transactions deduplicate by `id` and leg, so every step needs an id of its own. A hold has one. Any other step gets
//! `TRANSACTION/STEP`, which is no request's id.
//!
//! An event must be the same whenever it is read, but the state has a hold only as it is now. So only the events that
//! place or end a hold describe it. Those of partial captures and adjustments say what the entry records. The one
//! exception is the date of an event that moves no money, which follows the ledger's current time zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftbank_client::bodies::{EntryBody, HoldBody, LegBody};
use raftbank_client::ledger::{
    Account, Entry, EntryLine, Header, HoldRef, LineKind, Operation, Outcome, Pending, RelatedHold, Request, RequestId,
    Step, Transaction,
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use super::holds::Holds;
use crate::rights::{Rights, draw_behind, involves_draw};

/// A ledger event.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct EventBody {
    /// The request. For an expired hold: the hold's id and the verb `expire`. For a step of a committed transaction:
    /// the step as its single verb, with the id `TRANSACTION/STEP`, or a hold's own id. Steps that have no single verb
    /// are `draw`, `adjust`, and `partial_post` for a capture that leaves its hold open.
    #[serde(flatten)]
    pub entry: EntryBody,
    /// Height of the block.
    pub height: u64,
    /// Block time in Unix milliseconds.
    pub time_ms: u64,
    /// Every movement of money that the request caused.
    pub movements: Vec<LegBody>,
    /// The hold as it was created, or as it ended: posted, voided or expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<HoldBody>,
    /// For a capture, an adjustment, a void or an expiry: the metadata of the request that placed the hold, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_metadata: Option<BTreeMap<String, String>>,
    /// Id of the transaction that this is a step of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transaction: Option<String>,
    /// Zero-based index of the step in that transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    /// The number of steps of the transaction, or of legs of the linked transfer. A `spend` token does not get it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step_count: Option<usize>,
    /// Only on a step: whether it is the last one of its transaction in this stream, which may skip some.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<bool>,
    /// True for a forced transfer or refund; absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forced: Option<bool>,
}

/// An event, and what decides who sees how much of it.
pub(super) struct Described {
    pub body: EventBody,
    /// The accounts that it concerns.
    pub accounts: Vec<Account>,
    pub private: Private,
    /// The JSON of `hold_metadata`. `accounts` are then those of the hold, so whoever gets the event may read the hold.
    pub hold_metadata: Option<Arc<str>>,
}

/// The parts of an event that not every restricted token may read.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Private {
    /// The indexes of the movements that inherit their memo from a hold.
    inheriting: Vec<usize>,
    /// The indexes of the movements of a draw, or of its refund.
    drawn: Vec<usize>,
    /// A refused transaction that names the sources of a draw.
    refused: Option<Entry>,
}

impl EventBody {
    /// Removes what a token may not see.
    pub(super) fn redact(&mut self, private: Option<&Private>, rights: &Rights) {
        if let Some(Private { inheriting, drawn, refused }) = private {
            if let Some(mut entry) = refused.clone() {
                rights.redact_control(&mut entry.request);
                let date = self.entry.operation.date.take();
                self.entry = EntryBody::from(&entry);
                self.entry.operation.date = date;
            }
            for index in inheriting {
                rights.redact_hold_memo(&mut self.movements[*index]);
            }
            let movements = std::mem::take(&mut self.movements).into_iter().enumerate();
            let shown = movements.filter(|(index, movement)| !drawn.contains(index) || rights.sees_movement(movement));
            self.movements = shown.map(|(_, movement)| movement).collect();
        }
        rights.redact_entry(&mut self.entry, false, &[]);
        rights.redact_legs(&mut self.movements);
        self.step_count.take_if(|_| rights.is_confined());
    }
}

/// The event of a hold that expired.
pub(super) fn of_expiry(header: &Header, id: &RequestId, hold: &Pending, holds: &Holds) -> Described {
    let body = EventBody { hold: Some(HoldBody::new(id, hold)), ..plain(header, bare_entry(id, "expire")) };
    Described {
        body,
        accounts: vec![hold.from.clone(), hold.to.clone()],
        private: Private::default(),
        hold_metadata: holds.metadata.get(id).cloned(),
    }
}

/// The events of an entry. Those of steps lack the transaction's metadata and `last`.
pub(super) fn of_entry(header: &Header, entry: &Entry, holds: &Holds) -> Vec<Described> {
    let request = &entry.request;
    let is_committed = entry.outcome == Outcome::Committed;
    let find = |id: &RequestId| holds.states.get(id).filter(|_| is_committed);
    let mut lines = Vec::new();
    entry.for_each_line(|id| find(id).map(HoldRef::from), |line| lines.push(line));
    // The event of a refused transaction goes only to the accounts that its steps spell out.
    if !is_committed && request.transaction().is_some() {
        lines.retain(|line| line.refunds.is_none());
    }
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
    let step_count = request.operation.has_steps().then(|| request.operation.steps().count());
    let event = |body: EntryBody, lines: &[EntryLine<'_>]| {
        let hold = lines.first().and_then(|line| {
            let id = line.hold?;
            match line.kind {
                LineKind::Hold => Some(HoldBody::new(id, &RelatedHold::placed_by(entry, id, header.time_ms)?.pending)),
                kind if kind.ends_hold() => Some(HoldBody::new(id, &find(id)?.0)),
                _ => None,
            }
        });
        let changes_hold = |kind: LineKind| kind.captures() || matches!(kind, LineKind::Void | LineKind::Adjust);
        let changed = lines.first().filter(|line| is_committed && changes_hold(line.kind)).and_then(|line| line.hold);
        let moved = || lines.iter().filter(|line| line.moved);
        let indexes = |is_wanted: &dyn Fn(&EntryLine<'_>) -> bool| {
            moved().enumerate().filter(|(_, line)| is_wanted(line)).map(|(index, _)| index).collect::<Vec<_>>()
        };
        let drawn = indexes(&|line| request.transaction().is_some_and(|all| is_drawn(all, line)));
        let movements = moved().map(LegBody::from).collect();
        Described {
            body: EventBody { movements, hold, step_count, ..plain(header, body) },
            accounts: lines.iter().flat_map(EntryLine::accounts).cloned().collect(),
            private: Private { inheriting: indexes(&inherits), drawn, refused: None },
            hold_metadata: changed.and_then(|id| holds.metadata.get(id)).cloned(),
        }
    };
    let Some(transaction) = request.transaction().filter(|_| is_committed) else {
        let mut event = event(EntryBody::from(entry), &lines);
        event.accounts.extend(request.operation.managed_accounts().cloned());
        event.private.refused = involves_draw(request).then(|| entry.clone());
        return vec![event];
    };
    let mut rest = &lines[..];
    let events = transaction.steps.iter().enumerate().map(|(number, step)| {
        let own;
        (own, rest) = rest.split_at(rest.partition_point(|line| line.step == number));
        let placed = own.first().filter(|line| line.kind == LineKind::Hold).and_then(|line| line.hold);
        let id = placed.map_or_else(|| format!("{}/{number}", request.id), ToString::to_string);
        let mut event = event(EntryBody { id, ..as_single_verb(request, transaction, step, own) }, own);
        match step {
            Step::Open { account, .. } => event.accounts.push(account.clone()),
            Step::Draw { from, to, .. } if own.is_empty() => event.accounts.extend(from.iter().chain([to]).cloned()),
            _ => {}
        }
        let body = &mut event.body;
        body.transaction = Some(request.id.to_string());
        body.step = Some(number);
        body.forced = step.is_forced().then_some(true);
        event
    });
    events.collect()
}

/// Whether a line is that of a draw, or of its refund.
fn is_drawn(transaction: &Transaction, line: &EntryLine<'_>) -> bool {
    draw_behind(transaction, &transaction.steps[line.step], line.refunded_step.unwrap_or(0)).is_some()
}

/// A committed step in the JSON of its single verb.
fn as_single_verb(request: &Request, transaction: &Transaction, step: &Step, lines: &[EntryLine<'_>]) -> EntryBody {
    let Request { id, by, date, .. } = request;
    // Released consumers take `post` for the end of a hold.
    let is_partial = lines.first().is_some_and(|line| line.kind == LineKind::PartialCapture);
    let operation = match step {
        Step::ForcedTransfer(leg) => Step::Transfer(leg.clone()).operation(),
        Step::PartialPost { hold, amount, memo } if !is_partial => {
            Some(Operation::Post { pending: hold.clone(), amount: Some(*amount), memo: memo.clone() })
        }
        step => step.operation(),
    };
    if let Some(operation) = operation {
        let (metadata, limit) = Default::default();
        let request = Request { id: id.clone(), by: by.clone(), date: *date, metadata, operation, limit };
        return EntryBody::from(&Entry { request, outcome: Outcome::Committed });
    }
    let mut body = bare_entry(id, if is_partial { "partial_post" } else { step.op() });
    body.by = by.as_ref().map(ToString::to_string).unwrap_or_default();
    let fields = &mut body.operation;
    fields.date = date.map(|date| date.to_string());
    fields.memo = step.moves_money().then(|| step.memo().to_owned());
    match step {
        Step::Draw { to, .. } => fields.to = Some(to.to_string()),
        // A single refund embeds its original, which here could be a whole transaction of other people's steps.
        Step::Refund { request, .. } => fields.reverses = Some(request.to_string()),
        Step::Adjust { timeout_ms, .. } => fields.timeout_ms = *timeout_ms,
        _ => {}
    }
    // An amount that is there for only one source would tell a source whether there were others.
    if let [only] = lines
        && !is_drawn(transaction, only)
    {
        let LegBody { from, to, amount, asset, .. } = only.into();
        fields.amount = Some(amount);
        fields.asset = asset;
        if only.kind != LineKind::Refund {
            fields.from = Some(from);
            fields.to = Some(to);
            fields.pending = only.hold.map(ToString::to_string);
        }
    }
    body
}

fn bare_entry(id: &RequestId, verb: &str) -> EntryBody {
    let entry = json!({ "id": id.as_str(), "by": "", "outcome": "committed", "verb": verb });
    serde_json::from_value(entry).expect("all other fields are optional")
}

fn plain(&Header { height, time_ms, .. }: &Header, entry: EntryBody) -> EventBody {
    let (movements, hold, transaction, step, step_count, last, forced) = Default::default();
    EventBody {
        entry,
        height,
        time_ms,
        movements,
        hold,
        transaction,
        step,
        step_count,
        last,
        forced,
        hold_metadata: None,
    }
}
