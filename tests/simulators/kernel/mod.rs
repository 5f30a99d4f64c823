//! The discrete-event kernel of both simulators: time, the event queue, the generator, faulty links and the trace. A
//! seed replays a run exactly.

mod counts;
mod network;
mod rng;
mod run;
mod slow_spell;
mod trace;

use std::collections::BTreeMap;
use std::fmt::Arguments;

use raftbank_consensus::NodeId;

pub use self::counts::Counts;
pub(crate) use self::counts::counts;
pub use self::network::{Cut, LinkQuality, Links};
pub use self::rng::Rng;
pub use self::run::{ENGINES, Failure, Run, Simulation, Summary, run_seed, run_seeds};
pub use self::slow_spell::{SlowSpell, Slowness};
pub use self::trace::Trace;

/// The clock, event queue and network of a run.
#[derive(Debug)]
pub struct Kernel<E> {
    /// The source of all randomness.
    pub rng: Rng,
    /// Microseconds since the beginning.
    pub now_us: u64,
    /// Which links are cut.
    pub links: Links,
    /// The loss and delay on open links.
    pub link_quality: LinkQuality,
    /// The record of the run.
    pub trace: Trace,
    /// The number of events so far.
    pub events: u64,
    sequence: u64,
    /// Ordered by time, then by insertion.
    queue: BTreeMap<(u64, u64), E>,
}

impl<E> Kernel<E> {
    /// An empty queue at time 0, and a fault-free network of `members` nodes.
    pub fn new(rng: Rng, members: usize, readable: bool) -> Self {
        Self {
            rng,
            now_us: 0,
            links: Links::new(members),
            link_quality: LinkQuality::reliable(),
            trace: Trace::new(readable),
            events: 0,
            sequence: 0,
            queue: BTreeMap::new(),
        }
    }

    /// Schedules an event.
    pub fn later(&mut self, delay_us: u64, event: E) {
        self.sequence += 1;
        self.queue.insert((self.now_us + delay_us, self.sequence), event);
    }

    /// Advances to the next event and returns it. If none is due by `end_us`, advances to `end_us`.
    pub fn next(&mut self, end_us: u64) -> Option<E> {
        match self.queue.first_entry().filter(|entry| entry.key().0 <= end_us) {
            Some(entry) => {
                let ((now_us, _), event) = entry.remove_entry();
                self.now_us = now_us;
                self.events += 1;
                Some(event)
            }
            None => {
                self.now_us = end_us;
                None
            }
        }
    }

    /// Adds a line to the trace.
    pub fn line(&mut self, text: Arguments<'_>) {
        self.trace.line(self.now_us, text);
    }

    /// The delay of each copy of a message; empty if it is lost.
    pub fn copies(&mut self, from: NodeId, to: NodeId) -> Vec<u64> {
        if self.links.open(from, to) { self.link_quality.copies(&mut self.rng) } else { Vec::new() }
    }

    /// Draws a fault by its weight, with its duration, its target and the time until the next. Half of the faults
    /// target the leader.
    pub fn schedule_fault(
        &mut self,
        weights: &[u64],
        every_us: u64,
        lasts_us: u64,
        leader: Option<NodeId>,
    ) -> ScheduledFault {
        let fault = self.rng.weighted(weights);
        let next_us = self.rng.range(1, 2 * every_us);
        let lasts_us = self.rng.range(1, lasts_us);
        let node = match leader {
            Some(leader) if self.rng.chance(500) => leader,
            _ => self.rng.pick(&self.links.members()),
        };
        ScheduledFault { fault, next_us, lasts_us, node }
    }

    /// Cuts links around a node.
    pub fn cut(&mut self, cut: Cut, node: NodeId) {
        match cut {
            Cut::Isolate => self.links.split(|id| u64::from(id == node)),
            Cut::Split => {
                let sides = self.rng.any();
                self.links.split(|id| sides >> id.0 & 1);
            }
            Cut::OneWay => {
                let members = self.links.members();
                let other = self.rng.pick(&members);
                let all = self.rng.chance(500);
                let hears = self.rng.chance(500);
                for peer in members.into_iter().filter(|peer| all || *peer == other) {
                    let (from, to) = if hears { (node, peer) } else { (peer, node) };
                    self.links.set(from, to, false);
                }
            }
            Cut::Hub => self.links.only(|a, b| a == node || b == node),
        }
    }
}

/// A drawn fault.
#[derive(Clone, Copy, Debug)]
pub struct ScheduledFault {
    /// Its index among the weights.
    pub fault: usize,
    /// The time until the next fault.
    pub next_us: u64,
    /// Its duration.
    pub lasts_us: u64,
    /// Its target.
    pub node: NodeId,
}
