//! One run, from the first fault to convergence.

use raftbank_consensus::Index;
use raftbank_ledger::Engine;

use super::counts::Counts;
use super::world::{Event, World};
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{Kernel, Rng, Simulation, SlowSpell, Slowness};

/// The bound on recovery once all faults have healed. An election takes at most 0.3 s; the rest covers split votes and
/// messages that were delayed earlier.
const RECOVERY_US_MAX: u64 = 10_000_000;

impl Simulation for World {
    type Event = Event;
    type Counts = Counts;
    const NAME: &'static str = "sim --consensus";
    const SETUP: u64 = 0x7365_7475_7000_0000;

    fn begin(engine: Engine, seed: u64, setup: &mut Rng, readable: bool) -> Result<Self, Violation> {
        Self::new(engine, seed, setup.pick(&[1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7]), readable)
    }

    fn run_scenario(&mut self, setup: &mut Rng) -> Result<(), Violation> {
        self.add_clients(setup.range(1, 4) as usize, setup.pick(&[5_000, 20_000, 60_000]));
        if setup.chance(700) {
            self.add_operator();
        }
        if setup.chance(500) {
            self.run_for(600_000)?; // some clusters are healthy before the first fault
        }
        self.begin_faults();
        self.run_for(setup.range(1_000_000, 8_000_000))?;
        self.heal_all()?;
        recover(self)?;
        if self.keeps_up_when_slow() && setup.chance(750) {
            slow_down(self)?;
        }
        Ok(())
    }

    fn handle(&mut self, event: Event) -> Result<(), Violation> {
        self.dispatch(event)
    }

    fn counts(&self) -> Counts {
        Counts { events: self.kernel.events, ..self.counts }
    }

    fn kernel(&mut self) -> &mut Kernel<Event> {
        &mut self.kernel
    }
}

/// Runs a slow spell, unless a voter has lost its disk and was not replaced.
fn slow_down(world: &mut World) -> Result<(), Violation> {
    world.is_operator_away = true;
    // The operator's last change must have reached every member.
    recover(world)?;
    if world.voter_ids().into_iter().any(|voter| world.server(voter).lost) {
        return Ok(());
    }
    let slowness = Slowness::draw(&mut world.kernel.rng);
    world.counts.slow_failovers += u64::from(world.slow_spell(slowness)?.is_some());
    recover(world)
}

/// The liveness check: the cluster must serve again, and every node must catch up.
fn recover(world: &mut World) -> Result<(), Violation> {
    let began = world.kernel.now_us;
    let writes = world.counts.writes;
    let reads = world.counts.reads;
    // The commit index when a write and a read had been served since the healing. Every node must reach it.
    let mut target: Option<Index> = None;
    loop {
        world.run_for(20_000)?;
        let counts = world.counts;
        if target.is_none() && counts.writes > writes && counts.reads > reads {
            target = Some(world.committed());
        }
        let members = world.members();
        let present = members.voters.iter().chain(&members.learners).filter(|id| !world.server(**id).lost);
        let applied = present.map(|node| world.applied(*node)).min().unwrap_or(0);
        if target.is_some_and(|target| applied >= target) {
            world.counts.recovery_ms_max = (world.kernel.now_us - began) / 1_000;
            return Ok(());
        }
        if world.kernel.now_us - began > RECOVERY_US_MAX {
            violated!(
                "no recovery: leader {:?}, {} writes and {} reads since all faults ended, the slowest node applied \
                 {applied} of {}",
                world.leader(),
                counts.writes - writes,
                counts.reads - reads,
                world.committed()
            );
        }
    }
}
