//! Fault injection. Each seed draws its own weights, because a fixed mix finds less: a bug may need ten power cuts in a
//! row, or none at all. Half of the faults target the leader.

use std::rc::Rc;

use raftbank_consensus::NodeId;
use raftbank_ledger::BALANCE_MAX;

use super::event::Event;
use super::machine::Machine;
use super::requests;
use super::world::World;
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
    /// Corrupted or misrouted messages, per mille.
    damage_per_mille: u64,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    PowerCut,
    PowerCutAll,
    PowerCutSome,
    Kill,
    Terminate,
    Pause,
    Isolate,
    Split,
    OneWay,
    Hub,
    Heal,
    Session,
    Relay,
    SlowDisk,
    SyncError,
    ClockStep,
    LoseDisk,
    Backup,
    RollBack,
    Flip,
    Upgrade,
    Downgrade,
    Finalize,
}

const FAULTS: [Fault; 23] = [
    Fault::PowerCut,
    Fault::PowerCutAll,
    Fault::PowerCutSome,
    Fault::Kill,
    Fault::Terminate,
    Fault::Pause,
    Fault::Isolate,
    Fault::Split,
    Fault::OneWay,
    Fault::Hub,
    Fault::Heal,
    Fault::Session,
    Fault::Relay,
    Fault::SlowDisk,
    Fault::SyncError,
    Fault::ClockStep,
    Fault::LoseDisk,
    Fault::Backup,
    Fault::RollBack,
    Fault::Flip,
    Fault::Upgrade,
    Fault::Downgrade,
    Fault::Finalize,
];

impl Faults {
    /// Draws weights and frequencies.
    pub fn draw(rng: &mut Rng) -> Self {
        let mut weights: Vec<u64> = FAULTS.iter().map(|_| rng.pick(&[0, 0, 0, 1, 3, 10])).collect();
        weights[10] = weights[10].max(1); // without healing, most seeds would stay partitioned
        Self {
            weights,
            every_us: rng.pick(&[20_000, 60_000, 150_000, 400_000]),
            lasts_us: rng.pick(&[30_000, 300_000, 1_000_000]),
            damage_per_mille: rng.pick(&[0, 0, 10]),
        }
    }
}

/// Draws a wall clock's offset in milliseconds: none, small, or up to years.
pub(super) fn any_clock(rng: &mut Rng) -> i64 {
    const DAY_MS: i64 = 86_400_000;
    let off = rng.pick(&[0, 0, 500, 3_000, 8_000, 12_000, 25_000, 60_000, 3_600_000, 30 * DAY_MS, 5 * 365 * DAY_MS]);
    if rng.chance(500) { off } else { -off }
}

impl World {
    /// Starts injecting faults.
    pub fn begin_faults(&mut self) {
        self.kernel.link_quality = LinkQuality::draw(&mut self.kernel.rng);
        let mut faults = Faults::draw(&mut self.kernel.rng);
        let is_calm = self.directed.is_some_and(|directed| directed.is_calm);
        if is_calm {
            faults.every_us = 1_500_000;
            faults.damage_per_mille = 0;
            self.kernel.link_quality = LinkQuality::reliable();
        }
        if let Some(directed) = self.directed {
            self.kernel.link_quality = directed.slow(self.kernel.link_quality.clone());
            self.later(0, Event::Burst);
        }
        let link_quality = &self.kernel.link_quality;
        let description = format!("{faults:?} {link_quality:?}");
        self.kernel.line(format_args!("{description}"));
        self.later(faults.every_us, Event::Fault);
        self.faults = Some(faults);
        if self.relay_lists.is_some() {
            self.later(0, Event::SetRelays);
        }
        if !is_calm {
            self.begin_lies();
        }
    }

    /// The delivery of a message, which now and then has a flipped bit, or the wrong sender or recipient.
    pub(super) fn delivery(&mut self, mut from: NodeId, mut to: NodeId, payload: &Rc<Vec<u8>>) -> Event {
        let mut payload = Rc::clone(payload);
        let damage_per_mille = self.faults.as_ref().map_or(0, |faults| faults.damage_per_mille);
        if damage_per_mille > 0 && self.kernel.rng.chance(damage_per_mille) {
            self.counts.messages_damaged += 1;
            let ids = self.ids();
            match self.kernel.rng.below(10) {
                0 => from = self.kernel.rng.pick(&ids),
                1 => to = self.kernel.rng.pick(&ids),
                _ => {
                    let bit = self.kernel.rng.below(payload.len() as u64 * 8) as usize;
                    Rc::make_mut(&mut payload)[bit / 8] ^= 1 << (bit % 8);
                }
            }
        }
        Event::Frame { to, from, payload }
    }

    /// Ends all faults: heals links, restores disks and restarts every node. Clocks may stay wrong, and the cluster
    /// must serve anyway.
    pub fn heal_all(&mut self) {
        self.kernel.line(format_args!("everything heals"));
        self.faults = None;
        self.liar = None;
        self.kernel.link_quality = LinkQuality::reliable();
        self.heal_links();
        self.relays.fill(true);
        self.settle_binaries();
        let now_us = self.kernel.now_us;
        let right = self.kernel.rng.chance(500);
        for node in self.ids() {
            self.resume(node);
            let machine = self.machine_mut(node);
            machine.sync_us = machine.healthy_sync_us;
            if right {
                machine.set_clock(now_us, 0);
            }
            machine.disk.cancel_sync_failure();
            if machine.process.as_ref().is_some_and(|process| process.flipped) {
                // An even split over the state would wait for an operator. Its disk is intact, so restart it.
                self.power_cut(node);
            }
            if self.machine(node).process.is_none() {
                self.later(1, Event::Start(node));
            }
        }
    }

    pub(super) fn fault(&mut self) -> Result<(), Violation> {
        let Some(Faults { weights, every_us, lasts_us, .. }) = &self.faults else { return Ok(()) };
        let leader = self.leader();
        let ScheduledFault { fault, next_us, lasts_us, node } =
            self.kernel.schedule_fault(weights, *every_us, *lasts_us, leader);
        let fault = FAULTS[fault];
        let ids = self.ids();
        self.later(next_us, Event::Fault);
        let now_us = self.kernel.now_us;
        self.kernel.line(format_args!("FAULT {fault:?} {node:?}"));
        self.kernel.trace.mix(&[fault as u64, u64::from(node.0)]);
        match fault {
            Fault::PowerCut => self.power_cut_for(node, lasts_us),
            Fault::PowerCutAll => {
                for node in &ids {
                    self.power_cut_for(*node, lasts_us);
                }
            }
            Fault::PowerCutSome => {
                for node in ids {
                    if self.kernel.rng.chance(500) {
                        self.power_cut_for(node, lasts_us);
                    }
                }
            }
            Fault::Kill => self.kill_for(node, lasts_us),
            Fault::Terminate => {
                let epoch = self.machine(node).epoch;
                self.later(0, Event::Terminate { node, epoch });
            }
            Fault::Pause => self.pause(node, lasts_us),
            Fault::Isolate => self.cut(Cut::Isolate, node),
            Fault::Split => self.cut(Cut::Split, node),
            Fault::OneWay => self.cut(Cut::OneWay, node),
            Fault::Hub => self.cut(Cut::Hub, node),
            Fault::Heal => self.heal_links(),
            Fault::Session => {
                let relay = self.kernel.rng.below(self.relays.len() as u64) as usize;
                self.lose_session(node, relay, lasts_us);
            }
            Fault::Relay => {
                let relay = self.kernel.rng.below(self.relays.len() as u64) as usize;
                if std::mem::replace(&mut self.relays[relay], false) {
                    self.counts.relays_lost += 1;
                    for node in &ids {
                        self.lose_session(*node, relay, lasts_us);
                    }
                    self.later(lasts_us, Event::RelayUp(relay));
                }
            }
            Fault::SlowDisk => {
                let machine = self.machine_mut(node);
                let healthy = machine.sync_us == machine.healthy_sync_us;
                machine.sync_us = if healthy { (20_000, 400_000) } else { machine.healthy_sync_us };
                self.counts.slow_disks += u64::from(healthy);
            }
            Fault::SyncError => {
                if self.machine(node).process.is_some() {
                    self.machine(node).disk.fail_next_sync();
                }
            }
            Fault::ClockStep => {
                self.counts.clock_steps += 1;
                let clock_ms = any_clock(&mut self.kernel.rng);
                let all = self.kernel.rng.chance(150);
                for node in ids.into_iter().filter(|id| all || *id == node) {
                    self.machine_mut(node).set_clock(now_us, clock_ms);
                }
            }
            Fault::LoseDisk => {
                if self.can_lose_one() {
                    self.power_cut(node);
                    self.counts.disks_lost += 1;
                    self.machine_mut(node).gone = true;
                }
            }
            Fault::Backup => {
                let machine = self.machine_mut(node);
                machine.backup = Some(machine.disk.image());
            }
            Fault::RollBack => self.roll_back(node, lasts_us),
            Fault::Flip => self.flip(node),
            Fault::Upgrade => self.upgrade_one(lasts_us),
            Fault::Downgrade => self.downgrade(node, lasts_us),
            Fault::Finalize => self.finalize(node),
        }
        Ok(())
    }

    pub(super) fn cut(&mut self, cut: Cut, node: NodeId) {
        self.counts.cuts += 1;
        self.kernel.cut(cut, node);
    }

    pub(super) fn kill_for(&mut self, node: NodeId, lasts_us: u64) {
        if self.machine(node).process.is_some() {
            self.counts.kills += 1;
            self.process_gone(node);
            self.later(lasts_us, Event::Start(node));
        }
    }

    pub(super) fn power_cut_for(&mut self, node: NodeId, lasts_us: u64) {
        if self.machine(node).process.is_some() {
            self.power_cut(node);
            self.later(lasts_us, Event::Start(node));
        }
    }

    /// Cuts a machine's power. Unsynced writes are lost, except for a random prefix.
    pub(super) fn power_cut(&mut self, node: NodeId) {
        if self.machine(node).process.is_none() {
            return;
        }
        self.process_gone(node);
        let unsynced = self.machine(node).disk.unsynced();
        let survive = if self.kernel.rng.chance(300) { self.kernel.rng.range(0, unsynced as u64) as usize } else { 0 };
        let lost = self.machine(node).disk.crash(|_| survive);
        self.counts.power_cuts += 1;
        self.counts.losses += u64::from(lost > 0);
        self.kernel.line(format_args!("{node:?} loses power; {survive} of {unsynced} unsynced changes survive"));
    }

    pub(super) fn pause(&mut self, node: NodeId, stopped_us: u64) {
        let machine = self.machine_mut(node);
        if machine.runs() {
            let epoch = machine.epoch;
            if let Some(process) = machine.process.as_mut() {
                process.paused = Some(Vec::new());
                // The node handles this when it resumes.
                let skipped = u32::try_from(stopped_us / machine.tick_us).unwrap_or(u32::MAX);
                process.driver.push(raftbank_node::Event::TicksSkipped(skipped));
            }
            self.counts.pauses += 1;
            self.later(stopped_us, Event::Resume { node, epoch });
        }
    }

    fn lose_session(&mut self, node: NodeId, relay: usize, lasts_us: u64) {
        let epoch = self.machine(node).epoch;
        let Some(process) = self.machine_mut(node).process.as_mut().filter(|process| process.linked[relay]) else {
            return;
        };
        process.linked[relay] = false;
        self.counts.sessions_lost += 1;
        self.relays_change(node);
        self.peers_lost(node);
        let back_us = lasts_us.min(300_000) + 20;
        self.later(back_us, Event::Connect { node, epoch, relay });
    }

    /// One disk at a time, and only if the others form a quorum, or no replacement could be added.
    fn can_lose_one(&self) -> bool {
        self.observer.members.voters().count() >= 3 && self.is_settled() && !self.is_impaired()
    }

    /// Whether a member may soon be lost: its disk was rolled back, its memory is corrupt, or it is Byzantine.
    pub(super) fn is_impaired(&self) -> bool {
        let impaired = |machine: &Machine| {
            let process = machine.process.as_ref();
            // Its log may hold a block that will make it exit with 6.
            !machine.gone && (machine.rolled_back || machine.tainted || process.is_some_and(|process| process.flipped))
        };
        self.liar.is_some() || self.machines.iter().any(impaired)
    }

    /// The node exited with 6 and will not restart. The operator replaces it.
    pub(super) fn refuse(&mut self, node: NodeId) {
        self.machine_mut(node).gone = true;
    }

    /// Restores an older copy, or one page of it, over a disk that has acknowledged more since.
    fn roll_back(&mut self, node: NodeId, lasts_us: u64) {
        if !self.can_lose_one() || self.machine(node).gone {
            return;
        }
        let machine = self.machine_mut(node);
        let Some(image) = machine.backup.take() else { return };
        let knew_less = machine.disk.has_newer_incarnations_than(&image);
        let is_older = {
            let (hard, last_index) = machine.disk.watermark_state();
            let (old_hard, old_last_index) = image.raft_state();
            old_hard.term < hard.term || old_last_index < last_index
        };
        if is_older || knew_less {
            self.power_cut(node);
            self.observer.loses(&self.machines[node.position()]);
            let machine = self.machine_mut(node);
            if knew_less {
                // Only the page with the peers' incarnations.
                machine.disk.roll_back_incarnations(&image);
            } else {
                machine.disk.roll_back(image);
            }
            machine.rolled_back = true;
            self.later(lasts_us, Event::Start(node));
        }
    }

    /// Flips a bit of a balance in memory.
    fn flip(&mut self, node: NodeId) {
        if !self.can_lose_one() {
            return;
        }
        let account = requests::account(self.kernel.rng.below(3));
        let bit = self.kernel.rng.below(62);
        let Some(process) = self.machine_mut(node).process.as_mut().filter(|process| process.paused.is_none()) else {
            return;
        };
        if let Some(balance) = process.node.state().balance(&account) {
            let flipped = balance ^ (1 << bit);
            if (0..=BALANCE_MAX).contains(&flipped) {
                process.node.corrupt_balance_for_tests(&account, flipped);
                process.flipped = true;
                self.machine_mut(node).tainted = true;
                self.counts.flips += 1;
            }
        }
    }
}
