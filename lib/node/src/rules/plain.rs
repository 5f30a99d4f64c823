//! The rules, as they ship.

use std::collections::BTreeSet;

use raftbank_api::{MemberVersion, NodeRequest};
use raftbank_consensus::{Index, Message, Record, Term};
use raftbank_ledger::{AccountState, Hash, Header, LEVEL_BLINDED, LEVEL_MIN, Request, RequestId, Violation};

use crate::message::CallId;
use crate::requests::kind::RequestKind;

// Responses.

/// A timed-out request is "not executed" only if this attempt cannot commit and the node holds no other copy of it.
pub fn is_not_executed(may_commit: bool, has_copy: bool) -> bool {
    !may_commit && !has_copy
}

/// Before an id is reported as not executed, the node searches its log and its other requests for a copy.
pub fn searches_for_copies(ids: &BTreeSet<&RequestId>) -> bool {
    !ids.is_empty()
}

/// A proposed block may still be lost, so its clients wait for the commit.
pub fn responds_before_commit() -> bool {
    false
}

/// A proposal has committed if the record committed at its index has its term (Log Matching, Raft thesis §3.5).
pub fn is_own_proposal(proposed: Term, committed: Term) -> bool {
    proposed == committed
}

/// A duplicate or a reused id is reported without a block only if the id is in the committed chain. A block in flight
/// may still be lost, and the request would then be new.
pub fn is_final(is_recorded: bool) -> bool {
    is_recorded
}

/// A request counts towards its accounts' pending amounts only while it is tracked.
pub fn pending_to_release(request: &Request) -> Option<&Request> {
    Some(request)
}

// Forwarding.

/// A retry repeats the request unchanged. Its id makes it idempotent.
pub fn retry(kind: &mut RequestKind, timeout_ms: u32) -> NodeRequest {
    kind.to_wire(timeout_ms)
}

/// An attempt that a peer returns unexecuted still counts: a duplicate of its frame may yet reach a leader.
pub fn attempts_after_return(attempts: u32) -> u32 {
    attempts
}

/// A recorded request is this request's own copy, and so no duplicate, only if the leader has executed it for this very
/// request. That it could be is not enough: it could equally have been acknowledged to an earlier submission.
pub fn is_own_copy(is_proven: bool, _is_possible: bool) -> bool {
    is_proven
}

/// Tickets restart with each process, so a response counts only if it names this one.
pub fn is_for_this_process(call: CallId, process: u64) -> bool {
    call.process == process
}

// Reads.

/// A read skips the read index (Raft thesis §6.4) only if its client accepts a stale result.
pub fn reads_locally(accepts_stale: bool) -> bool {
    accepts_stale
}

/// An account listing has every account, whatever its balance.
pub fn is_listed(_account: &AccountState) -> bool {
    true
}

// Blocks.

/// Blocks are decoded and checked before consensus sees the message that carries them.
pub fn records_to_check(message: &Message) -> &[Record] {
    message.records()
}

/// A block names the hash of its predecessor.
pub fn extends(header: &Header, previous: Hash) -> bool {
    header.previous == previous
}

/// A node re-executes every block before it acknowledges it, so a leader with a corrupt state cannot commit one.
pub fn executes_before_acknowledging() -> bool {
    true
}

/// A committed block that cannot be applied stops the node. It is never skipped.
pub fn applied_or_fatal<T>(applied: Result<Option<T>, Violation>) -> Result<Option<T>, Violation> {
    applied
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

/// A validated block is dropped together with any record before it that is replaced. If it stayed, the records that
/// take their places would be acknowledged without being executed.
pub fn validated_after_splice(unchanged: usize) -> usize {
    unchanged
}

// Time.

/// A follower checks the timestamps of all uncommitted blocks in a message.
pub fn blocks_with_checked_time() -> usize {
    usize::MAX
}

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

// Upgrades and shutdown.

/// Consensus messages above level 1 name their level, so that older binaries drop them.
pub fn announces_level(level: u32) -> bool {
    level != LEVEL_MIN
}

/// The feature level is raised only if every member has just confirmed that it supports it.
pub fn is_ready_for_level(member: &MemberVersion, level: u32) -> bool {
    member.reachable && member.supported.is_some_and(|supported| supported >= level)
}

/// A node that shuts down transfers leadership and waits for its successor whenever that is possible, which spares the
/// cluster an election timeout (Raft thesis §3.10).
pub fn transfers_before_exit(is_possible: bool) -> bool {
    is_possible
}
