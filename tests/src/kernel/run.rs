//! Runs a simulation for one seed, or for many in parallel.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use raftbank_ledger::Engine;

use super::{Counts, Kernel, Rng};
use crate::rules::Violation;

/// A deterministic simulation.
pub trait Simulation: Sized {
    /// Its events.
    type Event;
    /// Its counters.
    type Counts: Counts;
    /// Its name on the command line.
    const NAME: &'static str;
    /// Mixed into the seed, so that the setup's choices are independent of the run's.
    const SETUP: u64;

    /// A freshly started cluster on a fault-free network.
    fn begin(engine: Engine, seed: u64, setup: &mut Rng, readable: bool) -> Result<Self, Violation>;

    /// Injects faults, heals them, and checks recovery. Fails at the first violation.
    fn run_scenario(&mut self, setup: &mut Rng) -> Result<(), Violation>;

    /// Handles an event.
    fn handle(&mut self, event: Self::Event) -> Result<(), Violation>;

    /// The counters so far.
    fn counts(&self) -> Self::Counts;

    /// Its kernel.
    fn kernel(&mut self) -> &mut Kernel<Self::Event>;

    /// Schedules an event.
    fn later(&mut self, delay_us: u64, event: Self::Event) {
        self.kernel().later(delay_us, event);
    }

    /// Handles the events of the next `duration_us`. Fails at the first violation.
    fn run_for(&mut self, duration_us: u64) -> Result<(), Violation> {
        let end_us = self.kernel().now_us + duration_us;
        while let Some(event) = self.kernel().next(end_us) {
            self.handle(event)?;
        }
        Ok(())
    }
}

/// A run without violations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run<C> {
    /// A hash of all events, which is equal for equal runs.
    pub trace_hash: u64,
    /// The event counters.
    pub counts: C,
    /// The readable trace, if it was requested.
    pub trace: Vec<String>,
}

/// A run that violated an invariant.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "seed {seed}: {violation}\nreplay: cargo run --release -p raftbank-tests -- {name} --engine {engine} --seeds 1 \
     --first {seed} --trace"
)]
pub struct Failure {
    /// The simulation.
    pub name: &'static str,
    /// The consensus engine.
    pub engine: Engine,
    /// The seed that replays it.
    pub seed: u64,
    /// The violated invariant.
    pub violation: Violation,
    /// The end of the readable trace, if it was requested.
    pub trace: Vec<String>,
}

/// Runs one seed; `readable` keeps the trace. A panic in the shipped code counts as a violation.
pub fn run_seed<S: Simulation>(engine: Engine, seed: u64, readable: bool) -> Result<Run<S::Counts>, Failure> {
    let fail = |violation, trace| Failure { name: S::NAME, engine, seed, violation, trace };
    let mut setup = Rng::new(seed ^ S::SETUP);
    let mut world = S::begin(engine, seed, &mut setup, readable).map_err(|violation| fail(violation, Vec::new()))?;
    let result = catch_unwind(AssertUnwindSafe(|| world.run_scenario(&mut setup))).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("?");
        Err(Violation(format!("panicked: {text}")))
    });
    let trace = &world.kernel().trace;
    let (trace_hash, trace) = (trace.hash(), trace.lines().to_vec());
    match result {
        Ok(()) => Ok(Run { trace_hash, counts: world.counts(), trace }),
        Err(violation) => Err(fail(violation, trace)),
    }
}

/// Runs `count` seeds from `first` on all cores, and sums their counters. Fails with the lowest failing seed.
pub fn run_seeds<S: Simulation>(engine: Engine, first: u64, count: u64) -> Result<S::Counts, Failure> {
    let (next, end) = (AtomicU64::new(first), first.saturating_add(count));
    let sum = Mutex::new(Ok::<_, Failure>(S::Counts::default()));
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= end {
                return;
            }
            let result = run_seed::<S>(engine, seed, false);
            let mut sum = sum.lock().unwrap_or_else(PoisonError::into_inner);
            match (result, &mut *sum) {
                (Ok(run), Ok(sum)) => *sum += run.counts,
                (Ok(_), Err(_)) => {}
                (Err(failure), Err(other)) if failure.seed > other.seed => {}
                (Err(failure), known) => {
                    next.store(end, Ordering::Relaxed);
                    *known = Err(failure);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    sum.into_inner().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
pub(crate) const ENGINES: [Engine; 2] = [Engine::Raft, Engine::Paxos];
/// In a mutation run the engines take turns of this many seeds, because a mutant may show with only one.
#[cfg(test)]
const SEEDS_PER_TURN: u64 = 20;

/// Asserts that the first `count` seeds pass and, with each engine, cover every event but the `rare` ones. That is the
/// long form. By default a sixth of the seeds run, and both engines together must cover the required events.
#[cfg(test)]
pub(crate) fn assert_seeds_hold<S: Simulation>(count: u64, rare: &[&str], is_required: impl Fn(&str) -> bool) {
    let run = |engine, first, count| run_seeds::<S>(engine, first, count).unwrap_or_else(|failure| panic!("{failure}"));
    // A mutation run sets the number of seeds, and only a violation counts as killing the mutant.
    if let Ok(seeds) = std::env::var("SEEDS") {
        let end: u64 = seeds.parse().expect("SEEDS is a number");
        for first in (0..end).step_by(SEEDS_PER_TURN as usize) {
            ENGINES.into_iter().for_each(|engine| _ = run(engine, first, SEEDS_PER_TURN.min(end - first)));
        }
        return;
    }
    let mut total = S::Counts::default();
    for engine in ENGINES {
        let counts = run(engine, 0, if crate::long() { count } else { count / 6 });
        counts.all().iter().for_each(|(name, count)| println!("{count:>10} {name} ({engine})"));
        let missing: Vec<&str> = counts.missing().into_iter().filter(|name| !rare.contains(name)).collect();
        assert!(!crate::long() || missing.is_empty(), "never seen with {engine}: {missing:?}");
        total += counts;
    }
    let missing: Vec<&str> = total.missing().into_iter().filter(|name| is_required(name)).collect();
    assert!(missing.is_empty(), "never seen: {missing:?}");
}

/// Asserts that a seed replays exactly, and that tracing does not change the run.
#[cfg(test)]
pub(crate) fn assert_repeats<S: Simulation>() {
    let run =
        |engine, seed, readable| run_seed::<S>(engine, seed, readable).unwrap_or_else(|failure| panic!("{failure}"));
    for (engine, seed) in ENGINES.into_iter().zip([3, 77]) {
        let run = |readable| run(engine, seed, readable);
        let (first, again, untraced) = (run(true), run(true), run(false));
        assert!(first == again && first.trace.len() > 50, "seed {seed}: the same readable trace twice");
        assert_eq!((first.trace_hash, first.counts), (untraced.trace_hash, untraced.counts), "seed {seed}");
    }
    assert_ne!(run(Engine::Raft, 3, false).trace_hash, run(Engine::Raft, 4, false).trace_hash);
}
