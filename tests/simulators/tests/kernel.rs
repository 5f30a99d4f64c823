//! A run of many seeds reports every failure.

use raftbank_ledger::Engine;
use raftbank_tests::rules::Violation;
use raftbank_tests::simulators::cluster::Counts;
use raftbank_tests::simulators::kernel::{Kernel, Rng, Simulation, run_seeds};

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
    let failures: Vec<_> = summary.failures.iter().map(|failure| (failure.seed, &*failure.violation.0)).collect();
    assert_eq!(failures, [(1, "panicked: at the start"), (3, "panicked: in the run"), (5, "violated")]);
    assert_eq!(summary.counts.events, 5);
    assert_eq!(progress, (1..=8).collect::<Vec<_>>());
}
