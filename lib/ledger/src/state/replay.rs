//! The state made again from its blocks, which were all executed before.
//!
//! Nothing is executed here: a block says what became of its requests, and so it is entered. At the end the state root
//! tells whether balances, values and pending transfers are those that the last block was made on.

use super::{Delta, State, Tip};
use crate::bank::{Bank, IdRecord};
use crate::block::Block;
use crate::ids::Ids;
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
        state.bank.fetch(requests);
        let bank = &mut state.bank;
        let Bank { registry, values, .. } = bank;
        registry.enter(block, |key, value| drop(values.insert(key.to_vec(), value.to_vec())));
        for ((entry, digest), index) in block.entries.iter().zip(digests).zip(0..) {
            let record = IdRecord { height: header.height, index, digest, outcome: entry.outcome };
            if !bank.ids.insert(&entry.request.id, record) {
                return Err(Violation::IdTwice(entry.request.id.to_string()));
            }
        }
        let (hash, time_ms, term, state_root) = (header.hash(), header.time_ms, header.term, header.state_root);
        state.tip = Tip { height: header.height, hash, time_ms, term, state_root };
        Ok(Delta { log: state.log.push(hash), tip: state.tip.clone() })
    }

    /// How many accounts, values and pending transfers there are: what [`Replay::finish`] costs.
    pub fn leaves(&self) -> u64 {
        let bank = &self.0.bank;
        let Registry { accounts, pendings, returned, .. } = &bank.registry;
        (accounts.len() + pendings.rows().len() + returned.len() + bank.values.len()) as u64
    }

    /// The state after the last block. Costs in all accounts and values.
    ///
    /// # Errors
    /// It is not the one that the block speaks of.
    pub fn finish(self) -> Result<State, Violation> {
        let Self(mut state) = self;
        state.bank.plant();
        let (expected, found) = (state.bank.root(), state.tip.state_root);
        if found != expected {
            return Err(Violation::StateRoot { expected, found });
        }
        if planted!(IdsLostAtRestart) {
            state.bank.ids = Ids::default();
        }
        Ok(state)
    }
}
