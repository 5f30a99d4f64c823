//! The rules that make the blocks a chain.

use crate::chain::block::{Block, Entry, Header};
use crate::hash::Hash;
use crate::money::ledger::Executed;
use crate::money::request::Request;
use crate::money::totals::Attestation;
use crate::trees::blinding::Blinding;

/// A block names the hash of its predecessor.
pub fn extends(header: &Header, previous: &Hash) -> bool {
    header.previous == *previous
}

/// Block times never decrease.
pub fn is_time_monotonic(header: &Header, previous_ms: u64) -> bool {
    header.time_ms >= previous_ms
}

/// The header commits to the seed and the backfill cursor in the body. A movement root covers them too, but only
/// execution can check it. The transaction root of such a block depends on the seed.
pub fn commits_to_blinding(block: &Block) -> bool {
    block.header.blinding_hash == block.blinding.as_ref().map(Blinding::hash)
        || block.movement_root().is_some() && block.entries.iter().any(Entry::has_movement_leaves)
}

/// A receipt trusts the movement root to have all movements of each account.
pub fn movements_match(block: &Block, executed: &Executed) -> bool {
    block.movement_root() == executed.movement_root
}

/// A replay trusts the recorded backfill cursor, so it must be the one that execution gives.
pub fn blinding_matches(block: &Block, executed: &Executed) -> bool {
    executed.blinding() == block.blinding
}

/// The state root does not cover attested totals, so they are compared directly.
pub fn totals_match(recorded: &Request, computed: &Attestation) -> bool {
    recorded.attestation() == Some(computed)
}
