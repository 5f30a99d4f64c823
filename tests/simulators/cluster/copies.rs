//! Old copies of a member: none takes part in its cluster, and no fault gets a genuine member fenced.
//!
//! A copy that no running peer remembers cannot be detected, and would break the invariants of consensus. So it boots
//! only in a cluster that has recovered, on a network that loses and reorders messages.

use raftbank_consensus::NodeId;
use raftbank_ledger::{Members, State};
use raftbank_node::message::Body;
use raftbank_store::MemoryDisk;

use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{LinkQuality, Simulation};

/// Per mille of the runs in which a copy boots.
const COPIES_PER_MILLE: u64 = 150;
/// The time within which a copy on a reliable network must be fenced, including the backoff of lost handshakes.
const FENCED_US_MAX: u64 = 5_000_000;

impl World {
    /// In some runs, takes a snapshot of one machine's disk.
    pub(super) fn take_snapshot(&mut self) -> Option<(NodeId, MemoryDisk)> {
        let ids = self.ids();
        let node = self.kernel.rng.pick(&ids);
        self.kernel.rng.chance(COPIES_PER_MILLE).then(|| (node, self.machine(node).disk.snapshot()))
    }

    /// Boots a member from its snapshot until that is fenced, and then from its own disk again.
    pub(super) fn boot_copy(&mut self, node: NodeId, snapshot: MemoryDisk) -> Result<(), Violation> {
        let (_, last_index) = snapshot.synced_state();
        let is_old = self.machine(node).process.as_ref().is_some_and(|process| process.node.applied() > last_index);
        // The copy must know its peers, and they must be able to check it.
        let is_detectable = self.observer.members == self.founders() && self.member_machines().count() > 1;
        if !is_old || !is_detectable {
            return Ok(());
        }
        // Until every peer has had a beacon with the member's promise.
        self.run_for(1_000_000)?;
        self.kernel.line(format_args!("{node:?} boots from a snapshot that ends at record {last_index}"));
        self.power_cut(node);
        self.observer.loses(&self.machines[node.position()]);
        let machine = self.machine_mut(node);
        let disk = std::mem::replace(&mut machine.disk, snapshot);
        let archive = machine.archive.take();
        machine.is_copy = true;
        self.kernel.link_quality = LinkQuality::draw(&mut self.kernel.rng);
        self.start(node)?;
        self.run_for(400_000)?;
        self.kernel.link_quality = LinkQuality::reliable();
        let deadline_us = self.kernel.now_us + FENCED_US_MAX;
        while self.machine(node).process.as_ref().is_none_or(|process| process.node.fence().is_none()) {
            if self.kernel.now_us > deadline_us {
                violated!("the old copy of {node:?} is not fenced");
            }
            self.run_for(50_000)?;
        }
        self.counts.copies_fenced += 1;
        self.power_cut(node);
        let machine = self.machine_mut(node);
        machine.disk = disk;
        machine.archive = archive;
        machine.is_copy = false;
        self.start(node)
    }

    pub(super) fn founders(&self) -> Members {
        State::new(&self.spec.genesis).expect("a valid genesis block").0.members().clone()
    }

    /// A copy may only ask for pre-votes, which change nothing.
    pub(super) fn check_sent_by_copy(&self, node: NodeId, body: &Body) -> Result<(), Violation> {
        let takes_part = matches!(body, Body::Consensus { .. } | Body::Forward { .. });
        if self.machine(node).is_copy && takes_part && body.kind() != "pre-vote" {
            violated!("the old copy of {node:?} sends {}", body.kind());
        }
        Ok(())
    }

    /// Only a copy is ever reported as one, and no fault looks like a fork.
    pub(super) fn check_copy_warning(&self, node: NodeId, text: &str) -> Result<(), Violation> {
        let is_about_copy =
            ["node.copy: ", "cluster.copy: ", "cluster.forked: "].iter().any(|check| text.starts_with(check));
        if is_about_copy && !self.machine(node).is_copy && !self.betrayed {
            violated!("{node:?} is genuine and reports {text}");
        }
        Ok(())
    }
}
