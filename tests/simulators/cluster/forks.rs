//! Two ledgers: a quorum is reverted to old disks, or a clone boots that has a history of its own.
//!
//! Either breaks the invariants of consensus, so it happens after a run's final checks, and only these rules apply:
//! the quorum keeps committing, no committed block is replaced, no genuine member is fenced, and both sides name the
//! last common block unless the stray node can be told from its member.

use raftbank_api::{NodeRequest, Write};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Hash, Operation, Request, RequestId};
use raftbank_node::{Event, Node};
use raftbank_store::{MemoryDisk, Reader};

use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{LinkQuality, Rng, Simulation};

/// Per mille of the runs that end with two ledgers.
const FORKS_PER_MILLE: u64 = 100;
/// The time for anything that must happen on a reliable network, including the backoff of lost handshakes.
const WAIT_US_MAX: u64 = 20_000_000;

impl World {
    /// In some runs, makes a second ledger.
    pub(super) fn fork_ledger(&mut self, setup: &mut Rng) -> Result<(), Violation> {
        let mut voters: Vec<_> = self.observer.members.voters().map(|(number, _)| NodeId(number)).collect();
        if voters.len() < 3 || !setup.chance(FORKS_PER_MILLE) {
            return Ok(());
        }
        self.betrayed = true;
        self.is_operator_away = true;
        for node in self.ids().into_iter().filter(|node| !voters.contains(node)) {
            self.process_gone(node);
        }
        let first = setup.below(voters.len() as u64) as usize;
        voters.rotate_left(first);
        if setup.chance(500) { self.revert_quorum(&voters, setup) } else { self.boot_clone(&voters, setup) }
    }

    fn revert_quorum(&mut self, voters: &[NodeId], setup: &mut Rng) -> Result<(), Violation> {
        let (quorum, intact) = voters.split_at(voters.len() / 2 + 1);
        let snapshots = self.snapshots(quorum);
        self.diverge(voters, setup)?;
        // A member that stays up remembers what the others had, and one that restarts does not.
        let stays_up = setup.chance(500);
        for node in intact {
            if stays_up {
                self.pause(*node, 100 * WAIT_US_MAX);
            } else {
                self.process_gone(*node);
            }
        }
        self.kernel.line(format_args!("{quorum:?} are reverted"));
        self.boot_from(quorum, snapshots)?;
        self.commit_blocks(quorum, setup.range(1, 12))?;
        for node in intact {
            self.resume(*node);
            self.start(*node)?;
        }
        let roots = self.roots(intact[0]);
        self.lose_messages()?;

        let in_common = roots.iter().zip(self.roots(quorum[0])).take_while(|(one, other)| *one == other).count();
        let last_common = in_common as u64 - 1;
        self.wait_until(&format!("all name the fork after block {last_common}"), |world| {
            voters.iter().all(|node| world.node(*node).fork().is_some_and(|fork| fork.last_common == Some(last_common)))
        })?;
        self.commit_blocks(quorum, 2)?;
        if !self.roots(intact[0]).starts_with(&roots) {
            violated!("{:?} has replaced a committed block", intact[0]);
        }
        if let Some(node) = intact.iter().find(|node| self.node(**node).has_leader()) {
            violated!("{node:?} follows the leader of another ledger");
        }
        self.counts.quorums_reverted += 1;
        self.check_not_fenced(voters)
    }

    fn boot_clone(&mut self, voters: &[NodeId], setup: &mut Rng) -> Result<(), Violation> {
        let (cloned, others) = voters.split_at(1);
        let images = self.snapshots(voters);
        let production = self.boot_from(voters, images)?;
        self.diverge(voters, setup)?;
        let mut clones = self.boot_from(voters, production)?;
        self.commit_blocks(voters, setup.range(2, 12))?;
        // Until every peer has had a beacon with the member's tip.
        self.run_for(1_000_000)?;
        self.process_gone(cloned[0]);
        let is_remembered = setup.chance(500);
        if !is_remembered {
            let disks = others.iter().map(|node| self.machine(*node).disk.clone()).collect();
            self.boot_from(others, disks)?;
        }
        self.commit_blocks(others, 1)?;

        self.kernel.line(format_args!("a clone of {:?} boots with a history of its own", cloned[0]));
        let original = self.boot_from(cloned, vec![clones.swap_remove(0)])?;
        self.lose_messages()?;
        self.wait_until("the clone is reported", |world| match is_remembered {
            true => world.node(cloned[0]).fence().is_some(),
            false => others.iter().all(|node| world.node(*node).fork().is_some()),
        })?;
        self.commit_blocks(others, 2)?;
        self.boot_from(cloned, original)?;
        self.commit_blocks(voters, 1)?;
        if let Some(node) = voters.iter().find(|node| is_remembered && self.node(**node).fork().is_some()) {
            violated!("{node:?} takes a clone's history for a fork");
        }
        self.counts.clones_with_history += 1;
        self.check_not_fenced(voters)
    }

    /// Commits a history that these nodes still know as committed after a kill. The blocks of the last second may look
    /// uncommitted then, and a node that has no other blocks of its own cannot be told from one that lags.
    fn diverge(&mut self, nodes: &[NodeId], setup: &mut Rng) -> Result<(), Violation> {
        self.commit_blocks(nodes, 2)?;
        self.run_for(1_100_000)?;
        self.commit_blocks(nodes, setup.range(0, 10))
    }

    fn node(&self, id: NodeId) -> &Node {
        &self.machine(id).process.as_ref().expect("no fault stops a process here").node
    }

    fn snapshots(&self, nodes: &[NodeId]) -> Vec<MemoryDisk> {
        nodes.iter().map(|node| self.machine(*node).disk.snapshot()).collect()
    }

    /// The root of a node's log tree after each of its blocks.
    fn roots(&self, id: NodeId) -> Vec<Hash> {
        let Some(process) = &self.machine(id).process else { return Vec::new() };
        (1..).map_while(|size| process.reader.log_root(size).ok().flatten()).collect()
    }

    /// Stops all of these machines, starts them from other disks, and returns the previous ones.
    fn boot_from(&mut self, nodes: &[NodeId], disks: Vec<MemoryDisk>) -> Result<Vec<MemoryDisk>, Violation> {
        let mut previous = Vec::new();
        for (node, disk) in nodes.iter().zip(disks) {
            self.process_gone(*node);
            let machine = self.machine_mut(*node);
            machine.archive = None;
            previous.push(std::mem::replace(&mut machine.disk, disk));
        }
        for node in nodes {
            self.start(*node)?;
        }
        Ok(previous)
    }

    fn lose_messages(&mut self) -> Result<(), Violation> {
        self.kernel.link_quality = LinkQuality::draw(&mut self.kernel.rng);
        self.run_for(400_000)?;
        self.kernel.link_quality = LinkQuality::reliable();
        Ok(())
    }

    /// Writes until all of these nodes have applied this many new blocks.
    fn commit_blocks(&mut self, nodes: &[NodeId], count: u64) -> Result<(), Violation> {
        for _ in 0..count {
            let token = self.next_token;
            self.next_token += 1;
            let id = RequestId::parse(&format!("fork-{token}")).expect("a valid id");
            let put = Operation::Put { key: b"fork".to_vec(), value: token.to_string().into_bytes() };
            let request = Request::new(id, put).expect("a valid request").encode();
            let request = NodeRequest::from(Write::one(request)).within(20_000);
            if let Some(process) = &mut self.machine_mut(nodes[0]).process {
                process.driver.push(Event::Request { token, request });
            }
            self.turn(nodes[0])?;
            self.wait_until(&format!("{nodes:?} commit a block"), |world| {
                let value = token.to_string();
                nodes.iter().all(|node| world.node(*node).state().value(b"fork") == Some(value.as_bytes()))
            })?;
        }
        Ok(())
    }

    fn wait_until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> Result<(), Violation> {
        let deadline_us = self.kernel.now_us + WAIT_US_MAX;
        while !holds(self) {
            if self.kernel.now_us > deadline_us {
                violated!("with two ledgers, it never happens that {what}");
            }
            self.run_for(20_000)?;
        }
        Ok(())
    }

    fn check_not_fenced(&self, nodes: &[NodeId]) -> Result<(), Violation> {
        match nodes.iter().find_map(|node| Some((node, self.node(*node).fence()?))) {
            Some((node, fence)) => violated!("{node:?} is genuine, and fenced: {}", fence.evidence),
            None => Ok(()),
        }
    }
}
