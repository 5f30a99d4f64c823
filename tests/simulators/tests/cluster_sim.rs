//! The cluster simulator in the default test run. For more seeds: `cargo run --release -p raftbank-tests -- sim`.
//!
//! By default only the last regression seed of each engine is replayed, and `RAFTBANK_LONG=1` replays all of them. The
//! counters that start with `pipeline:`, `wallets:` or `settings:` must all be above zero.

use raftbank_ledger::{Block, Engine};
use raftbank_proofs::block_json;
use raftbank_tests::binaries::workspace;
use raftbank_tests::history::{History, check_chain};
use raftbank_tests::rules::Violation;
use raftbank_tests::simulators::cluster::{Counts, SEEDS_WITHOUT_ARCHIVE, World, random_chain, scenes};
use raftbank_tests::simulators::kernel::{Counts as _, ENGINES, run_seed};

use crate::seeds::{assert_repeats, assert_seeds_hold};

/// Events that a few hundred seeds may miss.
const RARE: [&str; 2] = ["disks rolled back and refused", "flipped balances found (exit 6)"];
/// Seeds that reach the rarest of the required events. Searching for them takes minutes.
const LIKELY_SEEDS: [u64; 4] = [33, 23, 43, 122];

#[test]
fn seeds_hold_every_rule_and_see_every_fault() {
    // Even the short form must reach every situation of a pipeline, and every step of a wallet.
    let is_required = |event: &str| {
        [
            "pipeline: ",
            "wallets: ",
            "settings: ",
            "forks: ",
            "careless: ",
            "upgrades finalized",
            "learners promoted",
            "movement receipts",
        ]
        .iter()
        .any(|start| event.starts_with(start))
    };
    assert_seeds_hold::<World>(200, &RARE, is_required, &LIKELY_SEEDS);
}

#[test]
fn runs_are_deterministic() {
    assert_repeats::<World>();
}

#[test]
fn runs_with_archives_are_deterministic() {
    let run = |seed| run_seed::<World>(Engine::Raft, seed, true).unwrap_or_else(|failure| panic!("{failure}"));
    // Any change to the messages shifts a seed's schedule.
    let mut runs = (10..30).map(|seed| (seed, run(seed)));
    let found = runs.find(|(_, run)| run.counts.flushes > 0 && run.counts.snapshot_starts > 0);
    let (seed, first) = found.expect("some run starts from a snapshot");
    assert!(first == run(seed), "seed {seed} gives the same run twice");
}

#[test]
fn regression_seeds_pass() {
    let failed_once =
        [9_912_793, 61_400_569, 61_402_838, 73_100_001, 92_000_130, 92_001_197, 301_523_871, 301_524_670, 181_074_122];
    let on_raft = [&SEEDS_WITHOUT_ARCHIVE[..], &failed_once].concat();
    let on_paxos = [122_259_666, 122_265_003, 733_105_146, 862_655_460, 298_283_373];
    // Changes to the messages have shifted the older seeds' schedules, so those seeds now act as random ones.
    let count = if raftbank_tests::long() { usize::MAX } else { 1 };
    for (engine, seeds) in [(Engine::Raft, &on_raft[..]), (Engine::Paxos, &on_paxos)] {
        for seed in seeds.iter().rev().take(count) {
            run_seed::<World>(engine, *seed, false).unwrap_or_else(|failure| panic!("{failure}"));
        }
    }
}

#[test]
fn last_block_gets_a_whole_interval_for_its_checkpoint() -> Result<(), Violation> {
    ENGINES.into_iter().try_for_each(scenes::block_just_before_the_end)
}

#[test]
fn commit_is_observed_if_its_node_exits_in_the_same_step() -> Result<(), Violation> {
    ENGINES.into_iter().try_for_each(scenes::leader_exits_while_committing)
}

/// The ledger, the history model and `verify.py` share no execution code.
#[test]
fn three_implementations_agree_on_random_requests_of_the_newest_level() -> anyhow::Result<()> {
    let mut counts = Counts::default();
    for seed in 0..if raftbank_tests::long() { 20 } else { 3 } {
        let blocks = random_chain(seed, &mut counts)?;
        check_chain(&blocks.iter().map(Block::encode).collect::<Vec<_>>(), &History::default())?;

        let export = tempfile::NamedTempFile::new()?;
        std::fs::write(&export, blocks.iter().map(|block| format!("{}\n", block_json(block))).collect::<String>())?;
        let mut python = raftbank_tests::python();
        match python.arg(workspace().join("verifier/verify.py")).arg("export").arg(export.path()).output() {
            Ok(output) => assert!(output.status.success(), "seed {seed}: {}", String::from_utf8_lossy(&output.stderr)),
            Err(error) => raftbank_os::skipped(format!("python3 ({error})")),
        }
    }
    // This chain is never finalized, and has no clients.
    let is_required =
        |event: &&str| event.starts_with("wallets: ") && !event.ends_with("finalize") && !event.ends_with("answers");
    assert_eq!(counts.missing().into_iter().filter(is_required).collect::<Vec<_>>(), [""; 0]);
    Ok(())
}
