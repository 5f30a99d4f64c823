//! Re-executes a chain from block 0, trusting nothing but the genesis block's hash.

use std::collections::BTreeMap;

use super::archive::Fetched;
use super::block::Block;
use super::state::State;
use super::violation::Violation;
use crate::money::amount::Balance;
use crate::money::asset::Asset;
use crate::trees::log_tree::LogNode;

/// Verifies a chain block by block.
#[derive(Debug)]
pub struct Verifier {
    state: State,
    log_nodes: Vec<LogNode>,
    blocks: u64,
    transactions: u64,
}

impl Verifier {
    /// Starts with the encoded block 0.
    ///
    /// # Errors
    /// It is not a valid genesis block, or its state root is wrong.
    pub fn new(genesis: &[u8]) -> Result<Self, Violation> {
        let block = Block::decode(genesis)?;
        let (state, delta) = State::new(&block)?;
        Ok(Self { state, log_nodes: delta.log, blocks: 1, transactions: count(&block) })
    }

    /// See [`State::salt_tables`]. Call it right after [`Verifier::new`].
    pub fn salt_tables(&mut self, salt: u64) {
        self.state.salt_tables(salt);
    }

    /// Checks and executes the next block.
    ///
    /// # Errors
    /// The first violation found. The verifier stays at the previous block.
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

    /// The state after the last verified block.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The log tree nodes that the last block completed.
    pub fn log_nodes(&self) -> &[LogNode] {
        &self.log_nodes
    }

    /// Blocks verified, block 0 included.
    pub fn blocks(&self) -> u64 {
        self.blocks
    }

    /// The number of requests verified.
    pub fn transactions(&self) -> u64 {
        self.transactions
    }

    /// Sums the balances of each asset, and the holds of each account.
    ///
    /// # Errors
    /// An asset's balances do not sum to 0, or a held amount differs from the account's open holds.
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
