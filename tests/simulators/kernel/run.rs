//! Runs a simulation for one seed, or for many in parallel.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use raftbank_ledger::Engine;

use super::{Counts, Kernel, Rng};
use crate::rules::Violation;

/// Both consensus engines.
pub const ENGINES: [Engine; 2] = [Engine::Raft, Engine::Paxos];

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
    let begun = catch_panic(|| S::begin(engine, seed, &mut setup, readable));
    let mut world = begun.map_err(|violation| fail(violation, Vec::new()))?;
    let result = catch_panic(|| world.run_scenario(&mut setup));
    let trace = &world.kernel().trace;
    let trace_hash = trace.hash();
    let trace = trace.lines().to_vec();
    match result {
        Ok(()) => Ok(Run { trace_hash, counts: world.counts(), trace }),
        Err(violation) => Err(fail(violation, trace)),
    }
}

fn catch_panic<T>(work: impl FnOnce() -> Result<T, Violation>) -> Result<T, Violation> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("?");
        Err(Violation(format!("panicked: {text}")))
    })
}

/// The results of many seeds.
#[derive(Debug, Default)]
pub struct Summary<C> {
    /// How many seeds have run.
    pub seeds: u64,
    /// The sum of the counters of those that passed.
    pub counts: C,
    /// The others. They are in the order of their seeds once all have run.
    pub failures: Vec<Failure>,
}

/// Runs `count` seeds from `first` on all cores, whether or not some fail. Calls `progress` after each.
pub fn run_seeds<S: Simulation>(
    engine: Engine,
    first: u64,
    count: u64,
    progress: impl FnMut(&Summary<S::Counts>) + Send,
) -> Summary<S::Counts> {
    let next = AtomicU64::new(0);
    let shared = Mutex::new((Summary::<S::Counts>::default(), progress));
    let work = || {
        loop {
            let offset = next.fetch_add(1, Ordering::Relaxed);
            if offset >= count {
                return;
            }
            let result = run_seed::<S>(engine, first.wrapping_add(offset), false);
            let (summary, progress) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner);
            summary.seeds += 1;
            match result {
                Ok(run) => summary.counts += run.counts,
                Err(failure) => summary.failures.push(failure),
            }
            progress(summary);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let (mut summary, _) = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    summary.failures.sort_by_key(|failure| failure.seed);
    summary
}
