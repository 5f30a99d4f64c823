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
    let begun = catch_panic(|| S::begin(engine, seed, &mut setup, readable));
    let mut world = begun.map_err(|violation| fail(violation, Vec::new()))?;
    let result = catch_panic(|| world.run_scenario(&mut setup));
    let trace = &world.kernel().trace;
    let (trace_hash, trace) = (trace.hash(), trace.lines().to_vec());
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

#[cfg(test)]
pub(crate) const ENGINES: [Engine; 2] = [Engine::Raft, Engine::Paxos];
/// In a mutation run the engines take turns of this many seeds, because a mutant may show with only one.
#[cfg(test)]
const SEEDS_PER_TURN: u64 = 20;

/// Asserts that the first `count` seeds pass and, with each engine, cover every event but the `rare` ones. That is the
/// long form. By default a twentieth of the seeds run, and more until both engines together cover the required events.
/// That search begins with `likely_seeds`, and prints each seed that it tries.
#[cfg(test)]
pub(crate) fn assert_seeds_hold<S: Simulation>(
    count: u64,
    rare: &[&str],
    is_required: impl Fn(&str) -> bool,
    likely_seeds: &[u64],
) {
    let run = |engine, first, count| {
        let summary = run_seeds::<S>(engine, first, count, |_| {});
        let failures = Vec::from_iter(summary.failures.iter().map(Failure::to_string));
        assert!(failures.is_empty(), "{}", failures.join("\n"));
        summary.counts
    };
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
        let counts = run(engine, 0, if crate::long() { count } else { count / 20 });
        counts.all().iter().for_each(|(name, count)| println!("{count:>10} {name} ({engine})"));
        let missing: Vec<&str> = counts.missing().into_iter().filter(|name| !rare.contains(name)).collect();
        assert!(!crate::long() || missing.is_empty(), "never seen with {engine}: {missing:?}");
        total += counts;
    }
    let missing = |total: &S::Counts| Vec::from_iter(total.missing().into_iter().filter(|name| is_required(name)));
    // Any new message shifts every schedule, and with it the first seed that reaches a rare event.
    for seed in likely_seeds.iter().copied().chain(count / 20..count) {
        if let Some(event) = missing(&total).first() {
            println!("trying seed {seed} for {event}, one of {} missing events", missing(&total).len());
            ENGINES.into_iter().for_each(|engine| total += run(engine, seed, 1));
        }
    }
    let missing = missing(&total);
    assert!(missing.is_empty(), "never seen: {missing:?}");
}

/// Asserts that a seed replays exactly, and that tracing does not change the run.
#[cfg(test)]
pub(crate) fn assert_repeats<S: Simulation>() {
    let run =
        |engine, seed, readable| run_seed::<S>(engine, seed, readable).unwrap_or_else(|failure| panic!("{failure}"));
    let mut hashes = Vec::new();
    for (engine, seed) in ENGINES.into_iter().zip([3, 77]) {
        let first = run(engine, seed, true);
        let untraced = run(engine, seed, false);
        assert!(first.trace.len() > 50, "seed {seed}");
        assert!(!crate::long() || first == run(engine, seed, true), "seed {seed}: the same readable trace twice");
        assert_eq!((first.trace_hash, first.counts), (untraced.trace_hash, untraced.counts), "seed {seed}");
        hashes.push(first.trace_hash);
    }
    assert_ne!(hashes[0], run(Engine::Raft, 4, false).trace_hash);
}

#[cfg(test)]
mod tests {
    use super::{Engine, Kernel, Rng, Simulation, Violation, run_seeds};
    use crate::sim::Counts;

    /// Fails in a different way for each of the seeds 1, 3 and 5.
    struct Faulty {
        seed: u64,
        kernel: Kernel<()>,
    }

    impl Simulation for Faulty {
        type Event = ();
        type Counts = Counts;
        const NAME: &'static str = "faulty";
        const SETUP: u64 = 0;

        fn begin(_: Engine, seed: u64, _: &mut Rng, readable: bool) -> Result<Self, Violation> {
            assert!(seed != 1, "at the start");
            Ok(Self { seed, kernel: Kernel::new(Rng::new(seed), 1, readable) })
        }

        fn run_scenario(&mut self, _: &mut Rng) -> Result<(), Violation> {
            assert!(self.seed != 3, "in the run");
            if self.seed == 5 { Err(Violation("violated".to_owned())) } else { Ok(()) }
        }

        fn handle(&mut self, (): ()) -> Result<(), Violation> {
            Ok(())
        }

        fn counts(&self) -> Counts {
            Counts { events: 1, ..Counts::default() }
        }

        fn kernel(&mut self) -> &mut Kernel<()> {
            &mut self.kernel
        }
    }

    #[test]
    fn run_continues_after_violations_and_panics_and_lists_them_all() {
        let mut progress = Vec::new();
        let summary = run_seeds::<Faulty>(Engine::Raft, 0, 8, |summary| progress.push(summary.seeds));
        let failures = Vec::from_iter(summary.failures.iter().map(|failure| (failure.seed, &*failure.violation.0)));
        assert_eq!(failures, [(1, "panicked: at the start"), (3, "panicked: in the run"), (5, "violated")]);
        assert_eq!(summary.counts.events, 5);
        assert_eq!(progress, Vec::from_iter(1..=8));
    }
}
