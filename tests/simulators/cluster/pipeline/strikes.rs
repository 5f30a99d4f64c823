//! Faults that wait for their moment: a leader with several blocks in flight, or with the level record in flight.

use raftbank_consensus::NodeId;

use super::LEVEL_PIPELINED;
use crate::simulators::cluster::World;
use crate::simulators::cluster::block_time::ACCEPTED_MS;
use crate::simulators::cluster::blocks::Proposal;
use crate::simulators::cluster::event::Event;
use crate::simulators::kernel::{Cut, Simulation};

/// What happens to a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strike {
    PowerCut,
    PowerCutAll,
    Kill,
    Terminate,
    /// It wakes up deposed.
    Pause,
    Isolate,
    /// Its blocks reach one follower, and no response reaches it.
    Deafen,
    Transfer,
    ChangeMembers,
    /// All clocks but that of one follower, the witness, jump ahead. The witness hears nothing until the leader has
    /// proposed a block of the new time, and then only the leader, which sends it the whole pipeline in one message.
    ClockJump,
    Finalize,
}

/// The strikes that end a leadership.
const DEPOSING: [Strike; 8] = [
    Strike::PowerCut,
    Strike::PowerCutAll,
    Strike::Kill,
    Strike::Terminate,
    Strike::Pause,
    Strike::Isolate,
    Strike::Deafen,
    Strike::Transfer,
];

/// The strikes of one run.
#[derive(Debug, Default)]
pub struct Strikes {
    /// No strike is aimed before this time.
    next_us: u64,
    /// The witness of a clock jump, until the links heal.
    witness: Option<Witness>,
}

#[derive(Clone, Copy, Debug)]
struct Witness {
    node: NodeId,
    /// The place in its pipeline of the first block of the new time, once that is proposed.
    depth: Option<usize>,
}

impl World {
    /// Decides whether to strike a leader that has just proposed a block.
    pub(super) fn aim(&mut self, leader: NodeId, proposal: &Proposal) {
        let Some(directed) = self.directed.filter(|_| self.faults.is_some()) else { return };
        let has_jumped = self.advance_ms(&proposal.block.header) > ACCEPTED_MS;
        if let Some(Witness { node, depth: depth @ None }) = &mut self.strikes.witness
            && has_jumped
        {
            *depth = Some(proposal.depth);
            let witness = *node;
            self.kernel.links.only(|a, b| [a, b] == [leader, witness] || [b, a] == [leader, witness]);
        }
        let rng = &mut self.kernel.rng;
        let now_us = self.kernel.now_us;
        let raises_level = proposal.block.entries.iter().any(|entry| entry.raised_level().is_some());
        let strike = if raises_level && self.counts.level_records_struck == 0 && rng.chance(800) {
            self.counts.level_records_struck += 1;
            rng.pick(&DEPOSING)
        } else if now_us < self.strikes.next_us {
            return;
        } else if self.blocks.end().level < LEVEL_PIPELINED {
            Strike::Finalize
        } else if proposal.depth < 2 || proposal.depth < self.spec.bounds.blocks && rng.chance(500) {
            return;
        } else {
            let deposing = rng.pick(&DEPOSING);
            rng.pick(&[Strike::ClockJump, Strike::ChangeMembers, deposing, deposing, deposing])
        };
        // The blocks are at the leader only, on their way, or on the followers' disks.
        let delay_us = rng.pick(&[0, 1, 2, 3]) * directed.delay_us / 2;
        let lasts_us = rng.range(200_000, 450_000);
        self.strikes.next_us = now_us + delay_us + lasts_us;
        self.later(delay_us, Event::Strike { leader, strike, lasts_us });
    }

    pub(in crate::simulators::cluster) fn strike(&mut self, leader: NodeId, strike: Strike, lasts_us: u64) {
        if self.faults.is_none() || self.leader() != Some(leader) {
            return;
        }
        self.kernel.line(format_args!("STRIKE {strike:?} {leader:?}"));
        let voters = self.observer.members.voters().map(|(number, _)| NodeId(number));
        let followers: Vec<_> = voters.filter(|id| *id != leader && self.ids().contains(id)).collect();
        let follower = if followers.is_empty() { leader } else { self.kernel.rng.pick(&followers) };
        let has_pipeline = u64::from(self.has_pipeline(leader));
        match strike {
            Strike::PowerCut => self.power_cut_for(leader, lasts_us),
            Strike::PowerCutAll => {
                for node in self.ids() {
                    self.power_cut_for(node, lasts_us / 4);
                }
            }
            Strike::Kill => self.kill_for(leader, lasts_us),
            Strike::Terminate => {
                self.counts.pipelines_handed_over += has_pipeline;
                self.later(0, Event::Terminate { node: leader, epoch: self.machine(leader).epoch });
            }
            Strike::Pause => self.pause(leader, 2 * lasts_us),
            Strike::Isolate | Strike::Deafen => {
                self.counts.pipelines_cut += has_pipeline;
                self.cut(Cut::Isolate, leader);
                self.kernel.links.set(leader, follower, strike == Strike::Deafen);
                self.later(lasts_us, Event::Heal);
            }
            Strike::Transfer => {
                self.counts.pipelines_handed_over += has_pipeline;
                self.transfer_leadership(leader, follower);
            }
            Strike::ChangeMembers => {
                self.counts.pipelines_drained += has_pipeline * u64::from(self.change_members_now(leader));
                self.schedule_contests(4);
            }
            Strike::ClockJump if followers.len() >= 2 => self.jump_clocks(follower, lasts_us),
            Strike::ClockJump => {}
            Strike::Finalize => {
                self.finalize(leader);
                self.schedule_contests(6);
            }
        }
    }

    fn jump_clocks(&mut self, witness: NodeId, lasts_us: u64) {
        let largest_ms = self.machines.iter().map(|machine| machine.largest_offset_ms(0)).max().unwrap_or(0);
        let now_us = self.kernel.now_us;
        for machine in self.machines.iter_mut().filter(|machine| machine.id != witness) {
            machine.set_clock(now_us, largest_ms + 4 * ACCEPTED_MS as i64);
        }
        self.counts.clock_steps += 1;
        self.cut(Cut::Isolate, witness);
        self.strikes.witness = Some(Witness { node: witness, depth: None });
        self.schedule_contests(6);
        self.later(lasts_us, Event::Heal);
    }

    /// Ends the cuts of a strike.
    pub(in crate::simulators::cluster) fn heal_links(&mut self) {
        self.kernel.links.heal();
        self.strikes.witness = None;
    }

    /// Counts a block that a node has rejected for its time.
    pub(in crate::simulators::cluster) fn time_refused(&mut self, node: NodeId) {
        self.counts.times_refused += 1;
        let is_later = |witness: &mut Witness| witness.node == node && witness.depth > Some(1);
        self.counts.later_times_refused += u64::from(self.strikes.witness.take_if(is_later).is_some());
    }
}
