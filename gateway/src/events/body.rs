//! The JSON of events.
//!
//! A committed transaction has one event per step, as its single verb would yield it. Consumers that predate
//! transactions deduplicate by `id` and leg, so every step needs an id of its own. A hold has one. Any other step gets
//! `TRANSACTION/STEP`, which is no request's id.
//!
//! An event must be the same whenever it is read, but the state has a hold only as it is now. So only the events that
//! place or end a hold describe it. Those of partial captures and adjustments say what the entry records. The one
//! exception is the date of an event that moves no money, which follows the ledger's current time zone.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftbank_client::bodies::{EntryBody, HoldBody, LegBody};
use raftbank_client::ledger::{
    Account, Entry, EntryLine, Header, HoldRef, Leg, LineKind, Metadata, Outcome, Pending, RelatedHold, Request,
    RequestId, Step, Transaction,
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use super::holds::Holds;
use super::shares::{HoldShares, ShareBody};
use crate::rights::{Rights, draw_behind, has_sources};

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
    /// For a hold on several accounts, its captures and its adjustments: each account's share of the amount. `from` is
    /// then the first of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sources: Option<Vec<ShareBody>>,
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
    /// The number of steps of the transaction, or of legs of the linked transfer. A token that is restricted to
    /// accounts does not get it.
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
    /// A refused transaction that names the sources of a draw or a hold, which not every token may read.
    pub refused: Option<Box<Entry>>,
    /// For an event about a hold on several accounts.
    pub shares: Option<Box<HoldShares>>,
    /// The JSON of `hold_metadata`. `accounts` are then those of the hold, so whoever gets the event may read the hold.
    pub hold_metadata: Option<Arc<str>>,
}

impl EventBody {
    /// Removes what a token that is restricted to accounts may not see.
    pub(super) fn redact(&mut self, refused: Option<&Entry>, shares: Option<&HoldShares>, rights: &Rights) {
        if let Some(shares) = shares {
            shares.fill_in(self, |account| rights.sees(account));
        }
        if let Some(mut entry) = refused.cloned() {
            rights.redact_control(&mut entry.request);
            let date = self.entry.operation.date.take();
            self.entry = EntryBody::from(&entry);
            self.entry.operation.date = date;
        }
        rights.redact_entry(&mut self.entry, false, &[]);
        rights.redact_legs(&mut self.movements);
        self.step_count = None;
    }
}

/// The event of a hold that expired.
pub(super) fn of_expiry(header: &Header, id: &RequestId, hold: &Pending, holds: &Holds) -> Described {
    let body = EventBody { hold: Some(HoldBody::new(id, hold)), ..plain(header, bare_entry(id, "expire")) };
    Described {
        body,
        accounts: hold.parties().cloned().collect(),
        refused: None,
        shares: HoldShares::of(id, hold, &[]),
        hold_metadata: holds.metadata.get(id).cloned(),
    }
}

/// The events of an entry. Those of steps lack the transaction's metadata and `last`.
pub(super) fn of_entry(header: &Header, entry: &Entry, holds: &Holds) -> Vec<Described> {
    let lines = lines_of(entry, holds);
    let builder = EventBuilder::new(header, entry, holds);
    match entry.request.transaction() {
        Some(transaction) if entry.outcome == Outcome::Committed => builder.step_events(transaction, &lines),
        _ => vec![builder.request_event(&lines)],
    }
}

/// The lines that an entry's events are made of. Only those of a committed entry are completed from their holds.
fn lines_of<'a>(entry: &'a Entry, holds: &'a Holds) -> Vec<EntryLine<'a>> {
    let mut lines = Vec::new();
    if entry.outcome == Outcome::Committed {
        entry.for_each_line(|id| holds.states.get(id).map(HoldRef::from), |line| lines.push(line));
        return lines;
    }
    entry.for_each_line(|_| None, |line| lines.push(line));
    // The event of a refused transaction goes only to the accounts that its steps spell out.
    if entry.request.transaction().is_some() {
        lines.retain(|line| line.refunds.is_none());
    }
    lines
}

/// What all events of one entry are built from.
struct EventBuilder<'a> {
    header: &'a Header,
    entry: &'a Entry,
    holds: &'a Holds,
    step_count: Option<usize>,
}

impl<'a> EventBuilder<'a> {
    fn new(header: &'a Header, entry: &'a Entry, holds: &'a Holds) -> Self {
        let operation = &entry.request.operation;
        let step_count = operation.has_steps().then(|| operation.steps().count());
        Self { header, entry, holds, step_count }
    }

    /// The only event of a request that is not a committed transaction.
    fn request_event(&self, lines: &[EntryLine<'_>]) -> Described {
        let request = &self.entry.request;
        let mut event = self.event(EntryBody::from(self.entry), lines);
        event.accounts.extend(request.operation.managed_accounts().cloned());
        if has_sources(request) {
            event.refused = Some(Box::new(self.entry.clone()));
        }
        event
    }

    /// One event for each step of a committed transaction. `lines` are in the order of their steps.
    fn step_events(&self, transaction: &Transaction, mut lines: &[EntryLine<'_>]) -> Vec<Described> {
        let mut events = Vec::with_capacity(transaction.steps.len());
        for number in 0..transaction.steps.len() {
            let (own, later) = lines.split_at(lines.partition_point(|line| line.step == number));
            events.push(self.step_event(transaction, number, own));
            lines = later;
        }
        events
    }

    fn step_event(&self, transaction: &Transaction, number: usize, lines: &[EntryLine<'_>]) -> Described {
        let request = &self.entry.request;
        let step = &transaction.steps[number];
        let placed_hold = lines.first().filter(|line| line.kind == LineKind::Hold).and_then(|line| line.hold);
        let id = match placed_hold {
            Some(hold) => hold.to_string(),
            None => format!("{}/{number}", request.id),
        };
        let mut event = self.event(EntryBody { id, ..as_single_verb(request, transaction, step, lines) }, lines);
        // These steps concern accounts that no line names.
        match step {
            Step::Open { account, .. } => event.accounts.push(account.clone()),
            Step::Draw { from, to, .. } if lines.is_empty() => event.accounts.extend(from.iter().chain([to]).cloned()),
            _ => {}
        }
        self.divide(&mut event, step, lines);
        event.body.transaction = Some(request.id.to_string());
        event.body.step = Some(number);
        event.body.forced = step.is_forced().then_some(true);
        event
    }

    /// Completes the event of a step, if that places or uses a hold on several accounts.
    fn divide(&self, event: &mut Described, step: &Step, lines: &[EntryLine<'_>]) {
        let Some(line) = lines.first().filter(|line| line.refunds.is_none()) else { return };
        let Some((id, hold)) = line.hold.zip(self.hold_of(line)) else { return };
        event.shares = HoldShares::of(id, &hold, if line.kind == LineKind::Void { &[] } else { lines });
        let Some(shares) = &event.shares else { return };
        event.body.entry.operation.pending = (line.kind != LineKind::Hold).then(|| id.to_string());
        shares.fill_in(&mut event.body, |_| true);
        // These can release a part, which then has no line.
        if line.kind.ends_hold() {
            event.accounts.extend(hold.parties().cloned());
        } else if matches!(step, Step::Adjust { amount: Some(_), .. }) {
            event.accounts.extend(hold.from.iter().cloned());
        }
    }

    /// The event that has this body and these lines.
    fn event(&self, body: EntryBody, lines: &[EntryLine<'_>]) -> Described {
        let movements = lines.iter().filter(|line| line.moved).map(LegBody::from).collect();
        let hold = lines.first().and_then(|line| self.placed_or_ended_hold(line));
        Described {
            body: EventBody { movements, hold, step_count: self.step_count, ..plain(self.header, body) },
            accounts: lines.iter().flat_map(EntryLine::accounts).cloned().collect(),
            refused: None,
            shares: None,
            hold_metadata: lines.first().and_then(|line| self.metadata_of_changed_hold(line)),
        }
    }

    fn placed_or_ended_hold(&self, line: &EntryLine<'_>) -> Option<HoldBody> {
        let is_described =
            line.kind == LineKind::Hold || line.kind.ends_hold() && self.entry.outcome == Outcome::Committed;
        let hold = if is_described { self.hold_of(line)? } else { return None };
        Some(HoldBody::new(line.hold?, &hold))
    }

    /// The hold that a line places, as it was then, or the one that it uses, as it is now.
    fn hold_of(&self, line: &EntryLine<'_>) -> Option<Pending> {
        let id = line.hold?;
        match line.kind {
            LineKind::Hold => Some(RelatedHold::placed_by(self.entry, id, self.header.time_ms)?.pending),
            _ => Some(self.holds.states.get(id)?.0.clone()),
        }
    }

    fn metadata_of_changed_hold(&self, line: &EntryLine<'_>) -> Option<Arc<str>> {
        let changes_hold = line.kind.captures() || matches!(line.kind, LineKind::Void | LineKind::Adjust);
        if !changes_hold || self.entry.outcome != Outcome::Committed {
            return None;
        }
        self.holds.metadata.get(line.hold?).cloned()
    }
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
        Step::ForcedTransfer(leg) => Some(leg.clone().into()),
        Step::PartialPost { hold, amount, memo } if !is_partial => {
            Step::Post { hold: hold.clone(), amount: Some(*amount), memo: memo.clone() }.operation()
        }
        // `HoldShares` completes the event of a hold on several accounts.
        Step::Hold { id, from, to, amount, memo, timeout_ms, four_eyes } if from.len() > 1 => {
            let leg = Leg { from: from[0].clone(), to: to.clone(), amount: *amount, memo: memo.clone() };
            Step::hold(id.clone(), leg, *timeout_ms, *four_eyes).operation()
        }
        step => step.operation(),
    };
    if let Some(operation) = operation {
        let metadata = Metadata::default();
        let request = Request { id: id.clone(), by: by.clone(), date: *date, metadata, operation, limit: None };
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
    EventBody {
        entry,
        height,
        time_ms,
        movements: Vec::new(),
        sources: None,
        hold: None,
        hold_metadata: None,
        transaction: None,
        step: None,
        step_count: None,
        last: None,
        forced: None,
    }
}
