//! Multi-Paxos, where it differs from Raft (Howard and Mortier, "Paxos vs Raft: Have we reached consensus on distributed
//! consensus?", 2020): any voter may win an election, also one whose log is behind.
//!
//! A vote is what Paxos calls a promise. It says where the voter's log ends, and that log stays as it is until the candidate
//! leads or somebody else campaigns. What is committed stands in one log at least of any majority, and so in the best of
//! them: the one whose last record has the highest term, and of several the longest. Before it leads, the candidate makes
//! its own log equal to that one. From then on all is as in Raft.
//!
//! Records keep the term in which they were made, for each block names the one before it. So a log may come in pieces: after
//! each, the candidate holds what a follower of an earlier leader could hold, too.

use super::follower::well_formed;
use super::{Replica, State, rules};
use crate::message::{Append, Body, LogEnd};
use crate::{Event, Index, Load, NodeId, Protocol, Record, Term};

/// A candidate brings its log up to date.
#[derive(Debug)]
pub(super) struct Fetching {
    /// The voter with the best log.
    from: NodeId,
    /// What follows this record was asked for last.
    after: LogEnd,
    /// When the vote counts no more: it promised more than it gives.
    until: u64,
}

impl Replica {
    /// Whether a voter's log is better than this node's. It is fetched then.
    pub(super) fn lacks_records(&mut self) -> bool {
        let (own, patience) = (self.log.end(), self.fetch_patience());
        let State::Candidate(poll) = &mut self.state else { return false };
        let asked = poll.fetching.as_ref().map(|fetching| fetching.from);
        let best = rules::log_to_adopt(&poll.granted, asked);
        let better = best.filter(|(_, end)| self.protocol == Protocol::Paxos && **end > own);
        let Some((from, _)) = better.map(|(id, end)| (*id, *end)) else {
            poll.fetching = None;
            return false;
        };
        if asked != Some(from) {
            poll.fetching = Some(Fetching { from, after: own, until: self.now + patience });
            self.eager(from, Body::Fetch(own));
        }
        true
    }

    fn fetch_patience(&self) -> u64 {
        u64::from(self.timers.election_ticks_min.div_ceil(2))
    }

    /// A heartbeat interval has passed: the question may be lost.
    pub(super) fn fetch_again(&mut self) {
        let State::Candidate(poll) = &mut self.state else { return };
        let Some(Fetching { from, after, until }) = poll.fetching else { return };
        if self.now < until {
            return self.eager(from, Body::Fetch(after));
        }
        poll.granted.remove(&from);
        poll.fetching = None;
        self.count_votes();
    }

    /// Whoever has this node's vote wants to know what follows a record.
    pub(super) fn fetch_asked(&mut self, from: NodeId, term: Term, after: LogEnd) {
        if term < self.hard.term {
            return self.eager(from, Body::Stale);
        }
        if term != self.hard.term || self.hard.vote != Some(from) {
            return;
        }
        let common = self.log.last_not_above(after.last_index, after.last_term);
        let next = common.last_index + 1;
        let records = if common == after { self.log.chunk(next, self.chunk_bytes_max) } else { Some(Vec::new()) };
        match records {
            Some(records) => self.tell_fetched(from, common, records),
            None => self.out.loads.push(Load { peer: from, from: next, bytes_max: self.chunk_bytes_max }),
        }
    }

    fn tell_fetched(&mut self, to: NodeId, after: LogEnd, records: Vec<Record>) {
        let LogEnd { last_index: prev_index, last_term: prev_term } = after;
        self.eager(to, Body::Fetched(Append { prev_index, prev_term, commit: self.log.commit(), round: 0, records }));
    }

    /// The driver has read records for a candidate.
    pub(super) fn loaded_for_candidate(&mut self, to: NodeId, from: Index, records: Vec<Record>) {
        let before = from - 1;
        if self.hard.vote == Some(to)
            && !records.is_empty()
            && let Some(last_term) = self.log.term_at(before)
        {
            self.tell_fetched(to, LogEnd { last_term, last_index: before }, records);
        }
    }

    /// A voter says what follows a record in its log, or where the logs may still agree.
    pub(super) fn fetched(&mut self, from: NodeId, term: Term, append: Append) {
        let State::Candidate(poll) = &self.state else { return };
        let Some(asked) = poll.fetching.as_ref().filter(|fetching| fetching.from == from) else { return };
        let asked = asked.after;
        // No record of this term exists yet.
        if term != self.hard.term || !well_formed(term - 1, &append) {
            return;
        }
        if let Some(what) = self.contradiction(from, term, &append) {
            self.out.events.push(Event::Impossible { from, what });
            return;
        }
        let told = LogEnd { last_term: append.prev_term, last_index: append.prev_index };
        // Each answer leads to the next question once: repeated ones would multiply.
        if told == asked && !append.records.is_empty() {
            self.adopt(from, append);
        } else if told < asked && append.records.is_empty() {
            self.fetch(from, self.log.last_not_above(told.last_index, told.last_term));
        }
    }

    pub(super) fn fetch(&mut self, from: NodeId, after: LogEnd) {
        if let State::Candidate(poll) = &mut self.state
            && let Some(fetching) = poll.fetching.as_mut().filter(|fetching| fetching.from == from)
        {
            fetching.after = after;
            self.eager(from, Body::Fetch(after));
        }
    }

    /// Takes the next piece of the best log.
    fn adopt(&mut self, from: NodeId, mut append: Append) {
        self.leave_out_disputed(&mut append);
        let Append { prev_index, commit, records, .. } = append;
        if records.is_empty() {
            return; // as if the voter gave nothing
        }
        let end = prev_index + records.len() as u64;
        let held = records.iter().take_while(|record| self.log.term_at(record.index) == Some(record.term)).count();
        self.splice(records.into_iter().skip(held).collect());
        if commit.min(end) > self.log.commit() {
            self.commit_to(commit.min(end));
        }
        self.reset_election_timer();
        let until = self.now + self.fetch_patience();
        if let State::Candidate(poll) = &mut self.state
            && let Some(fetching) = &mut poll.fetching
        {
            fetching.until = until;
        }
        rules::continue_adoption(self, from, end);
    }
}
