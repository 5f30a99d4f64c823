//! The entry point for requests: each is answered at once, or tracked and routed to the leader.
//!
//! A client may send a write to any node, but only the leader can put it into a block. So a node gives each request a
//! ticket, and [`Node::route`] decides what happens to it next:
//!
//! - If its id is in the chain already, it gets the recorded outcome.
//! - On the leader, it joins the queue for the next block.
//! - On a follower, it is forwarded to the leader.
//! - Without a leader, it waits for one.
//!
//! The request is routed again whenever that decision may have changed: with a new leader, after its block was lost, or
//! when a forwarded copy got no answer. That is always safe, because an id is executed at most once. It ends with a
//! response, or at its deadline.

use raftbank_api::{Command, FailKind, NodeQuery, NodeReply, NodeRequest, Query, Question, STOPPING, Write};
use raftbank_consensus::NodeId;
use raftbank_ledger::Executed;

use crate::calendar::depends_on_calendar;
use crate::context::{IS_STOPPING, failed};
use crate::inquiries::{self, Requester};
use crate::membership::key_check::KeyCheck;
use crate::message::CallId;
use crate::node::Node;
use crate::requests::kind::{LevelCheck, LocalRead, Read, RequestKind};
use crate::requests::parse::ParsedRequest;
use crate::requests::tracked::{Origin, Stage, Ticket};
use crate::requests::tracker::NextStep;
use crate::service::ServiceState;

const IS_OVERLOADED: &str = "too many requests are in flight on this node; retry shortly";

/// What the leader must do before an administrative write may go into a block.
enum Prerequisite {
    /// An upgrade: ask every member which feature level it supports.
    VersionSurvey,
    /// A key rotation: have the member prove that it holds the new key.
    KeyCheck(KeyCheck),
    /// A membership change: make sure that a quorum can sign it.
    SignerCheck,
    /// An attestation: wait for earlier attestations, because each sums all accounts.
    AttestationTurn,
}

/// The reply to a request that a faulty peer or host has sent to the wrong place.
fn misrouted() -> NodeReply {
    failed(FailKind::Usage, "not_here", "this query is served from the store, not by the node")
}

impl Node {
    /// Handles a request from a client of this node.
    pub(crate) fn client_request(&mut self, token: u64, request: NodeRequest) {
        if self.leadership.is_stopping() && !request.writes() {
            return self.cx.fail(token, FailKind::NotExecuted, STOPPING, IS_STOPPING);
        }
        let timeout_ms = request.timeout_ms;
        let (read, consistency) = match request.command {
            Command::Node(query) => return self.describe_self(token, query, timeout_ms),
            Command::Read(Query::State(query), consistency) => (LocalRead::query(query), consistency),
            Command::Write(write @ Write { dry_run: Some(consistency), .. }) => {
                (LocalRead::dry_run(write), consistency)
            }
            command => return self.for_leader(command, timeout_ms, Origin::Client { token }),
        };
        match read {
            Ok(read) => self.begin_read(token, read, consistency, timeout_ms),
            Err(error) => self.cx.reply(token, error.into()),
        }
    }

    fn describe_self(&mut self, token: u64, query: NodeQuery, timeout_ms: u32) {
        let reply = match query {
            NodeQuery::Status { with_log } => NodeReply::Status(Box::new(self.status(with_log))),
            NodeQuery::Survivor => NodeReply::Survivor(Box::new(self.survivor_report())),
            NodeQuery::Diagnose => self.diagnosis(),
            NodeQuery::Queue => self.queue_status(),
            NodeQuery::Upgrade => return self.begin_survey(Requester::Client { token }),
            NodeQuery::Watch(interest) => return self.watch(token, interest),
            NodeQuery::Checkpoint { size_min } => {
                return self.checkpoints.request(token, size_min, timeout_ms, self.has_leader(), &mut self.cx);
            }
        };
        self.cx.reply(token, reply);
    }

    /// Handles a request that a follower has forwarded.
    pub(crate) fn forwarded(&mut self, peer: NodeId, call: CallId, request: NodeRequest) {
        let origin = Origin::Peer { peer, call };
        if self.tracker.has_origin(&origin) {
            return; // a retry of a request that is still in progress
        }
        // A forwarded request is never forwarded again, so it cannot circle. Its sender looks for the leader itself.
        if !self.leadership.is_leader() || self.leadership.is_stopping() || self.engine.has_lost_records(peer) {
            return self.cx.respond_to_peer(peer, call, None);
        }
        self.for_leader(request.command, request.timeout_ms, origin);
    }

    /// Parses and tracks a request that only the leader can serve.
    fn for_leader(&mut self, command: Command, timeout_ms: u32, origin: Origin) {
        let parsed = match command {
            Command::Write(write) if write.dry_run.is_none() => ParsedRequest::write(write, timeout_ms),
            Command::Leader(request) => ParsedRequest::for_leader(request, timeout_ms),
            _ => return origin.respond(misrouted(), &mut self.cx),
        };
        match parsed {
            Ok(parsed) => self.admit(parsed, origin),
            Err(error) => origin.respond(error.into(), &mut self.cx),
        }
    }

    /// Tracks a request, and routes it unless this node must turn it away.
    pub(crate) fn admit(&mut self, parsed: ParsedRequest, origin: Origin) {
        // Even a request that is turned away gets a ticket: an earlier copy of it may be in a block, so it cannot
        // simply be reported as not executed.
        let ticket = self.tracker.add(parsed, origin, self.chain.height(), &self.cx);
        let (code, message) = match self.service_state().refusal() {
            Some(refusal) => refusal,
            None if self.tracker.is_overloaded() => ("overloaded", IS_OVERLOADED),
            None if self.leadership.is_stopping() => (STOPPING, IS_STOPPING),
            None => return self.route(ticket),
        };
        let must_expire = self.tracker.decline(ticket, code, message, &mut self.cx);
        if must_expire {
            self.expire_requests();
        }
    }

    /// Moves a request to its next stage: the leader's queue, a read barrier, the leader, or waiting for one.
    pub(crate) fn route(&mut self, ticket: Ticket) {
        if let Some((code, message)) = self.service_state().refusal() {
            self.tracker.decline(ticket, code, message, &mut self.cx);
            return;
        }
        match self.check_level(ticket) {
            LevelCheck::Open => {}
            // It is routed again when this node begins to serve.
            LevelCheck::Wait => return,
            LevelCheck::Refused(error) => {
                self.tracker.finish(ticket, error.into(), &mut self.cx);
                return;
            }
        }
        let step = self.tracker.route(ticket, &self.leadership, &self.peers, self.chain.state(), &mut self.cx);
        match step {
            Some(NextStep::Block) => self.queue_write(ticket),
            Some(NextStep::Read) => self.queue_read(ticket),
            Some(NextStep::LookUp) => self.look_up_balances(ticket),
            Some(NextStep::Respond(reply)) => {
                if let Some(Origin::Peer { peer, .. }) = self.tracker.finish(ticket, reply, &mut self.cx) {
                    self.announce_commit(peer);
                }
            }
            // The tracker has forwarded the request, or keeps it waiting.
            None => self.look_for_duplicate(ticket),
        }
    }

    /// On the leader: queues a write for the next block. A payment goes straight there.
    fn queue_write(&mut self, ticket: Ticket) {
        let has_passed = self.passes_calendar(ticket);
        if !has_passed {
            return;
        }
        match self.prerequisite(ticket) {
            None => self.batcher.queue(ticket, &self.tracker),
            Some(prerequisite) => self.begin_prerequisite(ticket, prerequisite),
        }
    }

    fn prerequisite(&self, ticket: Ticket) -> Option<Prerequisite> {
        let kind = &self.tracker.get(ticket)?.kind;
        if kind.raises_level().is_some() {
            Some(Prerequisite::VersionSurvey)
        } else if let Some(check) = self.key_check(ticket) {
            Some(Prerequisite::KeyCheck(check))
        } else if self.unforced_change(ticket).is_some() {
            Some(Prerequisite::SignerCheck)
        } else {
            kind.attests().then_some(Prerequisite::AttestationTurn)
        }
    }

    fn begin_prerequisite(&mut self, ticket: Ticket, prerequisite: Prerequisite) {
        // A check can refuse the request, but a retry of a recorded request must get its original outcome.
        let is_waiting = !matches!(prerequisite, Prerequisite::AttestationTurn) && self.waits_for_archive(ticket);
        if is_waiting {
            return;
        }
        match prerequisite {
            Prerequisite::VersionSurvey => self.begin_survey(Requester::Tracked(ticket)),
            Prerequisite::KeyCheck(check) => self.inquire(Requester::Tracked(ticket), inquiries::Question::Key(check)),
            Prerequisite::SignerCheck => self.begin_signer_check(ticket),
            Prerequisite::AttestationTurn => {
                self.batcher.attestations.add(ticket);
                self.queue_attestation();
            }
        }
    }

    fn queue_read(&mut self, ticket: Ticket) {
        match self.tracker.get(ticket).map(|tracked| &tracked.kind) {
            Some(RequestKind::Read(Read::Leads(name))) => {
                let name = name.clone();
                self.transfer_leadership(ticket, &name);
            }
            Some(RequestKind::Read(Read::Members)) => self.begin_member_check(ticket),
            _ => self.reads.add(ticket),
        }
    }

    /// Fetches what the reply to a recorded write still lacks.
    fn look_up_balances(&mut self, ticket: Ticket) {
        self.look_up_request(ticket);
        let is_waiting = self.tracker.waits_for_lookup(ticket);
        if !is_waiting {
            self.tracker.finish(ticket, failed(FailKind::Unknown, "outcome_unknown", IS_OVERLOADED), &mut self.cx);
        }
    }

    /// Even without a leader, this node can recognize a duplicate.
    fn look_for_duplicate(&mut self, ticket: Ticket) {
        if self.tracker.get(ticket).is_some_and(|tracked| tracked.stage == Stage::Waiting && tracked.kind.count() == 1)
        {
            self.look_up_request(ticket);
        }
    }

    /// On the leader: returns whether a write may be queued as far as the time zone goes. If not, it is refused or waits.
    fn passes_calendar(&mut self, ticket: Ticket) -> bool {
        let requests = self.tracker.get(ticket).map_or(&[][..], |tracked| tracked.kind.requests());
        if !requests.iter().any(depends_on_calendar) {
            return true;
        }
        // Until it serves, it may not have applied the latest zone. It then routes the waiting requests again.
        if !self.leadership.is_serving() {
            self.tracker.set_waiting(ticket);
            return false;
        }
        let Some(error) = self.calendar_objection(requests) else { return true };
        // A retry of a recorded request gets its original outcome instead.
        let is_waiting = self.waits_for_archive(ticket);
        if !is_waiting {
            self.tracker.finish(ticket, error.into(), &mut self.cx);
        }
        false
    }

    /// Routes the waiting requests again, after the leader or the connectivity has changed.
    pub(crate) fn reroute(&mut self) {
        for ticket in self.tracker.misrouted(&self.leadership) {
            self.route(ticket);
        }
    }

    /// Forwards again the requests whose frame may have been lost.
    pub(crate) fn retry_requests(&mut self) {
        if !self.leadership.is_leader() && self.leadership.leader().is_some() {
            for ticket in self.tracker.due_for_retry(self.chain.state(), &self.cx) {
                self.route(ticket);
            }
        }
    }

    /// Fails the requests whose deadline has passed.
    pub(crate) fn expire_requests(&mut self) {
        let due = self.tracker.expired(self.cx.now_ms());
        self.time_out(due);
    }

    /// Fails requests that have no outcome.
    pub(crate) fn time_out(&mut self, tickets: Vec<Ticket>) {
        if tickets.is_empty() {
            return;
        }
        if self.service_state() == ServiceState::Serving {
            for ticket in &tickets {
                self.tracker.finish_before_timeout(*ticket, self.chain.state(), &mut self.cx);
            }
        }
        // A record that is not validated yet could contain any request.
        let has_decoded_all = self.engine.status().last_index <= self.chain.last_validated();
        let uncommitted = self.chain.uncommitted().map(|(_, executed)| executed);
        let blocks: Vec<&Executed> = uncommitted.chain(self.batcher.unproposed()).collect();
        let blocks = has_decoded_all.then_some(&blocks[..]);
        self.tracker.time_out(tickets, blocks, self.leadership.leader(), self.peers.is_linked(), &mut self.cx);
    }
}
