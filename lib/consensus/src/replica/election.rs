//! Elections (Raft thesis §3.4, §3.6.1): a pre-vote (§9.6), then the vote in a new term.
//!
//! Time is divided into numbered *terms*, each with at most one leader. A follower that hears from no leader for a
//! random timeout takes three steps:
//!
//! 1. It asks the others whether they *would* vote for it. This pre-vote changes nothing, so a node that is cut off
//!    does not raise its term again and again.
//! 2. If a quorum would, it increments its term, votes for itself, syncs both, and asks for votes.
//! 3. With the votes of a quorum, it is the leader. A voter has one vote in each term, and syncs it before it answers,
//!    so two candidates cannot both win, even if voters crash in between.
//!
//! If the votes are split, the timeouts run out at different moments, and the first node to try again usually wins.
//!
//! A node that has heard from a leader within the minimum election timeout refuses both requests (§4.2.3), so a
//! partitioned node cannot depose a healthy leader. The exception is the target of a leadership transfer (§3.10,
//! `transfer.rs`), which sends its own kind of request.

use std::collections::BTreeMap;

use super::paxos::Fetching;
use super::rules::{self, VoteRequest};
use super::{Delivery, NUMBER_MAX, Replica, RoleState};
use crate::message::{Body, LogEnd};
use crate::{HardState, NodeId, Term};

/// The votes or pre-votes collected so far.
#[derive(Debug)]
pub(super) struct Election {
    /// The peers that granted theirs, each with the end of its log.
    pub granted: BTreeMap<NodeId, LogEnd>,
    /// When to ask the others again: the request may have been lost, or their leader lease may have expired.
    ask_again: u64,
    /// This node is a transfer target, so its requests override the leader lease.
    transfer: bool,
    /// Paxos: set while a voter's log is more recent than this node's.
    pub fetching: Option<Fetching>,
}

impl Replica {
    /// False for a learner, an ineligible node, and a node whose log contains a record that it disputes.
    pub(super) fn may_campaign(&self) -> bool {
        self.eligible && self.configs.may_lead() && !self.holds_disputed()
    }

    /// True while a leader is known to be alive: it was heard within the minimum election timeout.
    fn leader_is_alive(&self) -> bool {
        matches!(self.state, RoleState::Leader(_))
            || self.leader_heard.is_some_and(|heard| self.now - heard < u64::from(self.timers.election_ticks_min))
    }

    pub(super) fn election_timeout(&mut self) {
        if !self.may_campaign() {
            self.become_follower(self.hard.term, None);
            self.reset_election_timer();
        } else if matches!(self.state, RoleState::Candidate(_)) && self.hard_synced != self.hard {
            // No request has left yet, because this node's own vote is waiting for a slow disk. Another campaign would
            // only queue behind it.
            self.reset_election_timer();
        } else if self.configs.others().is_empty() {
            self.campaign(false);
        } else {
            // With other voters, the term is incremented only after a successful pre-vote (§9.6).
            self.ask_pre_votes();
        }
    }

    fn new_election(&self, transfer: bool) -> Election {
        let ask_again = self.now + u64::from(self.timers.heartbeat_ticks);
        Election { granted: BTreeMap::new(), ask_again, transfer, fetching: None }
    }

    fn ask_pre_votes(&mut self) {
        self.state = RoleState::PreCandidate(self.new_election(false));
        self.reset_election_timer();
        for peer in self.configs.others() {
            self.request_vote(peer);
        }
    }

    /// Asks for votes in a new term.
    pub(super) fn campaign(&mut self, transfer: bool) {
        if self.hard.term >= NUMBER_MAX {
            return; // only a faulty peer can raise the term this far
        }
        self.hard = HardState { term: self.hard.term + 1, vote: Some(self.id) };
        self.state = RoleState::Candidate(self.new_election(transfer));
        self.reset_election_timer();
        for peer in self.configs.others() {
            self.request_vote(peer);
        }
    }

    /// Asks one peer for its pre-vote or vote.
    pub(super) fn request_vote(&mut self, peer: NodeId) {
        let end = self.log.end();
        match &self.state {
            RoleState::PreCandidate(_) => {
                let message = crate::Message { term: self.hard.term + 1, body: Body::PreVote(end) };
                self.out.eager.push((peer, message));
            }
            RoleState::Candidate(election) => {
                let (delivery, request) = rules::vote_request(end, election.transfer);
                self.send(peer, delivery, request);
            }
            RoleState::Follower(_) | RoleState::Leader(_) => {}
        }
    }

    /// Retries the peers that have not granted. A fetching candidate asks all, to keep them from campaigning.
    pub(super) fn election_tick(&mut self) {
        let again = self.now + u64::from(self.timers.heartbeat_ticks);
        let (RoleState::PreCandidate(election) | RoleState::Candidate(election)) = &mut self.state else { return };
        if self.now < election.ask_again {
            return;
        }
        election.ask_again = again;
        self.fetch_again();
        let (RoleState::PreCandidate(election) | RoleState::Candidate(election)) = &self.state else { return };
        let asks = |id: &NodeId| election.fetching.is_some() || !election.granted.contains_key(id);
        let asked: Vec<NodeId> = self.configs.others().into_iter().filter(asks).collect();
        for peer in asked {
            self.request_vote(peer);
        }
    }

    pub(super) fn handle_pre_vote(&mut self, from: NodeId, asked: Term, end: LogEnd) {
        let electable = rules::is_electable(self.protocol, end, self.log.end());
        let granted = asked > self.hard.term && electable && !self.leader_is_alive();
        self.eager(from, Body::PreVoteReply { asked, granted });
    }

    pub(super) fn handle_pre_vote_reply(&mut self, from: NodeId, term: Term, asked: Term, granted: bool) {
        let RoleState::PreCandidate(election) = &mut self.state else { return };
        // A late reply to an earlier pre-vote says nothing about this one.
        if asked != self.hard.term + 1 {
            return;
        }
        if granted {
            election.granted.insert(from, LogEnd::default());
            if self.configs.is_quorum(election.granted.keys(), true) {
                self.campaign(false);
            }
        } else if term > self.hard.term {
            // This node missed elections. Retry for the term after the newest.
            self.become_follower(term, None);
            self.ask_pre_votes();
        }
    }

    /// RequestVote (§3.4). It is ignored while a leader is alive, unless that leader started a leadership transfer.
    pub(super) fn handle_vote_request(&mut self, term: Term, request: VoteRequest) {
        let from = request.candidate;
        if self.leader_is_alive() && !request.transfer {
            return;
        }
        if term < self.hard.term {
            self.eager(from, Body::Stale);
            return;
        }
        if term > self.hard.term {
            self.become_follower(term, None);
        }
        if rules::is_vote_available(self, request)
            && rules::is_electable(self.protocol, request.log_end, self.log.end())
        {
            self.become_follower(term, None); // a pre-candidate gives up its own campaign
            self.hard.vote = Some(from);
            self.reset_election_timer();
            // A vote is sent only once it is durable (§3.8).
            self.send(from, Delivery::Gated, Body::VoteReply(Some(self.log.end())));
        } else {
            self.eager(from, Body::VoteReply(None));
        }
    }

    pub(super) fn handle_vote_reply(&mut self, from: NodeId, term: Term, granted: Option<LogEnd>) {
        let RoleState::Candidate(election) = &mut self.state else { return };
        // A voter with a record of this term follows a rival who has won it, so its vote no longer counts.
        if let Some(end) = granted.filter(|end| term == self.hard.term && end.last_term < term) {
            election.granted.insert(from, end);
            self.count_votes();
        }
    }

    /// Becomes leader with a quorum of votes. This node's own vote and log must be durable, which also means that the
    /// driver has checked any fetched records.
    pub(super) fn count_votes(&mut self) {
        let RoleState::Candidate(election) = &self.state else { return };
        let is_elected = self.hard_synced == self.hard && self.configs.is_quorum(election.granted.keys(), true);
        if !is_elected {
            return;
        }
        let is_behind = self.fetch_if_behind();
        if !is_behind && self.log.synced() == self.log.last_index() {
            self.become_leader();
        }
    }
}
