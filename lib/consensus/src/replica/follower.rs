//! The follower: accepts records from its term's leader, and acknowledges those that are verified and durable.
//!
//! Each append names the index and term of the record before it. A leader writes only one record at an index, so if the
//! follower has that record, its whole log up to there equals the leader's (Raft thesis §3.5). It then adds the new
//! records, and drops whatever conflicts with them: such a suffix came from a deposed leader and was never committed.
//!
//! ```text
//! index      1  2  3  4  5
//! leader     1  1  3  3  3    the term of each record
//! follower   1  1  2  2       refuses an append after (4, term 3); accepts one after (2, term 1), and replaces 3 and 4
//! ```
//!
//! A refusal says where the logs may still match, so the leader need not step back one record at a time. An append
//! without records is a heartbeat, which keeps the follower from starting an election.
//!
//! Unlike in textbook Raft, a follower can *dispute* a record whose block it executes with another result. It then
//! behaves as if the record had been lost, so a leader with a corrupt state gets no quorum for it.

use super::rules::{self, Merge};
use super::timeouts::RoundTrip;
use super::{NUMBER_MAX, Replica, RoleState};
use crate::message::{Append, AppendReply, Body, Conflict};
use crate::{Event, Index, NodeId, Record, Term, Write};

#[derive(Debug, Default)]
pub(super) struct Follower {
    /// The leader of the current term, once known.
    pub leader: Option<NodeId>,
    /// The log matches that leader's up to here. Later records may be left over from another term.
    pub verified: Index,
    /// The last reply sent, or queued behind the next sync.
    last_reply: Option<AppendReply>,
}

/// A record for which this node's result differs from the leader's. It was truncated and never acknowledged, as if lost
/// in transit, so this node may vote and campaign without it.
#[derive(Clone, Debug)]
pub(super) struct Disputed {
    /// Index and term would not identify the record: a malicious leader can send each follower different bytes.
    record: Record,
    /// The term whose leader is notified of the dispute.
    reported_in: Term,
}

impl Follower {
    pub fn new(leader: Option<NodeId>) -> Self {
        Self { leader, ..Self::default() }
    }

    /// Called when the last reply may have been lost.
    pub fn forget_last_reply(&mut self) {
        self.last_reply = None;
    }
}

impl Replica {
    /// AppendEntries (§3.5).
    pub(super) fn append(&mut self, from: NodeId, term: Term, append: Append) {
        let Some(term) = rules::accepted_term(self.hard.term, term) else {
            // The sender is told the current term and nothing else: an append reply could confirm its reads.
            return self.eager(from, Body::Stale);
        };
        if !well_formed(term, &append) {
            return;
        }
        if let Some(what) = self.contradiction(from, term, &append) {
            self.out.events.push(Event::Impossible { from, what });
            return;
        }
        // A candidate that hears from a leader of its term has lost the election.
        if term > self.hard.term || self.leader() != Some(from) {
            self.become_follower(term, Some(from));
        }
        // Even an append that does not fit the log shows that the leader is alive.
        self.leader_heard = Some(self.now);
        self.votes_due = None;
        self.deferral = None;
        self.round_trip = RoundTrip::new(append.round_trip_ticks.into(), self.timers);
        self.reset_election_timer();

        let round = append.round;
        let carries = !append.records.is_empty();
        let committed = self.log.commit();
        match self.log.term_at(append.prev_index) {
            Some(own) if own == append.prev_term => self.accept_append(append),
            _ => {
                let end = self.log.last_not_above(append.prev_index, append.prev_term);
                let conflict = Conflict { refused: append.prev_index, index: end.last_index, term: end.last_term };
                return self.reply_to_append(from, round, Some(conflict), true, false);
            }
        }
        // An append that only advances the commit index needs no reply. Records, probes and heartbeats do.
        let needs_reply = carries || self.log.commit() == committed;
        self.reply_to_append(from, round, None, needs_reply, carries);
    }

    /// Describes how an append violates the safety properties (§3.2, figure 3.2: election safety, leader append-only,
    /// leader completeness). Dropping it is always safe, whereas stopping would let one faulty member stop all others.
    pub(super) fn contradiction(&self, from: NodeId, term: Term, append: &Append) -> Option<String> {
        let verified = match (&self.state, self.leader()) {
            (_, Some(leader)) if term == self.hard.term && leader != from => {
                return Some(format!("to be the leader of term {term}, which already has a different leader"));
            }
            (RoleState::Follower(follower), Some(_)) if term == self.hard.term => follower.verified,
            _ => 0,
        };
        let previous = (append.prev_index, append.prev_term);
        // After a gap, the preceding configuration is unknown.
        let follows = self.log.term_at(previous.0) == Some(previous.1);
        if follows && let Some(index) = self.configs.first_invalid_change(previous, &append.records) {
            return Some(format!("an invalid membership change in record {index}"));
        }
        let certain = verified.max(self.log.commit());
        let records = append.records.iter().map(|record| (record.index, record.term));
        let mut named = [(append.prev_index, append.prev_term)].into_iter().chain(records);
        let (index, term) = named.find(|(index, term)| *index <= certain && self.log.term_at(*index) != Some(*term))?;
        let what = if index <= self.log.commit() { "a committed record" } else { "a record that it sent earlier" };
        Some(format!("that record {index} has term {term}, which conflicts with {what}"))
    }

    /// Merges an append that passed the consistency check into the log, and advances the commit index.
    fn accept_append(&mut self, mut append: Append) {
        self.drop_disputed(&mut append);
        let RoleState::Follower(follower) = &mut self.state else { unreachable!("only a follower accepts an append") };
        let Merge { skip, verified } = rules::merge(&self.log, follower.verified, &append);
        follower.verified = verified;
        self.splice(append.records.into_iter().skip(skip).collect());
        if let Some(commit) = rules::follower_commit(&self.log, verified, append.commit) {
            self.commit_to(commit);
        }
    }

    /// Replies to an append. Unless it `needs_reply`, a reply that repeats the previous one is suppressed.
    pub(super) fn reply_to_append(
        &mut self,
        to: NodeId,
        round: u64,
        conflict: Option<Conflict>,
        needs_reply: bool,
        carries_records: bool,
    ) {
        let RoleState::Follower(Follower { verified, .. }) = self.state else { return };
        let reply = AppendReply { verified, acknowledged: verified, round, conflict, disputed: self.disputes() };
        let (delivery, reply) = rules::acknowledge(self, reply, carries_records);
        let RoleState::Follower(follower) = &mut self.state else { return };
        let repeats = |last_reply: &AppendReply| {
            reply.acknowledged <= last_reply.acknowledged
                && AppendReply { acknowledged: last_reply.acknowledged, ..reply.clone() } == *last_reply
        };
        if !needs_reply && follower.last_reply.as_ref().is_some_and(repeats) {
            return;
        }
        assert!(reply.acknowledged <= reply.verified, "only what matches the leader's log is acknowledged");
        follower.last_reply = Some(reply.clone());
        self.send(to, delivery, Body::AppendReply(reply));
    }

    /// The record that is reported as disputed to this term's leader.
    pub(super) fn disputes(&self) -> Option<Index> {
        let reported = self.disputed.as_ref().filter(|disputed| disputed.reported_in == self.hard.term);
        reported.map(|disputed| disputed.record.index)
    }

    /// True if the log contains an uncommitted record that this node disputes.
    pub(super) fn holds_disputed(&self) -> bool {
        let Some(Disputed { record, .. }) = &self.disputed else { return false };
        record.index > self.log.commit() && self.log.term_at(record.index) == Some(record.term)
    }

    /// Handles [`Input::Dispute`](crate::Input::Dispute).
    pub(super) fn dispute(&mut self, index: Index) {
        if index <= self.log.commit() || index > self.log.last_index() {
            return; // already committed, which the driver will notice, or truncated meanwhile
        }
        let record = self.log.cached().rfind(|record| record.index == index);
        let record = record.expect("uncommitted records stay in memory").clone();
        if !matches!(self.state, RoleState::Follower(_)) {
            self.become_follower(self.hard.term, None); // it cannot lead with that record
        }
        if index <= self.log.synced() {
            // It may have been acknowledged, so it must stay. Applying it will show which node is wrong.
            self.disputed = Some(Disputed { record, reported_in: 0 });
            return;
        }
        let RoleState::Follower(follower) = &mut self.state else { return };
        follower.verified = follower.verified.min(index - 1);
        let leader = follower.leader;
        self.disputed = Some(Disputed { record, reported_in: self.hard.term });
        self.cut(index);
        self.out.writes.push(Write::Splice { from: index, records: Vec::new() });
        if let Some(leader) = leader {
            self.reply_to_append(leader, 0, None, true, false);
        }
    }

    /// Drops a disputed record and its successors from an append, unless it is committed. Then this node is the one
    /// that diverged, and applying it will show that.
    pub(super) fn drop_disputed(&mut self, append: &mut Append) {
        let is_in_log = self.holds_disputed();
        let Some(disputed) = &mut self.disputed else { return };
        let index = disputed.record.index;
        let Some(position) = append.records.iter().position(|record| record.index == index) else { return };
        let offered = &append.records[position];
        // Only a record of another term can replace one that is still in the log.
        let is_replaced = if is_in_log { offered.term != disputed.record.term } else { *offered != disputed.record };
        if is_replaced || append.commit >= index {
            self.disputed = None;
        } else {
            disputed.reported_in = self.hard.term;
            append.records.truncate(position);
        }
    }
}

/// Whether a correct leader of `term` could have sent this append.
pub(super) fn well_formed(term: Term, append: &Append) -> bool {
    let mut last = append.prev_term;
    append.prev_index <= NUMBER_MAX
        && append.commit <= NUMBER_MAX
        && (append.prev_index == 0) == (append.prev_term == 0)
        && append.records.iter().zip(append.prev_index + 1..).all(|(record, index)| {
            let fits = record.index == index && record.term >= last && record.term > 0;
            last = record.term;
            fits
        })
        && last <= term
}
