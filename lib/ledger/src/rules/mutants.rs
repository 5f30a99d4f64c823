//! Each function returns the result of its namesake in `plain.rs`, unless an enabled mutant breaks the rule.

use raftbank_mutants::mutant;

use super::plain;
use crate::hash::Hash;

pub fn is_payable(units: u64) -> bool {
    plain::is_payable(units) || mutant!(ZeroAccepted)
}

pub fn split_by_sign(balance: i128) -> (i128, i128) {
    if mutant!(AttestationNets) { (balance, 0) } else { plain::split_by_sign(balance) }
}

pub fn may_change_voters(unsigned_change: Option<u64>) -> bool {
    plain::may_change_voters(unsigned_change) || mutant!(TwoVotersInABlock)
}

pub fn hashed_link(previous: Hash, term: u64) -> (Hash, u64) {
    if mutant!(HashOmitsPrevious) { (Hash::ZERO, 0) } else { plain::hashed_link(previous, term) }
}
