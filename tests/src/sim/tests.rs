//! The cluster simulator in the default test run. For more seeds: `cargo run --release -p raftbank-tests -- sim`.

use raftbank_ledger::{Block, Engine, Genesis, LEVEL_MAX, NodeName, Outcome, Request, State};
use raftbank_proofs::block_json;

use super::archive::SEEDS_WITHOUT_ARCHIVE;
use super::machine::START_MS;
use super::{Counts, World, level2, level3, requests};
use crate::binaries::workspace;
use crate::history::{History, check_chain};
use crate::kernel::{Counts as _, Rng, assert_repeats, assert_seeds_hold, run_seed};

/// Events that a few hundred seeds may miss.
const RARE: [&str; 2] = ["disks rolled back and refused", "flipped balances found (exit 6)"];
/// The first seeds that refund a partial capture, revert a quorum and boot a clone. Searching for them takes minutes.
const LIKELY_SEEDS: [u64; 3] = [30, 43, 122];

#[test]
fn seeds_hold_every_rule_and_see_every_fault() {
    // Even the short form must reach every situation of a pipeline, and every step of a wallet.
    let is_required = |event: &str| {
        [
            "pipeline: ",
            "wallets: ",
            "settings: ",
            "forks: ",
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
    let failed_once = [9_912_793, 61_400_569, 61_402_838, 73_100_001, 92_000_130, 92_001_197, 301_523_871, 301_524_670];
    let on_raft = [&SEEDS_WITHOUT_ARCHIVE[..], &failed_once].concat();
    let on_paxos = [122_259_666, 122_265_003, 733_105_146, 862_655_460];
    // Changes to the messages have shifted the older seeds' schedules, so those seeds now act as random ones.
    let count = if crate::long() { usize::MAX } else { 1 };
    for (engine, seeds) in [(Engine::Raft, &on_raft[..]), (Engine::Paxos, &on_paxos)] {
        for seed in seeds.iter().rev().take(count) {
            run_seed::<World>(engine, *seed, false).unwrap_or_else(|failure| panic!("{failure}"));
        }
    }
}

/// The ledger, the history model and `verify.py` share no execution code.
#[test]
fn three_implementations_agree_on_random_requests_of_the_newest_level() -> anyhow::Result<()> {
    let mut counts = Counts::default();
    for seed in 0..if crate::long() { 20 } else { 3 } {
        let (mut rng, mut sent) = (Rng::new(seed), Vec::<Request>::new());
        let mut blocks = vec![Genesis { level: LEVEL_MAX, ..requests::genesis(1, 0) }.block()?];
        let (mut state, _) = State::new(&blocks[0])?;
        state.set_secret(raftbank_ledger::Seed([1; 16]));
        for round in 0..100 {
            let first = sent.len();
            for _ in 0..rng.range(1, 8) {
                // Mostly requests that committed, or nearly every reference would be refused.
                let with_refused = rng.chance(100);
                let is_usable = |old: &&Request| {
                    with_refused || state.request(&old.id).is_some_and(|record| record.outcome == Outcome::Committed)
                };
                let recent = Vec::from_iter(sent.iter().rev().filter(is_usable).take(6));
                let write = if rng.chance(600) { level3::write } else { level2::write };
                let request = write(&mut rng, "c", sent.len() as u64, &recent);
                let attests = |request: &Request| request.attestation().is_some();
                if !(attests(&request) && sent[first..].iter().any(attests)) {
                    sent.push(request);
                }
            }
            let executed = state.execute(&sent[first..], START_MS + 300 * round);
            let block = executed.block(executed.seal(&state, 1, NodeName::parse("n1")?));
            state.commit(executed, &block.header)?;
            block.entries.iter().for_each(|entry| counts.count_level_3(entry));
            blocks.push(block);
        }
        check_chain(&Vec::from_iter(blocks.iter().map(Block::encode)), &History::default())?;

        let export = tempfile::NamedTempFile::new()?;
        std::fs::write(&export, String::from_iter(blocks.iter().map(|block| format!("{}\n", block_json(block)))))?;
        let mut python = crate::python();
        match python.arg(workspace().join("verifier/verify.py")).arg("export").arg(export.path()).output() {
            Ok(output) => assert!(output.status.success(), "seed {seed}: {}", String::from_utf8_lossy(&output.stderr)),
            Err(error) => raftbank_os::skipped(format!("python3 ({error})")),
        }
    }
    // This chain is never finalized, and has no clients.
    let is_required =
        |event: &&str| event.starts_with("wallets: ") && !event.ends_with("finalize") && !event.ends_with("answers");
    assert_eq!(Vec::from_iter(counts.missing().into_iter().filter(is_required)), [""; 0]);
    Ok(())
}
