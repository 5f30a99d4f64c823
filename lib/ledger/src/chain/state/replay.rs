//! Rebuilds a state from blocks that were executed before.
//!
//! The state is a function of the chain, so a node need not save it with each block. After a restart it loads the last
//! snapshot and replays the committed blocks that follow. A rebuild of the index replays them all.
//!
//! Replay is cheaper than validation, because a quorum has checked these blocks already: outcomes are taken from them,
//! and the state tree is not updated. It is built once, at the end, and its root must equal the one in the last header.
//! A snapshot or a replay that is wrong in any account is thus noticed before the node serves anything, and the state
//! is then rebuilt from the log.

use std::sync::Arc;

use super::{Delta, State, Tip};
use crate::chain::archive::Fetched;
use crate::chain::block::{Block, Header};
use crate::chain::level;
use crate::chain::outline::Outline;
use crate::chain::violation::Violation;
use crate::money::holds::Pending;
use crate::money::ids::IdRecord;
use crate::money::ledger::{Blame, Changes, NamedAccount};
use crate::money::refunds::Returned;
use crate::money::registry::Registry;
use crate::money::request::Request;
use crate::names::RequestId;
use crate::trees::blinding::Seed;
use crate::trees::smt::Leaf;

/// A state that is being rebuilt.
#[derive(Clone, Debug)]
pub struct Replay(pub(super) State);

impl Replay {
    /// Starts at block 0. For `salt`, see [`State::salt_tables`].
    ///
    /// # Errors
    /// As [`State::new`].
    pub fn new(genesis: &Block, salt: u64) -> Result<(Self, Delta), Violation> {
        let (mut state, delta) = State::new(genesis)?;
        state.salt_tables(salt);
        Ok((Self(state), delta))
    }

    /// Applies the next block and records its ids.
    ///
    /// # Errors
    /// The block does not follow the previous one, or reuses an id.
    pub fn push(&mut self, block: &Block) -> Result<Delta, Violation> {
        let parent_ms = self.0.tip.time_ms;
        let delta = self.apply(block, Fetched::none())?;
        self.remember_ids(block, parent_ms)?;
        Ok(delta)
    }

    /// Applies the next block without recording its ids. `fetched` holds its [`State::references`].
    ///
    /// # Errors
    /// The block does not follow the previous one.
    pub fn apply(&mut self, block: &Block, fetched: &Fetched) -> Result<Delta, Violation> {
        let changes = self.derive(block, fetched)?;
        Ok(self.adopt(&block.header, changes))
    }

    /// The first half of [`Replay::apply`]: the same changes that the block's execution gave.
    ///
    /// # Errors
    /// The block does not follow the previous one.
    pub fn derive(&self, block: &Block, fetched: &Fetched) -> Result<Arc<Changes>, Violation> {
        let Self(state) = self;
        state.check_follows(&state.tip, &block.header)?;
        level::check(block, state.level())?;
        Ok(Arc::new(state.ledger.replay(block, fetched)))
    }

    /// Takes the place of [`Replay::derive`] for a block that another copy of this state has committed with `delta`.
    ///
    /// # Errors
    /// The block does not follow the previous one, or the delta does not fit the block or this state.
    pub fn accept(&self, block: &Outline<'_>, delta: Delta) -> Result<Arc<Changes>, Violation> {
        let Self(state) = self;
        state.check_follows(&state.tip, &block.header)?;
        level::check_outline(block, state.level())?;
        if delta.tip != Tip::of(&block.header) {
            return Err(Violation::Changes("they are those of another block"));
        }
        state.ledger.check_changes(&delta.changes)?;
        Ok(delta.changes)
    }

    /// The second half of [`Replay::apply`].
    pub fn adopt(&mut self, header: &Header, changes: Arc<Changes>) -> Delta {
        let Self(state) = self;
        assert_eq!(header.height, state.tip.height + 1, "changes are adopted in the order of their blocks");
        state.ledger.apply(&changes);
        state.tip = Tip::of(header);
        Delta { log: state.log.push(state.tip.hash), tip: state.tip.clone(), changes }
    }

    /// The account in a slot of changes that are not adopted yet, or of those of block 0.
    ///
    /// # Panics
    /// If there is no such slot.
    pub fn named<'a>(&'a self, changes: &'a Changes, slot: u32) -> NamedAccount<'a> {
        self.0.ledger.named(changes, slot)
    }

    /// Records the ids of an applied block. `parent_ms` is the time of the block before it.
    ///
    /// # Errors
    /// One of them is in memory already.
    pub fn remember_ids(&mut self, block: &Block, parent_ms: u64) -> Result<(), Violation> {
        let digests = Request::digests(block.entries.iter().map(|entry| &entry.request));
        for ((entry, digest), index) in block.entries.iter().zip(digests).zip(0..) {
            let record = IdRecord::of(&block.header, parent_ms, index, entry, digest);
            let is_new = self.0.ledger.ids.insert(&entry.request.id, record);
            if !is_new {
                return Err(Violation::IdTwice(entry.request.id.to_string()));
            }
            let record = IdRecord::of_hold_step(block.header.height, index);
            for id in entry.other_ids() {
                let is_new = self.0.ledger.ids.insert(id, record.clone());
                if !is_new {
                    return Err(Violation::IdTwice(id.to_string()));
                }
            }
        }
        Ok(())
    }

    /// The state so far. Its state tree is not maintained, so it can neither prove nor execute.
    pub fn state(&self) -> &State {
        &self.0
    }

    /// Evicts everything that can be archived up to the tip.
    pub fn evict(&mut self) {
        self.0.ledger.evict(self.0.tip.height);
        self.0.ledger.evict_rows(usize::MAX);
    }

    /// The number of state tree leaves in memory, which determines the cost of [`Replay::finish`].
    pub fn leaves(&self) -> u64 {
        let ledger = &self.0.ledger;
        let Registry { accounts, holds, refunds, .. } = &ledger.registry;
        (accounts.len() + holds.table().len() + refunds.len() + ledger.values.len()) as u64
    }

    /// Builds the state tree, in time linear in the number of leaves, and returns the state.
    ///
    /// # Errors
    /// The state root differs from the last block's.
    pub fn finish(self) -> Result<State, Violation> {
        self.finish_with(Vec::new())
    }

    /// The last block whose finished holds may still have leaves. `None` once the backfill has removed them all.
    pub fn finished_holds_until(&self) -> Option<u64> {
        match self.0.ledger.backfill {
            Some(backfill) => backfill.cursor.map(|_| backfill.height - 1),
            None => Some(self.0.tip.height),
        }
    }

    /// The leaf of an evicted hold that finished no later than [`Replay::finished_holds_until`], if it still has one.
    pub fn hold_leaf(&self, id: &RequestId, hold: &Pending) -> Option<Leaf> {
        self.0.ledger.finished_hold_leaf(id, hold)
    }

    /// The leaf of an evicted refund total. `seed` is that of the block that wrote it.
    pub fn refund_leaf(&self, id: &RequestId, total: &Returned, seed: Option<Seed>) -> Leaf {
        self.0.ledger.refund_leaf(id, total, seed)
    }

    /// [`Replay::finish`] after evictions. `evicted` are the leaves of the archived holds and refunds, the oldest
    /// first.
    ///
    /// # Errors
    /// The state root is not that of the last block.
    pub fn finish_with(self, evicted: Vec<Leaf>) -> Result<State, Violation> {
        let Self(mut state) = self;
        // The replay has restored everything but the state tree, which is built only once.
        state.ledger.tree = state.ledger.build_tree(evicted);
        let expected = state.ledger.root();
        let found = state.tip.state_root;
        if found != expected {
            return Err(Violation::StateRoot { expected, found });
        }
        Ok(state)
    }
}

impl State {
    /// The causes of the refusals in the block that follows this state, as in [`Executed::blames`](crate::Executed).
    /// `fetched` holds the block's [`State::references`].
    pub fn blames(&self, block: &Block, fetched: &Fetched) -> Vec<(u32, Blame)> {
        self.ledger.blames(block, fetched)
    }
}
