//! No single clock moves the block time.
//!
//! - A **leader** gives a block its parent's time, or a later one at most 10 s ahead of a quorum's clocks.
//! - A **voter** stores, and so acknowledges, no uncommitted block of its leader that advances the time to more than
//!   20 s ahead of every other clock that it knows. That holds for each block of a pipeline.

use raftbank_consensus::{NodeId, Record};
use raftbank_ledger::Header;

use super::machine::{Machine, START_MS};
use super::world::World;
use crate::rules::{Violation, violated};

/// How far a block's time may be ahead of a quorum's clocks.
const AHEAD_MS: u64 = 10_000;
/// How far it may be ahead of the clocks that a follower knows.
pub(super) const ACCEPTED_MS: u64 = 20_000;
/// Clock readings within this window count. A peer counts as present for 2 s after its last message, which may have
/// taken 1.5 s, and a block may wait for its nonce or in a paused process.
const SHOWN_US: u64 = 5_000_000;

impl World {
    /// The largest offset that a machine's clock has had within the window.
    fn shown_offset_ms(&self, machine: &Machine) -> i64 {
        machine.largest_offset_ms(self.kernel.now_us.saturating_sub(SHOWN_US))
    }

    /// What a clock with this offset shows now.
    fn clock_ms(&self, offset_ms: i64) -> u64 {
        (START_MS + self.kernel.now_us / 1_000).saturating_add_signed(offset_ms)
    }

    /// By how much a block advances the time of its parent.
    pub(super) fn advance_ms(&self, header: &Header) -> u64 {
        self.blocks.times.get(&header.previous).map_or(0, |before| header.time_ms.saturating_sub(*before))
    }

    /// Notes that a frame may have told a process the sender's clock. It remembers that for as long as it runs.
    pub(super) fn clock_heard(&mut self, node: NodeId, from: NodeId) {
        let offset_ms = self.shown_offset_ms(self.machine(from));
        if let Some(process) = self.machine_mut(node).process.as_mut() {
            let heard_ms = process.offsets_heard_ms.entry(from).or_insert(offset_ms);
            *heard_ms = offset_ms.max(*heard_ms);
        }
    }

    /// Checks the time of a leader's new block.
    pub(super) fn check_proposed_time(&self, leader: NodeId, header: &Header) -> Result<(), Violation> {
        let (Some(process), Some(&before)) = (&self.machine(leader).process, self.blocks.times.get(&header.previous))
        else {
            return Ok(());
        };
        // Including learners, which may be being promoted.
        let members = process.node.state().members();
        let machines = members.iter().filter_map(|(number, _)| self.machines.get(NodeId(number).position()));
        let mut shown: Vec<_> = machines.map(|machine| self.clock_ms(self.shown_offset_ms(machine))).collect();
        shown.sort_unstable_by(|a, b| b.cmp(a));
        let reached = shown[members.voters().count().saturating_sub(1) / 2];
        if header.time_ms != before && !(before..=reached + AHEAD_MS).contains(&header.time_ms) {
            violated!(
                "{leader:?} makes a block of time {}, after one of {before}, and a quorum's clocks have shown {reached}",
                header.time_ms
            );
        }
        Ok(())
    }

    /// Checks the time of a block that a follower writes to its log.
    pub(super) fn check_accepted_time(&self, node: NodeId, record: &Record) -> Result<(), Violation> {
        let machine = self.machine(node);
        let (Some(process), Some(proposal)) =
            (&machine.process, self.blocks.proposed.get(&(record.term, record.index)))
        else {
            return Ok(());
        };
        let header = &proposal.block.header;
        let (_, leader, term) = process.node.role();
        let is_undecided = record.term == term && record.index > self.observer.last_applied();
        if !is_undecided || leader.is_none() || process.was_learner || self.advance_ms(header) == 0 {
            return Ok(());
        }
        let others = process.offsets_heard_ms.iter().filter(|(from, _)| Some(**from) != leader);
        let known_ms = self.clock_ms(others.map(|(_, heard)| *heard).fold(self.shown_offset_ms(machine), i64::max));
        if header.time_ms > known_ms + ACCEPTED_MS {
            violated!(
                "{node:?} accepts record {}, {} deep in its pipeline, of time {}; the clocks that it knows show {known_ms}",
                record.index,
                proposal.depth,
                header.time_ms
            );
        }
        Ok(())
    }
}
