//! Tags a request with what becomes of the holds that it placed.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use raftbank_ledger::{Changes, Entry, EntryOutline, Outcome, Pending, PendingStatus, RequestId, State, Verb};
use raftbank_query::{Position, Tags};

use super::{Words, find};
use crate::{Error, View};

/// The most placements that outlast a flush. They take about 10 MB.
const KEPT_MAX: usize = 100_000;

/// Where open holds were placed, by id. A hold that this cache lacks, as after a start, costs two disk reads.
#[derive(Default)]
pub struct Placements(HashMap<Box<[u8]>, Placement>);

#[derive(Clone)]
struct Placement {
    position: Position,
    /// All holds of the request, if it is a transaction.
    siblings: Arc<[RequestId]>,
}

impl Placements {
    /// Bounds the cache's memory, at a flush.
    pub fn trim(&mut self) {
        if self.0.len() > KEPT_MAX {
            self.0.clear();
        }
        self.0.shrink_to_fit();
    }

    /// Remembers the holds that a request of the current block has placed.
    pub fn note(&mut self, position: Position, outline: &EntryOutline<'_>, entry: Option<&Entry>) {
        if outline.verb == Verb::Pending && outline.outcome == Outcome::Committed {
            self.0.insert(outline.id.into(), Placement { position, siblings: Arc::default() });
        } else if let Some(entry) = entry.filter(|entry| entry.hold_ids().next().is_some()) {
            self.note_steps(position, entry);
        }
    }

    fn note_steps(&mut self, position: Position, entry: &Entry) -> Placement {
        let placement = Placement { position, siblings: entry.hold_ids().cloned().collect() };
        self.0.extend(entry.hold_ids().map(|id| (id.as_str().as_bytes().into(), placement.clone())));
        placement
    }

    /// Tags the requests whose holds a block has placed, changed or ended.
    pub(super) fn tag(
        &mut self,
        view: &View,
        changes: &Changes,
        state: &State,
        words: &mut Words,
    ) -> Result<(), Error> {
        let mut ended = BTreeMap::new();
        for (id, hold) in changes.holds() {
            let tags = Tags::FOUR_EYES.when(hold.not_by.is_some())
                | match hold.status {
                    PendingStatus::Pending if hold.posted == 0 => Tags::NONE,
                    PendingStatus::Voided if hold.posted == 0 => Tags::HOLD_VOIDED,
                    PendingStatus::Expired if hold.posted == 0 => Tags::HOLD_EXPIRED,
                    _ => Tags::HOLD_CAPTURED,
                };
            if tags == Tags::NONE {
                continue;
            }
            let Placement { position, siblings } = match self.0.get(id.as_str().as_bytes()) {
                Some(placement) => placement.clone(),
                None => find(view, id).map(|(position, entry)| self.note_steps(position, &entry))?,
            };
            words.set(position, tags.bits());
            if !hold.is_open() {
                self.0.remove(id.as_str().as_bytes());
                ended.insert(position, siblings);
            }
        }
        for (position, siblings) in ended {
            if !siblings.iter().any(|id| state.pendings().get(id).is_some_and(Pending::is_open)) {
                words.set(position, Tags::HOLDS_ENDED.bits());
                for id in siblings.iter() {
                    _ = self.0.remove(id.as_str().as_bytes());
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, KEPT_MAX, Placement, Placements, Position};

    #[test]
    fn flush_frees_a_cache_that_is_too_large() {
        let placement = Placement { position: Position(0), siblings: Arc::default() };
        let mut cache = Placements((0..=KEPT_MAX).map(|id| (id.to_be_bytes().into(), placement.clone())).collect());
        cache.trim();
        assert_eq!(cache.0.capacity(), 0);
    }
}
