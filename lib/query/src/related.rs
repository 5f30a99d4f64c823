//! Looks up the holds that the lines of an entry depend on.

use raftbank_ledger::{Entry, RelatedHold};

use crate::{Error, Position, Source};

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
    Ok(holds)
}
