//! `member replace`: gives one member's role to another. It checks the whole plan before the first change, and a
//! repetition continues where it has stopped.

use raftbank_api::{FailKind, MemberPart, MemberStatus, StatusReply, codes};
use raftbank_ledger::{MemberKey, NodeName, VOTERS_MAX};

use super::{UPDATE_KEYS, done, invite};
use crate::cluster::before_removal;
use crate::context::Context;
use crate::failure::Failure;
use crate::membership::{
    add, check_successor, confirm_removal, former, leader_status, member, promote, remove, removed_first, voters,
    wait_until_caught_up,
};
use crate::output::note;

pub async fn run(
    context: &Context,
    old: &NodeName,
    name: &NodeName,
    key: Option<MemberKey>,
    force: bool,
) -> Result<(), Failure> {
    let node = &context.node;
    let status = leader_status(node).await?;
    let leaving = member(&status, old);
    let votes = match leaving {
        Some(leaving) => leaving.part != MemberPart::Learner,
        None => {
            // An earlier run may have ended before the removal was signed.
            confirm_removal(node, status.height).await?;
            former::voted(node, &status, old).await?
        }
    };
    let listed = member(&status, name);
    let has_key = key.is_some();
    let Some(key) = key.or(listed.filter(|_| old != name).map(|listed| MemberKey(listed.key))) else {
        let learners =
            status.members.iter().filter(|member| member.part == MemberPart::Learner && member.id != old.as_str());
        let learners = Vec::from_iter(learners.map(|member| member.id.as_str())).join(", ");
        let others =
            if learners.is_empty() { String::new() } else { format!(". These learners need no key: {learners}") };
        let message = format!("nothing was changed: to join in place of {old}, {name} needs a key{others}");
        return Err(Failure::usage("usage", message).hint("raftbankd --key prints it on that member's machine"));
    };
    let successor = listed.filter(|listed| listed.key == key.0);
    if old == name {
        // Adding a name again replaces its member, so a removal would remove the new one.
        if successor.is_some_and(|member| member.reachable) {
            note(&format!("{name} is already running with this key"));
            return Ok(());
        }
        add(node, name, key, votes, force).await?;
        return invite(context, name).await;
    }
    let is_standby = votes && successor.is_some_and(|successor| successor.part == MemberPart::Learner);
    if leaving.is_none() && is_standby && !voters(&status).len().is_multiple_of(2) {
        let voters = voters(&status).join(", ");
        let message = format!("nothing was changed: {old} was removed earlier, and the voters are now {voters}");
        let hint = "to add another voter, use bankctl member promote or bankctl member add";
        return Err(Failure::new(FailKind::Refused, codes::UNKNOWN_MEMBER, message).hint(hint));
    }
    if let Some(successor) = successor.filter(|_| leaving.is_some()) {
        check_role(context, &status, old, successor, votes, has_key).await?;
    }
    if successor.is_none_or(|successor| successor.part != MemberPart::Voter) {
        check_successor(&status, old, name, key, force)?;
    }

    let is_down = leaving.is_some_and(|leaving| !leaving.reachable);
    let old_stays =
        format!("{old} remains a member until {name} {}", if votes { "is a voter" } else { "has caught up" });
    let mut is_invited = false;
    if is_standby {
        // Wherever there is room, the promotion comes first: if the leader refuses it, nothing has changed.
        if is_down && voters(&status).len() >= VOTERS_MAX {
            wait_until_caught_up(node, name, Some(node.timeout()), &old_stays).await?;
            remove(node, old, force).await?;
        }
        promote(node, name).await?;
    } else if successor.is_none_or(|successor| successor.part != MemberPart::Voter) {
        if is_down {
            remove(node, old, force).await?;
            note(&removed_first(&status, old));
        }
        // One that has joined and is just starting must not be added again: that would lock it out.
        if successor.is_none() {
            add(node, name, key, votes, force).await?;
        }
        is_invited = successor.is_none_or(|successor| !successor.reachable);
        if is_invited {
            invite(context, name).await?;
        }
        // The operator needs the join file before the new member can start.
        if is_invited && (is_down || leaving.is_none()) {
            note(&format!("{name} takes the place of {old} only once it is running and has caught up"));
            return Ok(());
        }
        let consequence = if is_down || leaving.is_none() { format!("{old} was removed") } else { old_stays };
        wait_until_caught_up(node, name, Some(node.timeout()), &consequence).await?;
    }

    // Read before the removal, which may cut this node off.
    let status = leader_status(node).await?;
    let mut relay_advice = None;
    if member(&status, old).is_some() {
        relay_advice = before_removal(node, old.as_str()).await?;
        remove(node, old, force).await?;
    }
    let remaining = Vec::from_iter(voters(&status).into_iter().filter(|voter| *voter != old.as_str())).join(", ");
    let role = if voters(&status).contains(&name.as_str()) { "voter" } else { "learner" };
    let earlier = if leaving.is_some() { "" } else { " earlier" };
    let result = format!(
        "{name} is a {role} and {old} was removed{earlier}; stop {old} on its machine. The voters are {remaining}"
    );
    // Standard output is for the join file, and scripts redirect it even when they repeat the command.
    if context.out.is_json() && !is_invited {
        done(context, &result)
    } else {
        note(&result)
    }
    for other in status.members.iter().filter(|other| other.part == MemberPart::Voter && other.id != old.as_str()) {
        if !other.reachable {
            note(&format!("warning: the voter {} is unreachable", other.id));
        }
    }
    if votes {
        note(UPDATE_KEYS);
    }
    relay_advice.iter().for_each(|advice| note(advice));
    Ok(())
}

/// Refuses a successor that has a vote of its own, because the cluster would merely shrink. A voter that an interrupted
/// replacement has added is accepted: it has made the number of voters even, or it is the newest of them and the
/// operator has given its key, which rules out a mistyped name.
async fn check_role(
    context: &Context,
    status: &StatusReply,
    old: &NodeName,
    successor: &MemberStatus,
    votes: bool,
    has_key: bool,
) -> Result<(), Failure> {
    let is_newest =
        status.members.iter().all(|other| other.part != MemberPart::Voter || other.number <= successor.number);
    let is_suitable = match successor.part {
        MemberPart::Learner => true,
        MemberPart::Joining => votes,
        MemberPart::Voter => {
            let is_founder = former::founders(&context.node).await?.get(successor.number).is_some();
            votes && !is_founder && (is_newest && has_key || voters(status).len().is_multiple_of(2))
        }
    };
    if is_suitable {
        return Ok(());
    }
    let message = format!("nothing was changed: {} is already a voter, so it cannot replace {old}", successor.id);
    let hint = format!("name a learner or a new member. To shrink the cluster instead: bankctl member remove {old}");
    Err(Failure::new(FailKind::Refused, "votes_already", message).hint(hint))
}
