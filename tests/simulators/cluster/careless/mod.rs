//! A careless operator, who never forces anything. In some runs it takes over once the cluster has recovered.
//!
//! Each round has faults that last until its end: dead processes, hung or full disks and cut links, often on a ledger
//! without traffic. The operator then does one of three things, and each has its property:
//!
//! - `recreation` reuses old join files and copies. No acknowledged payment is lost.
//! - `commands` changes random members, and abandons commands halfway. A cluster that commits before a command also
//!   commits after it. Replacing a dead voter never stops payments, whatever happens to the standby.
//! - `verdicts` believes the verdict, and stops as many voters as that allows. The cluster soon commits again.

mod commands;
mod recreation;
mod verdicts;

use raftbank_api::{NodeReply, NodeRequest, Write};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Operation, Request, RequestId};

use super::event::Event;
use super::revocations::GATEWAY;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

/// Its client number.
pub const CARELESS: usize = GATEWAY - 1;
/// Per mille of the runs in which it appears.
const RUNS_PER_MILLE: u64 = 250;
/// The time for a payment, which may have to wait for an election, or for a leader with a hung disk to hand over.
const PAYMENT_US_MAX: u64 = 15_000_000;
/// The time after which the members know of a cut link between two followers.
const CUT_KNOWN_US: u64 = 3_000_000;
const POLL_US: u64 = 2_000;

/// The state of the careless operator.
#[derive(Debug, Default)]
pub struct Careless {
    /// The response to its last request.
    pub reply: Option<NodeReply>,
    requests: u64,
    /// A standby that fails during the command, or else right after it.
    doomed: Option<NodeId>,
    /// When it fails, once a step has drawn that time.
    due_us: Option<u64>,
    /// Whether this round has cut a link.
    has_cuts: bool,
}

impl World {
    /// Draws how many rounds this run has.
    pub(super) fn careless_rounds(&mut self) -> u64 {
        if self.kernel.rng.chance(RUNS_PER_MILLE) { 3 } else { 0 }
    }

    /// Runs one round in a healthy cluster, and heals its faults.
    pub(super) fn careless_round(&mut self) -> Result<(), Violation> {
        self.is_operator_away = true;
        // Until the other operator's last leadership transfer has ended.
        self.run_for(1_100_000)?;
        match self.kernel.rng.below(10) {
            0 => self.recreate_voters()?,
            1..=3 => self.believe_verdict()?,
            _ => self.change_random_members()?,
        }
        self.heal_round();
        // A change whose outcome was unknown is decided once a later record commits.
        self.require_payment("all faults have healed")?;
        self.follow_member_list();
        self.resting = false;
        self.is_operator_away = false;
        Ok(())
    }

    /// Ends the traffic in most rounds, and then injects up to `count` faults.
    fn begin_lasting_faults(&mut self, count: u64) -> Result<(), Violation> {
        self.resting = self.kernel.rng.chance(700);
        self.run_for(500_000)?;
        let members: Vec<_> = self.member_machines().map(|machine| machine.id).collect();
        let voters = self.voters();
        for _ in 0..count {
            let is_voter = self.kernel.rng.chance(500);
            let node = self.kernel.rng.pick(if is_voter { &voters } else { &members });
            let other = self.kernel.rng.pick(&members);
            if node != other && self.kernel.rng.chance(300) {
                self.kernel.line(format_args!("the link from {node:?} to {other:?} is cut"));
                self.kernel.links.set(node, other, false);
                self.careless.has_cuts = true;
            } else {
                self.break_machine(node);
            }
        }
        Ok(())
    }

    /// Kills a machine's process, or fills or hangs its disk.
    fn break_machine(&mut self, node: NodeId) {
        if self.kernel.rng.chance(400) {
            self.kernel.line(format_args!("{node:?} dies"));
            self.process_gone(node);
        } else if self.kernel.rng.chance(333) {
            self.kernel.line(format_args!("the disk of {node:?} fills up"));
            self.set_disk_full(node, true);
        } else {
            self.kernel.line(format_args!("the disk of {node:?} hangs"));
            self.machine_mut(node).is_disk_hung = true;
        }
    }

    fn set_disk_full(&mut self, node: NodeId, is_full: bool) {
        let machine = self.machine_mut(node);
        let was_full = std::mem::replace(&mut machine.is_disk_full, is_full);
        if let Some(process) = &mut machine.process
            && was_full != is_full
        {
            process.driver.push(raftbank_node::Event::DiskSpace { is_out_of_space: is_full, is_short: is_full });
            self.turn_soon(node);
        }
    }

    /// Ends the processes on full disks, as a later write would.
    fn exhaust_full_disks(&mut self) {
        for node in self.ids() {
            if self.machine(node).is_disk_full {
                self.process_gone(node);
            }
        }
    }

    fn heal_round(&mut self) {
        self.kernel.line(format_args!("the lasting faults heal"));
        self.careless.due_us = None;
        self.careless.has_cuts = false;
        self.heal_links();
        for node in self.ids() {
            self.machine_mut(node).is_disk_hung = false;
            self.set_disk_full(node, false);
            self.later(1, Event::Start(node));
        }
    }

    fn voters(&self) -> Vec<NodeId> {
        self.observer.members.voters().map(|(number, _)| NodeId(number)).collect()
    }

    fn is_intact(&self, node: NodeId) -> bool {
        self.machines
            .get(node.position())
            .is_some_and(|machine| machine.runs() && !machine.is_disk_hung && !machine.is_disk_full)
    }

    /// Whether a member can really go on storing the leader's records, whatever the nodes believe.
    fn truly_works(&self, node: NodeId) -> bool {
        let is_linked = |leader| self.kernel.links.open(leader, node) && self.kernel.links.open(node, leader);
        self.is_intact(node) && self.leader().is_some_and(is_linked)
    }

    /// Whether the cluster will keep committing. It is found without a payment, which would tell the leader of a hung disk.
    fn truly_commits(&self) -> bool {
        let voters = self.voters();
        let working = voters.iter().filter(|node| self.truly_works(**node)).count();
        // A leader with a hung disk hands over, and its successor may lack its links.
        let keeps_quorum = self.leader().is_some_and(|leader| self.is_intact(leader) || !self.careless.has_cuts);
        2 * working > voters.len() && keeps_quorum
    }

    /// Runs for a while, in which a doomed standby may fail.
    fn pass_time(&mut self, duration_us: u64) -> Result<(), Violation> {
        self.run_for(duration_us)?;
        if self.careless.due_us.is_some_and(|due_us| due_us <= self.kernel.now_us)
            && let Some(standby) = self.careless.doomed.take()
        {
            self.counts.standbys_failed += 1;
            self.break_machine(standby);
        }
        Ok(())
    }

    /// Sends a request, and waits for the response, which a running node owes by the request's deadline.
    fn ask(&mut self, node: NodeId, request: NodeRequest) -> Result<Option<NodeReply>, Violation> {
        let epoch = self.machine(node).epoch;
        self.careless.reply = None;
        self.later(20, Event::Request { node, epoch, client: CARELESS, copy: 0, request });
        while self.careless.reply.is_none() && self.machine(node).runs() && self.machine(node).epoch == epoch {
            self.pass_time(POLL_US)?;
        }
        Ok(self.careless.reply.take())
    }

    fn new_request(&mut self, operation: Operation) -> Vec<u8> {
        self.careless.requests += 1;
        let id = RequestId::parse(&format!("night-{}", self.careless.requests)).expect("a valid id");
        Request::new(id, operation).expect("within the bounds").encode()
    }

    /// Sends one write, and returns whether it was acknowledged within a second.
    fn pay_through(&mut self, node: NodeId) -> Result<bool, Violation> {
        let request = self.new_request(Operation::Put { key: b"night".to_vec(), value: b"paid".to_vec() });
        let reply = self.ask(node, NodeRequest::from(Write::one(request)).within(1_000))?;
        Ok(matches!(reply, Some(NodeReply::Written(_))))
    }

    /// Fails unless a payment commits soon. `cause` says why it should.
    fn require_payment(&mut self, cause: &str) -> Result<(), Violation> {
        let deadline_us = self.kernel.now_us + PAYMENT_US_MAX;
        while self.kernel.now_us < deadline_us {
            if let Some(leader) = self.leader()
                && self.pay_through(leader)?
            {
                return Ok(());
            }
            self.pass_time(50_000)?;
        }
        violated!("no payment commits, although {cause}: leader {:?} of {:?}", self.leader(), self.voters())
    }
}
