//! The rules that make the blocks a chain.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::blinding::{Blinding, Seed};
use crate::block::{Block, Header};
use crate::controls::Controls;
use crate::hash::Hash;
use crate::ledger::{Changes, Executed, Ledger};
use crate::pow;
use crate::request::Request;
use crate::smt::Leaf;
use crate::totals::Attestation;

// Building a block.

/// A batch is executed at its block's time: the leader's clock, but never earlier than the previous block.
pub fn execute_at(clock_ms: u64, previous_ms: u64, execute: impl FnOnce(u64) -> Executed) -> Executed {
    execute(clock_ms.max(previous_ms))
}

/// Each block has its own seed, so a salt from one receipt reveals nothing about another block.
pub fn block_seed(secret: Seed, previous: &Hash) -> Seed {
    secret.of_block_after(previous)
}

// Validating a block.

/// A block names the hash of its predecessor.
pub fn extends(header: &Header, previous: &Hash) -> bool {
    header.previous == *previous
}

/// Block times never decrease.
pub fn is_time_monotonic(header: &Header, previous_ms: u64) -> bool {
    header.time_ms >= previous_ms
}

/// A block's hash meets the chain's difficulty.
pub fn has_proof_of_work(hash: &Hash, difficulty: u8) -> bool {
    pow::meets(hash, difficulty)
}

/// The header commits to the seed and the backfill cursor in the body.
pub fn commits_to_blinding(block: &Block) -> bool {
    block.header.blinding_hash == block.blinding.as_ref().map(Blinding::hash)
}

/// A replay trusts the recorded backfill cursor, so it must be the one that execution gives.
pub fn blinding_matches(block: &Block, executed: &Executed) -> bool {
    executed.blinding() == block.blinding
}

/// The state root does not cover attested totals, so they are compared directly.
pub fn totals_match(recorded: &Request, computed: &Attestation) -> bool {
    recorded.attestation() == Some(computed)
}

// Committing a block.

/// The index gets every change that the node has applied.
pub fn hand_over(changes: Changes) -> Arc<Changes> {
    Arc::new(changes)
}

// Restoring a state.

/// A replay restores everything but the state tree, which is built once at the end.
pub fn finish_replay(ledger: &mut Ledger, evicted: Vec<Leaf>) {
    ledger.tree = ledger.build_tree(evicted);
}

/// A snapshot stores frozen accounts and the closed period only among its values.
pub fn restored_controls(values: &BTreeMap<Vec<u8>, Vec<u8>>) -> Controls {
    Controls::of(values)
}
