//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use raftbank_mutants::mutant;

use super::real;

pub fn is_payable(units: u64) -> bool {
    real::is_payable(units) || mutant!(ZeroAccepted)
}

pub fn split_by_sign(balance: i128) -> (i128, i128) {
    if mutant!(AttestationNets) { (balance, 0) } else { real::split_by_sign(balance) }
}
