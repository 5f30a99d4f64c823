//! The rules of amounts, totals, members and headers. Those types call them, so they take only primitives.

use crate::hash::Hash;

/// A payment moves at least one minor unit.
#[inline]
pub fn is_payable(units: u64) -> bool {
    units > 0
}

/// A balance counts towards either the positive or the negative total, so that debts never offset deposits.
#[inline]
pub fn split_by_sign(balance: i128) -> (i128, i128) {
    (balance.max(0), balance.min(0))
}

/// Voters change one at a time (Raft thesis §4.1): not while the previous change awaits its checkpoint.
pub fn may_change_voters(unsigned_change: Option<u64>) -> bool {
    unsigned_change.is_none()
}

/// A block's hash covers its predecessor's hash and its term, and through them the whole chain.
pub fn hashed_link(previous: Hash, term: u64) -> (Hash, u64) {
    (previous, term)
}
