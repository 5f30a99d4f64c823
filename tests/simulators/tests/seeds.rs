//! What the tests of both simulators assert about their seeds.

use raftbank_ledger::Engine;
use raftbank_tests::simulators::kernel::{Counts, ENGINES, Failure, Simulation, run_seed, run_seeds};

/// In a mutation run the engines take turns of this many seeds, because a mutant may show with only one.
const SEEDS_PER_TURN: u64 = 20;

/// Asserts that the first `count` seeds pass and, with each engine, cover every event but the `rare` ones. That is the
/// long form. By default a twentieth of the seeds run, and more until both engines together cover the required events.
/// That search begins with `likely_seeds`, and prints each seed that it tries.
pub fn assert_seeds_hold<S: Simulation>(
    count: u64,
    rare: &[&str],
    is_required: impl Fn(&str) -> bool,
    likely_seeds: &[u64],
) {
    let run = |engine, first, count| {
        let summary = run_seeds::<S>(engine, first, count, |_| {});
        let failures: Vec<_> = summary.failures.iter().map(Failure::to_string).collect();
        assert!(failures.is_empty(), "{}", failures.join("\n"));
        summary.counts
    };
    // A mutation run sets the number of seeds, and only a violation counts as killing the mutant.
    if let Ok(seeds) = std::env::var("SEEDS") {
        let end: u64 = seeds.parse().expect("SEEDS is a number");
        for first in (0..end).step_by(SEEDS_PER_TURN as usize) {
            for engine in ENGINES {
                _ = run(engine, first, SEEDS_PER_TURN.min(end - first));
            }
        }
        return;
    }
    let mut total = S::Counts::default();
    for engine in ENGINES {
        let counts = run(engine, 0, if raftbank_tests::long() { count } else { count / 20 });
        for (name, count) in &counts.all() {
            println!("{count:>10} {name} ({engine})");
        }
        let missing: Vec<&str> = counts.missing().into_iter().filter(|name| !rare.contains(name)).collect();
        assert!(!raftbank_tests::long() || missing.is_empty(), "never seen with {engine}: {missing:?}");
        total += counts;
    }
    let missing = |total: &S::Counts| total.missing().into_iter().filter(|name| is_required(name)).collect::<Vec<_>>();
    // Any new message shifts every schedule, and with it the first seed that reaches a rare event.
    for seed in likely_seeds.iter().copied().chain(count / 20..count) {
        if let Some(event) = missing(&total).first() {
            println!("trying seed {seed} for {event}, one of {} missing events", missing(&total).len());
            for engine in ENGINES {
                total += run(engine, seed, 1);
            }
        }
    }
    let missing = missing(&total);
    assert!(missing.is_empty(), "never seen: {missing:?}");
}

/// Asserts that a seed replays exactly, and that tracing does not change the run.
pub fn assert_repeats<S: Simulation>() {
    let run =
        |engine, seed, readable| run_seed::<S>(engine, seed, readable).unwrap_or_else(|failure| panic!("{failure}"));
    let mut hashes = Vec::new();
    for (engine, seed) in ENGINES.into_iter().zip([3, 77]) {
        let first = run(engine, seed, true);
        let untraced = run(engine, seed, false);
        assert!(first.trace.len() > 50, "seed {seed}");
        assert!(
            !raftbank_tests::long() || first == run(engine, seed, true),
            "seed {seed}: the same readable trace twice"
        );
        assert_eq!((first.trace_hash, first.counts), (untraced.trace_hash, untraced.counts), "seed {seed}");
        hashes.push(first.trace_hash);
    }
    assert_ne!(hashes[0], run(Engine::Raft, 4, false).trace_hash);
}
