//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use raftbank_api::MemberVersion;
use raftbank_api::relay_list::RelayList;
use raftbank_consensus::{Entry, Index, Record, Term};
use raftbank_ledger::{Hash, Header, Members};
use raftbank_mutants::mutant;

use crate::message::CallId;
use crate::relay_list::Origin;
use crate::requests::kind::RequestKind;
use crate::rules::real;

// Responses.

pub fn is_not_executed(may_commit: bool, has_copy: bool) -> bool {
    real::is_not_executed(may_commit && !mutant!(NotExecutedLie), has_copy)
}

pub fn is_own_proposal(proposed: &Entry, committed: &Record) -> bool {
    real::is_own_proposal(proposed, committed) || mutant!(AnyCommitAnswers)
}

// Forwarding.

pub fn is_for_this_process(call: CallId, process: u64) -> bool {
    real::is_for_this_process(call, process) || mutant!(LateAnswerTaken)
}

pub fn forwards_condition() -> bool {
    real::forwards_condition() && !mutant!(ConditionNotForwarded)
}

// Conditional writes.

pub fn defers_condition(is_serving: bool) -> bool {
    real::defers_condition(is_serving) && !mutant!(ConditionCheckedEarly)
}

pub fn fails_condition(setting: Option<&[u8]>) -> bool {
    real::fails_condition(setting) && !mutant!(ConditionIgnored)
}

// Blocks.

pub fn extends(header: &Header, previous: Hash) -> bool {
    real::extends(header, previous) || mutant!(PreviousNotVerified)
}

// Pipelining.

pub fn pipelines_at(applied_level: u32) -> bool {
    real::pipelines_at(applied_level) || mutant!(PipelinesTooEarly)
}

pub fn drains_pipeline(kind: &RequestKind) -> bool {
    real::drains_pipeline(kind) && !mutant!(PipelinesAcrossChange)
}

pub fn is_superseded(proposed: Term, committed: Term) -> bool {
    real::is_superseded(proposed, committed) && !mutant!(OrphanKept)
}

// The relay list.

pub fn edited_list_version(version: u64) -> u64 {
    real::edited_list_version(version).saturating_add(if mutant!(RelayEditOutranks) { 1 << 17 } else { 0 })
}

pub fn reported_list<'a>(stored: &'a RelayList, adopted: &'a RelayList) -> &'a RelayList {
    if mutant!(RelayListNotSynced) { adopted } else { real::reported_list(stored, adopted) }
}

pub fn confirms_list(stored: usize, voters: usize) -> bool {
    real::confirms_list(stored, voters) || mutant!(MinorityConfirmsRelays) && stored > 0
}

pub fn has_moved(has_list: bool, is_served: bool) -> bool {
    real::has_moved(has_list, is_served || mutant!(StoredCountsAsMoved))
}

pub fn is_pinned(origin: Origin, is_retired: bool) -> bool {
    real::is_pinned(origin, is_retired) || mutant!(SeedDialledForever)
}

pub fn may_inject_faults(is_dropped: bool, is_retired: bool) -> bool {
    real::may_inject_faults(is_dropped, is_retired) || mutant!(AnyRelayInjectsFaults)
}

// Stalled disks.

pub fn is_prompt(matched: Index, late_through: Index) -> bool {
    real::is_prompt(matched, late_through) || mutant!(YieldsToSlowDisk)
}

pub fn yields_leadership(is_stalled: bool, prompt_voters: usize, quorum: usize) -> bool {
    let quorum = if mutant!(YieldsWithoutQuorum) { 1 } else { quorum };
    real::yields_leadership(is_stalled, prompt_voters, quorum) && !mutant!(StalledLeaderStays)
}

// Time.

pub fn block_time_ms(own_ms: u64, quorum_ms: Option<u64>, skew_ms: u64) -> u64 {
    if mutant!(ClockNotCompared) { own_ms } else { real::block_time_ms(own_ms, quorum_ms, skew_ms) }
}

pub fn is_time_plausible(ahead_ms: u64, limit_ms: u64) -> bool {
    real::is_time_plausible(ahead_ms, limit_ms) || mutant!(TimeNotChecked)
}

// Peers.

pub fn is_same_incarnation(stored: u64, claimed: u64) -> bool {
    real::is_same_incarnation(stored, claimed) || mutant!(IncarnationNotChecked)
}

pub fn notifies_refused_peer(since_last_ms: Option<u64>, interval_ms: u64) -> bool {
    real::notifies_refused_peer(since_last_ms, interval_ms) && !mutant!(OutcastNotTold)
}

pub fn is_open_dispute(index: Index, committed: Index) -> bool {
    real::is_open_dispute(index, committed) && !mutant!(DisputeNotTold)
}

// Fencing.

pub fn is_cleared_by(has_passed: bool) -> bool {
    real::is_cleared_by(has_passed) || mutant!(CopyVotesUnchecked)
}

pub fn may_be_fenced(is_in_service: bool) -> bool {
    real::may_be_fenced(is_in_service && !mutant!(FencedInService)) && !mutant!(CopyNotFenced)
}

pub fn is_duplicate(refused_for_ms: u64, confirm_ms: u64) -> bool {
    real::is_duplicate(refused_for_ms, confirm_ms) || mutant!(FencedAfterKill)
}

// Forks.

pub fn trusts_chain(is_agreed: bool) -> bool {
    real::trusts_chain(is_agreed) || mutant!(ForeignPromisesCount)
}

pub fn sees_conflict(differs: bool) -> bool {
    real::sees_conflict(differs) && !mutant!(ForkNotSeen)
}

pub fn is_clone(shared: u64, common: u64, is_in_service: bool) -> bool {
    let shared = if mutant!(MemberTakenForClone) { u64::MAX } else { shared };
    real::is_clone(shared, common, is_in_service || mutant!(QuorumTakenForClones)) && !mutant!(CloneRaisesFork)
}

// Working members.

pub fn stores_in_time(has_stored_no_op: bool, overdue_ms: u64, limit_ms: u64) -> bool {
    real::stores_in_time(has_stored_no_op, overdue_ms, limit_ms) || mutant!(HungVoterCounts)
}

// Changes of the voters.

pub fn can_sign(is_reachable: bool, has_just_signed: bool) -> bool {
    real::can_sign(is_reachable, has_just_signed || mutant!(SignersNotAsked))
}

pub fn is_ready_to_vote(can_sign: bool, has_passed_probe: bool) -> bool {
    real::is_ready_to_vote(can_sign, has_passed_probe || mutant!(DisksNotProbed))
}

pub fn may_promote(is_working: bool, is_ready: bool) -> bool {
    real::may_promote(is_working, is_ready || mutant!(PromotedWithoutSignature))
}

pub fn is_signable(voters: usize, unable: usize) -> bool {
    real::is_signable(voters, unable) || mutant!(PreviousQuorumIgnored)
}

pub fn height_to_sign(changed: u64, reached: Vec<u64>, voters: usize) -> u64 {
    if mutant!(OnlyNewestHeadSigned) { u64::MAX } else { real::height_to_sign(changed, reached, voters) }
}

pub fn change_that_blocks_finalize(members: &Members) -> Option<u64> {
    real::change_that_blocks_finalize(members).filter(|_| !mutant!(FinalizeWhileUnsigned))
}

pub fn may_stop(members: &Members, is_delisted: bool) -> bool {
    real::may_stop(members, is_delisted) || mutant!(StopWithoutProof)
}

// Upgrades.

pub fn level_to_announce(level: u32) -> u32 {
    if mutant!(LevelNotAnnounced) { raftbank_ledger::LEVEL_MIN } else { real::level_to_announce(level) }
}

pub fn is_ready_for_level(member: &MemberVersion, level: u32) -> bool {
    real::is_ready_for_level(member, level) || mutant!(FinalizeTooEarly)
}
