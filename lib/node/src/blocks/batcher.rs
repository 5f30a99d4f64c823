//! The leader's work in progress: the queue, the block that is being looked up or mined, and the blocks in flight.

use std::collections::VecDeque;

use raftbank_consensus::Index;
use raftbank_ledger::{Executed, Fetched, Header};

use crate::action::Action;
use crate::blocks::attestations::AttestationPacer;
use crate::blocks::group_commit::Commit;
use crate::blocks::pacing::{InFlight, Pace, Pacer};
use crate::blocks::pipeline::{Pipeline, Waiters};
use crate::blocks::queue::{Draft, Queue};
use crate::context::Context;
use crate::requests::tracked::Ticket;
use crate::requests::tracker::RequestTracker;

/// An executed block that has no nonce yet.
#[derive(Debug)]
pub(crate) struct BuiltBlock {
    pub header: Header,
    pub executed: Executed,
    pub waiters: Waiters,
    /// Whether it must be the only block in flight.
    pub is_exclusive: bool,
}

/// The archive lookup for the first `places` queued requests.
#[derive(Debug)]
struct Prefetch {
    job: u64,
    places: usize,
    /// `None` while it is in flight.
    fetched: Option<Fetched>,
}

#[derive(Debug, Default)]
pub(crate) struct Batcher {
    /// Attestations wait here before they enter the queue.
    pub attestations: AttestationPacer,
    queue: Queue,
    pacer: Pacer,
    prefetch: Option<Prefetch>,
    /// The mining job's number, and the block that waits for its nonce.
    mining: Option<(u64, BuiltBlock)>,
    last_job: u64,
    pub pipeline: Pipeline,
    /// Requests whose ids are taken by blocks in flight, each with the index that it waits for, in ascending order.
    parked: VecDeque<(Index, Ticket)>,
}

impl Batcher {
    pub fn queue(&mut self, ticket: Ticket, tracker: &RequestTracker) {
        if let Some(tracked) = tracker.get(ticket) {
            self.queue.push(ticket, tracked);
        }
    }

    /// Returns whether a block is being built or replicated.
    pub fn is_busy(&self) -> bool {
        !self.pipeline.is_empty() || self.mining.is_some()
    }

    /// Returns whether no block is in progress or about to be built.
    pub fn is_idle(&self) -> bool {
        !self.is_busy() && self.queue.is_empty() && self.pacer.window().is_none()
    }

    /// Returns the block that is executed but not proposed yet.
    pub fn unproposed(&self) -> Option<&Executed> {
        self.mining.as_ref().map(|(_, built)| &built.executed)
    }

    /// Returns whether to build a block from the queue now, and opens a window if it should wait for one. `is_synced`
    /// tells whether this node's log is durable.
    pub fn is_due(&mut self, is_synced: bool, cx: &mut Context) -> bool {
        if is_synced {
            self.pipeline.synced(cx);
        }
        let is_fetching = self.prefetch.as_ref().is_some_and(|prefetch| prefetch.fetched.is_none());
        if !self.has_next() || is_fetching || self.mining.is_some() || !self.pipeline.has_room(cx) {
            return false;
        }
        let in_flight = self.pipeline.oldest().zip(self.pipeline.newest()).map(|(oldest, newest)| InFlight {
            sync_ms: newest.sync_ms.filter(|_| is_synced),
            oldest_ms: cx.since_ms(oldest.proposed_ms),
            newest_ms: cx.since_ms(newest.proposed_ms),
        });
        let pace = self.pacer.pace(self.queue.backlog(cx.config()), in_flight);
        start_timer(pace, cx);
        pace == Pace::Build
    }

    /// Returns whether a request is queued that may follow the blocks in flight.
    fn has_next(&self) -> bool {
        !self.queue.is_empty() && (self.pipeline.is_empty() || !self.queue.is_draining())
    }

    /// Returns whether the next block is complete before it is due, so that its lookup can begin.
    pub fn should_prefetch(&self, cx: &Context) -> bool {
        self.prefetch.is_none() && self.mining.is_none() && self.has_next() && self.queue.backlog(cx.config()).is_full
    }

    /// Selects the requests for the next block. They stay queued until [`Batcher::dequeue`].
    pub fn draft<'a>(&self, tracker: &'a RequestTracker, cx: &Context) -> Draft<'a> {
        // Requests that expired during the lookup are not replaced, or every lookup would be repeated under overload.
        let places_max = self.prefetch.as_ref().map_or(usize::MAX, |prefetch| prefetch.places);
        self.queue.draft(places_max, !self.pipeline.is_empty(), tracker, cx.config())
    }

    /// Takes the archive's entries for the draft, if it was looked up.
    pub fn take_fetched(&mut self) -> Fetched {
        self.prefetch.take().and_then(|prefetch| prefetch.fetched).unwrap_or_default()
    }

    pub fn dequeue(&mut self, places: usize) {
        self.queue.remove(places);
        self.pacer.reset();
    }

    /// Limits the next block to the first queued requests, and holds it until their lookup `job` completes.
    pub fn prefetch(&mut self, job: u64, places: usize) {
        self.prefetch = Some(Prefetch { job, places, fetched: None });
    }

    pub fn fetched(&mut self, job: u64, fetched: Fetched) {
        if let Some(prefetch) = self.prefetch.as_mut().filter(|prefetch| prefetch.job == job) {
            prefetch.fetched = Some(fetched);
        }
    }

    /// Sets a request aside until the record at `index` commits.
    pub fn park(&mut self, ticket: Ticket, index: Index) {
        self.parked.push_back((index, ticket));
    }

    /// Takes the next request that has waited for a record up to this one.
    pub fn unpark(&mut self, index: Index) -> Option<Ticket> {
        let (_, ticket) = self.parked.front().copied().filter(|(awaited, _)| *awaited <= index)?;
        self.parked.pop_front();
        Some(ticket)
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

    /// On losing leadership, returns the requests that are in no proposed block.
    pub fn abandon(&mut self, cx: &mut Context) -> Vec<Ticket> {
        self.pacer.reset();
        self.prefetch = None;
        let mut tickets: Vec<_> = self.parked.drain(..).map(|(_, ticket)| ticket).collect();
        if let Some((job, built)) = self.mining.take() {
            cx.act(Action::CancelMine { job });
            tickets.extend(built.waiters.tickets());
        }
        tickets.extend(std::mem::take(&mut self.queue).into_tickets().chain(self.attestations.abandon()));
        tickets
    }

    /// Handles the commit of blocks that were proposed from `proposed_ms` on. If none is in flight any more, opens a group
    /// commit window for the `responded` clients.
    pub fn committed(&mut self, proposed_ms: u64, responded: usize, cx: &mut Context) {
        let config = cx.config();
        let backlog = self.queue.backlog(config);
        let commit =
            Commit { at_ms: cx.now_ms(), latency_ms: cx.since_ms(proposed_ms), responded, waiting: backlog.requests };
        self.pacer.record(commit);
        if !self.pipeline.is_empty() {
            return;
        }
        let is_decided = backlog.is_full || self.prefetch.is_some() || self.mining.is_some();
        if is_decided || responded + backlog.requests < config.group_commit_requests_min {
            return self.pacer.reset();
        }
        start_timer(self.pacer.await_clients(commit, config.batch_requests_max), cx);
    }

    pub fn window_expired(&mut self, window: u64) {
        self.pacer.expire(window);
    }

    pub fn open_window(&self) -> Option<u64> {
        self.pacer.window()
    }
}

fn start_timer(pace: Pace, cx: &mut Context) {
    if let Pace::Open(window, length) = pace {
        cx.act(Action::OpenWindow { window, length });
    }
}
