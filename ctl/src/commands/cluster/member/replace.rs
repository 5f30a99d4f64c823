//! `member replace`: gives one member's role to another, by the plan in [`raftbank_client::replacement`]. It checks the
//! whole plan before the first change, and a repetition continues where it has stopped.

use raftbank_api::{FailKind, MemberPart, MemberStatus, StatusReply, codes};
use raftbank_client::replacement::{Objection, Replacement, Seat, Step};
use raftbank_client::{NodeClient, request_id};
use raftbank_ledger::{MemberKey, NodeName, RequestId};

use super::{UPDATE_KEYS, done, invite};
use crate::commands::cluster::deployment::follow_removal;
use crate::context::Context;
use crate::failure::Failure;
use crate::membership::{
    Overrides, add, addition_id, check_successor, checked_seats, confirm_choice, confirm_removal, former,
    leader_status, member, promote, refuse_on_own_node, remove, removed_first, voters, wait_until_caught_up,
};
use crate::output::note;

/// A replacement needs at most four steps. More mean that its successor keeps failing and returning.
const STEPS_MAX: usize = 8;

pub async fn run(
    context: &Context,
    old: &NodeName,
    name: &NodeName,
    key: Option<MemberKey>,
    overrides: Overrides,
) -> Result<(), Failure> {
    let node = &context.node;
    let status = leader_status(node).await?;
    let votes = match member(&status, old) {
        Some(leaving) => leaving.part != MemberPart::Learner,
        None => {
            // An earlier run may have ended before the removal was signed.
            confirm_removal(node, status.height).await?;
            former::voted(node, &status, old).await?
        }
    };
    let key = match key {
        Some(key) => key,
        None => listed_key(&status, old, name)?,
    };
    let plan = Replacement { old: old.as_str(), new: name.as_str(), votes };
    let mut job = Job { context, plan, old, name, key, force: overrides.force, is_invited: false, relay_advice: None };
    if old == name {
        return job.add_again(&status).await;
    }
    let seats = job.seats(&status).await?;
    job.check(&status, &seats).await?;
    confirm_choice(&seats, old, overrides)?;
    job.carry_out(status, seats).await
}

/// Returns the key of a successor that is a member already.
fn listed_key(status: &StatusReply, old: &NodeName, name: &NodeName) -> Result<MemberKey, Failure> {
    if let Some(listed) = member(status, name)
        && old != name
    {
        return Ok(MemberKey(listed.key));
    }
    let learners =
        status.members.iter().filter(|member| member.part == MemberPart::Learner && member.id != old.as_str());
    let learners = learners.map(|member| member.id.as_str()).collect::<Vec<_>>().join(", ");
    let others = if learners.is_empty() { String::new() } else { format!(". These learners need no key: {learners}") };
    let message = format!("nothing was changed: to join in place of {old}, {name} needs a key{others}");
    Err(Failure::usage("usage", message).hint("raftbankd --key prints it on that member's machine"))
}

/// One run of the command.
struct Job<'a> {
    context: &'a Context,
    plan: Replacement<'a>,
    old: &'a NodeName,
    name: &'a NodeName,
    key: MemberKey,
    force: bool,
    /// Whether the join file was printed.
    is_invited: bool,
    /// What to do about the old member's relay.
    relay_advice: Option<String>,
}

impl Job<'_> {
    fn node(&self) -> &NodeClient {
        &self.context.node
    }

    /// A member with this name but another key is not the successor: adding the successor replaces it.
    fn successor<'a>(&self, status: &'a StatusReply) -> Option<&'a MemberStatus> {
        member(status, self.name).filter(|listed| listed.key == self.key.0)
    }

    /// Whether the successor is a learner that is to become a voter.
    fn is_takeover(&self, status: &StatusReply) -> bool {
        self.plan.votes && self.successor(status).is_some_and(|successor| successor.part == MemberPart::Learner)
    }

    async fn seats(&self, status: &StatusReply) -> Result<Vec<Seat>, Failure> {
        let mut seats = checked_seats(self.node(), status).await?;
        if self.successor(status).is_none() {
            seats.retain(|seat| seat.name != self.name.as_str());
        }
        Ok(seats)
    }

    /// Adding a name again replaces its member, so a removal would remove the new one.
    async fn add_again(&self, status: &StatusReply) -> Result<(), Failure> {
        if self.successor(status).is_some_and(|member| member.reachable) {
            note(&format!("{} is already running with this key", self.name));
            return Ok(());
        }
        add(self.node(), self.name, self.key, self.plan.votes, None, self.force).await?;
        invite(self.context, self.name).await
    }

    /// Refuses a replacement that is mistaken, or that could not be finished.
    async fn check(&self, status: &StatusReply, seats: &[Seat]) -> Result<(), Failure> {
        let successor = self.successor(status);
        if let Some(successor) = successor {
            let has_begun = self.has_begun(status, successor).await?;
            if let Some(objection) = self.plan.objection(seats, has_begun) {
                return Err(self.refusal(objection, status));
            }
        }
        if successor.is_some_and(|successor| successor.part == MemberPart::Voter) {
            return Ok(());
        }
        // The plan makes room for a standby's vote by itself.
        let makes_room = self.is_takeover(status) || self.plan.next_step(seats) == Step::Remove;
        check_successor(status, self.old, self.name, self.key, makes_room, self.force)
    }

    /// Whether an earlier run has made the first change of this replacement.
    async fn has_begun(&self, status: &StatusReply, successor: &MemberStatus) -> Result<bool, Failure> {
        let takeover = self.marker(member(status, self.old).map(|old| old.number), successor.number)?;
        if former::is_member_change(self.node(), &takeover).await? {
            return Ok(true);
        }
        match addition_id(status, self.old, self.key)? {
            Some(addition) => former::is_member_change(self.node(), &addition).await,
            None => Ok(false),
        }
    }

    fn refusal(&self, objection: Objection, status: &StatusReply) -> Failure {
        let Self { old, name, .. } = self;
        match objection {
            Objection::VotesAlready => {
                let message = format!("nothing was changed: {name} is already a voter, so it cannot replace {old}");
                let hint = format!(
                    "name a learner or a new member. To shrink the cluster instead: bankctl member remove {old}"
                );
                Failure::new(FailKind::Refused, "votes_already", message).hint(hint)
            }
            Objection::NoVacancy => {
                let voters = voters(status).join(", ");
                let message =
                    format!("nothing was changed: {old} was removed earlier, and the voters are now {voters}");
                let hint = format!("to make {name} one more voter: bankctl member promote {name}");
                Failure::new(FailKind::Refused, codes::UNKNOWN_MEMBER, message).hint(hint)
            }
        }
    }

    fn marker(&self, old: Option<u16>, new: u16) -> Result<RequestId, Failure> {
        Ok(request_id(&self.plan.marker(old, new))?)
    }

    async fn carry_out(&mut self, mut status: StatusReply, mut seats: Vec<Seat>) -> Result<(), Failure> {
        let was_member = member(&status, self.old).is_some();
        for _ in 0..STEPS_MAX {
            match self.plan.next_step(&seats) {
                Step::Add => {
                    let marker = addition_id(&status, self.old, self.key)?;
                    add(self.node(), self.name, self.key, self.plan.votes, marker, self.force).await?;
                }
                Step::AwaitSuccessor => {
                    self.invite_if_absent(&status).await?;
                    // The operator needs the join file before the new member can start.
                    if self.is_invited && member(&status, self.old).is_none() {
                        let Self { old, name, .. } = self;
                        note(&format!("{name} takes the place of {old} only once it is running and has caught up"));
                        return Ok(());
                    }
                    self.await_successor(&status).await?;
                }
                Step::Promote(number) => {
                    let marker = member(&status, self.old).map(|old| self.marker(Some(old.number), number));
                    promote(self.node(), self.name, marker.transpose()?).await?;
                }
                Step::Remove => {
                    seats.retain(|seat| seat.name != self.old.as_str());
                    let is_last = self.plan.next_step(&seats) == Step::Done;
                    self.remove_old(&status, is_last).await?;
                    // The removal may have cut this node off, so it is not asked again.
                    if is_last {
                        self.report(&seats, was_member);
                        return Ok(());
                    }
                }
                Step::Done => {
                    self.report(&seats, was_member);
                    return Ok(());
                }
            }
            status = leader_status(self.node()).await?;
            seats = self.seats(&status).await?;
        }
        let message = format!("{} has not taken over, because it does not work reliably", self.name);
        Err(Failure::new(FailKind::NotExecuted, "not_caught_up", message).hint("check it with bankctl status"))
    }

    /// Prints the join file of a successor that has not started yet. A standby joined long ago.
    async fn invite_if_absent(&mut self, status: &StatusReply) -> Result<(), Failure> {
        let is_absent = self.successor(status).is_some_and(|new| new.part != MemberPart::Voter && !new.reachable);
        if is_absent && !self.is_takeover(status) && !self.is_invited {
            invite(self.context, self.name).await?;
            self.is_invited = true;
        }
        Ok(())
    }

    async fn await_successor(&self, status: &StatusReply) -> Result<(), Failure> {
        let Self { old, name, .. } = self;
        let is_voter = self.successor(status).is_some_and(|successor| successor.part == MemberPart::Voter);
        let consequence = match member(status, old) {
            None => format!("{old} was removed, but {name} has not taken over yet"),
            Some(_) if is_voter => format!("{old} remains a member until {name} works"),
            Some(_) if self.plan.votes => format!("{old} remains a member until {name} is a voter"),
            Some(_) => format!("{old} remains a member until {name} has caught up"),
        };
        wait_until_caught_up(self.node(), name, Some(self.node().timeout()), &consequence).await
    }

    async fn remove_old(&mut self, status: &StatusReply, is_last: bool) -> Result<(), Failure> {
        let old = self.old;
        if !is_last {
            refuse_on_own_node(self.node(), old).await?;
        }
        let standby = if self.is_takeover(status) { self.successor(status) } else { None };
        let marker = standby.map(|standby| self.marker(None, standby.number)).transpose()?;
        let removal = remove(self.node(), old, marker, self.force);
        self.relay_advice = follow_removal(self.node(), old.as_str(), removal).await?.1;
        if !is_last && standby.is_none() {
            note(&removed_first(status, old));
        }
        Ok(())
    }

    /// `seats` are the members after the last step.
    fn report(&self, seats: &[Seat], was_member: bool) {
        let Self { old, name, .. } = self;
        let voters: Vec<_> = seats.iter().filter(|seat| seat.part == MemberPart::Voter).collect();
        let names: Vec<_> = voters.iter().map(|voter| voter.name.as_str()).collect();
        let role = if names.contains(&name.as_str()) { "voter" } else { "learner" };
        let earlier = if was_member { "" } else { " earlier" };
        let result = format!(
            "{name} is a {role} and {old} was removed{earlier}; stop {old} on its machine. The voters are {}",
            names.join(", ")
        );
        // Standard output is for the join file, and scripts redirect it even when they repeat the command.
        if self.context.out.is_json() && !self.is_invited {
            done(self.context, &result);
        } else {
            note(&result);
        }
        for voter in voters.iter().filter(|voter| !voter.is_working) {
            note(&format!("warning: the voter {} does not work; bankctl status says why", voter.name));
        }
        if self.plan.votes {
            note(UPDATE_KEYS);
        }
        if let Some(advice) = &self.relay_advice {
            note(advice);
        }
    }
}
