//! One seed, from its first fault to its judgement; and many seeds.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use raftbank_ledger::Engine;

use super::{Counts, Dice, Kernel};
use crate::rules::Violation;

/// A world that a seed decides.
pub trait Simulation: Sized {
    /// What can happen in it.
    type Event;
    /// What is counted.
    type Counts: Counts;
    /// How the command line names it.
    const NAME: &'static str;
    /// Makes the choices of the setup others than those of the run.
    const SETUP: u64;

    /// A world that was just started, on a calm network.
    ///
    /// # Errors
    /// A rule that its first steps break.
    fn begin(engine: Engine, seed: u64, setup: &mut Dice, readable: bool) -> Result<Self, Violation>;

    /// Faults, then healing, then what must hold.
    ///
    /// # Errors
    /// The first rule that is broken.
    fn story(&mut self, setup: &mut Dice) -> Result<(), Violation>;

    /// Something happens.
    ///
    /// # Errors
    /// The rule that it breaks.
    fn happen(&mut self, event: Self::Event) -> Result<(), Violation>;

    /// What happened so far.
    fn counts(&self) -> Self::Counts;

    /// Its time.
    fn kernel(&mut self) -> &mut Kernel<Self::Event>;

    /// Lets something happen after a while.
    fn later(&mut self, delay_us: u64, event: Self::Event) {
        self.kernel().later(delay_us, event);
    }

    /// Lets that much time pass.
    ///
    /// # Errors
    /// The first rule that is broken.
    fn run_for(&mut self, duration_us: u64) -> Result<(), Violation> {
        let end_us = self.kernel().now_us + duration_us;
        while let Some(event) = self.kernel().next(end_us) {
            self.happen(event)?;
        }
        Ok(())
    }
}

/// A run in which every rule held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run<C> {
    /// Of every event: equal for equal runs.
    pub trace_hash: u64,
    /// What happened how often.
    pub counts: C,
    /// The story, if it was asked for.
    pub trace: Vec<String>,
}

/// A run in which one did not.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "seed {seed}: {violation}\nreplay: cargo run --release -p raftbank-tests -- {name} --engine {engine} --seeds 1 \
     --first {seed} --trace"
)]
pub struct Failure {
    /// The simulation.
    pub name: &'static str,
    /// What the members agreed by.
    pub engine: Engine,
    /// Replays it.
    pub seed: u64,
    /// What was broken.
    pub violation: Violation,
    /// The end of the story, if it was asked for.
    pub trace: Vec<String>,
}

/// Runs one seed; `readable` keeps the story.
///
/// # Errors
/// The first rule that was broken, a failed assertion of the shipping code among them.
pub fn run_seed<S: Simulation>(engine: Engine, seed: u64, readable: bool) -> Result<Run<S::Counts>, Failure> {
    let fail = |violation, trace| Failure { name: S::NAME, engine, seed, violation, trace };
    let mut setup = Dice::new(seed ^ S::SETUP);
    let mut world = S::begin(engine, seed, &mut setup, readable).map_err(|violation| fail(violation, Vec::new()))?;
    let ended = catch_unwind(AssertUnwindSafe(|| world.story(&mut setup))).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("?");
        Err(Violation(format!("panicked: {text}")))
    });
    let trace = &world.kernel().trace;
    let (trace_hash, trace) = (trace.hash(), trace.lines().to_vec());
    match ended {
        Ok(()) => Ok(Run { trace_hash, counts: world.counts(), trace }),
        Err(violation) => Err(fail(violation, trace)),
    }
}

/// Runs seeds `first` to `first + count - 1` on all processors, and adds up what happened.
///
/// # Errors
/// The first seed that fails.
pub fn run_seeds<S: Simulation>(engine: Engine, first: u64, count: u64) -> Result<S::Counts, Failure> {
    let (next, end) = (AtomicU64::new(first), first.saturating_add(count));
    let sum = Mutex::new(Ok::<_, Failure>(S::Counts::default()));
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= end {
                return;
            }
            let ended = run_seed::<S>(engine, seed, false);
            let mut sum = sum.lock().unwrap_or_else(PoisonError::into_inner);
            match (ended, &mut *sum) {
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
#[cfg(test)]
const HUNTED_IN_TURN: usize = 1_000;

/// Every rule holds in the first `count` seeds, and they cover every fault but the `rare` ones. That is the long form;
/// by default a sixth of the seeds run, too few to cover every fault.
#[cfg(test)]
pub(crate) fn assert_seeds_hold<S: Simulation>(count: u64, rare: &[&str]) {
    // The search for a mutant sets the number of seeds, and only a broken rule counts as catching it.
    let hunted = std::env::var("SEEDS").ok().map(|seeds| seeds.parse().expect("SEEDS is a number"));
    let end = hunted.unwrap_or(if crate::long() { count } else { count / 6 });
    let checks_coverage = hunted.is_none() && crate::long();
    // In turns: a bug may show with one engine only.
    for (first, engine) in (0..end).step_by(HUNTED_IN_TURN).flat_map(|first| ENGINES.map(|engine| (first, engine))) {
        let some = (end - first).min(HUNTED_IN_TURN as u64);
        let counts = run_seeds::<S>(engine, first, some).unwrap_or_else(|failure| panic!("{failure}"));
        counts.all().iter().for_each(|(name, count)| println!("{count:>10} {name} ({engine})"));
        let missing: Vec<&str> = counts.missing().into_iter().filter(|name| !rare.contains(name)).collect();
        assert!(!checks_coverage || missing.is_empty(), "never seen with {engine}: {missing:?}");
    }
}

/// The same seed is the same run, byte for byte, and reading along changes nothing.
#[cfg(test)]
pub(crate) fn assert_repeats<S: Simulation>() {
    let run =
        |engine, seed, readable| run_seed::<S>(engine, seed, readable).unwrap_or_else(|failure| panic!("{failure}"));
    for (engine, seed) in ENGINES.into_iter().zip([3, 77]) {
        let run = |readable| run(engine, seed, readable);
        let (first, again, unread) = (run(true), run(true), run(false));
        assert!(first == again && first.trace.len() > 50, "seed {seed}: a readable story, twice the same");
        assert_eq!((first.trace_hash, first.counts), (unread.trace_hash, unread.counts), "seed {seed}");
    }
    assert_ne!(run(Engine::Raft, 3, false).trace_hash, run(Engine::Raft, 4, false).trace_hash);
}
