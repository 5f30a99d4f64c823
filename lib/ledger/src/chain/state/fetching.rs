//! Eviction, and reads that include fetched data: see [`crate::chain::archive`].

use super::State;
use crate::chain::archive::Fetched;
use crate::money::holds::Pending;
use crate::money::ids::IdRecord;
use crate::money::ledger::Decision;
use crate::money::refunds::Returned;
use crate::money::request::Request;
use crate::names::RequestId;

/// Holds and refunds are evicted in portions, so that no single step takes long.
pub(super) const EVICTIONS_PER_STEP: usize = 8_192;

impl State {
    /// The height up to which ids, finished holds and refunds may be evicted.
    pub fn archived(&self) -> Option<u64> {
        self.ledger.archived
    }

    /// Evicts the ids, finished holds and refund totals up to `height`. The caller must be able to fetch them from now
    /// on.
    ///
    /// # Panics
    /// If that block is not applied yet.
    pub fn evict(&mut self, height: u64) {
        assert!(height <= self.tip.height, "only applied blocks are archived");
        self.ledger.evict(height);
        self.ledger.evict_rows(EVICTIONS_PER_STEP);
    }

    /// The ids to fetch before these requests are executed.
    pub fn lookup<'a>(&self, requests: impl Iterator<Item = &'a Request>) -> Vec<RequestId> {
        let mut ids = Vec::with_capacity(requests.size_hint().0);
        self.ledger.needed(requests, |id| ids.push(id.clone()));
        ids
    }

    /// The subset of [`State::lookup`] that names the holds and payments to which the requests refer.
    pub fn references<'a>(&self, requests: impl Iterator<Item = &'a Request>) -> Vec<RequestId> {
        requests.flat_map(|request| self.ledger.references(request)).cloned().collect()
    }

    /// True if these requests can be executed with `fetched`. A lookup stops covering them when more is evicted.
    pub fn is_covered<'a>(&self, fetched: &Fetched, requests: impl Iterator<Item = &'a Request>) -> bool {
        self.ledger.is_covered(fetched, requests)
    }

    /// [`State::decide`], including what was fetched.
    pub fn decide_with(&self, fetched: &Fetched, request: &Request) -> Option<Decision> {
        self.ledger.decide(fetched, request)
    }

    /// [`State::request`], including what was fetched.
    pub fn request_with<'a>(&'a self, fetched: &'a Fetched, id: &RequestId) -> Option<&'a IdRecord> {
        self.ledger.record(fetched, id)
    }

    /// A hold, open or finished.
    pub fn hold_with<'a>(&'a self, fetched: &'a Fetched, id: &RequestId) -> Option<&'a Pending> {
        self.pendings().get(id).or_else(|| fetched.found.get(id)?.hold.as_ref())
    }

    /// [`State::returned`], including what was fetched.
    pub fn returned_with<'a>(&'a self, fetched: &'a Fetched, id: &RequestId) -> Option<&'a Returned> {
        self.returned(id).or_else(|| fetched.found.get(id)?.refund.as_ref())
    }
}
