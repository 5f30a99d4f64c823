//! Re-executes a chain from block 0, trusting nothing but the genesis block's hash.

use std::collections::BTreeMap;

use crate::amount::Balance;
use crate::archive::Fetched;
use crate::asset::Asset;
use crate::block::Block;
use crate::log_tree::LogNode;
use crate::state::State;
use crate::violation::Violation;

/// A chain while it is verified.
#[derive(Debug)]
pub struct Verifier {
    state: State,
    log_nodes: Vec<LogNode>,
    blocks: u64,
    transactions: u64,
}

impl Verifier {
    /// Begins with the bytes of block 0.
    ///
    /// # Errors
    /// It is none that a genesis file makes, or its state root is wrong.
    pub fn new(genesis: &[u8]) -> Result<Self, Violation> {
        let block = Block::decode(genesis)?;
        let (state, delta) = State::new(&block)?;
        Ok(Self { state, log_nodes: delta.log, blocks: 1, transactions: count(&block) })
    }

    /// As [`State::salt_tables`]; right after [`Verifier::new`].
    pub fn salt_tables(&mut self, salt: u64) {
        self.state.salt_tables(salt);
    }

    /// Checks and executes the next block.
    ///
    /// # Errors
    /// The first thing that is wrong with it. The verifier stays at the block before.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), Violation> {
        let block = self.state.read_block(bytes)?;
        self.push_with(&block, Fetched::none())
    }

    /// Evicts all ids, finished holds and refunds, to verify a long chain in bounded memory.
    pub fn evict(&mut self) {
        self.state.evict(self.state.tip().height);
    }

    /// [`Verifier::push`] after an eviction, for a block from [`State::read_block`].
    ///
    /// # Errors
    /// As [`Verifier::push`].
    pub fn push_with(&mut self, block: &Block, fetched: &Fetched) -> Result<(), Violation> {
        let executed = self.state.check_with(fetched, &[], block)?;
        self.log_nodes = self.state.commit(executed, &block.header)?.log;
        self.blocks += 1;
        self.transactions += count(block);
        Ok(())
    }

    /// The state that the chain gives so far.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The nodes of the log tree that are complete with the last block.
    pub fn log_nodes(&self) -> &[LogNode] {
        &self.log_nodes
    }

    /// Blocks verified, block 0 included.
    pub fn blocks(&self) -> u64 {
        self.blocks
    }

    /// Requests in them.
    pub fn transactions(&self) -> u64 {
        self.transactions
    }

    /// Adds up the balances of each asset, and all that is held.
    ///
    /// # Errors
    /// A sum that is not 0, or an account that holds something else than its pending transfers.
    pub fn check_sums(&self) -> Result<(), Violation> {
        let mut sums: BTreeMap<Asset, Balance> = BTreeMap::new();
        for (_, account) in self.state.accounts() {
            let sum = sums.entry(account.asset).or_default();
            *sum = sum.wrapping_add(account.balance);
        }
        if let Some(sum) = sums.into_values().find(|sum| *sum != 0) {
            return Err(Violation::Sum(sum));
        }
        self.state.pendings().check()
    }
}

fn count(block: &Block) -> u64 {
    u64::try_from(block.entries.len()).unwrap_or(u64::MAX)
}
