//! Every mutant of this crate. Each function returns the result of its namesake in `plain.rs`, unless the mutation
//! suite has enabled a mutant that breaks the rule.

use std::collections::BTreeSet;

use raftbank_api::{MemberVersion, NodeRequest};
use raftbank_consensus::{Index, Message, Record, Term};
use raftbank_ledger::{AccountState, Hash, Header, Request, RequestId, Violation};
use raftbank_mutants::mutant;

use crate::message::CallId;
use crate::requests::kind::RequestKind;
use crate::rules::plain;

// Responses.

pub fn is_not_executed(may_commit: bool, has_copy: bool) -> bool {
    plain::is_not_executed(may_commit && !mutant!(NotExecutedLie), has_copy)
}

pub fn searches_for_copies(ids: &BTreeSet<&RequestId>) -> bool {
    plain::searches_for_copies(ids) && !mutant!(CopiesForgotten)
}

pub fn responds_before_commit() -> bool {
    plain::responds_before_commit() || mutant!(AnswerBeforeCommit)
}

pub fn is_own_proposal(proposed: Term, committed: Term) -> bool {
    plain::is_own_proposal(proposed, committed) || mutant!(AnyCommitAnswers)
}

pub fn is_final(is_recorded: bool) -> bool {
    plain::is_final(is_recorded) || mutant!(AnswerFromUncommitted)
}

pub fn pending_to_release(request: &Request) -> Option<&Request> {
    plain::pending_to_release(request).filter(|_| !mutant!(PendingStays))
}

// Forwarding.

pub fn retry(kind: &mut RequestKind, timeout_ms: u32) -> NodeRequest {
    if mutant!(RetryNewId)
        && let RequestKind::Write { request, .. } = kind
    {
        let hash = request.id.as_str().bytes().fold(0_u64, |hash, byte| hash.wrapping_mul(257) ^ u64::from(byte));
        request.id = RequestId::parse(&format!("retry-{hash:x}-{timeout_ms}")).expect("a valid id");
    }
    plain::retry(kind, timeout_ms)
}

pub fn attempts_after_return(attempts: u32) -> u32 {
    if mutant!(GiveBackTrusted) { 0 } else { plain::attempts_after_return(attempts) }
}

pub fn is_own_copy(is_proven: bool, is_possible: bool) -> bool {
    plain::is_own_copy(is_proven, is_possible) && !mutant!(OwnCopyIsDuplicate) || is_possible && mutant!(RetryIsOwnCopy)
}

pub fn is_for_this_process(call: CallId, process: u64) -> bool {
    plain::is_for_this_process(call, process) || mutant!(LateAnswerTaken)
}

// Reads.

pub fn reads_locally(accepts_stale: bool) -> bool {
    plain::reads_locally(accepts_stale) || mutant!(LocalReads)
}

pub fn is_listed(account: &AccountState) -> bool {
    plain::is_listed(account) && (account.balance != 0 || !mutant!(AccountsDropRow))
}

// Blocks.

pub fn records_to_check(message: &Message) -> &[Record] {
    if mutant!(RecordsNotChecked) { &[] } else { plain::records_to_check(message) }
}

pub fn extends(header: &Header, previous: Hash) -> bool {
    plain::extends(header, previous) || mutant!(PreviousNotVerified)
}

pub fn executes_before_acknowledging() -> bool {
    plain::executes_before_acknowledging() && !mutant!(StateNotChecked | WrongResultIgnored)
}

pub fn applied_or_fatal<T>(applied: Result<Option<T>, Violation>) -> Result<Option<T>, Violation> {
    if mutant!(WrongResultIgnored) { applied.or(Ok(None)) } else { plain::applied_or_fatal(applied) }
}

// Pipelining.

pub fn pipelines_at(applied_level: u32) -> bool {
    plain::pipelines_at(applied_level) || mutant!(PipelinesTooEarly)
}

pub fn drains_pipeline(kind: &RequestKind) -> bool {
    plain::drains_pipeline(kind) && !mutant!(PipelinesAcrossChange)
}

pub fn is_superseded(proposed: Term, committed: Term) -> bool {
    plain::is_superseded(proposed, committed) && !mutant!(OrphanKept)
}

pub fn validated_after_splice(unchanged: usize) -> usize {
    if mutant!(ReplacedBlockKept) { usize::MAX } else { plain::validated_after_splice(unchanged) }
}

// Time.

pub fn blocks_with_checked_time() -> usize {
    if mutant!(LaterTimeNotChecked) { 1 } else { plain::blocks_with_checked_time() }
}

pub fn block_time_ms(own_ms: u64, quorum_ms: Option<u64>, skew_ms: u64) -> u64 {
    if mutant!(ClockNotCompared) { own_ms } else { plain::block_time_ms(own_ms, quorum_ms, skew_ms) }
}

pub fn is_time_plausible(ahead_ms: u64, limit_ms: u64) -> bool {
    plain::is_time_plausible(ahead_ms, limit_ms) || mutant!(TimeNotChecked)
}

// Peers.

pub fn is_same_incarnation(stored: u64, claimed: u64) -> bool {
    plain::is_same_incarnation(stored, claimed) || mutant!(IncarnationNotChecked)
}

pub fn notifies_refused_peer(since_last_ms: Option<u64>, interval_ms: u64) -> bool {
    plain::notifies_refused_peer(since_last_ms, interval_ms) && !mutant!(OutcastNotTold)
}

pub fn is_open_dispute(index: Index, committed: Index) -> bool {
    plain::is_open_dispute(index, committed) && !mutant!(DisputeNotTold)
}

// Upgrades and shutdown.

pub fn announces_level(level: u32) -> bool {
    plain::announces_level(level) && !mutant!(LevelNotAnnounced)
}

pub fn is_ready_for_level(member: &MemberVersion, level: u32) -> bool {
    plain::is_ready_for_level(member, level) || mutant!(FinalizeTooEarly)
}

pub fn transfers_before_exit(is_possible: bool) -> bool {
    plain::transfers_before_exit(is_possible) && !mutant!(LeavesWithoutHandover)
}
