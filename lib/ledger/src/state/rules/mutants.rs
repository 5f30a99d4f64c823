//! Each function returns the result of its namesake in `plain.rs`, unless an enabled mutant breaks the rule.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftbank_mutants::mutant;

use super::plain;
use crate::blinding::Seed;
use crate::block::{Block, Header};
use crate::controls::Controls;
use crate::hash::Hash;
use crate::ids::Ids;
use crate::ledger::{Changes, Executed, Ledger};
use crate::request::Request;
use crate::smt::Leaf;
use crate::totals::Attestation;

// Building a block.

pub fn execute_at(clock_ms: u64, previous_ms: u64, execute: impl FnOnce(u64) -> Executed) -> Executed {
    plain::execute_at(clock_ms, if mutant!(TimeGoesBack) { 0 } else { previous_ms }, |time_ms| {
        let mut executed = execute(if mutant!(ExpiryByClock) { clock_ms } else { time_ms });
        executed.time_ms = time_ms;
        executed
    })
}

pub fn block_seed(secret: Seed, previous: &Hash) -> Seed {
    plain::block_seed(secret, if mutant!(SeedReused) { &Hash::ZERO } else { previous })
}

// Validating a block.

pub fn extends(header: &Header, previous: &Hash) -> bool {
    plain::extends(header, previous) || mutant!(PreviousNotVerified)
}

pub fn is_time_monotonic(header: &Header, previous_ms: u64) -> bool {
    plain::is_time_monotonic(header, previous_ms) || mutant!(TimeGoesBack)
}

pub fn has_proof_of_work(hash: &Hash, difficulty: u8) -> bool {
    plain::has_proof_of_work(hash, difficulty) || mutant!(NonceNotVerified)
}

pub fn commits_to_blinding(block: &Block) -> bool {
    plain::commits_to_blinding(block) || mutant!(SeedNotBound)
}

pub fn blinding_matches(block: &Block, executed: &Executed) -> bool {
    plain::blinding_matches(block, executed) || mutant!(CursorNotChecked)
}

pub fn totals_match(recorded: &Request, computed: &Attestation) -> bool {
    plain::totals_match(recorded, computed) || mutant!(TotalsNotChecked)
}

// Committing a block.

pub fn hand_over(mut changes: Changes) -> Arc<Changes> {
    if mutant!(ChangeNotHandedOver) {
        changes.refunds.pop_first();
    }
    plain::hand_over(changes)
}

// Restoring a state.

pub fn finish_replay(ledger: &mut Ledger, evicted: Vec<Leaf>) {
    plain::finish_replay(ledger, evicted);
    if mutant!(IdsLostAtRestart) {
        ledger.ids = Ids::default();
    }
}

pub fn restored_controls(values: &BTreeMap<Vec<u8>, Vec<u8>>) -> Controls {
    if mutant!(ControlsLostInSnapshot) { Controls::default() } else { plain::restored_controls(values) }
}
