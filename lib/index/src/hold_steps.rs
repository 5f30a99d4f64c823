//! The rows of holds that changed while they were open: one for each request that adjusted or partly captured one.

use std::ops::RangeInclusive;

use raftbank_ledger::{Entry, LineKind, Pending, Pendings, RequestId};
use raftbank_query::Position;

use crate::memtable::Memtable;
use crate::view::Scan;
use crate::{Error, View, keys};

/// Writes the rows of a committed entry. `holds` are those after its block.
pub fn write(memtable: &mut Memtable, entry: &Entry, position: Position, holds: &Pendings) {
    let steps = entry.request.operation.steps();
    let changes = steps.filter(|step| matches!(step.kind, LineKind::PartialCapture | LineKind::Adjust));
    for id in changes.filter_map(|step| step.related) {
        let hold = holds.get(id).expect("a hold is not evicted before the block that changed it is indexed");
        memtable.insert(keys::with(&keys::named(keys::HOLD_STEP, id.as_str()), position.0), hold.encode());
    }
}

impl View {
    /// See [`raftbank_query::Source::changed_hold`].
    pub(crate) fn changed_hold(&self, id: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Pending>, Error> {
        let last = *heights.end();
        let row = match self.last_row_in(&keys::named(keys::HOLD, id.as_str()), last, heights.clone())? {
            None => self.last_row_in(&keys::named(keys::HOLD_STEP, id.as_str()), Position::end_of(last).0, heights)?,
            finished => finished,
        };
        row.map(|(_, row)| Pending::decode(&row).map_err(|_| Error::malformed("hold"))).transpose()
    }

    /// See [`raftbank_query::Source::hold_steps`].
    pub(crate) fn hold_steps(&self, id: &RequestId, before: Position, limit: usize) -> Result<Vec<Position>, Error> {
        let prefix = keys::named(keys::HOLD_STEP, id.as_str());
        let last = Position(before.0.saturating_sub(1));
        let end = keys::with(&prefix, last.0);
        let scan = Scan { keys: &prefix[..]..=&end[..], heights: 0..=last.height(), is_reverse: true };
        self.rows(&scan).take(limit).map(|row| Ok(Position(keys::suffix(&row?.0)))).collect()
    }
}
