//! Rebuilds a state from blocks that were executed before. Outcomes are taken from the blocks, and the state root is
//! computed and compared only once, at the end.

use super::{Delta, State, Tip};
use crate::block::Block;
use crate::ids::Ids;
use crate::ledger::IdRecord;
use crate::level;
use crate::registry::Registry;
use crate::request::Request;
use crate::violation::Violation;

/// A state that is being made again.
#[derive(Debug)]
pub struct Replay(State);

impl Replay {
    /// Begins with block 0. For the `salt` see [`State::salt_tables`].
    ///
    /// # Errors
    /// As [`State::new`].
    pub fn new(genesis: &Block, salt: u64) -> Result<(Self, Delta), Violation> {
        let (mut state, delta) = State::new(genesis)?;
        state.salt_tables(salt);
        Ok((Self(state), delta))
    }

    /// Enters the next block.
    ///
    /// # Errors
    /// It does not follow the one before, or uses an id again.
    pub fn push(&mut self, block: &Block) -> Result<Delta, Violation> {
        let state = &mut self.0;
        let header = &block.header;
        state.check_follows(&state.tip, header)?;
        level::check(block, state.level())?;
        let requests = block.entries.iter().map(|entry| &entry.request);
        let digests = Request::digests(requests.clone());
        state.ledger.fetch(requests);
        let ledger = &mut state.ledger;
        ledger.replay(block, state.salt);
        for ((entry, digest), index) in block.entries.iter().zip(digests).zip(0..) {
            let record = IdRecord { height: header.height, index, digest, outcome: entry.outcome };
            if !ledger.ids.insert(&entry.request.id, record) {
                return Err(Violation::IdTwice(entry.request.id.to_string()));
            }
        }
        let (hash, time_ms, term, state_root) = (header.hash(), header.time_ms, header.term, header.state_root);
        state.tip = Tip { height: header.height, hash, time_ms, term, state_root };
        Ok(Delta { log: state.log.push(hash), tip: state.tip.clone() })
    }

    /// How many accounts, values and pending transfers there are: what [`Replay::finish`] costs.
    pub fn leaves(&self) -> u64 {
        let ledger = &self.0.ledger;
        let Registry { accounts, pendings, returned, .. } = &ledger.registry;
        (accounts.len() + pendings.rows().len() + returned.len() + ledger.values.len()) as u64
    }

    /// The state after the last block. Costs in all accounts and values.
    ///
    /// # Errors
    /// It is not the one that the block speaks of.
    pub fn finish(self) -> Result<State, Violation> {
        let Self(mut state) = self;
        state.ledger.tree = state.ledger.build_tree();
        let (expected, found) = (state.ledger.root(), state.tip.state_root);
        if found != expected {
            return Err(Violation::StateRoot { expected, found });
        }
        if planted!(IdsLostAtRestart) {
            state.ledger.ids = Ids::default();
        }
        Ok(state)
    }
}
