//! The leader's queue. Requests that arrive while a block is in flight form the next one. Under heavy load, that one is
//! executed speculatively in the meantime.

use std::collections::VecDeque;

use raftbank_api::{MANY_BYTES_MAX, MANY_REQUESTS_MAX};
use raftbank_consensus::{Index, Term};
use raftbank_ledger::{BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, Decision, Executed, Fetched, Header, Request};

use crate::action::Action;
use crate::blocks::attestations::AttestationPacer;
use crate::blocks::group_commit::GroupCommit;
use crate::context::Context;
use crate::requests::kind::RequestKind;
use crate::requests::remainders::RefundedInBlock;
use crate::requests::tracked::Ticket;
use crate::requests::tracker::RequestTracker;

/// The requests that wait for a block, and their decisions.
#[derive(Debug)]
pub(crate) struct Waiters {
    /// Each ticket with its number of writes, in block order.
    pub tickets: Vec<(Ticket, usize)>,
    /// One per write, in block order.
    pub decisions: Vec<Decision>,
}

impl Waiters {
    pub fn tickets(&self) -> impl Iterator<Item = Ticket> {
        self.tickets.iter().map(|(ticket, _)| *ticket)
    }

    /// Pairs each ticket with the decisions for its writes.
    pub fn each(&self) -> impl Iterator<Item = (Ticket, &[Decision])> {
        let mut rest = &self.decisions[..];
        self.tickets.iter().map(move |(ticket, count)| {
            let (own, after) = rest.split_at(*count);
            rest = after;
            (*ticket, own)
        })
    }
}

/// The requests selected for a block.
#[derive(Debug)]
pub(crate) struct Draft<'a> {
    /// Each ticket with its number of writes.
    pub tickets: Vec<(Ticket, usize)>,
    pub requests: Vec<&'a Request>,
    /// The archive's entries for the requests, if they were looked up.
    pub fetched: Fetched,
}

/// An executed block that has no nonce yet.
#[derive(Debug)]
pub(crate) struct BuiltBlock {
    pub header: Header,
    pub executed: Executed,
    pub waiters: Waiters,
}

/// A proposed block. The record committed at its index decides whether it is in the chain.
#[derive(Debug)]
pub(crate) struct Proposal {
    pub index: Index,
    pub term: Term,
    pub height: u64,
    pub waiters: Waiters,
}

/// Whether the block after the one in flight may be executed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Speculation {
    /// Not in the step that proposed it, whose writes and messages must not be delayed.
    #[default]
    TooEarly,
    Allowed,
    /// At most once per block.
    Attempted,
}

/// The archive lookup for the first `count` queued requests.
#[derive(Debug)]
struct Prefetch {
    job: u64,
    count: usize,
    /// `None` while it is in flight.
    fetched: Option<Fetched>,
}

#[derive(Debug, Default)]
pub(crate) struct Batcher {
    prefetch: Option<Prefetch>,
    queue: VecDeque<Ticket>,
    /// Attestations wait here before they enter the queue.
    pub attestations: AttestationPacer,
    group_commit: GroupCommit,
    in_flight: Option<Proposal>,
    /// The mining job's number, and the block that waits for its nonce.
    mining: Option<(u64, BuiltBlock)>,
    last_job: u64,
    /// The block after the one in flight.
    speculative: Option<BuiltBlock>,
    speculation: Speculation,
}

impl Batcher {
    pub fn queue(&mut self, ticket: Ticket) {
        self.queue.push_back(ticket);
    }

    pub fn end_step(&mut self) {
        if self.speculation == Speculation::TooEarly {
            self.speculation = Speculation::Allowed;
        }
    }

    pub fn is_mining(&self) -> bool {
        self.mining.is_some()
    }

    pub fn has_block_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Returns whether a block is being built or replicated.
    pub fn is_busy(&self) -> bool {
        self.in_flight.is_some() || self.mining.is_some() || self.speculative.is_some()
    }

    /// Returns whether no block is in progress or about to be built.
    pub fn is_idle(&self) -> bool {
        !self.is_busy() && self.queue.is_empty() && self.group_commit.window().is_none()
    }

    /// Returns the blocks that are executed but not proposed yet.
    pub fn unproposed(&self) -> impl Iterator<Item = &Executed> {
        self.mining.iter().map(|(_, built)| built).chain(&self.speculative).map(|built| &built.executed)
    }

    /// Returns whether to build a block from the queue now.
    pub fn is_ready(&self, tracker: &RequestTracker, cx: &Context) -> bool {
        let waiting = self.queue.len();
        waiting > 0 && (!self.group_commit.is_waiting(waiting) || self.fills_block(tracker, cx))
    }

    /// Returns whether enough is queued to execute the next block speculatively. True at most once per block.
    pub fn begin_speculation(&mut self, tracker: &RequestTracker, cx: &Context) -> bool {
        let begins = self.speculation == Speculation::Allowed
            && self.waiting_requests(tracker, cx) >= cx.config().speculation_requests_min;
        if begins {
            self.speculation = Speculation::Attempted;
        }
        begins
    }

    /// Counts the queued writes, stopping at the largest threshold that callers compare with.
    fn waiting_requests(&self, tracker: &RequestTracker, cx: &Context) -> usize {
        if !tracker.has_batches() {
            return self.queue.len();
        }
        let mut waiting = 0;
        for ticket in &self.queue {
            waiting += tracker.get(*ticket).map_or(0, |tracked| tracked.kind.count());
            if waiting >= cx.config().speculation_requests_min.max(MANY_REQUESTS_MAX) {
                break;
            }
        }
        waiting
    }

    /// Returns whether the queue holds a block's worth of requests, or possibly of bytes, so that waiting gains
    /// nothing.
    fn fills_block(&self, tracker: &RequestTracker, cx: &Context) -> bool {
        let config = cx.config();
        tracker.bytes() >= config.batch_bytes_max
            || self.waiting_requests(tracker, cx) >= config.speculation_requests_min.min(config.batch_requests_max)
    }

    /// Dequeues what fits into one block. A client batch is never split. One that exceeds the configured block size
    /// gets a block of its own, since it always fits the format's limits.
    pub fn take<'a>(&mut self, tracker: &'a RequestTracker, cx: &Context) -> Draft<'a> {
        const { assert!(MANY_REQUESTS_MAX <= BLOCK_REQUESTS_MAX && 2 * MANY_BYTES_MAX <= BLOCK_BYTES_MAX) };
        self.group_commit.close();
        let prefetch = self.prefetch.take();
        // Requests that expired during the lookup are not replaced, or every lookup would be repeated under overload.
        let left_min = prefetch.as_ref().map_or(0, |prefetch| self.queue.len().saturating_sub(prefetch.count));
        let (count_max, bytes_max) = (cx.config().batch_requests_max, cx.config().batch_bytes_max);
        let room = self.queue.len().min(count_max);
        let (mut tickets, mut requests, mut bytes) = (Vec::with_capacity(room), Vec::with_capacity(room), 0);
        let mut refunded = tracker.has_remainders().then(RefundedInBlock::default);
        while let Some(ticket) =
            self.queue.front().copied().filter(|_| requests.len() < count_max && self.queue.len() > left_min)
        {
            // Its deadline may have passed while it waited.
            if let Some(tracked) = tracker.get(ticket) {
                let size =
                    if let RequestKind::Batch(batch) = &tracked.kind { batch.packed().len() } else { tracked.bytes };
                let is_full = bytes + size > bytes_max || requests.len() + tracked.kind.count() > count_max;
                // A level record counts only as the first request of its block.
                if (is_full || tracked.kind.raises_level().is_some()) && !tickets.is_empty() {
                    break;
                }
                if refunded.as_mut().is_some_and(|refunded| !refunded.admit(tracked)) {
                    break;
                }
                bytes += size;
                tickets.push((ticket, tracked.kind.count()));
                requests.extend(tracked.kind.requests());
            }
            self.queue.pop_front();
        }
        Draft { tickets, requests, fetched: prefetch.and_then(|prefetch| prefetch.fetched).unwrap_or_default() }
    }

    /// Keeps these requests at the front of the queue until lookup `job` completes.
    pub fn prefetch(&mut self, job: u64, tickets: &[(Ticket, usize)]) {
        self.requeue(tickets);
        self.prefetch = Some(Prefetch { job, count: tickets.len(), fetched: None });
    }

    pub fn fetched(&mut self, job: u64, fetched: Fetched) {
        if let Some(prefetch) = self.prefetch.as_mut().filter(|prefetch| prefetch.job == job) {
            prefetch.fetched = Some(fetched);
            if self.speculative.is_none() && self.speculation == Speculation::Attempted {
                self.speculation = Speculation::Allowed;
            }
        }
    }

    /// Returns whether the next block waits for a lookup.
    pub fn is_fetching(&self) -> bool {
        self.prefetch.as_ref().is_some_and(|prefetch| prefetch.fetched.is_none())
    }

    /// Returns whether to start the lookup for a third block, while one is in flight and the next is executed.
    pub fn should_prefetch(&self, tracker: &RequestTracker, cx: &Context) -> bool {
        self.speculative.is_some()
            && self.prefetch.is_none()
            && self.waiting_requests(tracker, cx) >= cx.config().batch_requests_max.min(MANY_REQUESTS_MAX / 2)
    }

    /// Puts requests back at the front of the queue.
    pub fn requeue(&mut self, tickets: &[(Ticket, usize)]) {
        tickets.iter().rev().for_each(|(ticket, _)| self.queue.push_front(*ticket));
    }

    /// Keeps a block to propose once the one in flight commits.
    pub fn set_speculative(&mut self, built: BuiltBlock) {
        self.speculative = Some(built);
    }

    pub fn take_speculative(&mut self) -> Option<BuiltBlock> {
        self.speculative.take()
    }

    /// Hands a block to the runtime's miner.
    pub fn mine(&mut self, built: BuiltBlock, cx: &mut Context) {
        self.last_job += 1;
        cx.act(Action::Mine { job: self.last_job, header: built.header.clone() });
        self.mining = Some((self.last_job, built));
    }

    /// Returns the block of a finished mining job, unless it was abandoned.
    pub fn mined(&mut self, job: u64) -> Option<BuiltBlock> {
        self.mining.take_if(|(wanted, _)| *wanted == job).map(|(_, built)| built)
    }

    pub fn propose(&mut self, proposal: Proposal) {
        let earlier = self.in_flight.replace(proposal);
        assert!(earlier.is_none(), "one block in flight");
        self.speculation = Speculation::TooEarly;
    }

    /// Takes this node's proposal at a newly committed index, if there is one.
    pub fn decided(&mut self, index: Index) -> Option<Proposal> {
        self.in_flight.take_if(|proposal| proposal.index == index)
    }

    /// Takes the proposal that consensus has refused, which is in no log.
    pub fn refused(&mut self) -> Option<Proposal> {
        self.in_flight.take()
    }

    /// On losing leadership, returns the requests that are in no proposed block.
    pub fn abandon(&mut self, cx: &mut Context) -> Vec<Ticket> {
        self.group_commit.close();
        self.prefetch = None;
        if let Some((job, _)) = &self.mining {
            cx.act(Action::CancelMine { job: *job });
        }
        let mining = self.mining.take().map(|(_, built)| built);
        let built = mining.into_iter().chain(self.speculative.take()).flat_map(|built| built.waiters.tickets);
        built.map(|(ticket, _)| ticket).chain(self.queue.drain(..)).chain(self.attestations.abandon()).collect()
    }

    /// Opens a group commit window after a commit, if the clients just served are likely to send more.
    pub fn open_window(&mut self, responded: usize, tracker: &RequestTracker, cx: &mut Context) {
        let waiting = self.queue.len();
        if responded + waiting < cx.config().group_commit_requests_min
            || self.speculative.is_some()
            || self.fills_block(tracker, cx)
        {
            return;
        }
        if let Some(window) = self.group_commit.open(responded, waiting, cx.config().batch_requests_max) {
            cx.act(Action::OpenWindow { window });
        }
    }

    pub fn window_expired(&mut self, window: u64) {
        self.group_commit.expire(window);
    }

    pub fn open_window_id(&self) -> Option<u64> {
        self.group_commit.window()
    }
}
