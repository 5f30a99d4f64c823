//! The table of tracked requests. Its methods for forwarding and timeouts are in the files of those names.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::settings::SETTING_EXISTS;
use raftbank_api::{FailKind, NodeReply, ReadIndexReply};
use raftbank_ledger::{Account, Balance, Decision, Fetched, Request, RequestId, State, postings};

use crate::action::Notice;
use crate::context::{Context, failed};
use crate::leadership::state::Leadership;
use crate::peers::table::Peers;
use crate::requests::details::{AppliedBlock, Captured};
use crate::requests::inclusions::Inclusions;
use crate::requests::kind::RequestKind;
use crate::requests::parse::ParsedRequest;
use crate::requests::responses::{decided, recorded};
use crate::requests::tracked::{LookupState, Origin, RemainderRefund, Stage, TIMEOUT_MS_MAX, Ticket, TrackedRequest};
use crate::rules;

/// The most requests that a node tracks.
const REQUESTS_MAX: usize = 65_536;
/// The most bytes of requests that a node tracks.
const REQUESTS_BYTES_MAX: usize = 64 << 20;
/// The most requests beyond that limit. They are declined, and fail together at the next tick.
const DECLINED_MAX: usize = 4_096;
/// The most bytes of declined requests.
const DECLINED_BYTES_MAX: usize = 8 << 20;

/// The next step for a request that this node serves itself.
#[derive(Debug)]
pub(crate) enum NextStep {
    /// Queue it for a block.
    Block,
    /// Serve it once a quorum has confirmed this node's leadership.
    Read,
    /// The response is already known.
    Respond(NodeReply),
    /// It is recorded, but its balances need a lookup.
    LookUp,
}

#[derive(Debug, Default)]
pub(crate) struct RequestTracker {
    /// Boxed, because removing the oldest entry shifts the others in its B-tree node.
    pub(super) all: BTreeMap<Ticket, Box<TrackedRequest>>,
    by_origin: BTreeMap<Origin, Ticket>,
    /// No deadline passes before this time.
    pub(super) due_ms: u64,
    bytes: usize,
    batches: BTreeSet<Ticket>,
    /// Writes that the leader has answered but this node has not applied yet, with the leader's duplicate flags.
    pub(super) decided_by_peer: BTreeMap<Ticket, Vec<bool>>,
    /// Reads that wait until this node has applied the leader's read index.
    pub(super) awaiting_height: BTreeMap<Ticket, ReadIndexReply>,
    pub(super) inclusions: Inclusions,
    /// Unapplied writes whose clients want more than the outcome.
    awaiting_details: BTreeSet<Ticket>,
    /// The net effect of the single writes up to `counted` on each balance, where it is not zero. Later ones are added
    /// when a balance is read, so writes cost nothing here while nobody reads.
    pending: BTreeMap<Account, Balance>,
    counted: Ticket,
    last: Ticket,
    pub(super) retried_ms: u64,
}

impl RequestTracker {
    pub fn get(&self, ticket: Ticket) -> Option<&TrackedRequest> {
        self.all.get(&ticket).map(|tracked| &**tracked)
    }

    pub fn all(&self) -> impl Iterator<Item = &TrackedRequest> {
        self.all.values().map(|tracked| &**tracked)
    }

    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns whether a client of this node is waiting. Clients sort first among the origins.
    pub fn has_clients(&self) -> bool {
        matches!(self.by_origin.first_key_value(), Some((Origin::Client { .. }, _)))
    }

    pub fn has_origin(&self, origin: &Origin) -> bool {
        self.by_origin.contains_key(origin)
    }

    /// Starts tracking a request. `height` is the applied height.
    pub fn add(&mut self, parsed: ParsedRequest, origin: Origin, height: u64, cx: &Context) -> Ticket {
        let ParsedRequest { kind, bytes, details, is_remainder, unless, timeout_ms } = parsed;
        // A follower takes them from its own state.
        let details = details.filter(|_| origin.is_client());
        let remainder = is_remainder.then(|| kind.requests().first().cloned()).flatten();
        let remainder = remainder.map(|submitted| Box::new(RemainderRefund { submitted, reduced_to: None }));
        self.last += 1;
        let ticket = self.last;
        if let RequestKind::Batch(_) = kind {
            self.batches.insert(ticket);
        }
        let deadline_ms = cx.now_ms().saturating_add(u64::from(timeout_ms).min(TIMEOUT_MS_MAX));
        self.bytes += bytes;
        self.by_origin.insert(origin, ticket);
        self.due_ms = self.due_ms.min(deadline_ms);
        if details.is_some() {
            self.awaiting_details.insert(ticket);
        }
        let received_ms = cx.now_ms();
        let tracked = TrackedRequest {
            kind,
            origin,
            received_ms,
            deadline_ms,
            stage: Stage::Waiting,
            attempts: 0,
            height,
            bytes,
            details,
            archive: LookupState::NotStarted,
            remainder,
            unless,
        };
        self.all.insert(ticket, Box::new(tracked));
        ticket
    }

    pub fn is_overloaded(&self) -> bool {
        self.all.len() > REQUESTS_MAX || self.bytes > REQUESTS_BYTES_MAX
    }

    /// Marks a request to fail at the next tick, so that one costly search for copies serves many. Returns whether so
    /// many are declined that they must fail now.
    pub fn decline(&mut self, ticket: Ticket, code: &'static str, message: &'static str, cx: &mut Context) -> bool {
        let Some(tracked) = self.all.get_mut(&ticket) else { return false };
        if !tracked.origin.is_client() {
            self.return_to_sender(ticket, cx);
            return false;
        }
        tracked.deadline_ms = cx.now_ms();
        tracked.stage = Stage::Declined { code, message };
        self.due_ms = cx.now_ms();
        self.all.len() > REQUESTS_MAX + DECLINED_MAX || self.bytes > REQUESTS_BYTES_MAX + DECLINED_BYTES_MAX
    }

    /// Returns the next step if this node serves the request. Otherwise forwards it, returns it to its sender or leaves
    /// it waiting.
    pub fn route(
        &mut self,
        ticket: Ticket,
        leadership: &Leadership,
        peers: &Peers,
        state: &State,
        cx: &mut Context,
    ) -> Option<NextStep> {
        if !self.is_decided_by_peer(ticket) {
            self.reduce(ticket, None);
        }
        let leader = leadership.leader().filter(|leader| peers.is_linked() && peers.works_with(*leader));
        let tracked = self.all.get(&ticket)?;
        // Only the leader decodes a batch.
        if (leadership.is_leader() || matches!(tracked.kind, RequestKind::Write { .. }))
            && let Some(reply) = recorded(&tracked.kind, state, tracked.fetched())
            // The leader may know whether an earlier attempt of this very request has recorded it.
            && !(leader.is_some() && self.clear_own_copies(ticket, &mut reply.clone(), cx))
        {
            let is_complete = self.complete_details(ticket, state);
            return Some(if is_complete { NextStep::Respond(reply) } else { NextStep::LookUp });
        }
        let tracked = self.all.get_mut(&ticket)?;
        if leadership.is_leader() {
            if let Some(setting) = &tracked.unless {
                if rules::defers_condition(leadership.is_serving()) {
                    // It is routed again when this node begins to serve.
                    tracked.stage = Stage::Waiting;
                    return None;
                }
                if rules::fails_condition(state.value(setting)) {
                    let message = "the request is conditional on the absence of a setting, and that setting exists";
                    return Some(NextStep::Respond(failed(FailKind::Refused, SETTING_EXISTS, message)));
                }
            }
            tracked.stage = Stage::Queued;
            return Some(if matches!(tracked.kind, RequestKind::Read(_)) { NextStep::Read } else { NextStep::Block });
        }
        if !tracked.origin.is_client() {
            self.return_to_sender(ticket, cx);
        } else if let Some(leader) = leader {
            tracked.forward(ticket, leader, cx);
        } else {
            tracked.stage = Stage::Waiting;
        }
        None
    }

    /// Returns the ids to look up for a write, unless nothing is evicted or its lookup is in flight or still current.
    pub fn begin_lookup(&mut self, ticket: Ticket, state: &State) -> Option<Vec<RequestId>> {
        state.archived()?;
        let tracked = self.all.get_mut(&ticket)?;
        let requests = || tracked.kind.requests().iter();
        if matches!(tracked.archive, LookupState::InFlight) || state.is_covered(tracked.fetched(), requests()) {
            return None;
        }
        let ids = state.lookup(requests());
        tracked.archive = LookupState::InFlight;
        Some(ids)
    }

    /// Parks a request if its lookup is in flight, and returns whether it is.
    pub fn waits_for_lookup(&mut self, ticket: Ticket) -> bool {
        let tracked = self.all.get_mut(&ticket).filter(|tracked| matches!(tracked.archive, LookupState::InFlight));
        tracked.map(|tracked| tracked.stage = Stage::Waiting).is_some()
    }

    /// Stores the result of a request's lookup. Returns whether the request must be routed again.
    pub fn lookup_done(&mut self, ticket: Ticket, fetched: Fetched, state: &State, cx: &mut Context) -> bool {
        let Some(tracked) = self.all.get_mut(&ticket) else { return false };
        let has_found = !fetched.found.is_empty();
        tracked.archive = LookupState::Done(Box::new(fetched));
        if has_found {
            self.capture_details(state, None, None);
            self.confirm_decided(state, cx);
        }
        self.get(ticket).is_some_and(|tracked| tracked.stage == Stage::Waiting)
    }

    pub fn set_waiting(&mut self, ticket: Ticket) {
        if let Some(tracked) = self.all.get_mut(&ticket) {
            tracked.stage = Stage::Waiting;
        }
    }

    pub fn mark_in_block(&mut self, ticket: Ticket) {
        if let Some(tracked) = self.all.get_mut(&ticket) {
            tracked.stage = Stage::InBlock;
        }
    }

    pub(super) fn select(&self, predicate: impl Fn(&TrackedRequest) -> bool) -> Vec<Ticket> {
        self.all.iter().filter(|(_, tracked)| predicate(tracked)).map(|(ticket, _)| *ticket).collect()
    }

    /// Captures the details of the writes that `state` now contains. Called after each block.
    pub fn capture_details(&mut self, state: &State, fetched: Option<&Fetched>, tip: Option<&AppliedBlock<'_>>) {
        let Self { all, awaiting_details, .. } = self;
        awaiting_details.retain(|ticket| {
            all.get_mut(ticket).is_some_and(|tracked| tracked.capture(state, fetched, tip) != Captured::All)
        });
    }

    /// Captures the details of a recorded write. Returns false if they need another lookup.
    pub(super) fn complete_details(&mut self, ticket: Ticket, state: &State) -> bool {
        let Some(tracked) = self.all.get_mut(&ticket).filter(|_| self.awaiting_details.contains(&ticket)) else {
            return true;
        };
        tracked.capture(state, None, None) != Captured::Partly
            || state.is_covered(tracked.fetched(), tracked.kind.requests().iter())
    }

    /// Responds to a request and stops tracking it. Returns its origin, or `None` if it has timed out.
    pub fn finish(&mut self, ticket: Ticket, mut reply: NodeReply, cx: &mut Context) -> Option<Origin> {
        let is_uncertain = self.clear_own_copies(ticket, &mut reply, cx);
        if is_uncertain && let Origin::Client { token } = self.get(ticket)?.origin {
            cx.notice(Notice::PossibleDuplicate { token });
        }
        self.remove(ticket).map(|mut tracked| tracked.finish(reply, cx))
    }

    /// Stops tracking a request to which something else will respond.
    pub fn hand_over(&mut self, ticket: Ticket) {
        self.remove(ticket);
    }

    /// Like [`Self::finish`], with the decisions of the block committed at `height`.
    pub fn decide(&mut self, ticket: Ticket, height: u64, decisions: &[Decision], cx: &mut Context) -> Option<Origin> {
        let reply = decided(&self.get(ticket)?.kind, height, decisions);
        self.finish(ticket, reply, cx)
    }

    /// Tells a peer that its request had no effect here and never will. An internal request is dropped: the next leader
    /// creates it again.
    pub fn return_to_sender(&mut self, ticket: Ticket, cx: &mut Context) {
        let Some(tracked) = self.remove(ticket) else { return };
        if let Origin::Peer { peer, call } = tracked.origin {
            cx.respond_to_peer(peer, call, None);
        }
    }

    /// Drops the request of a disconnected client, unless it is a write that may already be in a log.
    pub fn forget_client(&mut self, token: u64) {
        let Some(ticket) = self.by_origin.get(&Origin::Client { token }).copied() else { return };
        let is_droppable = |tracked: &TrackedRequest| {
            matches!(tracked.kind, RequestKind::Read(_))
                || !matches!(tracked.stage, Stage::Forwarded { .. } | Stage::InBlock)
        };
        if self.get(ticket).is_some_and(is_droppable) {
            self.remove(ticket);
        }
    }

    pub(super) fn remove(&mut self, ticket: Ticket) -> Option<Box<TrackedRequest>> {
        let tracked = self.all.remove(&ticket)?;
        self.decided_by_peer.remove(&ticket);
        self.awaiting_height.remove(&ticket);
        self.awaiting_details.remove(&ticket);
        self.by_origin.remove(&tracked.origin);
        self.bytes -= tracked.bytes;
        match &tracked.kind {
            RequestKind::Write { request, .. } => self.adjust_pending(ticket, request, -1),
            RequestKind::Batch(_) => _ = self.batches.remove(&ticket),
            RequestKind::Read(_) => {}
        }
        Some(tracked)
    }

    /// Adds or subtracts the effect of a write, if its ticket is counted already.
    pub(super) fn adjust_pending(&mut self, ticket: Ticket, request: &Request, sign: Balance) {
        if ticket <= self.counted {
            add_postings(&mut self.pending, request, sign);
        }
    }

    /// Returns the net effect on a balance of the writes in flight at this node.
    pub fn pending(&mut self, account: &Account) -> Balance {
        for (_, tracked) in self.all.range(self.counted + 1..) {
            if let RequestKind::Write { request, .. } = &tracked.kind {
                add_postings(&mut self.pending, request, 1);
            }
        }
        self.counted = self.last;
        let in_batches = self.batches.iter().filter_map(|ticket| match &self.all.get(ticket)?.kind {
            RequestKind::Batch(batch) => Some(batch.pending(account)),
            RequestKind::Write { .. } | RequestKind::Read(_) => None,
        });
        in_batches.sum::<Balance>() + self.pending.get(account).copied().unwrap_or(0)
    }
}

fn add_postings(pending: &mut BTreeMap<Account, Balance>, request: &Request, sign: Balance) {
    // A capture is not counted: its accounts are certain only once it has executed.
    postings(&request.operation, None, |account, change| {
        let entry = pending.entry(account.clone()).or_insert(0);
        *entry += change * sign;
        if *entry == 0 {
            pending.remove(account);
        }
    });
}
