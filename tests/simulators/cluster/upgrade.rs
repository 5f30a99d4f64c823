//! Rolling upgrades among the faults: machines get the new binary one by one, some are rolled back, and an operator tries
//! to finalize at any moment. The old binary is today's node with its `level_max` lowered.
//!
//! - **No finalize too early**: a level record is never written while a member has yet to be upgraded, or a removed
//!   voter whose signature is outstanding.
//! - **An old binary is sent nothing that it would misread**: no level record reaches its log.

use raftbank_api::{LeaderRequest, NodeRequest};
use raftbank_consensus::{NodeId, Write};
use raftbank_ledger::{LEVEL_MAX, LEVEL_MIN, level_raised_by};

use super::event::Event;
use super::operator::OPERATOR;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

/// The highest level that the old binary supports.
pub(super) const OLD_BINARY: u32 = LEVEL_MAX - 1;

/// The upgrade of one run.
#[derive(Debug, Default)]
pub struct Upgrade {
    /// The number of finalize requests so far.
    attempts: u64,
    /// A machine was rolled back, perhaps after it had agreed to a finalize.
    rolled_back: bool,
}

impl World {
    /// The binary of a machine that is added now. No operator installs an old one after requesting a finalize.
    pub(super) fn level_of_new_machine(&mut self) -> u32 {
        let may_be_old = self.spec.level == LEVEL_MIN && self.upgrade.attempts == 0;
        if may_be_old && self.kernel.rng.chance(300) { OLD_BINARY } else { LEVEL_MAX }
    }

    /// Upgrades the next machine that still runs the old binary.
    pub(super) fn upgrade_one(&mut self, down_us: u64) {
        if let Some(node) = self.ids().into_iter().find(|id| self.machine(*id).level_max < LEVEL_MAX) {
            self.counts.upgraded += 1;
            self.install(node, LEVEL_MAX, down_us);
        }
    }

    /// Reinstalls the old binary, if it would open the data directory.
    pub(super) fn downgrade(&mut self, node: NodeId, down_us: u64) {
        let machine = self.machine(node);
        if self.spec.level == LEVEL_MIN && machine.level_max > OLD_BINARY && !machine.has_level_record {
            self.counts.downgraded += 1;
            self.upgrade.rolled_back = true;
            self.install(node, OLD_BINARY, down_us);
        }
    }

    fn install(&mut self, node: NodeId, level: u32, down_us: u64) {
        self.kernel.line(format_args!("{node:?} gets the binary of level {level}"));
        let machine = self.machine_mut(node);
        machine.level_max = level;
        machine.was_upgraded |= level == LEVEL_MAX;
        self.process_gone(node);
        self.later(down_us, Event::Start(node));
    }

    /// Asks a node to finalize, whatever the others run. The reply is ignored.
    pub(super) fn finalize(&mut self, node: NodeId) {
        self.upgrade.attempts += 1;
        let id = format!("finalize-{}", self.upgrade.attempts);
        let request = NodeRequest::from(LeaderRequest::Finalize { id, level: LEVEL_MAX }).within(2_000);
        let epoch = self.machine(node).epoch;
        self.later(20, Event::Request { node, epoch, client: OPERATOR, copy: 0, request });
    }

    /// If a finalize may have raced with a rollback, only the new binary can continue. Otherwise the cluster must
    /// recover with its mix.
    pub(super) fn settle_binaries(&mut self) {
        if self.upgrade.attempts > 0 && self.upgrade.rolled_back {
            for _ in &self.ids() {
                self.upgrade_one(1);
            }
        }
    }

    /// Checks a level record that a node is about to store.
    pub(super) fn stores_level(&mut self, node: NodeId, level: u32) -> Result<(), Violation> {
        self.machine_mut(node).has_level_record = true;
        if level > self.machine(node).level_max {
            violated!("{node:?} stores a record of level {level}, which its binary does not support");
        }
        if let Some(old) = self.member_machines().find(|machine| !machine.was_upgraded) {
            violated!("{node:?} stores a record of level {level}, and {:?} was never upgraded", old.id);
        }
        let members = &self.observer.members;
        let signers = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
        if let Some((_, old)) = signers.iter().find(|(number, _)| !self.machine(NodeId(*number)).was_upgraded) {
            violated!("{node:?} stores a record of level {level}, and the old binary of {} has yet to sign", old.name);
        }
        Ok(())
    }
}

/// The highest level among the level records in these writes.
pub(super) fn level_written<'a>(writes: impl Iterator<Item = &'a Write>) -> Option<u32> {
    let records = writes.flat_map(|write| match write {
        Write::Splice { records, .. } => &records[..],
        Write::Hard(_) => &[],
    });
    records.filter_map(|record| level_raised_by(record.entry.as_ref()?)).max()
}
