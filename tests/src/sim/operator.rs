//! Whoever looks after the members: puts a new machine in the place of one that was lost, and in some banks lets members
//! come and go, and gives them new keys. As with the command line, a change is asked for until its outcome is known.

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, WriteOutcome, Written};
use raftbank_consensus::NodeId;
use raftbank_ledger::{MemberChange, MemberRole, Members, NodeName, Operation, Request, RequestId};

use super::event::Event;
use super::machine::{Machine, TICK_MS};
use super::world::World;
use crate::kernel::Simulation;
use crate::members::{name, public};

/// Most machines of a run, with all that are gone.
const MACHINES_MAX: usize = 12;
/// No bank grows beyond so many voters.
const VOTERS_MAX: usize = 5;
/// How often it also wants another leader, of 1000 times.
const WISHES_PER_MILLE: u64 = 100;
/// In the place of a client's number: this, and the number of the task.
pub const OPERATOR: usize = usize::MAX / 2;

/// The operator of one run.
#[derive(Debug, Default)]
pub struct Operator {
    /// Members come and go, also if nothing is lost.
    pub is_restless: bool,
    next_id: u64,
    task: Option<Task>,
}

/// A change under way.
#[derive(Debug)]
struct Task {
    request: Request,
    /// The number of the new key.
    key: u64,
    /// Attempts of which nobody knows what became.
    exposed: u64,
    is_committed: bool,
}

impl World {
    pub(super) fn operate(&mut self) {
        let pause_us = self.kernel.dice.range(50_000, 400_000);
        self.later(pause_us, Event::Operator);
        if self.resting {
            return;
        }
        self.finish_task();
        self.join_anew();
        if self.operator.task.is_none() {
            self.operator.task = self.next_change();
        }
        let running: Vec<NodeId> = self.ids().into_iter().filter(|id| self.machine(*id).runs()).collect();
        if !running.is_empty() && self.kernel.dice.chance(WISHES_PER_MILLE) {
            self.wish_for_a_leader(&running);
        }
        let Some(task) = self.operator.task.as_mut().filter(|task| !task.is_committed && !running.is_empty()) else {
            return;
        };
        task.exposed += 1;
        let (request, by) = (task.request.encode(), String::new());
        let request = NodeRequest::ChangeMembers { request, by, force: false, timeout_ms: 1_000 };
        let client = OPERATOR + self.operator.next_id as usize;
        let node = self.kernel.dice.pick(&running);
        let epoch = self.machine(node).epoch;
        self.later(20, Event::Api { node, epoch, client, copy: 0, request });
    }

    /// Asks some node that some member leads, whatever that one can do at the moment. Whether it comes true is no rule of the
    /// bank; what happens to requests meanwhile is.
    fn wish_for_a_leader(&mut self, running: &[NodeId]) {
        let (node, wish) = (self.kernel.dice.pick(running), self.kernel.dice.pick(&self.ids()));
        let request = NodeRequest::Lead { node: self.machine(wish).name.to_string(), timeout_ms: 1_000 };
        let epoch = self.machine(node).epoch;
        // Tasks count from 1: none hears the answer.
        self.later(20, Event::Api { node, epoch, client: OPERATOR, copy: 0, request });
    }

    /// A node has answered, perhaps about a task that is over.
    pub(super) fn operator_heard(&mut self, number: usize, reply: &NodeReply) {
        let Some(task) = self.operator.task.as_mut().filter(|_| number as u64 == self.operator.next_id) else { return };
        self.kernel.line(format_args!("the operator hears {reply:?}"));
        match reply {
            NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. }) => task.is_committed = true,
            NodeReply::Written(_) => self.operator.task = None,
            NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. }) => task.exposed -= 1,
            // The leader does not want it now. It may have taken it before.
            NodeReply::Failed(ApiError { kind: FailKind::Refused, .. }) => {
                task.exposed -= 1;
                self.operator.task.take_if(|task| task.exposed == 0);
            }
            _ => {}
        }
    }

    /// All whom a member knows may have left while it was away. If it is new, it gets a new join file. If it has books
    /// already, it is given up like a lost disk, and comes again with an empty one.
    fn join_anew(&mut self) {
        let members = &self.observer.members;
        // Whoever is only about to come has no machine yet.
        let has_left = |id: NodeId| members.get(id.0).is_none() && id.place() < self.machines.len();
        let is_alone = |machine: &&Machine| {
            let mut others = machine.process.iter().flat_map(|process| process.node.others()).peekable();
            // Whoever is the only member knows nobody either, and is well.
            others.peek().is_some() && others.all(|(id, _)| has_left(id)) && members.get(machine.id.0).is_some()
        };
        let Some(machine) = self.machines.iter().find(is_alone) else { return };
        let id = machine.id;
        if machine.process.as_ref().is_some_and(|process| process.node.state().tip().height > 0) {
            self.kernel.line(format_args!("{id:?} knows nobody any more"));
            self.power_cut(id);
            self.machine_mut(id).gone = true;
            return;
        }
        let members = members.clone();
        self.kernel.line(format_args!("{id:?} gets a new join file"));
        self.machine_mut(id).joined = Some(members);
        self.process_gone(id);
        self.later(1_000, Event::Start(id));
    }

    /// Nothing is to be done, and nothing under way.
    pub(super) fn is_settled(&self) -> bool {
        let is_well = |members: &Members| {
            let mut all = members.iter();
            members.unsigned().is_none()
                && all.all(|(number, member)| {
                    let machine = self.machines.get(NodeId(number).place());
                    machine.is_some_and(|machine| !machine.gone) && member.role != MemberRole::Joining
                })
        };
        self.operator.task.is_none() && is_well(&self.observer.members)
    }

    /// What follows from a change that is committed.
    fn finish_task(&mut self) {
        let Some(task) = self.operator.task.take_if(|task| task.is_committed) else { return };
        let Operation::Member(change) = &task.request.operation else { return };
        match change {
            MemberChange::Add { name, key, .. } => {
                let id = NodeId::at(self.machines.len());
                let members = self.observer.members.clone();
                assert!(members.get(id.0).is_some_and(|new| new.key == *key), "numbers without a gap: {members:?}");
                self.kernel.line(format_args!("{name} begins as {id:?}"));
                assert_eq!(self.kernel.links.add(), id);
                let tick_us = self.kernel.dice.range(TICK_MS * 950, TICK_MS * 1_050);
                let sync_us = self.machines[0].healthy_sync_us;
                let machine = Machine::new(id, name.clone(), task.key, &self.charter, tick_us, sync_us);
                let machine = machine.with_binary(self.level_of_new_machine());
                self.machines.push(Machine { joined: Some(members), ..machine });
                self.counts.added += 1;
                let delay_us = self.kernel.dice.range(1_000, 300_000);
                self.later(delay_us, Event::Start(id));
            }
            MemberChange::Remove { name } => {
                self.counts.removed += 1;
                let left = self.machines.iter().rev().find(|machine| machine.name == *name).map(|machine| machine.id);
                // Until somebody switches it off, it runs on.
                let delay_us = self.kernel.dice.range(1_000, 1_000_000);
                left.into_iter().for_each(|id| self.later(delay_us, Event::Retire(id)));
            }
            _ => self.counts.rekeyed += 1,
        }
    }

    fn next_change(&mut self) -> Option<Task> {
        let members = self.observer.members.clone();
        let is_gone = |number: u16| self.machines.get(NodeId(number).place()).is_some_and(|machine| machine.gone);
        let lost = members.iter().find(|(number, _)| is_gone(*number));
        let new_key = self.operator.next_id + 1_000;
        let (change, key) = if let Some((number, member)) = lost {
            // The key may have outlived the disk.
            let old = self.machine(NodeId(number)).keys.iter().copied().find(|key| public(*key) == member.key);
            let key = old.filter(|_| self.kernel.dice.chance(500)).unwrap_or(new_key);
            let votes = member.role != MemberRole::Learner;
            (MemberChange::Add { name: member.name.clone(), key: public(key), votes }, key)
        } else if self.faults.is_some() && self.operator.is_restless && !self.is_impaired() {
            let names: Vec<&NodeName> = members.iter().map(|(_, member)| &member.name).collect();
            let place = self.kernel.dice.below(names.len() as u64) as usize;
            let chosen = names[place].clone();
            match self.kernel.dice.below(6) {
                0 if names.len() < VOTERS_MAX && self.machines.len() < MACHINES_MAX => {
                    let (name, votes) = (name(self.machines.len() as u64 + 1), self.kernel.dice.chance(800));
                    (MemberChange::Add { name, key: public(new_key), votes }, new_key)
                }
                1 if names.len() > 2 => (MemberChange::Remove { name: chosen }, 0),
                2 => {
                    let (number, _) = members.named(&chosen)?;
                    let machine = self.machine_mut(NodeId(number));
                    // The old ones stay: they are needed to sign the change.
                    machine.keys.insert(0, new_key);
                    self.process_gone(NodeId(number));
                    self.later(1_000, Event::Start(NodeId(number)));
                    (MemberChange::Rekey { name: chosen, key: public(new_key) }, new_key)
                }
                _ => return None,
            }
        } else {
            return None;
        };
        self.operator.next_id += 1;
        self.kernel.line(format_args!("the operator wants {change:?}"));
        let id = RequestId::parse(&format!("operator-{}", self.operator.next_id)).expect("a valid id");
        let request = Request::new(id, Operation::Member(change)).expect("within the bounds");
        Some(Task { request, key, exposed: 0, is_committed: false })
    }
}
