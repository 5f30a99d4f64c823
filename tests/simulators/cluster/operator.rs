//! The simulated operator. It replaces lost machines, and in some runs adds, promotes and removes members and rotates
//! their keys. Like `bankctl`, it retries a change until its outcome is known.

use raftbank_api::{ApiError, FailKind, LeaderRequest, NodeReply, NodeRequest, Write, WriteOutcome, Written};
use raftbank_consensus::NodeId;
use raftbank_ledger::{MemberChange, MemberRole, Members, NodeName, Operation, Request, RequestId};

use super::event::Event;
use super::machine::{Machine, TICK_MS};
use super::world::World;
use crate::members::{name, public};
use crate::simulators::kernel::Simulation;

/// The limit on machines in a run, including removed ones.
const MACHINES_MAX: usize = 12;
/// The limit on voters.
const VOTERS_MAX: usize = 5;
/// Per mille of its turns in which it also requests a leadership transfer.
const TRANSFERS_PER_MILLE: u64 = 100;
/// The client number of the operator. The number of its task is added.
pub const OPERATOR: usize = usize::MAX / 2;

/// The operator of one run.
#[derive(Debug, Default)]
pub struct Operator {
    /// Whether it changes members even when none is lost.
    pub is_restless: bool,
    next_id: u64,
    task: Option<Task>,
}

/// A change in flight.
#[derive(Debug)]
struct Task {
    request: Request,
    /// The number of the new key.
    key: u64,
    /// Attempts with an unknown outcome.
    unknown_attempts: u64,
    is_committed: bool,
}

impl World {
    pub(super) fn operate(&mut self) {
        let pause_us = self.kernel.rng.range(50_000, 400_000);
        self.later(pause_us, Event::Operator);
        if self.resting || self.is_operator_away {
            return;
        }
        self.finish_task();
        self.rescue_stranded_member();
        if self.operator.task.is_none() {
            self.operator.task = self.next_change();
        }
        let running: Vec<NodeId> = self.ids().into_iter().filter(|id| self.machine(*id).runs()).collect();
        if !running.is_empty() && self.kernel.rng.chance(TRANSFERS_PER_MILLE) {
            let ids = self.ids();
            let node = self.kernel.rng.pick(&running);
            let target = self.kernel.rng.pick(&ids);
            self.transfer_leadership(node, target);
        }
        if self.operator.task.as_ref().is_some_and(|task| !task.is_committed) && !running.is_empty() {
            let node = self.kernel.rng.pick(&running);
            self.request_change(node);
        }
    }

    /// Asks a node for the change in flight, or for a new one. Returns false if none is possible now.
    pub(super) fn change_members_now(&mut self, node: NodeId) -> bool {
        self.finish_task();
        let was_restless = std::mem::replace(&mut self.operator.is_restless, true);
        if self.operator.task.is_none() {
            self.operator.task = (0..8).find_map(|_| self.next_change());
        }
        self.operator.is_restless = was_restless;
        self.request_change(node);
        self.operator.task.is_some()
    }

    fn request_change(&mut self, node: NodeId) {
        let Some(task) = self.operator.task.as_mut() else { return };
        task.unknown_attempts += 1;
        let request = task.request.encode();
        let by = String::new();
        let request = NodeRequest::from(Write { by, ..Write::one(request) }).within(1_000);
        let client = OPERATOR + self.operator.next_id as usize;
        let epoch = self.machine(node).epoch;
        self.later(20, Event::Request { node, epoch, client, copy: 0, request });
    }

    /// Asks a node to make a member the leader. The transfer may fail, but requests must be unaffected.
    pub(super) fn transfer_leadership(&mut self, node: NodeId, target: NodeId) {
        let request = NodeRequest::from(LeaderRequest::Lead(self.machine(target).name.to_string())).within(1_000);
        let epoch = self.machine(node).epoch;
        // Tasks count from 1, so the reply is ignored.
        self.later(20, Event::Request { node, epoch, client: OPERATOR, copy: 0, request });
    }

    /// Handles a reply, which may belong to an earlier task.
    pub(super) fn operator_heard(&mut self, number: usize, reply: &NodeReply) {
        let Some(task) = self.operator.task.as_mut().filter(|_| number as u64 == self.operator.next_id) else { return };
        self.kernel.line(format_args!("the operator receives {reply:?}"));
        match reply {
            NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. }) => task.is_committed = true,
            NodeReply::Written(_) => self.operator.task = None,
            NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. }) => task.unknown_attempts -= 1,
            // The leader refuses it now, but may have accepted an earlier attempt.
            NodeReply::Failed(ApiError { kind: FailKind::Refused, .. }) => {
                task.unknown_attempts -= 1;
                // A lost learner is never promoted, and replacing it must not wait for that.
                let is_hopeless = match task.request.operation {
                    Operation::Member(MemberChange::Promote { number }) => {
                        self.machines.get(NodeId(number).position()).is_some_and(|machine| machine.gone)
                    }
                    _ => false,
                };
                self.operator.task.take_if(|task| task.unknown_attempts == 0 || is_hopeless);
            }
            _ => {}
        }
    }

    /// Rescues a member all of whose known peers were removed while it was away. A new one gets a fresh join file. One
    /// with blocks is treated as a lost disk, and rejoins with an empty one.
    fn rescue_stranded_member(&mut self) {
        let members = &self.observer.members;
        // A member that is being added has no machine yet.
        let has_left = |id: NodeId| members.get(id.0).is_none() && id.position() < self.machines.len();
        let is_alone = |machine: &&Machine| {
            let mut others = machine.process.iter().flat_map(|process| process.node.others()).peekable();
            // A sole member is healthy, although it still knows a former one whose signature it may need.
            let is_sole = machine.process.iter().any(|process| process.node.state().members().iter().count() == 1);
            !is_sole
                && others.peek().is_some()
                && others.all(|(id, _)| has_left(id))
                && members.get(machine.id.0).is_some()
        };
        let Some(machine) = self.machines.iter().find(is_alone) else { return };
        let id = machine.id;
        if machine.process.as_ref().is_some_and(|process| process.node.state().tip().height > 0) {
            self.kernel.line(format_args!("{id:?} has no known peer left"));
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

    /// Whether no change is needed or in flight.
    pub(super) fn is_settled(&self) -> bool {
        let is_healthy = |members: &Members| {
            let mut all = members.iter();
            members.unsigned().is_none()
                && all.all(|(number, member)| {
                    let machine = self.machines.get(NodeId(number).position());
                    machine.is_some_and(|machine| !machine.gone) && member.role != MemberRole::Joining
                })
        };
        self.operator.task.is_none() && is_healthy(&self.observer.members)
    }

    /// Starts or retires the machine of a committed change.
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
                let tick_us = self.kernel.rng.range(TICK_MS * 950, TICK_MS * 1_050);
                let sync_us = self.machines[0].healthy_sync_us;
                let machine = Machine::new(id, name.clone(), task.key, &self.spec, tick_us, sync_us);
                let machine = machine.with_binary(self.level_of_new_machine());
                self.machines.push(Machine { joined: Some(members), ..machine });
                self.counts.added += 1;
                let delay_us = self.kernel.rng.range(1_000, 300_000);
                self.later(delay_us, Event::Start(id));
            }
            MemberChange::Remove { name } => {
                self.counts.removed += 1;
                let left = self.machines.iter().rev().find(|machine| machine.name == *name).map(|machine| machine.id);
                // It keeps running until it is decommissioned.
                let delay_us = self.kernel.rng.range(1_000, 1_000_000);
                if let Some(id) = left {
                    self.later(delay_us, Event::Retire(id));
                }
            }
            MemberChange::Promote { .. } => self.counts.learners_promoted += 1,
            _ => self.counts.rekeyed += 1,
        }
    }

    fn next_change(&mut self) -> Option<Task> {
        let members = self.observer.members.clone();
        let is_gone = |number: u16| self.machines.get(NodeId(number).position()).is_some_and(|machine| machine.gone);
        let lost = members.iter().find(|(number, _)| is_gone(*number));
        let learner = members.iter().find(|(_, member)| member.role == MemberRole::Learner);
        let new_key = self.operator.next_id + 1_000;
        let (change, key) = if let Some((number, member)) = lost {
            // The key may have survived the loss of the disk.
            let old = self.machine(NodeId(number)).keys.iter().copied().find(|key| public(*key) == member.key);
            let key = old.filter(|_| self.kernel.rng.chance(500)).unwrap_or(new_key);
            let votes = member.role != MemberRole::Learner;
            (MemberChange::Add { name: member.name.clone(), key: public(key), votes }, key)
        } else if let Some((number, _)) = learner.filter(|_| self.faults.is_some() && self.kernel.rng.chance(700)) {
            (MemberChange::Promote { number }, 0)
        } else if self.faults.is_some() && self.operator.is_restless && !self.is_impaired() {
            let names: Vec<&NodeName> = members.iter().map(|(_, member)| &member.name).collect();
            let place = self.kernel.rng.below(names.len() as u64) as usize;
            let chosen = names[place].clone();
            match self.kernel.rng.below(6) {
                0 if names.len() < VOTERS_MAX && self.machines.len() < MACHINES_MAX => {
                    let name = name(self.machines.len() as u64 + 1);
                    let votes = self.kernel.rng.chance(800);
                    (MemberChange::Add { name, key: public(new_key), votes }, new_key)
                }
                1 if names.len() > 2 => (MemberChange::Remove { name: chosen }, 0),
                2 => {
                    let (number, _) = members.named(&chosen)?;
                    let machine = self.machine_mut(NodeId(number));
                    // Keep the old keys, which are needed to sign the change.
                    machine.keys.insert(0, new_key);
                    self.process_gone(NodeId(number));
                    self.later(1_000, Event::Start(NodeId(number)));
                    (MemberChange::Rekey { name: chosen, key: public(new_key) }, new_key)
                }
                3 | 4 if learner.is_none() && names.len() < VOTERS_MAX && self.machines.len() < MACHINES_MAX => {
                    let name = name(self.machines.len() as u64 + 1);
                    (MemberChange::Add { name, key: public(new_key), votes: false }, new_key)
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
        Some(Task { request, key, unknown_attempts: 0, is_committed: false })
    }
}
