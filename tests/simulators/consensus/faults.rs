//! Fault injection. Each seed draws its own weights, because a fixed mix finds less: a bug may need ten crashes in a
//! row, or none at all. Half of the faults target the leader.

use raftbank_consensus::{Input, NodeId};

use super::world::{Event, World};
use crate::rules::Violation;
use crate::simulators::kernel::{Cut, LinkQuality, Rng, ScheduledFault, Simulation};

/// The faults of one seed.
#[derive(Debug)]
pub struct Faults {
    weights: Vec<u64>,
    /// The mean interval between faults.
    every_us: u64,
    /// The longest outage, pause or cut.
    lasts_us: u64,
    /// Per mille of a leader's writes for which a follower computes another result.
    disputes_per_mille: u64,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Crash,
    CrashAll,
    CrashSome,
    Pause,
    Isolate,
    Split,
    OneWay,
    Hub,
    Heal,
    LinkReset,
    SlowDisk,
    LoseDisk,
    Ineligible,
    Transfer,
}

const FAULTS: [Fault; 14] = [
    Fault::Crash,
    Fault::CrashAll,
    Fault::CrashSome,
    Fault::Pause,
    Fault::Isolate,
    Fault::Split,
    Fault::OneWay,
    Fault::Hub,
    Fault::Heal,
    Fault::LinkReset,
    Fault::SlowDisk,
    Fault::LoseDisk,
    Fault::Ineligible,
    Fault::Transfer,
];

impl Faults {
    /// Draws weights and frequencies.
    pub fn draw(rng: &mut Rng) -> Self {
        let mut weights: Vec<u64> = FAULTS.iter().map(|_| rng.pick(&[0, 0, 1, 3, 10])).collect();
        weights[8] = weights[8].max(1); // without healing, most seeds would stay partitioned
        Self {
            weights,
            every_us: rng.pick(&[20_000, 60_000, 150_000, 400_000]),
            lasts_us: rng.pick(&[30_000, 300_000, 1_000_000]),
            disputes_per_mille: rng.pick(&[0, 0, 0, 2, 20]),
        }
    }
}

impl World {
    /// Starts injecting faults.
    pub fn begin_faults(&mut self) {
        self.kernel.link_quality = LinkQuality::draw(&mut self.kernel.rng);
        let faults = Faults::draw(&mut self.kernel.rng);
        let link_quality = &self.kernel.link_quality;
        let description = format!("{faults:?} {link_quality:?}");
        self.kernel.line(format_args!("{description}"));
        self.later(faults.every_us, Event::Fault);
        self.faults = Some(faults);
    }

    /// Ends all faults: heals links, restores disk speed and restarts every node.
    pub fn heal_all(&mut self) -> Result<(), Violation> {
        self.kernel.line(format_args!("everything heals"));
        self.faults = None;
        self.kernel.link_quality = LinkQuality::reliable();
        self.kernel.links.heal();
        for node in self.ids() {
            self.resume(node);
            let server = self.server_mut(node);
            server.sync_us = server.healthy_sync_us;
            if server.disputed {
                self.crash(node, 1); // a restart breaks an even split of disputes
            } else if self.server(node).is_up() {
                self.step(node, Input::Eligible(true))?;
            } else if !self.server(node).lost {
                self.later(1, Event::Start(node));
            }
        }
        Ok(())
    }

    pub(super) fn fault(&mut self) -> Result<(), Violation> {
        let Some(Faults { weights, every_us, lasts_us, .. }) = &self.faults else { return Ok(()) };
        let leader = self.leader();
        let ScheduledFault { fault, next_us, lasts_us, node } =
            self.kernel.schedule_fault(weights, *every_us, *lasts_us, leader);
        let fault = FAULTS[fault];
        let ids = self.ids();
        self.later(next_us, Event::Fault);
        self.kernel.line(format_args!("FAULT {fault:?} {node:?}"));
        match fault {
            Fault::Crash => self.crash(node, lasts_us),
            Fault::CrashAll => {
                for node in &ids {
                    self.crash(*node, lasts_us);
                }
            }
            Fault::CrashSome => {
                for node in ids {
                    if self.kernel.rng.chance(500) {
                        self.crash(node, lasts_us);
                    }
                }
            }
            Fault::Pause => self.pause(node, lasts_us),
            Fault::Isolate => self.kernel.cut(Cut::Isolate, node),
            Fault::Split => self.kernel.cut(Cut::Split, node),
            Fault::OneWay => self.kernel.cut(Cut::OneWay, node),
            Fault::Hub => self.kernel.cut(Cut::Hub, node),
            Fault::Heal => self.kernel.links.heal(),
            Fault::LinkReset => {
                let peer = self.kernel.rng.pick(&ids);
                self.later(0, Event::LinkReset { node, peer });
                self.later(1, Event::LinkReset { node: peer, peer: node });
            }
            Fault::SlowDisk => {
                let server = self.server_mut(node);
                let healthy = server.sync_us == server.healthy_sync_us;
                server.sync_us = if healthy { (20_000, 400_000) } else { server.healthy_sync_us };
            }
            Fault::LoseDisk => self.lose_disk(node),
            Fault::Ineligible => {
                if self.server(node).is_running() {
                    let epoch = self.server(node).epoch;
                    self.later(lasts_us, Event::Eligible { node, epoch });
                    self.step(node, Input::Eligible(false))?;
                }
            }
            Fault::Transfer => {
                if self.server(node).is_running() {
                    // Any target, including the leader itself, a learner or a stopped node.
                    let target = self.kernel.rng.chance(500).then(|| self.kernel.rng.pick(&ids));
                    self.step(node, Input::TransferLeadership(target))?;
                }
            }
        }
        Ok(())
    }

    /// Draws whether a follower computes another result than its leader.
    pub(super) fn disputes(&mut self) -> bool {
        let per_mille = self.faults.as_ref().map_or(0, |faults| faults.disputes_per_mille);
        per_mille > 0 && self.kernel.rng.chance(per_mille)
    }

    pub(super) fn crash(&mut self, node: NodeId, down_us: u64) {
        if self.server(node).is_up() {
            self.power_cut(node);
            self.later(down_us, Event::Start(node));
        }
    }

    pub(super) fn power_cut(&mut self, node: NodeId) {
        let unsynced = self.server(node).disk.unsynced() as u64;
        let survive = if self.kernel.rng.chance(300) { self.kernel.rng.range(0, unsynced) } else { 0 };
        let lost = self.server_mut(node).crash(survive as usize);
        self.counts.crashes += 1;
        self.counts.crashes_that_lost_unsynced += u64::from(lost);
        self.kernel.line(format_args!("{node:?} crashes, {survive} of {unsynced} unsynced writes survive"));
        let records: Vec<_> = self.server(node).disk.durable.records.iter().map(|r| (r.index, r.term)).collect();
        for (index, term) in records {
            self.checker.durable(node, index, term);
        }
    }

    fn pause(&mut self, node: NodeId, stopped_us: u64) {
        let server = self.server_mut(node);
        if server.is_running() {
            server.paused = Some(Vec::new());
            let epoch = server.epoch;
            self.later(stopped_us, Event::Resume { node, epoch });
        }
    }

    /// Permanent for that member. Only one at a time, and only if the others form a quorum, or no replacement could be
    /// added.
    fn lose_disk(&mut self, node: NodeId) {
        let voters = &self.members().voters;
        let has_lost = voters.iter().any(|voter| self.server(*voter).lost);
        if !voters.contains(&node) || voters.len() < 3 || has_lost || self.checker.is_changing() {
            return;
        }
        self.crash(node, 0);
        self.server_mut(node).lost = true;
        self.counts.disks_lost += 1;
        self.kernel.line(format_args!("{node:?} loses its disk"));
    }
}
