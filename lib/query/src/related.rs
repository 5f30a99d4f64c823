//! Looks up the holds that the lines of an entry depend on.

use std::collections::BTreeSet;

use raftbank_ledger::{Entry, LineKind, Metadata, RelatedHold, RequestId};

use crate::{Error, Position, Source};

/// With a hold's id, the pair under which [`Source::with_metadata`] lists the committed requests with metadata that placed
/// or captured it. No real key contains a colon.
pub const HOLD_METADATA_KEY: &str = ":hold";

/// Returns the holds that an entry captures, voids or refunds, as they were known at its position.
///
/// # Errors
/// See [`Error`].
pub fn related_holds(source: &impl Source, entry: &Entry, at: Position) -> Result<Vec<RelatedHold>, Error> {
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
    let refunded = if holds.is_empty() { BTreeSet::new() } else { entry.refunded_holds() };
    for hold in holds.iter_mut().filter(|hold| refunded.contains(&hold.id)) {
        hold.capture_metadata = capture_metadata(source, &hold.id, at)?;
    }
    Ok(holds)
}

/// The metadata of the request that captured a hold, at or before a position.
fn capture_metadata(source: &impl Source, hold: &RequestId, at: Position) -> Result<Metadata, Error> {
    let mut metadata = Metadata::default();
    source.with_metadata(HOLD_METADATA_KEY, hold.as_str(), Position(0)..=at, &mut |position| {
        let request = source.entry(position)?.1.request;
        if request.operation.steps().any(|step| step.kind == LineKind::Capture && step.related == Some(hold)) {
            metadata = request.metadata;
        }
        Ok(metadata.is_empty())
    })?;
    Ok(metadata)
}
