//! Each function returns the result of its namesake in `plain.rs`, unless an enabled mutant breaks the rule.

use raftbank_mutants::mutant;

use super::plain;
use crate::block::{Block, Header};
use crate::hash::Hash;
use crate::ledger::Executed;
use crate::request::Request;
use crate::totals::Attestation;

pub fn extends(header: &Header, previous: &Hash) -> bool {
    plain::extends(header, previous) || mutant!(PreviousNotVerified)
}

pub fn is_time_monotonic(header: &Header, previous_ms: u64) -> bool {
    plain::is_time_monotonic(header, previous_ms) || mutant!(TimeGoesBack)
}

pub fn commits_to_blinding(block: &Block) -> bool {
    plain::commits_to_blinding(block) || mutant!(SeedNotBound)
}

pub fn movements_match(block: &Block, executed: &Executed) -> bool {
    plain::movements_match(block, executed) || mutant!(MovementsNotChecked)
}

pub fn blinding_matches(block: &Block, executed: &Executed) -> bool {
    plain::blinding_matches(block, executed) || mutant!(CursorNotChecked)
}

pub fn totals_match(recorded: &Request, computed: &Attestation) -> bool {
    plain::totals_match(recorded, computed) || mutant!(TotalsNotChecked)
}
