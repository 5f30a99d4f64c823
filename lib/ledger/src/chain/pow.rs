//! Proof-of-work: a nonce that gives the block's hash enough leading zero bits.

use super::block::Header;
use crate::hash::{Hash, LANES, Midstate};

/// The highest difficulty, in leading zero bits.
pub const DIFFICULTY_MAX: u8 = 24;

/// True if the hash has at least `difficulty` leading zero bits.
pub fn meets(hash: &Hash, difficulty: u8) -> bool {
    hash.leading_zero_bits() >= u32::from(difficulty)
}

/// Tries `count` nonces from `start` on and returns the first that meets the header's difficulty.
pub fn mine(header: &Header, start: u64, count: u64) -> Option<u64> {
    if header.difficulty == 0 {
        return (count > 0).then_some(start);
    }
    // The nonce comes last, so everything before it is hashed once.
    let mut midstate = Midstate::new(&header.hashed_prefix());
    (0..count).step_by(LANES).find_map(|step| {
        let nonces: [u64; LANES] = std::array::from_fn(|at| start.wrapping_add(step).wrapping_add(at as u64));
        let hashes = midstate.hashes_with(nonces.map(u64::to_be_bytes));
        let found = hashes.iter().position(|hash| meets(hash, header.difficulty))?;
        (step + (found as u64) < count).then_some(nonces[found])
    })
}
