//! Elections (Raft thesis §3.4, §3.6.1): first the question whether this node would win (pre-vote, §9.6), then, in a
//! new term, the votes themselves.
//!
//! A node that has heard a leader within the minimum election timeout refuses both (§4.2.3), so a node that cannot
//! hear the leader never deposes it for those who can. The one exception is a candidate whom the leader itself told to
//! campaign (§3.10, `transfer.rs`): it asks with a kind of request of its own.

use std::collections::BTreeMap;

use super::paxos::Fetching;
use super::rules::{self, VoteRequest};
use super::{NUMBER_MAX, Replica, State};
use crate::message::{Body, LogEnd};
use crate::{HardState, NodeId, Term};

/// Who is for this node.
#[derive(Debug)]
pub(super) struct Poll {
    /// Without this node itself, each with the end of its log.
    pub granted: BTreeMap<NodeId, LogEnd>,
    /// When those who have not granted are asked again: the question may be lost, or their lease may have run out.
    ask_again: u64,
    /// The leader told this node to campaign: its requests pass where a leader was heard lately.
    transfer: bool,
    /// Paxos: this node's log lacks something that a voter's has.
    pub fetching: Option<Fetching>,
}

impl Replica {
    /// A learner must not lead, an ineligible node has been told not to, and nobody can build on a record that it disputes.
    pub(super) fn may_campaign(&self) -> bool {
        self.eligible && self.lists.may_lead() && !self.holds_disputed()
    }

    /// True while a leader is known to be alive: it was heard within the minimum election timeout.
    fn leader_is_alive(&self) -> bool {
        matches!(self.state, State::Leader(_))
            || self.leader_heard.is_some_and(|heard| self.now - heard < u64::from(self.timers.election_ticks_min))
    }

    pub(super) fn election_timeout(&mut self) {
        if !self.may_campaign() {
            self.become_follower(self.hard.term, None);
            self.reset_election_timer();
        } else if matches!(self.state, State::Candidate(_)) && self.hard_synced != self.hard {
            // Nobody was asked yet, because this node's own vote is still on its way to a slow disk. Another campaign
            // would wait behind this one.
            self.reset_election_timer();
        } else if rules::needs_pre_vote(&self.lists.others()) {
            self.ask_pre_votes();
        } else {
            self.campaign(false);
        }
    }

    fn new_poll(&self, transfer: bool) -> Poll {
        let ask_again = self.now + u64::from(self.timers.heartbeat_ticks);
        Poll { granted: BTreeMap::new(), ask_again, transfer, fetching: None }
    }

    fn ask_pre_votes(&mut self) {
        self.state = State::PreCandidate(self.new_poll(false));
        self.reset_election_timer();
        for peer in self.lists.others() {
            self.ask(peer);
        }
    }

    /// Asks for votes in a new term.
    pub(super) fn campaign(&mut self, transfer: bool) {
        if self.hard.term >= NUMBER_MAX {
            return; // only a member that lies brings anybody here
        }
        self.hard = HardState { term: self.hard.term + 1, vote: Some(self.id) };
        self.state = State::Candidate(self.new_poll(transfer));
        self.reset_election_timer();
        for peer in self.lists.others() {
            self.ask(peer);
        }
    }

    /// Asks one peer for its pre-vote or vote.
    pub(super) fn ask(&mut self, peer: NodeId) {
        let end = self.log.end();
        match &self.state {
            State::PreCandidate(_) => {
                let message = crate::Message { term: self.hard.term + 1, body: Body::PreVote(end) };
                self.out.eager.push((peer, message));
            }
            State::Candidate(poll) => {
                let (delivery, request) = rules::vote_request(end, poll.transfer);
                self.send(peer, delivery, request);
            }
            State::Follower(_) | State::Leader(_) => {}
        }
    }

    /// Repeats the question to those who have not said yes. A candidate that fetches asks all, so that nobody else campaigns.
    pub(super) fn poll_tick(&mut self) {
        let again = self.now + u64::from(self.timers.heartbeat_ticks);
        let (State::PreCandidate(poll) | State::Candidate(poll)) = &mut self.state else { return };
        if self.now < poll.ask_again {
            return;
        }
        poll.ask_again = again;
        self.fetch_again();
        let (State::PreCandidate(poll) | State::Candidate(poll)) = &self.state else { return };
        let asks = |id: &NodeId| poll.fetching.is_some() || !poll.granted.contains_key(id);
        let asked: Vec<NodeId> = self.lists.others().into_iter().filter(asks).collect();
        for peer in asked {
            self.ask(peer);
        }
    }

    pub(super) fn pre_vote_asked(&mut self, from: NodeId, asked: Term, end: LogEnd) {
        let electable = rules::is_electable(self.protocol, end, self.log.end());
        let granted = asked > self.hard.term && electable && !self.leader_is_alive();
        self.eager(from, Body::PreVoteReply { asked, granted });
    }

    pub(super) fn pre_vote_answered(&mut self, from: NodeId, term: Term, asked: Term, granted: bool) {
        let State::PreCandidate(poll) = &mut self.state else { return };
        if asked != self.hard.term + 1 {
            return;
        }
        if granted {
            poll.granted.insert(from, LogEnd::default());
            if self.lists.are_majority(poll.granted.keys(), true) {
                self.campaign(false);
            }
        } else if term > self.hard.term {
            // This node slept through elections. Ask again for the term after the newest.
            self.become_follower(term, None);
            self.ask_pre_votes();
        }
    }

    /// RequestVote (§3.4). It is ignored while a leader is alive, unless that leader started a leadership transfer.
    pub(super) fn vote_asked(&mut self, term: Term, request: VoteRequest) {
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
            self.become_follower(term, None); // a node that asks for itself stops asking
            self.hard.vote = Some(from);
            self.reset_election_timer();
            let (delivery, grant) = rules::vote_grant(self.log.end());
            self.send(from, delivery, grant);
        } else {
            self.eager(from, Body::VoteReply(None));
        }
    }

    pub(super) fn vote_answered(&mut self, from: NodeId, term: Term, granted: Option<LogEnd>) {
        let State::Candidate(poll) = &mut self.state else { return };
        if let Some(end) = granted.filter(|end| term == self.hard.term && end.last_term < term) {
            poll.granted.insert(from, end);
            self.count_votes();
        }
    }

    /// Wins with a majority of votes; this node's own counts once it is durable. So is its log then, and with it the driver
    /// has checked what was fetched.
    pub(super) fn count_votes(&mut self) {
        let State::Candidate(poll) = &self.state else { return };
        let is_elected = self.hard_synced == self.hard && self.lists.are_majority(poll.granted.keys(), true);
        if is_elected && !self.lacks_records() && self.log.synced() == self.log.last_index() {
            self.become_leader();
        }
    }
}
