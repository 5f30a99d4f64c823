//! The leader's side: executing a batch, and building ("sealing") its header.

use std::borrow::Borrow;

use super::State;
use crate::chain::archive::Fetched;
use crate::chain::block::{HEADER_VERSION, HEADER_VERSION_BLINDED, Header};
use crate::hash::Hash;
use crate::money::ledger::{Adjustments, BlockContext, Executed};
use crate::money::request::Request;
use crate::names::NodeName;

impl State {
    /// Executes a batch as the next block. The block time is `time_ms`, or the previous block's time if that is later.
    pub fn execute<R: Borrow<Request>>(&self, batch: impl IntoIterator<Item = R>, time_ms: u64) -> Executed {
        self.execute_with(Fetched::none(), batch, time_ms)
    }

    /// [`State::execute`] for a state that has evicted something.
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn execute_with<R: Borrow<Request>>(
        &self,
        fetched: &Fetched,
        batch: impl IntoIterator<Item = R>,
        time_ms: u64,
    ) -> Executed {
        self.execute_after(fetched, &[], batch, time_ms)
    }

    /// [`State::execute`] on top of a `parent` block that is executed but not yet committed.
    pub fn execute_behind<R: Borrow<Request>>(
        &self,
        parent: (&Header, &Executed),
        batch: impl IntoIterator<Item = R>,
        time_ms: u64,
    ) -> Executed {
        self.execute_after(Fetched::none(), &[parent], batch, time_ms)
    }

    /// [`State::execute_with`] on top of blocks that are executed but not yet committed (oldest first).
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn execute_after<R: Borrow<Request>>(
        &self,
        fetched: &Fetched,
        parents: &[(&Header, &Executed)],
        batch: impl IntoIterator<Item = R>,
        time_ms: u64,
    ) -> Executed {
        self.execute_adjusted(fetched, parents, batch, Adjustments::default(), time_ms)
    }

    /// [`State::execute_after`] with the leader's adjustments.
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn execute_adjusted<R: Borrow<Request>>(
        &self,
        fetched: &Fetched,
        parents: &[(&Header, &Executed)],
        batch: impl IntoIterator<Item = R>,
        adjustments: Adjustments<'_>,
        time_ms: u64,
    ) -> Executed {
        let (previous, height, parent_ms) = match parents.last() {
            Some((header, _)) => (header.hash(), header.height, header.time_ms),
            None => (self.tip.hash, self.tip.height, self.tip.time_ms),
        };
        let parents: Vec<&Executed> = parents.iter().map(|(_, executed)| *executed).collect();
        let blinding_seed = self.next_seed(&parents, &previous);
        // Block times never decrease, even if the leader's clock is set back.
        let context = BlockContext { height: height + 1, time_ms: time_ms.max(parent_ms), parent_ms, blinding_seed };
        self.ledger.execute(context, fetched, &parents, batch, adjustments, None)
    }
}

impl Executed {
    /// Returns the block's header, with nonce 0 and the time at which it was executed.
    pub fn seal(&self, state: &State, term: u64, proposer: NodeName) -> Header {
        self.seal_behind(state.tip.hash, state, term, proposer)
    }

    /// [`Executed::seal`] for a block whose parent is `previous`, which may still be uncommitted.
    pub fn seal_behind(&self, previous: Hash, state: &State, term: u64, proposer: NodeName) -> Header {
        let blinding_hash = self.blinding_hash();
        Header {
            version: if blinding_hash.is_some() { HEADER_VERSION_BLINDED } else { HEADER_VERSION },
            cluster_id: state.cluster_id,
            height: self.height,
            previous,
            term,
            proposer,
            time_ms: self.time_ms,
            request_count: u32::try_from(self.requests()).expect("batches are bounded"),
            transaction_root: self.transaction_root,
            state_root: self.state_root,
            blinding_hash,
            difficulty: state.difficulty,
            nonce: 0,
        }
    }
}
