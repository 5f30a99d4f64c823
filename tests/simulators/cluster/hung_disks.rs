//! Disks that hang for seconds, which is longer than the phase of random faults lasts.
//!
//! The leader's disk hangs, and some others may. It must report that, and hand over exactly if the voters with working
//! disks are a quorum.

use raftbank_consensus::NodeId;

use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

const HANG_US: u64 = 6_000_000;
/// A hung sync must have had its consequences by this age.
const REACTION_US: u64 = 5_000_000;
/// Longer than the operator's last command can take.
const SETTLE_US: u64 = 1_500_000;
const POLL_US: u64 = 5_000;

impl World {
    /// Runs the episode in a cluster that has recovered from all other faults.
    pub(super) fn hang_disks(&mut self) -> Result<(), Violation> {
        self.is_operator_away = true;
        self.run_for(SETTLE_US)?;
        // A sync in progress has its end scheduled already.
        let is_quiet = |world: &Self| world.is_settled() && !world.ids().into_iter().any(|id| world.is_syncing(id));
        if self.comes_true(is_quiet)?
            && let Some(leader) = self.leader()
        {
            self.hang_leader(leader)?;
        }
        for machine in &mut self.machines {
            machine.sync_us = machine.healthy_sync_us;
        }
        self.is_operator_away = false;
        Ok(())
    }

    fn hang_leader(&mut self, leader: NodeId) -> Result<(), Violation> {
        let members_version = self.observer.members.version();
        let mut hung: Vec<_> = self.observer.members.voters().map(|(number, _)| NodeId(number)).collect();
        let voters = hung.len();
        hung.retain(|id| *id == leader || self.kernel.rng.chance(250));
        self.kernel.line(format_args!("the disks of {hung:?} hang"));
        for id in &hung {
            self.machine_mut(*id).sync_us = (HANG_US, HANG_US);
        }
        if !self.comes_true(|world| world.is_syncing(leader))? {
            return Ok(());
        }
        self.run_for(REACTION_US / 2)?;
        // A delayed message or a wrong clock can still change the leader or the members.
        let still_leads = self.leader() == Some(leader);
        self.run_for(REACTION_US / 2)?;
        if still_leads && self.observer.members.version() == members_version {
            self.check_hung_leader(leader, &hung, voters)?;
        }
        Ok(())
    }

    /// Runs until the condition holds, but not so long that a hung sync could end before the check.
    fn comes_true(&mut self, condition: impl Fn(&Self) -> bool) -> Result<bool, Violation> {
        for _ in 0..(HANG_US - REACTION_US) / POLL_US {
            if condition(self) {
                return Ok(true);
            }
            self.run_for(POLL_US)?;
        }
        Ok(false)
    }

    fn is_syncing(&self, node: NodeId) -> bool {
        self.machine(node).process.as_ref().is_some_and(|process| process.unsynced_groups() > 0)
    }

    fn check_hung_leader(&mut self, old: NodeId, hung: &[NodeId], voters: usize) -> Result<(), Violation> {
        let Some(process) = &self.machine(old).process else { return Ok(()) };
        if !process.node.findings().iter().any(|finding| finding.check == "disk.sync") {
            violated!("{old:?} does not report its hung disk");
        }
        let has_successor = 2 * (voters - hung.len()) > voters;
        match self.leader() {
            Some(new) if has_successor && !hung.contains(&new) => self.counts.hung_leaders_replaced += 1,
            Some(new) if !has_successor && new == old => self.counts.hung_leaders_kept += 1,
            new => violated!("the disks of {hung:?} hang, of {voters} voters: the leader was {old:?} and is {new:?}"),
        }
        Ok(())
    }
}
