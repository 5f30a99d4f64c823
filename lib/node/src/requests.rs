//! What becomes of a request: it is answered at once, or becomes a call (see [`super::calls`]), which goes to the leader.

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, Question, STOPPING};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Executed, Fetched, RequestId};

use super::Node;
use super::answers::failed;
use super::calls::{CallId, Origin, Place, Served};
use super::kind::{Asked, Kind, Read};
use super::lookups::Query;
use super::message::CallName;
use super::survey::Asker;
use super::upgrade::Gate;

pub(super) const IS_STOPPING: &str = "this node is shutting down; use another node";
const IS_OVERLOADED: &str = "too many requests are in flight on this node; retry shortly";

impl Node {
    /// A client of this node asks.
    pub(super) fn api(&mut self, token: u64, request: NodeRequest) {
        let reply = match request {
            _ if self.office.is_stopping() && !request.writes() => failed(FailKind::NotExecuted, STOPPING, IS_STOPPING),
            _ if request.level() > self.cx.config().level_max => {
                ApiError::unsupported(&self.cx.config().software).into()
            }
            NodeRequest::Watch(interest) => return self.watch(token, interest),
            NodeRequest::Checkpoint { size_min, timeout_ms } => {
                return self.heads.ask(token, size_min, timeout_ms, self.has_leader(), &mut self.cx);
            }
            NodeRequest::Held { account, after } => self.held(account.as_deref(), after),
            NodeRequest::HeldById { ids } => return self.query_ids(token, Query::Holds, &ids),
            NodeRequest::Expired { after, until_ms } => self.expired(after, until_ms),
            NodeRequest::Returned { ids } => return self.query_ids(token, Query::Refunds, &ids),
            NodeRequest::RefundTotals { ids } => return self.query_ids(token, Query::RefundTotals, &ids),
            NodeRequest::DryRun { request, by, height_min } => {
                return self.begin_dry_run(token, request, by, height_min);
            }
            NodeRequest::Assets { accounts } => self.assets(&accounts),
            NodeRequest::Status => self.status(),
            NodeRequest::Diagnose => self.diagnosis(),
            NodeRequest::Find { id } => match RequestId::parse(&id) {
                Ok(id) => return self.query(token, Query::Position, vec![id]),
                Err(error) => failed(FailKind::Usage, "bad_id", &error.to_string()),
            },
            NodeRequest::Queue => self.queue(),
            NodeRequest::Upgrade => return self.begin_survey(Asker::Status { token }),
            _ => return self.admit(request, Origin::Client { token }),
        };
        self.cx.reply(token, reply);
    }

    /// Where a request stands in the chain, as far as it is applied here.
    pub(super) fn position(&self, id: &RequestId, fetched: &Fetched) -> NodeReply {
        match self.chain.state().request_with(fetched, id) {
            Some(record) => NodeReply::Found { height: record.height, index: record.index },
            None => {
                let message = format!("request id {id} was not found in the chain up to block {}", self.chain.height());
                failed(FailKind::Refused, "unknown_request", &message)
            }
        }
    }

    /// The leader is asked by a peer.
    pub(super) fn forwarded(&mut self, peer: NodeId, call: CallName, request: NodeRequest) {
        let origin = Origin::Peer { peer, call };
        if self.calls.is_known(&origin) {
            return; // sent again because the answer was slow: it is on its way
        }
        if !self.office.leads() || self.office.is_stopping() {
            return self.cx.answer(peer, call, None);
        }
        self.admit(request, origin);
    }

    /// Answers a read from this node's state, if that is good enough. All else becomes a call.
    fn admit(&mut self, request: NodeRequest, origin: Origin) {
        let asked = match Asked::read(request) {
            Ok(asked) => asked,
            Err(error) => return origin.answer(error.into(), &mut self.cx),
        };
        if let Kind::Read(read) = &asked.kind
            && (asked.local || planted!(LocalReads))
        {
            return origin.answer(self.read(read, asked.local), &mut self.cx);
        }
        if let Kind::Read(read) = &asked.kind
            && let Some(refusal) = self.too_long(read)
        {
            return origin.answer(refusal, &mut self.cx);
        }
        let id = self.calls.add(asked, origin, self.chain.height(), &self.cx);
        let (code, message) = match () {
            () if self.calls.are_too_many() => ("overloaded", IS_OVERLOADED),
            () if self.office.is_stopping() => (STOPPING, IS_STOPPING),
            () => return self.route(id),
        };
        if self.calls.decline(id, code, message, &mut self.cx) {
            self.expire_calls();
        }
    }

    /// Sends a call where it can be served: the next block, the leader, or nowhere yet.
    pub(super) fn route(&mut self, id: CallId) {
        match self.gate(id) {
            Gate::Open => {}
            // It is routed again when this node begins to serve.
            Gate::Wait => return,
            Gate::Refused(error) => {
                self.calls.finish(id, error.into(), &mut self.cx);
                return;
            }
        }
        match self.calls.route(id, &self.office, self.peers.is_linked(), self.chain.state(), &mut self.cx) {
            Some(Served::Block) if self.calls.get(id).is_some_and(|call| call.kind.raises_level().is_some()) => {
                if self.waits_for_archive(id) {
                    return;
                }
                self.begin_survey(Asker::Finalize(id));
            }
            Some(Served::Block) => match (self.key_check(id), self.objection(id)) {
                (None, None) if self.calls.get(id).is_some_and(|call| call.kind.attests()) => {
                    self.batcher.scans.add(id);
                    self.queue_attestation();
                }
                (None, None) => self.batcher.queue(id),
                // A repeat of a recorded request gets its first outcome instead.
                _ if self.waits_for_archive(id) => {}
                (Some(check), _) => self.begin_key_check(check),
                (None, Some(error)) => _ = self.calls.finish(id, error.into(), &mut self.cx),
            },
            Some(Served::Read) => match self.calls.get(id).map(|call| &call.kind) {
                Some(Kind::Read(Read::Leads(name))) => {
                    let name = name.clone();
                    self.lead(id, &name);
                }
                _ => self.reads.add(id),
            },
            Some(Served::Known(reply)) => {
                if let Some(Origin::Peer { peer, .. }) = self.calls.finish(id, reply, &mut self.cx) {
                    self.tell_commits(peer);
                }
            }
            // Without a leader, this node can still recognise a duplicate.
            None if self.calls.get(id).is_some_and(|call| call.place == Place::Waiting && call.kind.count() == 1) => {
                self.look_up_call(id)
            }
            None => {}
        }
    }

    /// After a change of leader or link: everything that waits for one is routed anew.
    pub(super) fn reroute(&mut self) {
        for id in self.calls.misplaced(&self.office) {
            self.route(id);
        }
    }

    /// A frame may have been lost: what has no answer for long is sent again.
    pub(super) fn retry_calls(&mut self) {
        if !self.office.leads() && self.office.leader().is_some() {
            for id in self.calls.stale(&self.cx) {
                self.route(id);
            }
        }
    }

    /// Ends the calls whose deadline has passed.
    pub(super) fn expire_calls(&mut self) {
        let due = self.calls.due(self.cx.now_ms());
        self.end_calls(due);
    }

    /// Ends calls that have no outcome.
    pub(super) fn end_calls(&mut self, ids: Vec<CallId>) {
        if ids.is_empty() {
            return;
        }
        // A record that was not read here may have any request.
        let has_read_all = self.engine.status().last_index <= self.chain.last_checked();
        let uncommitted = self.chain.uncommitted().map(|(_, executed)| executed);
        let blocks: Vec<&Executed> = uncommitted.chain(self.batcher.unproposed()).collect();
        self.calls.end(ids, has_read_all.then_some(&blocks), self.office.leader(), &mut self.cx);
    }
}
