//! The operator recreates a quorum of voters from their old join files, with or without a copy of another member's files.
//!
//! The old data directories are only set aside, and return at the end of the round. If the new ones took part in
//! consensus meanwhile, they would commit other records than the observer has seen.

use raftbank_consensus::NodeId;
use raftbank_node::has_voted;
use raftbank_store::{Expected, MemoryDisk, Meta};

use super::commands::{Command, Ending};
use crate::rules::{Violation, violated};
use crate::simulators::cluster::world::World;
use crate::simulators::kernel::Simulation;

impl World {
    pub(super) fn recreate_voters(&mut self) -> Result<(), Violation> {
        let early_copy = self.copy_of_a_member();
        let joined = self.replace_founders()?;
        // Until the copy knows that the promotions have committed.
        self.run_for(1_500_000)?;
        let late_copy = self.copy_of_a_member();
        let copy = self.kernel.rng.pick(&[None, Some(&early_copy), Some(&late_copy), Some(&late_copy)]);
        self.require_payment("nothing has failed")?;

        self.resting = true;
        self.run_for(300_000)?;
        let others_stop = self.kernel.rng.chance(700);
        for node in self.ids() {
            if others_stop || joined.contains(&node) {
                self.process_gone(node);
            }
        }
        let mut set_aside = Vec::new();
        for node in joined {
            let Some(disk) = self.join_again(node, copy)? else { continue };
            self.observer.loses(&self.machines[node.position()]);
            let machine = self.machine_mut(node);
            set_aside.push((node, std::mem::replace(&mut machine.disk, disk), machine.archive.take()));
            self.start(node)?;
        }
        self.run_for(2_000_000)?;
        for (node, disk, archive) in set_aside {
            self.process_gone(node);
            let machine = self.machine_mut(node);
            machine.disk = disk;
            machine.archive = archive;
        }
        self.counts.voters_recreated += 1;
        Ok(())
    }

    fn copy_of_a_member(&mut self) -> MemoryDisk {
        let donor = self.kernel.rng.pick(&self.voters());
        self.machine(donor).disk.snapshot()
    }

    /// Replaces founders until the voters that have a join file are a quorum, and returns those voters.
    fn replace_founders(&mut self) -> Result<Vec<NodeId>, Violation> {
        loop {
            let has_join_file = |node: &NodeId| self.machine(*node).joined.is_some();
            let (joined, founders): (Vec<_>, Vec<_>) = self.voters().into_iter().partition(has_join_file);
            if joined.len() > founders.len() {
                return Ok(joined);
            }
            let mut command = Command::new(self.machine(founders[0]).name.clone(), self.next_name(), true);
            let ending = self.run_replacement(&mut command, false)?;
            if ending != Ending::Finished {
                violated!("{command:?} ends as {ending:?} in a healthy cluster");
            }
        }
    }

    /// Returns the data directory that `raftbankd --init --join` would create, unless it would refuse.
    fn join_again(&mut self, node: NodeId, copy: Option<&MemoryDisk>) -> Result<Option<MemoryDisk>, Violation> {
        let incarnation = self.kernel.rng.any();
        let machine = self.machine(node);
        let cluster_id = self.spec.genesis.hash();
        let meta = Meta { cluster_id, node: machine.name.clone(), number: node.0, incarnation };
        let blank = self.spec.disk(node, &machine.name);
        let disk = copy.unwrap_or(&blank).adopted_by(meta);
        let expected = Expected { cluster_id, node: machine.name.clone() };
        let (_, _, opened) = disk.open(&expected).map_err(|error| Violation(format!("a copy is unusable: {error}")))?;
        let is_refused = has_voted(opened.state.members(), &[], node.0);
        self.kernel.line(format_args!("{node:?} joins again from record {}; refused: {is_refused}", opened.applied));
        Ok((!is_refused).then_some(disk))
    }
}
