//! The requests that wait for a block on the leader, and the choice of those that go into the next.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::{MANY_BYTES_MAX, MANY_REQUESTS_MAX};
use raftbank_ledger::{BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, Request};

use crate::blocks::pacing::Backlog;
use crate::config::NodeConfig;
use crate::requests::kind::RequestKind;
use crate::requests::tracked::{Ticket, TrackedRequest};
use crate::requests::tracker::RequestTracker;
use crate::rules;

/// The most steps in a block beyond the first of each request, by [`Request::cost`]. A step of a transaction takes
/// several times as long as a plain transfer, and a node sends no heartbeat while it executes a block. This is the
/// leader's policy: followers accept any number.
const EXTRA_STEPS_MAX: usize = 2_048;

#[derive(Clone, Copy, Debug)]
struct Queued {
    ticket: Ticket,
    writes: usize,
    extra_steps: usize,
    bytes: usize,
    /// Whether its block must be the only one in flight.
    is_exclusive: bool,
}

/// The requests selected for a block.
#[derive(Debug, Default)]
pub(crate) struct Draft<'a> {
    /// Each ticket with its number of writes.
    pub tickets: Vec<(Ticket, usize)>,
    pub requests: Vec<&'a Request>,
    /// The refunds of a remainder, by their positions in `requests`.
    pub remainders: BTreeMap<usize, Ticket>,
    /// Whether the block must be the only one in flight.
    pub is_exclusive: bool,
    /// How many places of the queue it covers, including those of requests that have timed out.
    pub places: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Queue {
    all: VecDeque<Queued>,
    writes: usize,
    extra_steps: usize,
    bytes: usize,
}

impl Queue {
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn push(&mut self, ticket: Ticket, TrackedRequest { kind, bytes, .. }: &TrackedRequest) {
        let bytes = if let RequestKind::Batch(batch) = kind { batch.packed().len() } else { *bytes };
        let extra_steps = kind.requests().iter().map(|request| request.cost() - 1).sum();
        let queued =
            Queued { ticket, writes: kind.count(), extra_steps, bytes, is_exclusive: rules::drains_pipeline(kind) };
        self.writes += queued.writes;
        self.extra_steps += queued.extra_steps;
        self.bytes += queued.bytes;
        self.all.push_back(queued);
    }

    pub fn backlog(&self, config: &NodeConfig) -> Backlog {
        let writes_max = config.full_block_requests.min(config.batch_requests_max);
        let is_full =
            self.writes >= writes_max || self.extra_steps >= EXTRA_STEPS_MAX || self.bytes >= config.batch_bytes_max;
        Backlog { requests: self.all.len(), is_full }
    }

    /// Returns whether the first request waits until no block is in flight.
    pub fn is_draining(&self) -> bool {
        self.all.front().is_some_and(|queued| queued.is_exclusive)
    }

    /// Selects what fits into one block, among the first `places_max` requests. A client batch is never split. One that
    /// exceeds the configured block size gets a block of its own, since it always fits the format's limits.
    pub fn draft<'a>(
        &self,
        places_max: usize,
        has_parents: bool,
        tracker: &'a RequestTracker,
        config: &NodeConfig,
    ) -> Draft<'a> {
        const {
            {
                assert!(MANY_REQUESTS_MAX <= BLOCK_REQUESTS_MAX);
                assert!(2 * MANY_BYTES_MAX <= BLOCK_BYTES_MAX);
            }
        };
        let mut draft = Draft {
            tickets: Vec::with_capacity(self.all.len().min(config.batch_requests_max)),
            requests: Vec::with_capacity(self.writes.min(config.batch_requests_max)),
            ..Draft::default()
        };
        let mut bytes = 0;
        let mut extra_steps = 0;
        for queued in self.all.iter().take(places_max) {
            // Its deadline may have passed while it waited.
            if let Some(tracked) = tracker.get(queued.ticket) {
                let overflows = bytes + queued.bytes > config.batch_bytes_max
                    || extra_steps + queued.extra_steps > EXTRA_STEPS_MAX
                    || draft.requests.len() + queued.writes > config.batch_requests_max;
                // A level record counts only as the first request of its block.
                if (overflows || tracked.kind.raises_level().is_some()) && !draft.tickets.is_empty()
                    || queued.is_exclusive && has_parents
                {
                    break;
                }
                bytes += queued.bytes;
                extra_steps += queued.extra_steps;
                draft.is_exclusive |= queued.is_exclusive;
                draft.tickets.push((queued.ticket, queued.writes));
                match tracked.submitted_remainder() {
                    Some(refund) => {
                        draft.remainders.insert(draft.requests.len(), queued.ticket);
                        draft.requests.push(refund);
                    }
                    None => draft.requests.extend(tracked.kind.requests()),
                }
            }
            draft.places += 1;
        }
        draft
    }

    /// Removes the first requests.
    pub fn remove(&mut self, places: usize) {
        for queued in self.all.drain(..places) {
            self.writes -= queued.writes;
            self.extra_steps -= queued.extra_steps;
            self.bytes -= queued.bytes;
        }
    }

    pub fn into_tickets(self) -> impl Iterator<Item = Ticket> {
        self.all.into_iter().map(|queued| queued.ticket)
    }
}
