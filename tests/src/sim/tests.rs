//! The simulator of banks in the normal test run. Many more seeds: `cargo run --release -p raftbank-tests -- sim`.

use raftbank_ledger::Engine;

use super::World;
use super::archive::SEEDS_WITHOUT_ARCHIVE;
use crate::kernel::{assert_repeats, assert_seeds_hold, run_seed};

/// What a few hundred seeds may miss by chance.
const RARE: [&str; 3] =
    ["disks rolled back and refused", "flipped balances found (exit 6)", "blocks not taken for their time"];

#[test]
fn seeds_hold_every_rule_and_see_every_fault() {
    assert_seeds_hold::<World>(200, &RARE);
}

#[test]
fn the_same_seed_is_the_same_run() {
    assert_repeats::<World>();
}

#[test]
fn the_same_seed_is_the_same_run_with_archives() {
    let run = || run_seed::<World>(Engine::Raft, 4, true).unwrap_or_else(|failure| panic!("{failure}"));
    let first = run();
    assert!(first.counts.flushes > 0 && first.counts.snapshot_starts > 0, "{:?}", first.counts);
    assert!(first == run(), "twice the same");
}

#[test]
fn those_that_once_found_something_hold() {
    for seed in SEEDS_WITHOUT_ARCHIVE {
        run_seed::<World>(Engine::Raft, seed, false).unwrap_or_else(|failure| panic!("{failure}"));
    }
}
