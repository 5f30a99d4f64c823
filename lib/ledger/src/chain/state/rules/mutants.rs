//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use raftbank_mutants::mutant;

use super::real;
use crate::chain::block::{Block, Header};
use crate::hash::Hash;
use crate::money::ledger::Executed;
use crate::money::request::Request;
use crate::money::totals::Attestation;

pub fn extends(header: &Header, previous: &Hash) -> bool {
    real::extends(header, previous) || mutant!(PreviousNotVerified)
}

pub fn is_time_monotonic(header: &Header, previous_ms: u64) -> bool {
    real::is_time_monotonic(header, previous_ms) || mutant!(TimeGoesBack)
}

pub fn commits_to_blinding(block: &Block) -> bool {
    real::commits_to_blinding(block) || mutant!(SeedNotBound)
}

pub fn movements_match(block: &Block, executed: &Executed) -> bool {
    real::movements_match(block, executed) || mutant!(MovementsNotChecked)
}

pub fn blinding_matches(block: &Block, executed: &Executed) -> bool {
    real::blinding_matches(block, executed) || mutant!(CursorNotChecked)
}

pub fn totals_match(recorded: &Request, computed: &Attestation) -> bool {
    real::totals_match(recorded, computed) || mutant!(TotalsNotChecked)
}
