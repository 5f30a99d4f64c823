//! Evicts archived data, and determines which of it a batch needs: see [`crate::chain::archive`].

use std::collections::VecDeque;

use super::{Ledger, rules};
use crate::chain::archive::Fetched;
use crate::collections::map::Map;
use crate::money::holds::{Pending, pending_key};
use crate::money::refunds::returned_key;
use crate::money::request::{Operation, Request};
use crate::names::RequestId;

/// The finished holds and refund totals that are still in memory, by the height of their last change.
#[derive(Clone, Debug, Default)]
pub(crate) struct Evictable {
    changes: VecDeque<(u64, RequestId)>,
    latest: Map<RequestId, u64>,
}

impl Evictable {
    pub fn salt(&mut self, salt: u64) {
        self.latest.salt(salt);
    }

    pub fn push(&mut self, height: u64, id: &RequestId) {
        self.changes.push_back((height, id.clone()));
        self.latest.insert(id.clone(), height);
    }
}

impl Ledger {
    /// The earlier requests that this one refers to, unless memory alone can decide them.
    pub fn references<'a>(&self, request: &'a Request) -> impl Iterator<Item = &'a RequestId> + use<'a> {
        let is_absent = |hold: &&RequestId| self.registry.holds.get(hold).is_none();
        let (one, many) = match &request.operation {
            Operation::Post { pending, .. } | Operation::Void { pending } => {
                (Some(pending).filter(is_absent), Vec::new())
            }
            Operation::Reverse { original, .. } => (Some(&original.id), Vec::new()),
            Operation::Transaction(transaction) => {
                (None, transaction.used_holds().filter(is_absent).chain(transaction.refunded_ids()).collect())
            }
            _ => (None, Vec::new()),
        };
        one.into_iter().chain(many)
    }

    /// Calls `each` with every id that executing these requests reads.
    pub fn needed<'a>(&self, requests: impl Iterator<Item = &'a Request>, mut each: impl FnMut(&'a RequestId)) {
        for request in requests {
            each(&request.id);
            match &request.operation {
                // The common case, kept short.
                Operation::Transfer { .. } => {}
                Operation::Transaction(all) => {
                    for id in all.hold_ids().filter(|id| **id != request.id).chain(self.references(request)) {
                        each(id);
                    }
                }
                _ => {
                    for id in self.references(request) {
                        each(id);
                    }
                }
            }
        }
    }

    /// True if memory and `fetched` together hold everything that these requests read.
    pub fn is_covered<'a>(&self, fetched: &Fetched, requests: impl Iterator<Item = &'a Request>) -> bool {
        self.is_covered_by(fetched, &mut fetched.asked.iter(), requests)
    }

    /// [`Ledger::is_covered`] for the next requests of a batch. `asked` is what is left of the lookup.
    pub(super) fn is_covered_by<'a>(
        &self,
        fetched: &Fetched,
        asked: &mut std::slice::Iter<'_, RequestId>,
        mut requests: impl Iterator<Item = &'a Request>,
    ) -> bool {
        let Some(archived) = self.archived else { return true };
        let mut is_covered = rules::is_lookup_current(fetched, archived);
        requests.all(|request| {
            // Requests may have been dropped from the batch since the lookup, but not reordered.
            self.needed(std::iter::once(request), |id| is_covered = is_covered && asked.any(|other| other == id));
            is_covered
        })
    }

    /// Records that the archive holds the blocks up to `height`, and drops their ids.
    pub fn evict(&mut self, height: u64) {
        if self.archived.is_none_or(|archived| archived < height) {
            self.archived = Some(height);
            self.ids.retain_above(height);
        }
    }

    /// Drops up to `limit` finished holds and refund totals that the archive holds. The state tree does not change.
    pub fn evict_rows(&mut self, limit: usize) {
        let Evictable { changes, latest } = &mut self.evictable;
        for _ in 0..limit {
            if changes.front().is_none_or(|(height, _)| Some(*height) > self.archived) {
                return;
            }
            let Some((height, id)) = changes.pop_front() else { return };
            if latest.get(&id) == Some(&height) {
                latest.remove(&id);
                self.registry.refunds.remove(&id);
                if self.backfill.is_some() {
                    self.seeds.remove(&returned_key(&id));
                }
                // A hold can have refunds while it is open.
                if self.registry.holds.get(&id).is_some_and(Pending::is_open) {
                    continue;
                }
                self.registry.holds.evict(&id);
                if self.backfill.is_some() {
                    self.seeds.remove(&pending_key(&id));
                }
            }
        }
    }
}
