//! The rules, as they ship.

use raftbank_api::MemberVersion;
use raftbank_api::relay_list::RelayList;
use raftbank_consensus::{Entry, Index, Record, Term};
use raftbank_ledger::{Hash, Header, LEVEL_BLINDED, Members};

use crate::message::CallId;
use crate::relay_list::Origin;
use crate::requests::kind::RequestKind;

// Responses.

/// A timed-out request is "not executed" only if this attempt cannot commit and the node holds no other copy of it.
pub fn is_not_executed(may_commit: bool, has_copy: bool) -> bool {
    !may_commit && !has_copy
}

/// A proposal has committed if the record committed at its index holds its block. Among honest members, comparing the
/// terms would do (Log Matching, Raft thesis §3.5), but a faulty leader can put that term on another record.
pub fn is_own_proposal(proposed: &Entry, committed: &Record) -> bool {
    committed.entry.as_ref() == Some(proposed)
}

// Forwarding.

/// Tickets restart with each process, so a response counts only if it names this one.
pub fn is_for_this_process(call: CallId, process: u64) -> bool {
    call.process == process
}

/// A forwarded write keeps its condition, because only the leader's state can decide it.
pub fn forwards_condition() -> bool {
    true
}

// Conditional writes.

/// Until it serves, a leader may not have applied a setting that its predecessor has acknowledged.
pub fn defers_condition(is_serving: bool) -> bool {
    !is_serving
}

/// Whether the leader refuses a write whose condition is the absence of this setting.
pub fn fails_condition(setting: Option<&[u8]>) -> bool {
    setting.is_some()
}

// Blocks.

/// A block names the hash of its predecessor.
pub fn extends(header: &Header, previous: Hash) -> bool {
    header.previous == previous
}

// Pipelining.

/// Binaries that support less than level 3 check the time of only one uncommitted block.
pub fn pipelines_at(applied_level: u32) -> bool {
    applied_level >= LEVEL_BLINDED
}

/// A block that changes the quorum or the rules is the only one in flight.
pub fn drains_pipeline(kind: &RequestKind) -> bool {
    kind.changes_members() || kind.raises_level().is_some()
}

/// Terms never decrease along a log, so an undecided proposal is lost once a record of a later term commits. Its own
/// index may not be reached for a long time.
pub fn is_superseded(proposed: Term, committed: Term) -> bool {
    proposed < committed
}

// The relay list.

/// An edit is the smallest step, so that it outranks no list which was confirmed without this node.
pub fn edited_list_version(version: u64) -> u64 {
    version.saturating_add(1)
}

/// A report acknowledges a list, so it has the one on disk.
pub fn reported_list<'a>(stored: &'a RelayList, _adopted: &'a RelayList) -> &'a RelayList {
    stored
}

/// A list is confirmed once a quorum of the voters has stored it.
pub fn confirms_list(stored: usize, voters: usize) -> bool {
    2 * stored > voters
}

/// A member has moved to a listed relay if that serves it now, and it would dial it again after a restart.
pub fn has_moved(has_list: bool, is_served: bool) -> bool {
    has_list && is_served
}

/// The list does not supersede an address that an operator has written, or may have.
pub fn is_pinned(origin: Origin, is_retired: bool) -> bool {
    origin == Origin::Operator || origin == Origin::Unknown && !is_retired
}

/// A relay that was dropped from the list, or whose member was removed, may only forward.
pub fn may_inject_faults(is_dropped: bool, is_retired: bool) -> bool {
    !is_dropped && !is_retired
}

// Stalled disks.

/// A follower that was late counts as fast again only once it has stored a record that was appended after that.
pub fn is_prompt(matched: Index, late_through: Index) -> bool {
    matched > late_through
}

/// A leader with a stalled disk cannot sync a vote, so it hands over only if its prompt followers alone are a quorum.
pub fn yields_leadership(is_stalled: bool, prompt_voters: usize, quorum: usize) -> bool {
    is_stalled && prompt_voters >= quorum
}

// Time.

/// A block is stamped with the leader's clock, clamped to within `skew_ms` of the time that a quorum's clocks have
/// reached. Without a quorum of clocks, ledger time does not advance.
pub fn block_time_ms(own_ms: u64, quorum_ms: Option<u64>, skew_ms: u64) -> u64 {
    quorum_ms.map_or(0, |reached| own_ms.clamp(reached.saturating_sub(skew_ms), reached.saturating_add(skew_ms)))
}

/// A follower accepts a timestamp that is at most `limit_ms` ahead of every clock but the leader's.
pub fn is_time_plausible(ahead_ms: u64, limit_ms: u64) -> bool {
    ahead_ms <= limit_ms
}

// Peers.

/// A member with a new data directory has forgotten its votes and acknowledgements, so its messages do not count.
pub fn is_same_incarnation(stored: u64, claimed: u64) -> bool {
    stored == claimed
}

/// A refused incarnation is told why, at most once per `interval_ms`.
pub fn notifies_refused_peer(since_last_ms: Option<u64>, interval_ms: u64) -> bool {
    since_last_ms.is_none_or(|since_ms| since_ms >= interval_ms)
}

/// A dispute is reported until a record is committed at its index.
pub fn is_open_dispute(index: Index, committed: Index) -> bool {
    index > committed
}

// Fencing.

/// A node works with a peer only after it has checked itself against that peer's memory.
pub fn is_cleared_by(has_passed: bool) -> bool {
    has_passed
}

/// A node that is in service is never fenced: its accuser may belong to a copy of the whole cluster.
pub fn may_be_fenced(is_in_service: bool) -> bool {
    !is_in_service
}

/// The last frames of a killed process can pass for a sign of life, but not for `confirm_ms`.
pub fn is_duplicate(refused_for_ms: u64, confirm_ms: u64) -> bool {
    refused_for_ms >= confirm_ms
}

// Forks.

/// A peer's promises, checkpoints and requests count only once its chain is known to be this node's.
pub fn trusts_chain(is_agreed: bool) -> bool {
    is_agreed
}

/// Two nodes conflict if they have committed different records at one index, or different blocks at one height.
pub fn sees_conflict(differs: bool) -> bool {
    differs
}

/// A peer is a clone if its member has shown more of this node's chain than the two have in `common` now. A node that
/// is not in service proves nothing by that: it may be the only member that was not reverted.
pub fn is_clone(shared: u64, common: u64, is_in_service: bool) -> bool {
    shared > common && is_in_service
}

// Working members.

/// A member keeps up if it has stored the leader's no-op, and no record or probe has waited for it for long.
pub fn stores_in_time(has_stored_no_op: bool, overdue_ms: u64, limit_ms: u64) -> bool {
    has_stored_no_op && overdue_ms < limit_ms
}

// Changes of the voters.

/// A peer counts towards a change only if it has signed a current head since the change was requested.
pub fn can_sign(is_reachable: bool, has_just_signed: bool) -> bool {
    is_reachable && has_just_signed
}

/// A voter counts towards the quorum after a change only if its disk has just been probed: a quiet ledger proves nothing.
pub fn is_ready_to_vote(can_sign: bool, has_passed_probe: bool) -> bool {
    can_sign && has_passed_probe
}

/// A member becomes a voter only if it works, and has just shown that it is ready to vote.
pub fn may_promote(is_working: bool, is_ready: bool) -> bool {
    is_working && is_ready
}

/// A change is proposed only if a quorum of the voters before it can sign it.
pub fn is_signable(voters: usize, unable: usize) -> bool {
    2 * unable < voters
}

/// The previous voters sign the newest block that a quorum of them has `reached`, but none before the change. A node
/// that has restarted may not remember an older one.
pub fn height_to_sign(changed: u64, mut reached: Vec<u64>, voters: usize) -> u64 {
    reached.sort_unstable();
    reached.into_iter().nth_back(voters / 2).map_or(changed, |height| height.max(changed))
}

/// A higher feature level could cut off a removed voter before it has the block that it must sign.
pub fn change_that_blocks_finalize(members: &Members) -> Option<u64> {
    members.unsigned()
}

/// A removed node is needed until its own chain records the signatures, or a relay has learned of that from a quorum.
pub fn may_stop(members: &Members, is_delisted: bool) -> bool {
    members.unsigned().is_none() || is_delisted
}

// Upgrades.

/// Consensus messages name their feature level, so that a binary which lacks it drops them.
pub fn level_to_announce(level: u32) -> u32 {
    level
}

/// The feature level is raised only if every member has just confirmed that it supports it.
pub fn is_ready_for_level(member: &MemberVersion, level: u32) -> bool {
    member.reachable && member.supported.is_some_and(|supported| supported >= level)
}
