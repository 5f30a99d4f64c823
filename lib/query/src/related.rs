//! Looks up the holds that the lines of an entry depend on.

use std::collections::BTreeSet;

use raftbank_ledger::{Entry, LineKind, Metadata, Outcome, RelatedHold, RequestId};

use crate::{Error, Position, Source};

/// With a hold's id, the pair under which [`Source::with_metadata`] lists the committed requests with metadata that placed
/// it or made its final capture. No real key contains a colon.
pub const HOLD_METADATA_KEY: &str = ":hold";

/// Returns the holds that an entry captures, adjusts, voids or refunds, as they were placed. The hold of a committed
/// single post or void has the amount that was held when it ended, because the entry does not record that.
///
/// # Errors
/// See [`Error`].
pub fn related_holds(source: &impl Source, entry: &Entry, at: Position) -> Result<Vec<RelatedHold>, Error> {
    let mut holds = find_holds(source, entry, at)?;
    let refunded = if holds.is_empty() { BTreeSet::new() } else { entry.refunded_holds() };
    for hold in holds.iter_mut().filter(|hold| refunded.contains(&hold.id)) {
        hold.capture_metadata = capture_metadata(source, &hold.id, at)?;
    }
    Ok(holds)
}

fn find_holds(source: &impl Source, entry: &Entry, at: Position) -> Result<Vec<RelatedHold>, Error> {
    let mut holds = Vec::new();
    // The steps of a transaction often refer to the holds of one earlier transaction.
    let mut placing: Option<(Position, u64, Entry)> = None;
    for id in entry.related_holds() {
        if !placing.as_ref().is_some_and(|(.., entry)| entry.ids().any(|placed| placed == id)) {
            placing = source.find(id)?;
        }
        // A transaction can end its own hold.
        let found = placing.as_ref().filter(|(position, ..)| *position <= at);
        holds.extend(found.and_then(|(_, time_ms, placing)| RelatedHold::placed_by(placing, id, *time_ms)));
    }
    if let [hold] = &mut holds[..]
        && entry.outcome == Outcome::Committed
        && entry.request.operation.ended_hold_of_single_verb().is_some()
        // The filters settle this without a read, and few holds have steps.
        && !source.hold_steps(&hold.id, at, 1)?.is_empty()
    {
        let missing =
            || Error::Corrupt(format!("the index lacks the end of hold {} in block {}", hold.id, at.height()));
        let finished = source.changed_hold(&hold.id, at.height()..=at.height())?.ok_or_else(missing)?;
        hold.pending.amount = finished.amount;
    }
    Ok(holds)
}

/// The metadata of the request that captured a hold, at or before a position. Empty if there were several captures: a
/// refund of one of them quotes it, and a refund of the hold belongs to none.
fn capture_metadata(source: &impl Source, hold: &RequestId, at: Position) -> Result<Metadata, Error> {
    let mut capture = None;
    source.with_metadata(HOLD_METADATA_KEY, hold.as_str(), Position(0)..=at, &mut |position| {
        let request = source.entry(position)?.1.request;
        if request.operation.steps().any(|step| step.kind == LineKind::Capture && step.related == Some(hold)) {
            capture = Some((position.height(), request.metadata));
        }
        Ok(capture.is_none())
    })?;
    let Some((height, metadata)) = capture else { return Ok(Metadata::default()) };
    let is_only_capture = source.changed_hold(hold, height..=height)?.is_some_and(|finished| finished.partial == 0);
    Ok(if is_only_capture { metadata } else { Metadata::default() })
}
