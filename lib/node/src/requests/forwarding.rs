//! A follower's side of forwarding: when to retry, and how far to trust the leader's response.

use raftbank_api::{ApiError, FailKind, NodeReply, ReadIndexReply, Reply};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Amount, Remainder, State};

use crate::context::Context;
use crate::leadership::state::Leadership;
use crate::membership::key_check::key_check_timeout_ms;
use crate::membership::signer_check::signer_timeout_ms;
use crate::message::CallId;
use crate::requests::kind::{Read, RequestKind};
use crate::requests::responses::{duplicate_flags, matches_request, recorded, set_duplicate_flags};
use crate::requests::tracked::{Stage, Ticket, TrackedRequest};
use crate::requests::tracker::RequestTracker;
use crate::rules;

/// A batch waits this many times as long as a single request before it is forwarded again. It can be a megabyte, and a
/// busy leader may need longer for it.
const BATCH_RETRY_FACTOR: u64 = 5;

impl RequestTracker {
    /// Returns the requests to route again after the leader or the connectivity has changed.
    pub fn misrouted(&self, leadership: &Leadership) -> Vec<Ticket> {
        let is_leader = leadership.is_leader();
        let leader = leadership.leader();
        self.select(|tracked| match tracked.stage {
            Stage::Waiting => true,
            Stage::Forwarded { to, .. } => is_leader || leader.is_some_and(|leader| leader != to),
            Stage::Declined { .. } | Stage::Queued | Stage::InBlock => false,
        })
    }

    /// Returns the requests that wait for a leader or for its response.
    pub fn awaiting_leader(&self) -> Vec<Ticket> {
        self.select(|tracked| matches!(tracked.stage, Stage::Waiting | Stage::Forwarded { .. }))
    }

    /// Returns the requests that are waiting, or whose frame may have been lost. Checks once per heartbeat.
    pub fn due_for_retry(&mut self, state: &State, cx: &Context) -> Vec<Ticket> {
        if cx.since_ms(self.retried_ms) < cx.heartbeat_ms() {
            return Vec::new();
        }
        self.retried_ms = cx.now_ms();
        self.select(|tracked| match tracked.stage {
            Stage::Waiting => true,
            Stage::Forwarded { at_ms, .. } => cx.since_ms(at_ms) >= retry_ms(tracked, state, cx),
            _ => false,
        })
    }

    /// Handles a peer's response to a forwarded request.
    pub fn peer_responded(
        &mut self,
        from: NodeId,
        call: CallId,
        reply: Option<NodeReply>,
        state: &State,
        cx: &mut Context,
    ) {
        let ticket = call.ticket;
        let is_ours = rules::is_for_this_process(call, cx.config().seed);
        let Some(tracked) = self.all.get_mut(&ticket).filter(|_| is_ours) else { return };
        // No honest member sends a response of the wrong shape, so that counts as none.
        match reply.filter(|reply| matches_request(&tracked.kind, reply)) {
            // Whatever the peer's reason (not the leader, overloaded), the request is retried until its deadline.
            None | Some(NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })) => {
                // The attempt still counts: a duplicate of its frame may yet reach a leader.
                if matches!(tracked.stage, Stage::Forwarded { to, .. } if to == from) {
                    tracked.stage = Stage::Waiting;
                }
            }
            // This node has become the leader since, so its own log decides the request.
            Some(_) if !matches!(tracked.stage, Stage::Forwarded { .. } | Stage::Waiting) => {}
            Some(NodeReply::ReadIndex(index)) if matches!(tracked.kind, RequestKind::Read(Read::Local(_))) => {
                // The first response counts, or retries would keep raising the height for a node that is behind.
                self.awaiting_height.entry(ticket).or_insert(index);
            }
            Some(reply) => {
                let needs_no_confirmation = matches!(tracked.kind, RequestKind::Read(_))
                    || reply.error().is_some_and(|error| tracked.kind.is_unrecorded_refusal(error));
                if needs_no_confirmation || matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. }))
                {
                    self.finish_forwarded(ticket, reply, cx);
                } else {
                    self.peer_decided(ticket, &reply, state, cx);
                }
            }
        }
    }

    fn peer_decided(&mut self, ticket: Ticket, reply: &NodeReply, state: &State, cx: &mut Context) {
        if let NodeReply::RemainderWritten { amount, .. } = reply {
            let amount = amount.and_then(|units| Amount::new(units).ok());
            self.adopt_reduction(ticket, amount.map_or(Remainder::Legs, Remainder::Amount), state);
        }
        let mut duplicates = duplicate_flags(reply);
        // A later attempt is a duplicate of the one that an earlier response has reported as new.
        let earlier = self.decided_by_peer.remove(&ticket).unwrap_or_default();
        for (flag, earlier) in duplicates.iter_mut().zip(earlier) {
            *flag &= earlier;
        }
        if let Some(duplicates) = self.confirm(ticket, duplicates, state, cx) {
            self.decided_by_peer.insert(ticket, duplicates);
        }
    }

    /// Returns the reads whose read index is at most `height`.
    pub fn caught_up(&self, height: u64) -> Vec<(Ticket, ReadIndexReply)> {
        let ready = self.awaiting_height.iter().filter(|(_, index)| index.height <= height);
        ready.map(|(ticket, index)| (*ticket, *index)).collect()
    }

    /// Responds from this node's own ledger, because a peer may lie about an outcome. An honest leader announces the
    /// commit just before it responds. Returns the flags if the write is not applied here yet, or needs a lookup.
    fn confirm(&mut self, ticket: Ticket, duplicates: Vec<bool>, state: &State, cx: &mut Context) -> Option<Vec<bool>> {
        let tracked = self.all.get(&ticket)?;
        let Some(mut reply) = recorded(&tracked.kind, state, tracked.fetched()) else { return Some(duplicates) };
        let is_complete = self.complete_details(ticket, state);
        if !is_complete {
            return Some(duplicates);
        }
        // Only the node that executed it knows whether it was a duplicate.
        set_duplicate_flags(&mut reply, &duplicates);
        self.finish_forwarded(ticket, reply, cx);
        None
    }

    /// Responds to the writes that the leader has answered and `state` now contains.
    pub fn confirm_decided(&mut self, state: &State, cx: &mut Context) {
        for (ticket, duplicates) in std::mem::take(&mut self.decided_by_peer) {
            if let Some(duplicates) = self.confirm(ticket, duplicates, state, cx) {
                self.decided_by_peer.insert(ticket, duplicates);
            }
        }
    }

    fn finish_forwarded(&mut self, ticket: Ticket, reply: NodeReply, cx: &mut Context) {
        if let Some(tracked) = self.all.get_mut(&ticket) {
            // The attempt that was answered is accounted for.
            tracked.attempts = tracked.attempts.saturating_sub(1);
        }
        self.finish(ticket, reply, cx);
    }

    /// Returns whether the leader has answered this write, but this node cannot confirm that yet.
    pub fn is_decided_by_peer(&self, ticket: Ticket) -> bool {
        self.decided_by_peer.contains_key(&ticket)
    }

    pub fn decided_by_peer(&self) -> Vec<Ticket> {
        self.decided_by_peer.keys().copied().collect()
    }
}

/// Returns how long a forwarded request waits for the leader's response before it is routed again.
fn retry_ms(tracked: &TrackedRequest, state: &State, cx: &Context) -> u64 {
    let kind = &tracked.kind;
    if matches!(kind, RequestKind::Batch(_)) {
        return BATCH_RETRY_FACTOR * cx.response_ms();
    }
    let asks_members = kind.raises_level().is_some() || kind.changes_members();
    if !asks_members {
        return cx.response_ms();
    }
    // The leader has finished its checks, so its response was lost. That is the rule when the change gives this node a
    // new key, which ends its sessions.
    if recorded(kind, state, tracked.fetched()).is_some() {
        return cx.heartbeat_ms();
    }
    // The leader may first wait for a silent member. A retry would turn its refusal into "unknown".
    let proof_ms = if kind.is_rekey() { key_check_timeout_ms(cx) } else { 0 };
    cx.response_ms() + signer_timeout_ms(cx) + proof_ms
}
