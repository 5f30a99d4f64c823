//! Membership commands with random members. A replacement follows the same plan as `bankctl member replace`.

use raftbank_api::{
    ApiError, FailKind, LeaderRequest, MemberPart, NodeReply, NodeRequest, Write, WriteOutcome, Written,
};
use raftbank_client::replacement::{Replacement, Seat, Step, seats};
use raftbank_consensus::NodeId;
use raftbank_ledger::{LEVEL_MAX, MemberChange, MemberRole, Members, NodeName, Operation};

use super::CUT_KNOWN_US;
use crate::members::{name, public};
use crate::rules::{Violation, violated};
use crate::simulators::cluster::event::Event;
use crate::simulators::cluster::machine::{Machine, TICK_MS};
use crate::simulators::cluster::world::World;
use crate::simulators::kernel::Simulation;

/// A new member's key has this number plus the member's.
const KEYS_FROM: u64 = 5_000;
/// Longer than the leader waits for a hung disk.
const TIMEOUT_MS: u32 = 6_000;
/// How long a command waits for a successor or for signatures.
const PATIENCE_US: u64 = 4_000_000;
/// A member that is catching up gets that time this often.
const CATCH_UP_WAITS: u32 = 5;

/// How a run of a command has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Finished,
    /// The plan has found the command mistaken.
    Objected,
    /// A step was refused or has timed out.
    Failed,
    /// The operator has interrupted it after a change.
    Abandoned,
}

/// A replacement, and what the chain would tell a later run about it.
#[derive(Debug)]
pub(super) struct Command {
    old: NodeName,
    new: NodeName,
    votes: bool,
    has_begun: bool,
}

impl Command {
    pub(super) fn new(old: NodeName, new: NodeName, votes: bool) -> Self {
        Self { old, new, votes, has_begun: false }
    }
}

impl World {
    pub(super) fn change_random_members(&mut self) -> Result<(), Violation> {
        let standby = self.provide_standby()?;
        let faults = self.kernel.rng.pick(&[0, 1, 1, 1, 2, 2]);
        self.begin_lasting_faults(faults)?;
        // Often the leader has not noticed the faults yet.
        let delay_us = self.kernel.rng.pick(&[0, 500_000, 4_000_000]);
        self.run_for(if self.careless.has_cuts { CUT_KNOWN_US } else { delay_us })?;

        let commits = self.truly_commits();
        let members: Vec<_> = self.member_machines().map(|machine| machine.id).collect();
        let dead: Vec<_> = self.voters().into_iter().filter(|node| !self.truly_works(*node)).collect();
        let done = if !dead.is_empty() && self.kernel.rng.chance(450) {
            if self.truly_works(standby) {
                self.careless.doomed = Some(standby);
            }
            let old = self.kernel.rng.pick(&dead);
            self.replace(old, self.machine(standby).name.clone(), commits)?
        } else if !dead.is_empty() && self.kernel.rng.chance(600) {
            // It means a dead voter, but may name any.
            let old = self.kernel.rng.pick(&self.voters());
            self.change_once(MemberChange::Remove { name: self.machine(old).name.clone() })?
        } else {
            let old = self.kernel.rng.pick(&members);
            let other = self.kernel.rng.pick(&members);
            match self.kernel.rng.below(8) {
                0 | 1 => self.change_once(MemberChange::Remove { name: self.machine(old).name.clone() })?,
                2 | 3 => self.change_once(MemberChange::Promote { number: standby.0 })?,
                4 => self.replace(old, self.machine(other).name.clone(), commits)?,
                5 => self.replace(old, self.next_name(), commits)?,
                _ => self.replace(old, self.machine(standby).name.clone(), commits)?,
            }
        };
        if let Some(standby) = self.careless.doomed.take() {
            self.break_machine(standby);
        }
        self.exhaust_full_disks();
        if commits {
            self.counts.commands_survived += 1;
            self.require_payment(&format!("the cluster committed before {done}"))?;
        }
        Ok(())
    }

    /// Returns a learner, after adding one if there is none.
    fn provide_standby(&mut self) -> Result<NodeId, Violation> {
        let members = &self.observer.members;
        if let Some((number, _)) = members.iter().find(|(_, member)| member.role == MemberRole::Learner) {
            return Ok(NodeId(number));
        }
        let standby = NodeId(members.next_number());
        let is_added = self.submit_change(self.addition(false))?;
        if !is_added || !self.await_member(standby)? {
            violated!("a healthy cluster does not get the standby {standby:?}");
        }
        Ok(standby)
    }

    pub(super) fn next_name(&self) -> NodeName {
        name(self.observer.members.next_number().into())
    }

    fn addition(&self, votes: bool) -> MemberChange {
        let key = public(KEYS_FROM + u64::from(self.observer.members.next_number()));
        MemberChange::Add { name: self.next_name(), key, votes }
    }

    /// Runs a command of one step, and describes it.
    fn change_once(&mut self, change: MemberChange) -> Result<String, Violation> {
        let description = format!("{change:?}");
        let is_committed = self.submit_change(change)?;
        self.counts.changes_refused += u64::from(!is_committed);
        Ok(description)
    }

    /// Runs a replacement, which may be abandoned and then repeated, and describes it.
    fn replace(&mut self, old: NodeId, new: NodeName, commits: bool) -> Result<String, Violation> {
        let is_healthy = self.member_machines().all(|machine| self.is_intact(machine.id))
            && !self.careless.has_cuts
            && self.careless.doomed.is_none();
        let votes = self.observer.members.get(old.0).is_some_and(|member| member.role != MemberRole::Learner);
        let mut command = Command::new(self.machine(old).name.clone(), new, votes);
        let description = format!("{command:?}");
        if command.old == command.new {
            return Ok(description);
        }
        let voters_before = self.voters();
        let gives_up = self.kernel.rng.chance(400);
        let mut ending = self.run_replacement(&mut command, gives_up)?;
        if ending == Ending::Abandoned {
            self.counts.commands_abandoned += 1;
            if commits {
                self.require_payment(&format!("the cluster committed before the abandoned {description}"))?;
            }
            ending = self.run_replacement(&mut command, false)?;
            if ending == Ending::Objected {
                violated!("the interrupted {description} cannot be repeated with the voters {:?}", self.voters());
            }
        }
        if ending == Ending::Failed && is_healthy {
            violated!("{description} fails in a healthy cluster");
        }
        if ending == Ending::Finished && self.voters().len() < voters_before.len() {
            violated!("{description} has shrunk the voters from {voters_before:?} to {:?}", self.voters());
        }
        self.counts.replacements += u64::from(ending == Ending::Finished);
        Ok(description)
    }

    /// One run of the command. If the operator `gives_up`, it ends after the change that leaves a marker.
    pub(super) fn run_replacement(&mut self, command: &mut Command, gives_up: bool) -> Result<Ending, Violation> {
        self.kernel.line(format_args!("the careless operator runs {command:?}"));
        let plan = Replacement { old: command.old.as_str(), new: command.new.as_str(), votes: command.votes };
        let Some(mut seats) = self.checked_seats()? else { return Ok(Ending::Failed) };
        if plan.objection(&seats, command.has_begun).is_some() {
            return Ok(Ending::Objected);
        }
        let is_takeover = seats.iter().any(|seat| seat.name == plan.new && seat.part == MemberPart::Learner);
        for _ in 0..8 {
            let step = plan.next_step(&seats);
            if self.careless.due_us.is_none() && self.kernel.rng.chance(500) {
                // Within this step, or just after it.
                self.careless.due_us = Some(self.kernel.now_us + self.kernel.rng.below(60_000));
            }
            let has_succeeded = match step {
                Step::Add => self.submit_change(self.addition(command.votes))?,
                Step::Promote(number) => self.submit_change(MemberChange::Promote { number })?,
                Step::Remove => self.submit_change(MemberChange::Remove { name: command.old.clone() })?,
                Step::AwaitSuccessor => match self.observer.members.named(&command.new) {
                    Some((number, _)) => self.await_member(NodeId(number))?,
                    None => false,
                },
                Step::Done => return Ok(Ending::Finished),
            };
            if !has_succeeded {
                return Ok(Ending::Failed);
            }
            let has_old = seats.iter().any(|seat| seat.name == plan.old);
            let leaves_marker = if step == Step::Add { has_old } else { is_takeover && step != Step::AwaitSuccessor };
            if leaves_marker {
                command.has_begun = true;
                if gives_up {
                    return Ok(Ending::Abandoned);
                }
            }
            let Some(next) = self.checked_seats()? else { return Ok(Ending::Failed) };
            seats = next;
        }
        Ok(Ending::Failed)
    }

    /// Picks a member that can pass a command on to the leader.
    fn console(&mut self) -> Result<Option<NodeId>, Violation> {
        let is_usable = |world: &Self, id: NodeId| world.truly_works(id) && world.is_ready(id);
        self.wait_for(|world| world.member_machines().any(|machine| is_usable(world, machine.id)))?;
        let usable: Vec<_> =
            self.member_machines().map(|machine| machine.id).filter(|id| is_usable(self, *id)).collect();
        Ok((!usable.is_empty()).then(|| self.kernel.rng.pick(&usable)))
    }

    fn checked_seats(&mut self) -> Result<Option<Vec<Seat>>, Violation> {
        let Some(node) = self.console()? else { return Ok(None) };
        let request = NodeRequest::from(LeaderRequest::Status { probes_disks: true }).within(TIMEOUT_MS);
        Ok(match self.ask(node, request)? {
            Some(NodeReply::Status(status)) => Some(seats(&status, status.consensus.report.as_ref())),
            _ => None,
        })
    }

    /// Submits a change once the previous one is signed. Returns whether it is known to have committed.
    fn submit_change(&mut self, change: MemberChange) -> Result<bool, Violation> {
        self.wait_for(|world| world.observer.members.unsigned().is_none())?;
        self.kernel.line(format_args!("the careless operator wants {change:?}"));
        let request = self.new_request(Operation::Member(change));
        let mut is_committed = false;
        for _ in 0..3 {
            let Some(node) = self.console()? else { break };
            let request = request.clone();
            let request = NodeRequest::from(Write::one(request)).within(TIMEOUT_MS);
            let reply = self.ask(node, request)?;
            self.kernel.line(format_args!("the careless operator receives {reply:?}"));
            is_committed = matches!(reply, Some(NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. })));
            if matches!(
                reply,
                Some(NodeReply::Written(_) | NodeReply::Failed(ApiError { kind: FailKind::Refused, .. }))
            ) {
                break;
            }
        }
        self.follow_member_list();
        Ok(is_committed)
    }

    /// Waits until the leader says that a member works, and has promoted it if it is joining.
    fn await_member(&mut self, id: NodeId) -> Result<bool, Violation> {
        // A new member executes every block, and looks up the old ids in each.
        for _ in 0..CATCH_UP_WAITS {
            self.wait_for(|world| world.is_ready(id))?;
            if self.is_ready(id) || !self.truly_works(id) {
                break;
            }
        }
        Ok(self.is_ready(id))
    }

    fn is_ready(&self, id: NodeId) -> bool {
        let process = self.leader().and_then(|leader| self.machine(leader).process.as_ref());
        let Some(report) = process.and_then(|process| process.node.leader_report()) else { return false };
        report.member(id.0).is_some_and(|member| member.is_working() && member.part != MemberPart::Joining)
    }

    fn wait_for(&mut self, condition: impl Fn(&Self) -> bool) -> Result<bool, Violation> {
        let deadline_us = self.kernel.now_us + PATIENCE_US;
        while !condition(self) && self.kernel.now_us < deadline_us {
            self.pass_time(20_000)?;
        }
        Ok(condition(self))
    }

    /// Starts the machines of new members, and retires those of former ones.
    pub(super) fn follow_member_list(&mut self) {
        let members = self.observer.members.clone();
        while self.machines.len() + 1 < usize::from(members.next_number()) {
            self.add_machine(&members);
        }
        for node in self.ids() {
            if members.get(node.0).is_none() {
                self.later(500_000, Event::Retire(node));
            }
        }
    }

    fn add_machine(&mut self, members: &Members) {
        let id = self.kernel.links.add();
        let number = u64::from(id.0);
        let sync_us = self.machines[0].healthy_sync_us;
        let machine = Machine::new(id, name(number), KEYS_FROM + number, &self.spec, TICK_MS * 1_000, sync_us);
        self.machines.push(Machine { joined: Some(members.clone()), ..machine.with_binary(LEVEL_MAX) });
        self.later(1_000, Event::Start(id));
    }
}
