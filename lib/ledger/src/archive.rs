//! What a state has evicted from memory, and how it gets it back.
//!
//! Request ids, finished holds and refund totals grow with the chain, so a node archives them on disk and evicts them.
//! The ledger does no I/O: before a batch is executed, the caller fetches the ids that [`State::lookup`] names and
//! passes them in as [`Fetched`]. Execution asserts that they cover the batch, so "not fetched" never reads as "new".
//!
//! [`State::lookup`]: crate::State::lookup

use std::collections::{BTreeMap, VecDeque};

use crate::ledger::{IdRecord, Ledger};
use crate::names::RequestId;
use crate::pending::{Pending, pending_key};
use crate::request::{Operation, Request};
use crate::returned::{Returned, returned_key};

/// What the archive holds under one request id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archived {
    /// The request's position, digest and outcome.
    pub record: IdRecord,
    /// The hold that it placed, once that has finished.
    pub hold: Option<Pending>,
    /// How much of it was refunded.
    pub refund: Option<Returned>,
}

/// The archive's answer to a lookup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fetched {
    /// The answer reflects the blocks up to this height.
    pub as_of: u64,
    /// The ids that were looked up, in the order of the lookup.
    pub asked: Vec<RequestId>,
    /// Those of them that exist.
    pub found: BTreeMap<RequestId, Archived>,
}

impl Fetched {
    /// No lookup. Suffices for a state that has evicted nothing.
    pub fn none() -> &'static Self {
        static NONE: Fetched = Fetched { as_of: 0, asked: Vec::new(), found: BTreeMap::new() };
        &NONE
    }
}

/// The finished holds and refund totals that are still in memory, by the height of their last change.
#[derive(Clone, Debug, Default)]
pub(crate) struct Evictable {
    changes: VecDeque<(u64, RequestId)>,
    latest: BTreeMap<RequestId, u64>,
}

impl Evictable {
    pub fn push(&mut self, height: u64, id: &RequestId) {
        self.changes.push_back((height, id.clone()));
        self.latest.insert(id.clone(), height);
    }
}

impl Ledger {
    /// The earlier requests that this one refers to, unless memory alone can decide them.
    pub fn references<'a>(&self, request: &'a Request) -> impl Iterator<Item = &'a RequestId> + use<'a> {
        let is_absent = |hold: &&RequestId| self.registry.pendings.get(hold).is_none();
        let (one, many) = match &request.operation {
            Operation::Post { pending, .. } | Operation::Void { pending } => {
                (Some(pending).filter(is_absent), Vec::new())
            }
            Operation::Reverse { original, .. } => (Some(&original.id), Vec::new()),
            Operation::Transaction(transaction) => {
                (None, transaction.ended_holds().filter(is_absent).chain(transaction.refunded_ids()).collect())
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
                Operation::Transaction(all) => all.hold_ids().chain(self.references(request)).for_each(&mut each),
                _ => self.references(request).for_each(&mut each),
            }
        }
    }

    /// True if memory and `fetched` together hold everything that these requests read.
    pub fn is_covered<'a>(&self, fetched: &Fetched, requests: impl Iterator<Item = &'a Request>) -> bool {
        let Some(archived) = self.archived else { return true };
        // Requests may have been dropped from the batch since the lookup, but not reordered.
        let mut asked = fetched.asked.iter();
        let (is_current, mut is_covered) = (fetched.as_of >= archived || planted!(StaleLookup), true);
        self.needed(requests, |id| is_covered = is_covered && is_current && asked.any(|other| other == id));
        is_covered
    }

    /// The archive now holds the blocks up to `height`.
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
                self.registry.pendings.evict(&id);
                self.registry.returned.remove(&id);
                if self.backfill.is_some() {
                    self.seeds.remove(&pending_key(&id));
                    self.seeds.remove(&returned_key(&id));
                }
            }
        }
    }
}
