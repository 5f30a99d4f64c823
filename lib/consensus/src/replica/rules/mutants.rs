//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use std::collections::BTreeMap;

use raftbank_mutants::mutant;

use super::real;
pub use super::real::{Merge, VoteRequest};
use crate::log::Log;
use crate::message::{Append, AppendReply, Body, LogEnd};
use crate::replica::reads::Read;
use crate::replica::{Delivery, Replica, RoleState};
use crate::{BarrierId, HardState, Index, NodeId, Protocol, Record, Role, Term, Timers};

// Quorums and membership.

pub fn quorum(voters: usize) -> usize {
    if mutant!(HalfIsQuorum) { voters.div_ceil(2) } else { real::quorum(voters) }
}

pub fn change_follows_noop(previous_term: Term, change: &Record) -> bool {
    real::change_follows_noop(previous_term, change) || mutant!(ChangeBeforeNoop)
}

// Terms.

pub fn is_term_plausible(term: Term, limit: Term) -> bool {
    real::is_term_plausible(term, limit) || mutant!(TermUnbounded)
}

pub fn is_term_jump(current: Term, term: Term) -> bool {
    real::is_term_jump(current, term) && !mutant!(TermUnbounded)
}

/// Guards an assertion. The mutant must get past it, so that it is a test that catches it.
pub fn is_term_durable(current: HardState, synced: HardState) -> bool {
    real::is_term_durable(current, synced) || mutant!(LeaderKeepsLeading)
}

// Elections.

pub fn is_electable(protocol: Protocol, candidate: LogEnd, voter: LogEnd) -> bool {
    real::is_electable(protocol, candidate, voter) || mutant!(NoLogCheck)
}

pub fn is_vote_available(voter: &Replica, request: VoteRequest) -> bool {
    let votes_again = mutant!(PromisesTwice) || request.transfer && mutant!(TransferVotesTwice);
    if votes_again { voter.role() != Role::Leader } else { real::is_vote_available(voter, request) }
}

pub fn vote_request(log_end: LogEnd, transfer: bool) -> (Delivery, Body) {
    if mutant!(VoteRequestNotSynced) {
        return (Delivery::Eager, Body::Vote(log_end));
    }
    real::vote_request(log_end, transfer)
}

pub fn log_to_adopt(votes: &BTreeMap<NodeId, LogEnd>, fetching: Option<NodeId>) -> Option<(&NodeId, &LogEnd)> {
    if mutant!(AdoptsFirstLog) { votes.first_key_value() } else { real::log_to_adopt(votes, fetching) }
}

pub fn obeys_timeout_now(follower: &Replica, from: NodeId, term: Term, leader_end: LogEnd) -> bool {
    real::obeys_timeout_now(follower, from, term, leader_end) || mutant!(StaleTimeoutNow)
}

pub fn has_lost_quorum(now: u64, quorum_active_until: u64) -> bool {
    real::has_lost_quorum(now, quorum_active_until) && !mutant!(NoCheckQuorum)
}

pub fn stretched_timers(timers: Timers, round_trip_ticks: u32) -> Timers {
    if mutant!(FixedTimeout) { timers } else { real::stretched_timers(timers, round_trip_ticks) }
}

pub fn election_awaits_disk(is_vote_durable: bool, is_candidate: bool, is_log_durable: bool) -> bool {
    real::election_awaits_disk(is_vote_durable, is_candidate, is_log_durable)
        && (is_candidate || !mutant!(TimeoutIgnoresDisk))
}

// Appends.

pub fn may_propose(leader: &Replica, changes_members: bool) -> bool {
    if mutant!(ChangeBeforeNoop) { leader.role() == Role::Leader } else { real::may_propose(leader, changes_members) }
}

pub fn append_request(log: &Log, prev_index: Index, round: u64, round_trip_ticks: u32, records: Vec<Record>) -> Append {
    let append = real::append_request(log, prev_index, round, round_trip_ticks, records);
    if mutant!(FollowersOneBehind) && append.records.is_empty() { Append { commit: 0, ..append } } else { append }
}

pub fn accepted_term(current: Term, term: Term) -> Option<Term> {
    if mutant!(OlderTermAccepted) { Some(term.max(current)) } else { real::accepted_term(current, term) }
}

pub fn merge(log: &Log, verified: Index, append: &Append) -> Merge {
    if !mutant!(AppendTruncates) {
        return real::merge(log, verified, append);
    }
    let skip = append.records.iter().take_while(|record| record.index <= log.commit()).count();
    let end = append.prev_index + append.records.len() as u64;
    let truncates = skip < append.records.len();
    Merge { skip, verified: if truncates { end } else { verified.max(end).max(log.commit()) } }
}

pub fn acknowledge(follower: &Replica, mut reply: AppendReply, carries_records: bool) -> (Delivery, AppendReply) {
    if mutant!(AckBeforeSync) {
        return (Delivery::Eager, reply);
    }
    if mutant!(AckLastIndex) && reply.conflict.is_none() {
        reply.verified = follower.log.last_index();
        reply.acknowledged = reply.verified;
    }
    real::acknowledge(follower, reply, carries_records)
}

// Commits.

pub fn leader_commit(log: &Log, term: Term, on_quorum: Index) -> Option<Index> {
    if mutant!(OlderTermCommit) {
        return (on_quorum > log.commit()).then_some(on_quorum);
    }
    real::leader_commit(log, term, on_quorum)
}

pub fn follower_commit(log: &Log, verified: Index, leader_commit: Index) -> Option<Index> {
    let verified = if mutant!(HeartbeatCommits) { log.last_index() } else { verified };
    real::follower_commit(log, verified, leader_commit)
}

// Reads.

pub fn read_index(replica: &Replica, id: BarrierId) -> Option<Read> {
    let RoleState::Leader(leader) = &replica.state else { return None };
    if mutant!(ReadBeforeNoop) {
        return Some(Read { id, index: replica.log.commit(), round: leader.round + 1 });
    }
    let read = real::read_index(replica, id)?;
    let holds_lease = || {
        let heard = replica.configs.reached(leader, replica.now, |peer| peer.heard);
        replica.now - heard < u64::from(replica.timers.election_ticks_min)
    };
    // Round 0 counts as confirmed from the start.
    let skips_round = mutant!(ReadWithoutQuorum) || mutant!(LeaseRead) && holds_lease();
    Some(if skips_round { Read { round: 0, ..read } } else { read })
}

pub fn is_known_round(latest: u64, reply: &AppendReply) -> bool {
    real::is_known_round(latest, reply) || mutant!(StaleReplyVouches)
}

// State transitions.

pub fn continue_adoption(candidate: &mut Replica, from: NodeId, end: Index) {
    if !mutant!(AdoptsHalfALog | PromisesOfOldMembers) {
        real::continue_adoption(candidate, from, end);
    } else if mutant!(AdoptsHalfALog) || !candidate.fetch_if_behind() {
        candidate.become_leader();
    } else {
        candidate.fetch(from, candidate.log.end());
    }
}
