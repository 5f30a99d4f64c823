//! One member of a cluster, as a state machine. This file has what all roles share: term and vote, the ordering of
//! writes, and the path from an input to an output. Each role has its own file.
//!
//! Raft and Multi-Paxos differ only in who may win an election; the Paxos part is in `paxos.rs`. § refers to Ongaro's
//! thesis (2014).
//!
//! Safety rests on three rules:
//! 1. No promise is sent before it is durable. Votes, vote requests and acknowledgements are gated, and a node counts
//!    its own vote and records only once they are synced.
//! 2. A leader commits by counting only records of its own term (§3.6.2), and counts only what a follower verified
//!    against this leader's log.
//! 3. A reply is evidence only for the term and round that it answers.
//!
//! `rules/real.rs` states most of these and the other rules of the protocol, one function each.

mod chunk_size;
mod election;
mod follower;
mod leader;
mod members;
mod paxos;
mod progress;
mod promises;
mod reads;
mod rules;
#[cfg(test)]
mod tests;
mod timeouts;
mod transfer;

use std::collections::VecDeque;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use self::election::{Deferral, Election};
use self::follower::{Disputed, Follower};
use self::leader::Leader;
use self::members::Configurations;
pub use self::promises::Promise;
use self::rules::VoteRequest;
use self::timeouts::RoundTrip;
use crate::log::Log;
use crate::message::Body;
use crate::{
    Config, Durable, Event, Group, HardState, Index, Input, Message, NodeId, Output, PeerStatus, Protocol, Record,
    Role, Status, Term, Timers, Write,
};

/// Terms and indexes above this are invalid: no cluster can hold 2^62 elections.
const NUMBER_MAX: u64 = 1 << 62;
/// The most elections that a correct member can have missed. A message from further ahead is dropped.
pub const TERMS_MISSED_MAX: Term = 1 << 20;
/// A larger term jump is allowed at most once per heartbeat interval.
const TERM_STEP_MAX: Term = 16;

/// The maximum number of voters.
const VOTERS_MAX: usize = 7;

/// One member of a cluster. Its outputs are a pure function of the inputs that it has been given.
#[derive(Debug)]
pub struct Replica {
    id: NodeId,
    protocol: Protocol,
    configs: Configurations,
    /// The other members that receive records, in ascending order.
    peers: Vec<NodeId>,
    /// As configured. `timeouts.rs` extends them.
    timers: Timers,
    /// To the leader, or without one to the other voters.
    round_trip: RoundTrip,
    chunk_bytes_max: usize,
    piggybacks_commit: bool,
    rng: ChaCha8Rng,

    hard: HardState,
    /// As last handed to the driver.
    hard_written: HardState,
    /// As last reported durable.
    hard_synced: HardState,
    log: Log,
    /// Records up to here may be committed: the driver has checked them.
    checked: Index,
    /// The highest index known to be committed, whether or not it is checked.
    decided: Index,
    /// Groups that the driver has not reported durable yet, oldest first.
    syncing: VecDeque<Syncing>,
    next_group: Group,

    state: RoleState,
    /// Ticks since `open`.
    now: u64,
    /// The tick at which the election timeout fires.
    election_due: u64,
    /// The tick from which another large term jump is allowed.
    term_jump_due: u64,
    /// When a leader was last heard.
    leader_heard: Option<u64>,
    /// When the votes in this node's latest election should all be durable, unless that election has produced a leader.
    votes_due: Option<u64>,
    /// The last time that this node let a rival campaign first.
    deferral: Option<Deferral>,
    eligible: bool,
    /// A record that this node rejects unless it is committed.
    disputed: Option<Disputed>,

    out: Output,
    announced: (Role, Option<NodeId>, Term),
}

#[derive(Debug)]
enum RoleState {
    Follower(Follower),
    /// Runs a pre-vote (§9.6), without changing its term.
    PreCandidate(Election),
    Candidate(Election),
    Leader(Box<Leader>),
}

/// When a message may be sent.
#[derive(Clone, Copy, Debug)]
enum Delivery {
    /// At once.
    Eager,
    /// Once everything written so far is durable.
    Gated,
}

/// The state that is durable once a group is.
#[derive(Debug)]
struct Syncing {
    group: Group,
    began: u64,
    last_index: Index,
    hard: HardState,
}

impl Replica {
    /// Starts from the state that the store recovered.
    ///
    /// # Panics
    /// If the timers are invalid or `durable` is inconsistent.
    pub fn open(config: Config, durable: Durable) -> (Self, Output) {
        let Config { protocol, id, seed, timers, chunk_bytes_max, cache_bytes_max, piggybacks_commit } = config;
        assert!(
            timers.are_valid(),
            "timers must satisfy 1 <= heartbeat < minimum election timeout <= maximum: {timers:?}"
        );
        let configs = Configurations::open(id, durable.committed, durable.members.clone(), &durable.tail);
        // Term and vote survive a restart; otherwise a node could vote twice in one term (§3.8).
        let hard = durable.hard;
        let log = Log::open(durable, cache_bytes_max);
        assert!(
            log.last_term() <= hard.term,
            "the log ends in term {}, after the stored term {}",
            log.last_term(),
            hard.term
        );
        let mut replica = Self {
            id,
            protocol,
            configs,
            peers: Vec::new(),
            timers,
            round_trip: RoundTrip::default(),
            chunk_bytes_max,
            piggybacks_commit,
            rng: ChaCha8Rng::seed_from_u64(seed),
            hard,
            hard_written: hard,
            hard_synced: hard,
            checked: log.commit(),
            decided: log.commit(),
            log,
            syncing: VecDeque::new(),
            next_group: 1,
            state: RoleState::Follower(Follower::default()),
            now: 0,
            election_due: 0,
            term_jump_due: 0,
            leader_heard: None,
            votes_due: None,
            deferral: None,
            eligible: true,
            disputed: None,
            out: Output::default(),
            announced: (Role::Follower, None, hard.term),
        };
        replica.members_changed();
        replica.reset_election_timer();
        // Only applied records are known to be committed. The rest of the log may still be overwritten.
        replica.commit_to(replica.log.commit());
        let output = replica.finish();
        (replica, output)
    }

    /// Processes one input.
    ///
    /// # Panics
    /// If the driver breaks its contract (a group completes out of order) or a safety invariant is violated.
    pub fn step(&mut self, input: Input) -> Output {
        match input {
            Input::Tick => self.tick(),
            Input::Receive { from, message } => self.receive(from, message),
            Input::LinkReset(peer) => self.link_reset(peer),
            Input::Synced(group) => self.synced(group),
            Input::Propose { term, last_index, entry, members } => self.propose(term, last_index, entry, members),
            Input::ReadBarrier(id) => self.read_barrier(id),
            Input::TicksSkipped(ticks) => self.hasten_heartbeat(ticks),
            Input::SendCommitIndex(peer) => self.send_commit_index(peer),
            Input::Loaded { peer, from, records } => self.loaded(peer, from, records),
            Input::TransferLeadership(target) => self.transfer_leadership(target),
            Input::Eligible(eligible) => self.set_eligible(eligible),
            Input::Dispute(index) => self.dispute(index),
            Input::Checked(index) => {
                self.checked = self.checked.max(index);
                self.commit_to(self.decided);
            }
        }
        self.finish()
    }

    /// This node's view of itself and its peers.
    pub fn status(&self) -> Status {
        let peers = self.peers.iter().map(|id| match &self.state {
            RoleState::Leader(leader) => {
                let peer = leader.peer(*id);
                let silent_ticks = self.now - peer.heard;
                let active = peer.is_active(self.now, self.timers);
                PeerStatus { id: *id, matched: peer.matched, active, silent_ticks, disputes: peer.disputed }
            }
            _ => {
                PeerStatus { id: *id, matched: 0, active: self.leader() == Some(*id), silent_ticks: 0, disputes: None }
            }
        });
        Status {
            role: self.role(),
            leader: self.leader(),
            term: self.hard.term,
            last_index: self.log.last_index(),
            synced: self.log.synced(),
            committed: self.log.commit(),
            decided: self.decided,
            can_propose: self.is_serving() && !self.is_transferring(),
            disputes: self.disputes(),
            round_trip_ticks: self.round_trip_ticks(),
            peers: peers.collect(),
        }
    }

    /// This node's vote in its current term, once it is durable.
    pub fn stored_vote(&self) -> Option<NodeId> {
        self.hard_synced.vote.filter(|_| self.hard_synced.term == self.hard.term)
    }

    /// The end of the log as far as it is in memory, oldest first. All earlier records are committed and durable.
    pub fn cached_records(&self) -> impl DoubleEndedIterator<Item = &Record> {
        self.log.cached()
    }

    /// How many of the next ticks will produce an empty output, unless another input arrives first. A driver may defer
    /// them and step them together, before the next input other than [`Input::Synced`].
    pub fn quiet_ticks(&self) -> u32 {
        // The first tick that has an effect.
        let due = match &self.state {
            RoleState::Follower(_) => self.election_due,
            RoleState::PreCandidate(_) | RoleState::Candidate(_) => return 0,
            RoleState::Leader(leader) => self.leader_due(leader),
        };
        u32::try_from(due.saturating_sub(self.now + 1)).unwrap_or(u32::MAX)
    }

    fn role(&self) -> Role {
        match &self.state {
            RoleState::Follower(_) => Role::Follower,
            RoleState::PreCandidate(_) | RoleState::Candidate(_) => Role::Candidate,
            RoleState::Leader(_) => Role::Leader,
        }
    }

    fn leader(&self) -> Option<NodeId> {
        match &self.state {
            RoleState::Follower(follower) => follower.leader,
            RoleState::PreCandidate(_) | RoleState::Candidate(_) => None,
            RoleState::Leader(_) => Some(self.id),
        }
    }

    fn tick(&mut self) {
        self.now += 1;
        match &self.state {
            RoleState::Leader(_) => self.leader_tick(),
            _ if self.now >= self.election_due => self.election_timeout(),
            RoleState::PreCandidate(_) | RoleState::Candidate(_) => self.election_tick(),
            RoleState::Follower(_) => {}
        }
    }

    fn receive(&mut self, from: NodeId, message: Message) {
        // Accepted from any sender, because this node's configuration may be older than the sender's (§4.1).
        let Message { term, body } = message;
        let before = self.hard.term;
        if rules::is_term_jump(before, term) && self.now < self.term_jump_due {
            return; // dropped, so that a faulty peer cannot raise the term faster than the others can follow
        }
        self.dispatch(from, term, body);
        if rules::is_term_jump(before, self.hard.term) {
            self.term_jump_due = self.now + u64::from(self.timers.heartbeat_ticks);
        }
    }

    fn dispatch(&mut self, from: NodeId, term: Term, body: Body) {
        let limit = self.hard.term.saturating_add(TERMS_MISSED_MAX).min(NUMBER_MAX);
        if !rules::is_term_plausible(term, limit) {
            return self.handle_far_term(from, term, limit, &body);
        }
        match body {
            Body::PreVote { end, sent } => self.handle_pre_vote(from, term, end, sent),
            Body::PreVoteReply { asked, granted, sent } => {
                self.measure_pre_vote(sent);
                self.handle_pre_vote_reply(from, term, asked, granted);
            }
            Body::Vote(log_end) => {
                self.handle_vote_request(term, VoteRequest { candidate: from, log_end, transfer: false })
            }
            Body::TransferVote(log_end) => {
                self.handle_vote_request(term, VoteRequest { candidate: from, log_end, transfer: true })
            }
            Body::TimeoutNow(end) => self.handle_timeout_now(from, term, end),
            Body::VoteReply(granted) => self.handle_vote_reply(from, term, granted),
            Body::Fetch(after) => self.handle_fetch(from, term, after),
            Body::Fetched(append) => self.fetched(from, term, append),
            Body::Append(append) => self.append(from, term, append),
            Body::AppendReply(reply) if term == self.hard.term => self.handle_append_reply(from, &reply),
            // A reply of an older term is irrelevant, and no correct member sends one of a newer term.
            Body::AppendReply(_) => {}
            Body::Stale if term > self.hard.term => self.become_follower(term, None),
            Body::Stale => {}
        }
    }

    /// Drops a message whose term is implausibly far ahead.
    ///
    /// The sender may still be correct: a faulty peer may have raised its term in steps, or this node may be a new
    /// member at term 0. The two must converge, so this node takes one bounded step if the message reports a newer
    /// term, or comes from a leader while this node has none. Exhausting the terms that way takes 2^42 messages.
    fn handle_far_term(&mut self, from: NodeId, term: Term, newest: Term, body: &Body) {
        let what = format!("to be in term {term}, implausibly far ahead of this node's term {}", self.hard.term);
        self.out.events.push(Event::Impossible { from, what });
        match body {
            _ if term > NUMBER_MAX => {}
            Body::PreVoteReply { asked, granted: false, .. } => self.handle_pre_vote_reply(from, newest, *asked, false),
            Body::Stale if newest > self.hard.term => self.become_follower(newest, None),
            Body::Append(_) if newest > self.hard.term && self.leader().is_none() => self.become_follower(newest, None),
            _ => {}
        }
    }

    /// Becomes a follower, adopting `term` if it is newer. The election timer keeps running, unless this node led.
    fn become_follower(&mut self, term: Term, leader: Option<NodeId>) {
        assert!(term >= self.hard.term, "the term must not decrease");
        if term > self.hard.term {
            self.hard = HardState { term, vote: None };
        }
        let previous = std::mem::replace(&mut self.state, RoleState::Follower(Follower::new(leader)));
        if let RoleState::Leader(leader) = previous {
            self.out.events.extend(leader.refuse_reads());
            self.reset_election_timer();
        }
    }

    /// Ineligible nodes step down, and never campaign.
    fn set_eligible(&mut self, eligible: bool) {
        self.eligible = eligible;
        if !eligible && self.role() != Role::Follower {
            self.become_follower(self.hard.term, None);
        }
    }

    fn eager(&mut self, to: NodeId, body: Body) {
        self.send(to, Delivery::Eager, body);
    }

    fn send(&mut self, to: NodeId, delivery: Delivery, body: Body) {
        let queue = match delivery {
            Delivery::Eager => &mut self.out.eager,
            Delivery::Gated => &mut self.out.gated,
        };
        queue.push((to, Message { term: self.hard.term, body }));
    }

    /// Appends records, first truncating any that they overlap.
    fn splice(&mut self, records: Vec<Record>) {
        let Some(from) = records.first().map(|record| record.index) else { return };
        if from <= self.log.last_index() {
            self.cut(from);
        }
        for record in &records {
            self.log.push(record.clone());
            self.configs.push(record);
        }
        if records.iter().any(|record| record.members.is_some()) {
            self.members_changed();
        }
        self.out.writes.push(Write::Splice { from, records });
    }

    fn cut(&mut self, from: Index) {
        self.log.cut(from);
        self.configs.cut(from);
        self.members_changed();
        self.decided = self.decided.min(from - 1);
        self.checked = self.checked.min(from - 1);
        for syncing in &mut self.syncing {
            syncing.last_index = syncing.last_index.min(from - 1);
        }
    }

    /// Marks records as committed. They commit locally as soon as the driver has checked them.
    fn commit_to(&mut self, index: Index) {
        self.decided = self.decided.max(index);
        let records = self.log.commit_to(self.decided.min(self.checked));
        if !records.is_empty() {
            self.members_committed(self.log.commit());
            self.out.events.push(Event::Committed(records));
        }
    }

    fn synced(&mut self, group: Group) {
        let syncing = self.syncing.pop_front().expect("a sync was reported, but no group is pending");
        assert_eq!(syncing.group, group, "groups must become durable in order");
        if syncing.hard != self.hard_synced && syncing.hard.vote.is_some() {
            self.vote_synced(self.now - syncing.began);
        }
        self.hard_synced = syncing.hard;
        // Truncation lowers a group's last index, possibly below that of an older group.
        self.log.set_synced(syncing.last_index.max(self.log.synced()));
        match &self.state {
            RoleState::Candidate(_) => self.count_votes(),
            RoleState::Leader(_) => self.advance_commit(),
            RoleState::Follower(_) | RoleState::PreCandidate(_) => {}
        }
    }

    /// Completes a step, and returns its output.
    fn finish(&mut self) -> Output {
        self.leave_if_removed();
        self.replicate();
        self.send_timeout_now();
        if self.hard != self.hard_written {
            // The term is written before any record of that term.
            self.hard_written = self.hard;
            self.out.writes.insert(0, Write::Hard(self.hard));
        }
        if !(self.out.writes.is_empty() && self.out.gated.is_empty()) {
            let group = self.next_group;
            self.next_group += 1;
            let last_index = self.log.last_index();
            self.syncing.push_back(Syncing { group, began: self.now, last_index, hard: self.hard });
            self.out.group = Some(group);
        }
        let now = (self.role(), self.leader(), self.hard.term);
        if now != self.announced {
            self.announced = now;
            let (role, leader, term) = now;
            self.out.events.insert(0, Event::Role { role, leader, term });
        }
        self.check_invariants();
        std::mem::take(&mut self.out)
    }

    /// Runs after every step, in release builds too.
    fn check_invariants(&self) {
        let log = &self.log;
        assert!(log.commit() <= log.last_index());
        assert!(log.synced() <= log.last_index());
        assert!(log.first_cached() <= log.commit() + 1, "uncommitted records must be cached");
        assert!(log.last_term() <= self.hard.term, "the log must not be ahead of the current term");
        match &self.state {
            RoleState::Follower(follower) => assert!(follower.verified <= log.last_index()),
            RoleState::PreCandidate(_) => assert!(self.may_campaign()),
            RoleState::Candidate(_) => {
                assert!(self.hard.vote == Some(self.id));
                assert!(self.may_campaign());
            }
            RoleState::Leader(leader) => {
                assert!(rules::is_term_durable(self.hard, self.hard_synced));
                assert!(self.hard.vote == Some(self.id));
                assert!(self.eligible);
                assert!(leader.first_index <= log.last_index(), "the leader's no-op must be in its log");
            }
        }
    }
}
