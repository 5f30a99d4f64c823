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
//! If the votes are split, the timeouts run out at different moments, and the first node to try again usually wins. On
//! slow links most pre-votes overlap, so a node that has granted one to a better rival lets that rival go first. A
//! candidate whose timeout has run out still accepts late votes, until its next pre-vote succeeds. `timeouts.rs` says
//! how the timeouts adapt.
//!
//! A node that has heard from a leader within the minimum election timeout refuses both requests (§4.2.3), so a
//! partitioned node cannot depose a healthy leader. The exception is the target of a leadership transfer (§3.10,
//! `transfer.rs`), which sends its own kind of request.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::paxos::Fetching;
use super::rules::{self, VoteRequest};
use super::timeouts::RoundTrip;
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
    /// During a pre-vote: the votes of this node's campaign in the current term, if that campaign has timed out.
    earlier_votes: Option<BTreeMap<NodeId, LogEnd>>,
}

/// A pause before this node's campaign, during which a rival can win. There is at most one until the term changes or a
/// leader is heard, because the rival may be unable to win.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deferral {
    term: Term,
    /// `None` until this node could campaign. Both rivals may wait a long time for a voter's disk.
    until: Option<u64>,
}

impl Replica {
    /// False for a learner, an ineligible node, and a node whose log contains a record that it disputes.
    pub(super) fn may_campaign(&self) -> bool {
        self.eligible && self.configs.may_lead() && !self.holds_disputed()
    }

    /// True while a leader is known to be alive: it was heard within the minimum election timeout.
    fn leader_is_alive(&self) -> bool {
        matches!(self.state, RoleState::Leader(_)) || self.is_within_timeout(self.leader_heard)
    }

    /// True while the election in which this node takes part may still succeed, so that another would only disrupt it.
    fn election_is_under_way(&self) -> bool {
        self.awaits_disk() || self.is_within_timeout(self.votes_due)
    }

    pub(super) fn election_timeout(&mut self) {
        if !self.may_campaign() {
            self.become_follower(self.hard.term, None);
            self.reset_election_timer();
        } else if self.awaits_disk() {
            // Another campaign would only queue behind the pending sync.
            if self.leader().is_some() {
                self.become_follower(self.hard.term, None);
            }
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
        Election { granted: BTreeMap::new(), ask_again, transfer, fetching: None, earlier_votes: None }
    }

    fn ask_pre_votes(&mut self) {
        let earlier_votes = match &mut self.state {
            RoleState::Candidate(election) => Some(std::mem::take(&mut election.granted)),
            RoleState::PreCandidate(election) => election.earlier_votes.take(),
            RoleState::Follower(_) | RoleState::Leader(_) => None,
        };
        self.state = RoleState::PreCandidate(Election { earlier_votes, ..self.new_election(false) });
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
                let message = crate::Message { term: self.hard.term + 1, body: Body::PreVote { end, sent: self.now } };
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

    pub(super) fn handle_pre_vote(&mut self, from: NodeId, asked: Term, end: LogEnd, sent: u64) {
        // In Paxos, a member that has missed its removal would otherwise take the votes of one term after another.
        let is_removed = !self.configs.current().voters.contains(&from) && end < self.log.end();
        let electable = !is_removed && rules::is_electable(self.protocol, end, self.log.end());
        let granted = asked > self.hard.term && electable && !self.leader_is_alive() && !self.election_is_under_way();
        if granted {
            self.defer_to_better_rival(from, end);
        }
        self.eager(from, Body::PreVoteReply { asked, granted, sent });
    }

    /// Two nodes that grant each other a pre-vote would both campaign, and split the votes. The one with the more recent
    /// log goes first, or else the one with the lower id.
    fn defer_to_better_rival(&mut self, rival: NodeId, end: LogEnd) {
        let term = self.hard.term;
        let is_better = (end, Reverse(rival)) > (self.log.end(), Reverse(self.id));
        let has_deferred = self.deferral.is_some_and(|deferral| deferral.term == term);
        if is_better && !has_deferred {
            self.deferral = Some(Deferral { term, until: None });
        }
    }

    /// Campaigns after a successful pre-vote, unless it is a rival's turn.
    fn campaign_in_turn(&mut self, last_voter: NodeId) {
        let pause_end = self.now + u64::from(self.election_timers().election_ticks_max);
        let deferral = self.deferral.as_mut().filter(|deferral| deferral.term == self.hard.term);
        if deferral.is_none_or(|deferral| *deferral.until.get_or_insert(pause_end) <= self.now) {
            self.campaign(false);
        } else if let RoleState::PreCandidate(election) = &mut self.state {
            // The voter is asked again, and may have voted for the rival by then.
            election.granted.remove(&last_voter);
        }
    }

    /// Takes a round-trip sample from the reply to a pre-vote that was sent at this tick.
    pub(super) fn measure_pre_vote(&mut self, sent: u64) {
        // A tick in the future is that of an earlier process.
        if let Some(ticks) = self.now.checked_sub(sent) {
            self.round_trip.record(RoundTrip::new(ticks, self.timers));
        }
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
                self.campaign_in_turn(from);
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
        // A voter with a record of this term follows a rival who has won it, so its vote no longer counts.
        let Some(end) = granted.filter(|end| term == self.hard.term && end.last_term < term) else { return };
        self.resume_campaign(from);
        if let RoleState::Candidate(election) = &mut self.state {
            election.granted.insert(from, end);
            self.count_votes();
        }
    }

    /// Returns to a campaign that has timed out, because a slow voter's vote has arrived after all.
    fn resume_campaign(&mut self, voter: NodeId) {
        let RoleState::PreCandidate(election) = &mut self.state else { return };
        let Some(granted) = election.earlier_votes.take_if(|votes| !votes.contains_key(&voter)) else { return };
        self.state = RoleState::Candidate(Election { granted, ..self.new_election(false) });
        self.reset_election_timer();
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
