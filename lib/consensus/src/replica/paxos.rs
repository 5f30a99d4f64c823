//! Multi-Paxos, where it differs from Raft (Howard and Mortier, "Paxos vs Raft: Have we reached consensus on
//! distributed consensus?", 2020): any voter may win an election, even with an outdated log.
//!
//! A vote is a Paxos promise. It reports the end of the voter's log, which stays unchanged until the candidate leads or
//! another node campaigns. In any quorum, at least one log has every committed record, and so the most recent one does:
//! the one with the highest last term, and among those the longest. The candidate adopts that log before it leads. The
//! rest is as in Raft.
//!
//! Records keep their original term, because each block contains the hash of its predecessor. A log can therefore be
//! fetched in chunks: after each, the candidate holds a log that a follower of an earlier leader could hold.

use super::follower::well_formed;
use super::{Replica, RoleState, rules};
use crate::message::{Append, Body, LogEnd};
use crate::{Event, Index, Load, NodeId, Protocol, Record, Term};

/// A candidate's progress in adopting a log.
#[derive(Debug)]
pub(super) struct Fetching {
    /// The voter with the most recent log.
    from: NodeId,
    /// The position of the last request.
    after: LogEnd,
    /// The deadline after which a voter that sends nothing loses its vote.
    until: u64,
}

impl Replica {
    /// Returns whether a voter's log is more recent than this node's, and if so starts fetching it.
    pub(super) fn fetch_if_behind(&mut self) -> bool {
        let own = self.log.end();
        let RoleState::Candidate(election) = &mut self.state else { return false };
        let asked = election.fetching.as_ref().map(|fetching| fetching.from);
        let best = rules::log_to_adopt(&election.granted, asked);
        let better = best.filter(|(_, end)| self.protocol == Protocol::Paxos && **end > own);
        let Some((from, _)) = better.map(|(id, end)| (*id, *end)) else {
            election.fetching = None;
            return false;
        };
        if asked != Some(from) {
            election.fetching = Some(Fetching { from, after: own, until: self.now });
            self.fetch_advanced();
            self.eager(from, Body::Fetch(own));
        }
        true
    }

    /// Restarts the timeouts, because each step of a fetch takes a round trip of its own.
    fn fetch_advanced(&mut self) {
        self.reset_election_timer();
        let timeout = u64::from(self.timers.election_ticks_min.div_ceil(2)) + u64::from(self.round_trip.ticks());
        if let RoleState::Candidate(election) = &mut self.state
            && let Some(fetching) = &mut election.fetching
        {
            fetching.until = self.now + timeout;
        }
    }

    /// Retries the request after a heartbeat interval, or gives up on the voter.
    pub(super) fn fetch_again(&mut self) {
        let RoleState::Candidate(election) = &mut self.state else { return };
        let Some(Fetching { from, after, until }) = election.fetching else { return };
        if self.now < until {
            return self.eager(from, Body::Fetch(after));
        }
        // Any quorum has every committed record, so the other voters will do if they are enough.
        election.granted.remove(&from);
        election.fetching = None;
        self.count_votes();
    }

    /// Serves a fetch from the candidate that has this node's vote.
    pub(super) fn handle_fetch(&mut self, from: NodeId, term: Term, after: LogEnd) {
        if term < self.hard.term {
            return self.eager(from, Body::Stale);
        }
        // Only the vote keeps this log from changing between two chunks.
        if term != self.hard.term || self.hard.vote != Some(from) {
            return;
        }
        let common = self.log.last_not_above(after.last_index, after.last_term);
        let next = common.last_index + 1;
        let records = if common == after { self.log.chunk(next, self.chunk_bytes_max) } else { Some(Vec::new()) };
        match records {
            Some(records) => self.send_fetched(from, common, records),
            None => self.out.loads.push(Load { peer: from, from: next, bytes_max: self.chunk_bytes_max }),
        }
    }

    fn send_fetched(&mut self, to: NodeId, after: LogEnd, records: Vec<Record>) {
        let LogEnd { last_index: prev_index, last_term: prev_term } = after;
        let commit = self.log.commit();
        self.eager(to, Body::Fetched(Append { prev_index, prev_term, commit, round: 0, round_trip_ticks: 0, records }));
    }

    /// The driver has read records for a candidate.
    pub(super) fn loaded_for_candidate(&mut self, to: NodeId, from: Index, records: Vec<Record>) {
        let before = from - 1;
        if self.hard.vote == Some(to)
            && !records.is_empty()
            && let Some(last_term) = self.log.term_at(before)
        {
            self.send_fetched(to, LogEnd { last_term, last_index: before }, records);
        }
    }

    /// Handles a voter's records, or its hint at where the logs may still match.
    pub(super) fn fetched(&mut self, from: NodeId, term: Term, append: Append) {
        let RoleState::Candidate(election) = &self.state else { return };
        let Some(asked) = election.fetching.as_ref().filter(|fetching| fetching.from == from) else { return };
        let asked = asked.after;
        // No record of this term exists yet.
        if term != self.hard.term || !well_formed(term - 1, &append) {
            return;
        }
        if let Some(what) = self.contradiction(from, term, &append) {
            self.out.events.push(Event::Impossible { from, what });
            return;
        }
        let reported = LogEnd { last_term: append.prev_term, last_index: append.prev_index };
        // Only the first copy of a reply triggers the next request, so that duplicates do not multiply.
        if reported == asked && !append.records.is_empty() {
            self.adopt(from, append);
        } else if reported < asked && append.records.is_empty() {
            self.fetch_advanced();
            self.fetch(from, self.log.last_not_above(reported.last_index, reported.last_term));
        }
    }

    pub(super) fn fetch(&mut self, from: NodeId, after: LogEnd) {
        if let RoleState::Candidate(election) = &mut self.state
            && let Some(fetching) = election.fetching.as_mut().filter(|fetching| fetching.from == from)
        {
            fetching.after = after;
            self.eager(from, Body::Fetch(after));
        }
    }

    /// Appends the next chunk of the adopted log.
    fn adopt(&mut self, from: NodeId, mut append: Append) {
        assert!(self.protocol == Protocol::Paxos, "a Raft candidate never takes records from its voters");
        self.drop_disputed(&mut append);
        let Append { prev_index, commit, records, .. } = append;
        if records.is_empty() {
            return; // treated as no reply
        }
        let end = prev_index + records.len() as u64;
        let present = records.iter().take_while(|record| self.log.term_at(record.index) == Some(record.term)).count();
        self.splice(records.into_iter().skip(present).collect());
        if commit.min(end) > self.log.commit() {
            self.commit_to(commit.min(end));
        }
        self.fetch_advanced();
        rules::continue_adoption(self, from, end);
    }
}
