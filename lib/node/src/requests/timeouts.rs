//! Requests that end without an outcome, and the choice between "not executed" and "unknown".

use std::collections::BTreeSet;

use raftbank_api::{ApiError, ErrorCause, FailKind, MANY_REQUESTS_MAX, NodeReply};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Executed, RequestId, State};

use crate::context::{Context, failed};
use crate::requests::kind::{Read, RequestKind};
use crate::requests::responses::recorded;
use crate::requests::tracked::{Stage, Ticket, TrackedRequest};
use crate::requests::tracker::RequestTracker;
use crate::rules;

/// With more requests than this in batches, one that times out is "unknown". Searching for copies of all its requests
/// would hold up heartbeats.
const BATCHED_SEARCHED_MAX: usize = 4 * MANY_REQUESTS_MAX;

impl RequestTracker {
    /// Returns the requests whose deadline has passed.
    pub fn expired(&mut self, now_ms: u64) -> Vec<Ticket> {
        if now_ms < self.due_ms {
            return Vec::new();
        }
        let mut due = Vec::new();
        self.due_ms = u64::MAX;
        for (ticket, tracked) in &self.all {
            if tracked.deadline_ms <= now_ms {
                due.push(*ticket);
            } else {
                self.due_ms = self.due_ms.min(tracked.deadline_ms);
            }
        }
        due
    }

    /// On exit, returns to their senders the forwarded requests that are in no block, so that they go to the next
    /// leader. Returns the requests of this node's own clients.
    pub fn return_all(&mut self, cx: &mut Context) -> Vec<Ticket> {
        for ticket in self.select(|tracked| !tracked.origin.is_client()) {
            if self.get(ticket).is_some_and(|tracked| tracked.stage == Stage::InBlock) {
                self.remove(ticket);
            } else {
                self.return_to_sender(ticket, cx);
            }
        }
        self.all.keys().copied().collect()
    }

    /// Responds to an expiring request for which there is something better to say than that it timed out.
    pub fn finish_before_timeout(&mut self, ticket: Ticket, state: &State, cx: &mut Context) {
        let Some(tracked) = self.get(ticket) else { return };
        let reply = match (&tracked.kind, self.awaiting_height.get(&ticket)) {
            (_, Some(leaders)) => {
                ApiError::unless_reached(state.tip().height, leaders.height).err().map(NodeReply::from)
            }
            // The leader's response would only have told whether it is a duplicate.
            (RequestKind::Write { .. }, _) if tracked.attempts > 0 => recorded(&tracked.kind, state, tracked.fetched()),
            _ => None,
        };
        let Some(reply) = reply else { return };
        let is_complete = self.complete_details(ticket, state);
        if is_complete {
            self.finish(ticket, reply, cx);
        }
    }

    /// Fails requests as "not executed" if no copy can remain, and as "unknown" otherwise. `blocks` are all blocks that
    /// may still commit, or `None` if some of them have not been decoded.
    pub fn time_out(
        &mut self,
        tickets: Vec<Ticket>,
        blocks: Option<&[&Executed]>,
        leader: Option<NodeId>,
        is_linked: bool,
        cx: &mut Context,
    ) {
        let is_batch = |tracked: &TrackedRequest| matches!(tracked.kind, RequestKind::Batch(_));
        let batched: usize = self.all.values().filter(|one| is_batch(one)).map(|batch| batch.kind.count()).sum();
        let is_searched =
            |tracked: &TrackedRequest| !tracked.may_commit() && (batched <= BATCHED_SEARCHED_MAX || !is_batch(tracked));
        let expired: Vec<Box<TrackedRequest>> = tickets.into_iter().filter_map(|ticket| self.remove(ticket)).collect();
        let unsent = expired.iter().filter(|tracked| is_searched(tracked));
        let ids = unsent.flat_map(|tracked| tracked.kind.requests()).map(|request| &request.id);
        let copies = self.copies(ids.collect(), &expired, blocks);
        let leader = match leader {
            Some(leader) => format!("the leader is {}", cx.name(leader)),
            None if cx.members().get(cx.id().0).is_none() => {
                "this node has left the cluster: use another node".to_owned()
            }
            None if !is_linked => "this node is not connected to any relay".to_owned(),
            None => "this node knows of no leader".to_owned(),
        };
        for tracked in &expired {
            let has_copy = match is_searched(tracked) {
                true => tracked.kind.requests().iter().any(|request| copies.contains(&request.id)),
                false => is_batch(tracked),
            };
            let reply = without_outcome(tracked, has_copy, &leader);
            tracked.respond(reply, cx);
        }
    }

    /// Returns the ids that have another copy: in a block, in a tracked request, or in an expired one that was sent.
    fn copies<'a>(
        &self,
        mut ids: BTreeSet<&'a RequestId>,
        expired: &[Box<TrackedRequest>],
        blocks: Option<&[&Executed]>,
    ) -> BTreeSet<&'a RequestId> {
        if ids.is_empty() {
            return BTreeSet::new();
        }
        let Some(blocks) = blocks else { return ids };
        let sent = expired.iter().filter(|tracked| tracked.may_commit());
        let requests = self.all.values().chain(sent).flat_map(|tracked| tracked.kind.requests());
        let tracked_ids: BTreeSet<&RequestId> =
            requests.map(|request| &request.id).filter(|id| ids.contains(id)).collect();
        ids.retain(|id| tracked_ids.contains(id) || blocks.iter().any(|block| block.includes(id)));
        ids
    }
}

/// Builds the error for a request without an outcome. `leader` describes what this node knows of the leader.
fn without_outcome(tracked: &TrackedRequest, has_copy: bool, leader: &str) -> NodeReply {
    let declined = match tracked.stage {
        Stage::Declined { code, message } => Some((code, message)),
        _ => None,
    };
    let what = match &tracked.kind {
        RequestKind::Read(Read::Leads(name)) => {
            let message = format!("{name} is not the leader yet ({leader})");
            let (code, message) = declined.unwrap_or(("timeout", &message));
            return failed(FailKind::NotExecuted, code, message);
        }
        RequestKind::Read(_) => {
            if let Some((code, message)) = declined {
                return failed(FailKind::NotExecuted, code, message);
            }
            let message = format!("no majority of voters responded in time ({leader})");
            return ApiError::new(FailKind::NotExecuted, "timeout", message).caused_by(ErrorCause::NoQuorum).into();
        }
        RequestKind::Write { .. } => "request",
        RequestKind::Batch(_) => "batch",
    };
    if rules::is_not_executed(tracked.may_commit(), has_copy) {
        let message = format!("not executed: this attempt did not reach a leader in time ({leader})");
        let (code, message) = declined.unwrap_or(("no_leader", &message));
        return failed(FailKind::NotExecuted, code, message);
    }
    let (code, why) = declined.unwrap_or(("outcome_unknown", leader));
    let advice = match &tracked.kind {
        RequestKind::Write { request, .. } => format!("retry with the same id, {}", request.id),
        _ => "retry with the same ids".to_owned(),
    };
    let message = format!("the outcome of the {what} is not known yet ({why}); it may still commit: {advice}");
    failed(FailKind::Unknown, code, &message)
}
