//! The steps of a membership change, which `bankctl member`, `cluster` and `dev add` share.
//!
//! Every step can be repeated after an interruption: it reads the current state, and continues from there.

mod catch_up;
pub mod former;
mod signatures;
mod slips;
mod view;

use std::time::Duration;

use raftbank_api::{ApiError, FailKind, MemberPart, MemberStatus, StatusReply, WriteOutcome, codes};
use raftbank_client::replacement::addition_marker;
use raftbank_client::{NodeClient, request, request_id};
use raftbank_ledger::{
    LEARNERS_MAX, MemberChange, MemberKey, MemberKeyError, NodeName, Operation, RequestId, VOTERS_MAX,
};
use raftbank_proofs::is_key;
use tokio::time::Instant;

pub use self::catch_up::{wait_on_own_node, wait_until_caught_up};
use self::signatures::has_left;
pub use self::signatures::{require_signed, wait_until_signed};
pub use self::slips::{Overrides, confirm_choice, confirm_promotion};
pub use self::view::{checked_seats, known_seats, leader_status, removed_first};
use crate::failure::Failure;
use crate::output::note;
use crate::submit::random_id;

/// The interval for polling the node's status.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);
pub const NOT_SIGNED: &str = "the change is committed, but a quorum of the previous members has not signed it yet";

/// Parses a key: the line that `raftbankd --key` prints, or just its digits.
pub fn key(text: &str) -> Result<MemberKey, Failure> {
    let digits = text.rsplit('=').next().unwrap_or_default().trim().trim_matches('"');
    digits.parse().map_err(|error: MemberKeyError| Failure::usage("bad_key", error.to_string()))
}

/// The member with this name.
pub fn member<'a>(status: &'a StatusReply, name: &NodeName) -> Option<&'a MemberStatus> {
    status.members.iter().find(|member| member.id == name.as_str())
}

/// The request id that marks the addition of a successor with this key, while `old` is still a member.
pub fn addition_id(status: &StatusReply, old: &NodeName, key: MemberKey) -> Result<Option<RequestId>, Failure> {
    let Some(old) = member(status, old) else { return Ok(None) };
    Ok(Some(request_id(&addition_marker(old.number, &key.0))?))
}

/// Adds a member, unless it was already added and has not joined yet. The addition gets the request id `marker`, if
/// that is free.
pub async fn add(
    node: &NodeClient,
    name: &NodeName,
    key: MemberKey,
    votes: bool,
    marker: Option<RequestId>,
    force: bool,
) -> Result<(), Failure> {
    let status = leader_status(node).await?;
    // A leader that has restarted reports no height for a member that is down, so this node's memory counts too.
    let diagnosis = node.diagnose().await?;
    let has_joined = diagnosis.members.iter().any(|member| member.id == name.as_str() && member.incarnation.is_some());
    let is_awaited = |member: &MemberStatus| {
        let part = if votes { MemberPart::Joining } else { MemberPart::Learner };
        member.key == key.0 && member.part == part && !member.reachable && member.height == 0 && !has_joined
    };
    if member(&status, name).is_some_and(is_awaited) {
        note(&format!("{name} was already added but has not joined yet, so it gets its join file again"));
        return Ok(());
    }
    let id = former::if_unused(node, marker).await?;
    submit(node, MemberChange::Add { name: name.clone(), key, votes }, id, force).await.map(drop)
}

/// The names of the voters.
pub fn voters(status: &StatusReply) -> Vec<&str> {
    status.members.iter().filter(|member| member.part == MemberPart::Voter).map(|member| member.id.as_str()).collect()
}

/// Makes a learner a voter once it has caught up, and waits until the previous voters have signed the change. Returns
/// false if it was a voter already. The promotion gets the request id `marker`, if that is free.
pub async fn promote(node: &NodeClient, name: &NodeName, marker: Option<RequestId>) -> Result<bool, Failure> {
    let status = leader_status(node).await?;
    let learner = member(&status, name).ok_or_else(|| former::unknown(&status, name))?;
    if learner.part != MemberPart::Voter {
        wait_until_caught_up(node, name, Some(node.timeout()), "the promotion must wait").await?;
    }
    // The leader promotes a joining member by itself.
    let height = match learner.part {
        MemberPart::Learner => {
            let id = former::if_unused(node, marker).await?;
            submit(node, MemberChange::Promote { number: learner.number }, id, false).await?
        }
        MemberPart::Joining | MemberPart::Voter => node.newest_height().await?,
    };
    if !wait_until_signed(node, height, Instant::now() + node.timeout()).await? {
        let hint = "keep all members running, and rerun this command";
        return Err(Failure::new(FailKind::Unknown, "change_not_signed", NOT_SIGNED.to_owned()).hint(hint));
    }
    Ok(learner.part != MemberPart::Voter)
}

/// Checks that a successor can be added and take over, before either step is taken. `leaves_first`: the old member makes
/// room for it.
pub fn check_successor(
    status: &StatusReply,
    old: &NodeName,
    name: &NodeName,
    key: MemberKey,
    leaves_first: bool,
    force: bool,
) -> Result<(), Failure> {
    if !is_key(&key.0) {
        return Err(Failure::usage("bad_key", "invalid public key: run `raftbankd --key` on that machine to print it"));
    }
    let mut others = status.members.iter().filter(|member| member.id != old.as_str() && member.id != name.as_str());
    if let Some(owner) = others.find(|member| member.key == key.0) {
        let message = format!("this is the key of {}: run `raftbankd --key` on the machine of {name}", owner.id);
        return Err(Failure::new(FailKind::Refused, "key_in_use", message));
    }
    if !force && member(status, name).is_some_and(|member| member.reachable && member.key != key.0) {
        let message = format!("{name} is running with another key and would be locked out");
        return Err(Failure::new(FailKind::Refused, "member_running", message));
    }
    if !force && member(status, name).is_some_and(|member| member.part == MemberPart::Voter && member.key != key.0) {
        let message = format!("{name} is a voter with another key, so this would remove both {old} and {name}");
        return Err(Failure::new(FailKind::Refused, "votes_already", message));
    }
    let stays = |member: &&MemberStatus| member.id != name.as_str() && (member.id != old.as_str() || !leaves_first);
    let (voters, others): (Vec<_>, Vec<_>) =
        status.members.iter().filter(stays).partition(|member| member.part == MemberPart::Voter);
    let needs_vote = member(status, old).is_some_and(|old| old.part != MemberPart::Learner);
    if others.len() >= LEARNERS_MAX || needs_vote && voters.len() >= VOTERS_MAX {
        let message = format!(
            "there is no room for {name}: a cluster has at most {VOTERS_MAX} voters and {LEARNERS_MAX} other members"
        );
        return Err(Failure::new(FailKind::Refused, "too_many_members", message).hint("remove a member first"));
    }
    Ok(())
}

/// Refuses to remove the local node's member before the last step of a command, which the node could then not pass on.
pub async fn refuse_on_own_node(node: &NodeClient, leaving: &NodeName) -> Result<(), Failure> {
    if node.status().await?.node != leaving.as_str() {
        return Ok(());
    }
    let message = format!("{leaving} was not removed: it must leave first, and this command would then lose its node");
    Err(Failure::new(FailKind::Refused, codes::MEMBER_RUNNING, message).hint("run this command on another member"))
}

/// Removes a member, and waits until the previous voters have signed the change, which may need its signature. Returns
/// false if it was removed before. A voter's removal gets the request id `marker`, if that is free.
pub async fn remove(
    node: &NodeClient,
    name: &NodeName,
    marker: Option<RequestId>,
    force: bool,
) -> Result<bool, Failure> {
    let mut status = node.status().await?;
    // The leader judges a removal when it is submitted, so it is asked only before none is. A removed node cannot ask.
    let is_own_removal = has_left(&status) && status.node == name.as_str();
    if member(&status, name).is_none() && !is_own_removal {
        status = leader_status(node).await?;
    }
    let Some(leaving) = member(&status, name) else {
        confirm_removal(node, status.height).await?;
        if !is_own_removal {
            former::voted(node, &status, name).await?;
        }
        return Ok(false);
    };
    let id = former::if_unused(node, former::removal_id(leaving)?.or(marker)).await?;
    let height = submit(node, MemberChange::Remove { name: name.clone() }, id, force).await?;
    confirm_removal(node, height).await?;
    Ok(true)
}

/// Succeeds only if a member that was removed up to this height is no longer needed.
pub async fn confirm_removal(node: &NodeClient, height: u64) -> Result<(), Failure> {
    if wait_until_signed(node, height, Instant::now() + node.timeout()).await? {
        return Ok(());
    }
    let hint = "keep all of them running, including the removed one, and rerun this command on a remaining member";
    Err(Failure::new(FailKind::Unknown, "change_not_signed", NOT_SIGNED.to_owned()).hint(hint))
}

/// Submits one change, once the previous one is signed. Returns the height of its block.
pub async fn change(node: &NodeClient, change: MemberChange, force: bool) -> Result<u64, Failure> {
    submit(node, change, None, force).await
}

/// Like [`change`]. The first attempt uses `id`, if there is one.
async fn submit(
    node: &NodeClient,
    change: MemberChange,
    mut id: Option<RequestId>,
    force: bool,
) -> Result<u64, Failure> {
    let deadline = Instant::now() + node.timeout();
    loop {
        // A change that is submitted too early is refused, and the refusal is recorded in the chain.
        wait_until_signed(node, 0, deadline).await?;
        let request = request(id.take().unwrap_or_else(random_id), None, Operation::Member(change.clone()))?;
        let written = node.change_members(&request, force).await.map_err(|error| explain(error, &change))?;
        match written.outcome {
            WriteOutcome::Committed => return Ok(written.height),
            WriteOutcome::Refused { code, .. } if code == codes::CHANGE_UNDER_WAY && Instant::now() < deadline => {}
            WriteOutcome::Refused { code, message } if code == codes::CHANGE_UNDER_WAY => {
                return Err(
                    Failure::new(FailKind::Refused, &code, message).hint("if this persists, run bankctl doctor")
                );
            }
            WriteOutcome::Refused { code, message } => return Err(Failure::new(FailKind::Refused, &code, message)),
        }
    }
}

/// Adds the remedy to the error of a change, if there is one.
fn explain(error: ApiError, change: &MemberChange) -> Failure {
    let is_rekey = matches!(change, MemberChange::Rekey { .. });
    let is_promotion = matches!(change, MemberChange::Promote { .. });
    match error.code.as_str() {
        "not_caught_up" if error.kind == FailKind::Refused => {
            let failure = Failure::new(FailKind::NotExecuted, &error.code, error.message);
            failure.hint("check it with bankctl status, and rerun this command")
        }
        codes::NO_MAJORITY_LEFT if is_promotion => Failure::from(error).hint("get those members working first"),
        codes::NO_MAJORITY_LEFT => Failure::from(error).hint(
            "get those members working first. --force skips this check, but if they never return, only \
             bankctl cluster recover repairs the cluster",
        ),
        // Forcing a key on a running member that lacks it is never the remedy.
        codes::MEMBER_RUNNING if !is_rekey => Failure::from(error).hint("to override this check, rerun with --force"),
        _ => Failure::from(error),
    }
}
