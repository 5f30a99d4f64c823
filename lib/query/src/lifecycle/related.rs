//! Selects the requests around a payment, few enough for one page.

use std::collections::BTreeSet;

use raftbank_api::{NodeReply, Patterns, PaymentReply};
use raftbank_ledger::{Block, LineKind, Metadata, Outcome, Pending, RequestId};

use super::{concerns, refunds};
use crate::lookup::{RequestState, total_of};
use crate::rows::Rows;
use crate::search::send_holds;
use crate::{Error, Moved, Position, Sink, Source};

/// The most holds of one request whose changes are listed.
const FOLLOWED_HOLDS_MAX: usize = 3;
/// Of each, this many of the newest changes are listed, and older captures until there are as many of those.
const CHANGES_MAX: usize = 50;
/// The most changes of a hold that are searched for captures.
const EXAMINED_MAX: usize = 1_000;
/// The most other related requests.
const OTHERS_MAX: usize = 50;

/// Streams the request and the related ones in chain order, and returns the final reply.
pub fn answer(
    source: &impl Source,
    mut state: RequestState,
    wanted: &RequestId,
    patterns: &Patterns<'_>,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let this = Moved::read(source, state.position)?;
    let mut holds = Vec::new();
    for id in named_holds(&state, &this) {
        let Some(hold) = state.add_hold(source, &id)? else { continue };
        if hold.pending.parties().any(|account| patterns.allow(account.as_str())) {
            holds.push((id, hold.pending));
        }
    }
    let mut positions = BTreeSet::from([state.position]);
    let mut followed_holds = Vec::new();
    for (id, hold) in holds.iter().take(FOLLOWED_HOLDS_MAX) {
        let is_cut = add_changes(source, id, hold, &mut positions)?;
        followed_holds.push((id.to_string(), is_cut));
    }
    let mut others = referred_to(source, &this, &holds)?;
    // Whoever may see none of it must not learn anything from how long this takes.
    if concerns(&this, patterns) {
        // The newest first, in case there are too many.
        let refunds = refunds(source, &state, wanted, patterns, sink)?;
        others.extend(refunds.into_iter().rev().map(|(position, ..)| position));
    }
    let mut seen = positions.clone();
    others.retain(|position| seen.insert(*position));
    positions.extend(others.iter().take(OTHERS_MAX));

    let mut rows = Rows::new(sink);
    for position in positions {
        let mut row = Moved::read(source, position)?;
        let is_own = position == state.position;
        let request = &row.entry.request;
        if row.entry.outcome == Outcome::Committed
            && (is_own || request.operation.steps().any(|step| step.kind.captures()))
        {
            state.totals.extend(total_of(source, request, position)?.map(|total| (request.id.clone(), total)));
        }
        // It can run to megabytes for each entry.
        for hold in row.related.iter_mut().filter(|_| !is_own) {
            hold.metadata = Metadata::default();
            hold.capture_metadata = Metadata::default();
        }
        rows.push(position, row.time_ms, &row.entry)?;
        send_holds(position, &row.related, sink)?;
    }
    rows.flush()?;

    let height = state.position.height();
    let mut reply = PaymentReply::new(state.into_reply(source)?);
    reply.followed_holds = followed_holds;
    reply.left_out = others.len().saturating_sub(OTHERS_MAX) as u64;
    reply.has_movement_tree = this.entry.has_movement_leaves() && has_movement_tree(source, height)?;
    Ok(NodeReply::Payment(Box::new(reply)))
}

/// The holds that a request places, adjusts or ends.
fn named_holds(state: &RequestState, this: &Moved) -> BTreeSet<RequestId> {
    match &state.hold {
        Some((id, _)) => BTreeSet::from([id.clone()]),
        // The hold of a declined transaction does not exist, and another request may have taken its id since.
        None if this.entry.outcome != Outcome::Committed => BTreeSet::new(),
        None => {
            this.lines().iter().filter(|line| line.refunds.is_none()).filter_map(|line| line.hold).cloned().collect()
        }
    }
}

/// Adds the newest changes of a hold, its older captures and its end. Returns whether older changes are missing.
fn add_changes(
    source: &impl Source,
    id: &RequestId,
    hold: &Pending,
    positions: &mut BTreeSet<Position>,
) -> Result<bool, Error> {
    let steps = source.hold_steps(id, Position::new(source.head() + 1, 0), EXAMINED_MAX)?;
    let mut captured = 0;
    let mut captures = 0;
    for (age, position) in steps.iter().enumerate() {
        let is_recent = age < CHANGES_MAX;
        if !is_recent && (captured >= hold.partial || captures >= CHANGES_MAX) {
            break;
        }
        let (_, entry) = source.entry(*position)?;
        let lines = entry.lines(&[]);
        let parts = lines.iter().filter(|line| line.kind == LineKind::PartialCapture && line.hold == Some(id));
        let units: u64 = parts.map(|line| line.amount.amount.get()).sum();
        captured += units;
        captures += usize::from(units > 0);
        if is_recent || units > 0 {
            positions.insert(*position);
        }
    }
    if let Some(by) = &hold.ended_by {
        positions.extend(source.find(by)?.map(|(position, ..)| position));
    }
    Ok(steps.len() > CHANGES_MAX)
}

/// The payments that a request refunds, and the requests that placed and ended its holds.
fn referred_to(source: &impl Source, this: &Moved, holds: &[(RequestId, Pending)]) -> Result<Vec<Position>, Error> {
    let operation = &this.entry.request.operation;
    let of_holds = holds.iter().flat_map(|(id, hold)| [Some(id), hold.ended_by.as_ref()]).flatten();
    let ids = operation.ended_hold_of_single_verb().into_iter().chain(operation.refunded_ids()).chain(of_holds);
    let mut covered = BTreeSet::new();
    let mut positions = Vec::new();
    for id in ids {
        // A declined request may name anything.
        if !covered.contains(id)
            && let Some((position, _, entry)) = source.find(id)?
        {
            covered.extend(entry.ids().cloned());
            positions.push(position);
        }
    }
    Ok(positions)
}

/// A header alone does not tell feature level 4 from 3.
fn has_movement_tree(source: &impl Source, height: u64) -> Result<bool, Error> {
    let prefix = Block::decode_prefix(&source.block(height)?);
    Ok(prefix.map_err(|error| Error::Corrupt(format!("block {height}: {error}")))?.movement_root().is_some())
}
