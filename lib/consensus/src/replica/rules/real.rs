//! The quorum, election, append, commit and read rules as they ship. § refers to Ongaro's thesis.
//!
//! These few comparisons are the whole safety argument of consensus:
//!
//! - Two quorums share a voter, and a voter has one vote in a term. So a term has at most one leader.
//! - A committed record is on a quorum, and a candidate needs a log as recent as each of its voters'. So every later
//!   leader has that record.
//! - A follower truncates its log only where it conflicts with the leader's. So a committed record is never removed.
//!
//! They stand apart from the code that calls them so that `mutants.rs` can break each one, to show that the tests
//! notice. All are pure functions, except for the state transition at the end.

use std::collections::BTreeMap;

use crate::log::Log;
use crate::message::{Append, AppendReply, Body, LogEnd};
use crate::replica::reads::Read;
use crate::replica::{Delivery, Replica, RoleState, TERM_STEP_MAX};
use crate::{BarrierId, HardState, Index, NodeId, Protocol, Record, Term, Timers};

// Quorums and membership.

/// More than half of the voters, so that any two quorums intersect.
pub fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

/// A membership change is never the first record of its term: the leader's no-op precedes it.
pub fn change_follows_noop(previous_term: Term, change: &Record) -> bool {
    previous_term == change.term
}

// Terms.

/// A term above the limit is not adopted, so that a faulty peer cannot exhaust the terms.
pub fn is_term_plausible(term: Term, limit: Term) -> bool {
    term <= limit
}

/// Whether adopting `term` is a large jump. Those are rate-limited.
pub fn is_term_jump(current: Term, term: Term) -> bool {
    term > current.saturating_add(TERM_STEP_MAX)
}

/// A node leads only in a term that it has made durable.
pub fn is_term_durable(current: HardState, synced: HardState) -> bool {
    synced.term == current.term
}

// Elections.

/// A candidate's request for a vote.
#[derive(Clone, Copy, Debug)]
pub struct VoteRequest {
    pub candidate: NodeId,
    pub log_end: LogEnd,
    /// The leader told the candidate to campaign (§3.10).
    pub transfer: bool,
}

/// The election restriction: in Raft, the candidate's log is at least as up to date as the voter's (§3.6.1). A Paxos
/// candidate fetches what it lacks instead.
pub fn is_electable(protocol: Protocol, candidate: LogEnd, voter: LogEnd) -> bool {
    protocol == Protocol::Paxos || candidate >= voter
}

/// One vote per term (§3.4), and none once the term has a leader.
pub fn is_vote_available(voter: &Replica, request: VoteRequest) -> bool {
    match voter.hard.vote {
        Some(candidate) => candidate == request.candidate,
        None => voter.leader().is_none(),
    }
}

/// A candidate requests votes only once its own term and vote are durable.
pub fn vote_request(log_end: LogEnd, transfer: bool) -> (Delivery, Body) {
    (Delivery::Gated, if transfer { Body::TransferVote(log_end) } else { Body::Vote(log_end) })
}

/// A Paxos candidate adopts the most up-to-date log among its voters. A tie goes to the one it is already fetching.
pub fn log_to_adopt(votes: &BTreeMap<NodeId, LogEnd>, fetching: Option<NodeId>) -> Option<(&NodeId, &LogEnd)> {
    votes.iter().max_by_key(|(id, end)| (**end, Some(**id) == fetching))
}

/// TimeoutNow is obeyed only from the current leader, in the current term, and while both logs are equal (§3.10).
pub fn obeys_timeout_now(follower: &Replica, from: NodeId, term: Term, leader_end: LogEnd) -> bool {
    term == follower.hard.term && follower.leader() == Some(from) && leader_end == follower.log.end()
}

/// Check-quorum: a leader steps down when it has not heard from a quorum for an election timeout (§6.2).
pub fn has_lost_quorum(now: u64, quorum_active_until: u64) -> bool {
    now >= quorum_active_until
}

/// The shortest election timeout covers a round trip and a heartbeat interval. The longest grows twice as much, so that
/// the timeouts of different nodes stay far enough apart (§9.2).
pub fn stretched_timers(timers: Timers, round_trip_ticks: u32) -> Timers {
    let extra = round_trip_ticks.saturating_add(timers.heartbeat_ticks).saturating_sub(timers.election_ticks_min);
    Timers {
        heartbeat_ticks: timers.heartbeat_ticks,
        election_ticks_min: timers.election_ticks_min.saturating_add(extra),
        election_ticks_max: timers.election_ticks_max.saturating_add(extra.saturating_mul(2)),
    }
}

/// A node votes only once its term and vote are durable, and a candidate leads only once its log is durable too.
pub fn election_awaits_disk(is_vote_durable: bool, is_candidate: bool, is_log_durable: bool) -> bool {
    !is_vote_durable || is_candidate && !is_log_durable
}

// Appends.

/// A leader accepts proposals once its no-op is committed; until then it may not know the committed membership (the
/// 2015 correction to §4.1). A membership change also waits until the whole log, and so the previous change, is
/// committed.
pub fn may_propose(leader: &Replica, changes_members: bool) -> bool {
    leader.is_serving() && (!changes_members || leader.log.commit() == leader.log.last_index())
}

/// Every append carries the leader's commit index, even a heartbeat (§3.5).
pub fn append_request(log: &Log, prev_index: Index, round: u64, round_trip_ticks: u32, records: Vec<Record>) -> Append {
    let prev_term = log.term_at(prev_index).expect("the previous record is in the leader's log");
    Append { prev_index, prev_term, commit: log.commit(), round, round_trip_ticks, records }
}

/// The term in which a follower processes an append, or `None` if the sender's term is stale (§3.3).
pub fn accepted_term(current: Term, term: Term) -> Option<Term> {
    (term >= current).then_some(term)
}

/// How an append that passed the consistency check combines with the follower's log.
#[derive(Clone, Copy, Debug)]
pub struct Merge {
    /// How many of its leading records are in the log already. The others replace the log's suffix.
    pub skip: usize,
    /// Afterwards, the log is known to match the leader's up to this index.
    pub verified: Index,
}

/// The log is truncated only at a conflict: a delayed append must not remove the records that followed it (§3.5).
pub fn merge(log: &Log, verified: Index, append: &Append) -> Merge {
    let skip = append.records.iter().take_while(|record| log.term_at(record.index) == Some(record.term)).count();
    if let Some(first) = append.records.get(skip) {
        assert!(first.index > verified, "the leader contradicts its own log at index {}", first.index);
    }
    let end = append.prev_index + append.records.len() as u64;
    // The leader has every committed record (leader completeness, §3.6.3), so those need no comparison.
    Merge { skip, verified: verified.max(end).max(log.commit()) }
}

/// A follower acknowledges only records that are verified and durable. `reply` acknowledges all that are verified, so
/// it waits for the next sync if some of them are not durable. A heartbeat is answered at once, with the durable
/// prefix, so that a slow disk does not depose the leader.
pub fn acknowledge(follower: &Replica, reply: AppendReply, carries_records: bool) -> (Delivery, AppendReply) {
    let durable = reply.verified.min(follower.log.synced());
    if follower.hard_synced == follower.hard && (durable == reply.verified || !carries_records) {
        (Delivery::Eager, AppendReply { acknowledged: durable, ..reply })
    } else {
        (Delivery::Gated, reply)
    }
}

// Commits.

/// The leader's new commit index, given the highest index that is durable on a quorum. Only a record of the current
/// term commits by counting replicas: an older one could still be overwritten (§3.6.2, figure 3.7).
pub fn leader_commit(log: &Log, term: Term, on_quorum: Index) -> Option<Index> {
    (on_quorum > log.commit() && log.term_at(on_quorum) == Some(term)).then_some(on_quorum)
}

/// A follower's new commit index. It stops at what was verified against this leader, because the rest of the log may be
/// left over from another one (§3.5).
pub fn follower_commit(log: &Log, verified: Index, leader_commit: Index) -> Option<Index> {
    let commit = leader_commit.min(verified);
    (commit > log.commit()).then_some(commit)
}

// Reads.

/// ReadIndex (§6.4): a leader knows the commit index only once its no-op is committed. The read then waits for a quorum
/// to answer the next heartbeat round, which starts after the read arrived.
pub fn read_index(replica: &Replica, id: BarrierId) -> Option<Read> {
    let RoleState::Leader(leader) = &replica.state else { return None };
    replica.is_serving().then(|| Read { id, index: replica.log.commit(), round: leader.round + 1 })
}

/// A reply can confirm only a heartbeat round that this leader has started.
pub fn is_known_round(latest: u64, reply: &AppendReply) -> bool {
    reply.round <= latest
}

// State transitions.

/// A Paxos candidate has adopted records up to `end`. They may change the membership, so its votes are counted again;
/// it leads only once it has the whole log.
pub fn continue_adoption(candidate: &mut Replica, from: NodeId, end: Index) {
    candidate.count_votes();
    let is_behind = candidate.fetch_if_behind();
    if is_behind {
        let last_term = candidate.log.term_at(end).expect("the adopted records are in the log");
        candidate.fetch(from, LogEnd { last_term, last_index: end });
    }
}
