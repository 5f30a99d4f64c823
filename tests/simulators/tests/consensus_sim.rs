//! The consensus simulator in the default test run. For more seeds: `cargo run --release -p raftbank-tests -- sim
//! --consensus`.

use raftbank_ledger::Engine;
use raftbank_tests::simulators::consensus::World;
use raftbank_tests::simulators::kernel::run_seed;

use crate::seeds::{assert_repeats, assert_seeds_hold};

#[test]
fn seeds_hold_every_rule_and_see_every_fault() {
    // Only about one seed in a thousand has a leader that a quorum contradicts.
    assert_seeds_hold::<World>(300, &["leaders contradicted"], |_| false, &[]);
}

#[test]
fn runs_are_deterministic() {
    assert_repeats::<World>();
}

#[test]
fn regression_seeds_pass() {
    // In the first two, duplicated responses to a candidate multiplied without bound.
    for seed in [7_750, 11_320, 9_974] {
        run_seed::<World>(Engine::Paxos, seed, false).unwrap_or_else(|failure| panic!("{failure}"));
    }
}
