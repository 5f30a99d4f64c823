//! The leader's batcher: everything that arrives while a block is in flight becomes the next one. One block is in flight at
//! a time. If much waits, the next one is executed meanwhile, and proposed once the first is committed.

use std::collections::VecDeque;

use raftbank_api::{MANY_BYTES_MAX, MANY_REQUESTS_MAX};
use raftbank_consensus::{Index, Term};
use raftbank_ledger::{BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, Decision, Executed, Fetched, Header, Request};

use super::Action;
use super::calls::{CallId, Calls};
use super::context::Context;
use super::gather::Gathering;
use super::kind::Kind;
use super::scans::Scans;

/// What [`NodeConfig::nonces_inline`](super::NodeConfig) should be: enough for difficulties up to about 10.
pub const NONCES_INLINE: u64 = 4_096;

/// What [`NodeConfig::ahead_requests_min`](super::NodeConfig) should be: some milliseconds of execution. Single requests
/// of many clients stay far below it, and share one sync.
pub const AHEAD_REQUESTS_MIN: usize = 1_024;

/// The calls that wait for a block, and what each request of theirs will hear.
#[derive(Debug)]
pub(super) struct Waiters {
    /// With the number of its requests, in the order of the block.
    pub calls: Vec<(CallId, usize)>,
    /// Of all requests, in the order of the block.
    pub decisions: Vec<Decision>,
}

impl Waiters {
    pub fn ids(&self) -> impl Iterator<Item = CallId> {
        self.calls.iter().map(|(id, _)| *id)
    }

    /// Each call with the decisions of its requests.
    pub fn each(&self) -> impl Iterator<Item = (CallId, &[Decision])> {
        let mut rest = &self.decisions[..];
        self.calls.iter().map(move |(id, count)| {
            let (own, behind) = rest.split_at(*count);
            rest = behind;
            (*id, own)
        })
    }
}

/// What goes into a block.
#[derive(Debug)]
pub(super) struct Batch<'a> {
    /// With the number of its requests.
    pub calls: Vec<(CallId, usize)>,
    pub requests: Vec<&'a Request>,
    /// What the archive holds for them, as far as it was asked.
    pub fetched: Fetched,
}

/// A block that is executed, without its nonce.
#[derive(Debug)]
pub(super) struct Built {
    pub header: Header,
    pub executed: Executed,
    pub waiters: Waiters,
}

/// A block that was proposed. The record committed at its index decides whether it is in the chain.
#[derive(Debug)]
pub(super) struct Proposal {
    pub index: Index,
    /// Of the record.
    pub term: Term,
    pub height: u64,
    pub waiters: Waiters,
}

/// What is done meanwhile for the block behind the one in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Ahead {
    /// Nothing in the step that proposes: what that asks for is done before anything else is begun.
    #[default]
    NotYet,
    /// It may be executed.
    May,
    /// That was tried: once is enough.
    Tried,
}

/// The lookup for the first so many `calls` of the queue.
#[derive(Debug)]
struct Prefetch {
    job: u64,
    calls: usize,
    /// `None` until it is answered.
    fetched: Option<Fetched>,
}

#[derive(Debug, Default)]
pub(super) struct Batcher {
    prefetch: Option<Prefetch>,
    queue: VecDeque<CallId>,
    /// Attestations wait here for their turn in the queue.
    pub scans: Scans,
    /// What the next block waits for.
    gathering: Gathering,
    in_flight: Option<Proposal>,
    /// The block that waits for its nonce, and the number of that job.
    mining: Option<(u64, Built)>,
    last_job: u64,
    /// The block behind the one in flight.
    ahead: Option<Built>,
    may_work_ahead: Ahead,
}

impl Batcher {
    /// A call waits for a block.
    pub fn queue(&mut self, id: CallId) {
        self.queue.push_back(id);
    }

    /// A step ends.
    pub fn end_step(&mut self) {
        if self.may_work_ahead == Ahead::NotYet {
            self.may_work_ahead = Ahead::May;
        }
    }

    pub fn is_mining(&self) -> bool {
        self.mining.is_some()
    }

    pub fn has_block_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    /// A block is made or agreed on.
    pub fn is_busy(&self) -> bool {
        self.in_flight.is_some() || self.mining.is_some() || self.ahead.is_some()
    }

    /// No block is under way, and none is about to be made.
    pub fn is_idle(&self) -> bool {
        !self.is_busy() && self.queue.is_empty() && self.gathering.turn().is_none()
    }

    /// The blocks that are executed and not proposed yet.
    pub fn unproposed(&self) -> impl Iterator<Item = &Executed> {
        self.mining.iter().map(|(_, built)| built).chain(&self.ahead).map(|built| &built.executed)
    }

    /// A block is to be made of what waits.
    pub fn is_ready(&self, calls: &Calls, cx: &Context) -> bool {
        let waiting = self.queue.len();
        waiting > 0 && (!self.gathering.waits(waiting) || self.fills_a_block(calls, cx))
    }

    /// So much waits that the next block is to be executed while the last one is on its way. Asked once for each.
    pub fn works_ahead(&mut self, calls: &Calls, cx: &Context) -> bool {
        let works =
            self.may_work_ahead == Ahead::May && self.waiting_requests(calls, cx) >= cx.config().ahead_requests_min;
        if works {
            self.may_work_ahead = Ahead::Tried;
        }
        works
    }

    /// How many requests wait, as far as it matters.
    fn waiting_requests(&self, calls: &Calls, cx: &Context) -> usize {
        if !calls.has_batches() {
            return self.queue.len();
        }
        let mut waiting = 0;
        for id in &self.queue {
            waiting += calls.get(*id).map_or(0, |call| call.kind.count());
            if waiting >= cx.config().ahead_requests_min.max(MANY_REQUESTS_MAX) {
                break;
            }
        }
        waiting
    }

    /// What waits is a block worth of requests, or may be one of bytes: nothing is won by waiting for more.
    fn fills_a_block(&self, calls: &Calls, cx: &Context) -> bool {
        let config = cx.config();
        calls.bytes() >= config.batch_bytes_max
            || self.waiting_requests(calls, cx) >= config.ahead_requests_min.min(config.batch_requests_max)
    }

    /// Takes what fits into one block. A client's batch is not divided: one that is larger than a block of this node's
    /// configuration is a block of its own, for it is never larger than what the format allows.
    pub fn take<'a>(&mut self, all: &'a Calls, cx: &Context) -> Batch<'a> {
        const { assert!(MANY_REQUESTS_MAX <= BLOCK_REQUESTS_MAX && 2 * MANY_BYTES_MAX <= BLOCK_BYTES_MAX) };
        self.gathering.end();
        let prefetch = self.prefetch.take();
        // No call takes the place of one that expired during the lookup: under overload every lookup would be repeated.
        let left_min = prefetch.as_ref().map_or(0, |prefetch| self.queue.len().saturating_sub(prefetch.calls));
        let (count_max, bytes_max) = (cx.config().batch_requests_max, cx.config().batch_bytes_max);
        let room = self.queue.len().min(count_max);
        let (mut calls, mut requests, mut bytes) = (Vec::with_capacity(room), Vec::with_capacity(room), 0);
        while let Some(id) =
            self.queue.front().copied().filter(|_| requests.len() < count_max && self.queue.len() > left_min)
        {
            // Its deadline may have passed while it waited.
            if let Some(call) = all.get(id) {
                let size = if let Kind::Many(many) = &call.kind { many.packed().len() } else { call.bytes };
                let is_full = bytes + size > bytes_max || requests.len() + call.kind.count() > count_max;
                // A level record counts only as the first request of its block.
                if (is_full || call.kind.raises_level().is_some()) && !calls.is_empty() {
                    break;
                }
                bytes += size;
                calls.push((id, call.kind.count()));
                requests.extend(call.kind.requests());
            }
            self.queue.pop_front();
        }
        Batch { calls, requests, fetched: prefetch.and_then(|prefetch| prefetch.fetched).unwrap_or_default() }
    }

    /// These calls stay first in the queue until the lookup `job` is answered.
    pub fn prefetch(&mut self, job: u64, calls: &[(CallId, usize)]) {
        self.put_back(calls);
        self.prefetch = Some(Prefetch { job, calls: calls.len(), fetched: None });
    }

    /// A lookup is answered.
    pub fn fetched(&mut self, job: u64, fetched: Fetched) {
        if let Some(prefetch) = self.prefetch.as_mut().filter(|prefetch| prefetch.job == job) {
            prefetch.fetched = Some(fetched);
            if self.ahead.is_none() && self.may_work_ahead == Ahead::Tried {
                self.may_work_ahead = Ahead::May;
            }
        }
    }

    /// The next block waits for a lookup.
    pub fn is_fetching(&self) -> bool {
        self.prefetch.as_ref().is_some_and(|prefetch| prefetch.fetched.is_none())
    }

    /// One block is in flight, the next is executed, and enough waits for a third: its lookup can begin.
    pub fn fetches_ahead(&self, calls: &Calls, cx: &Context) -> bool {
        self.ahead.is_some()
            && self.prefetch.is_none()
            && self.waiting_requests(calls, cx) >= cx.config().batch_requests_max.min(MANY_REQUESTS_MAX / 2)
    }

    /// These are first in the next block.
    pub fn put_back(&mut self, calls: &[(CallId, usize)]) {
        calls.iter().rev().for_each(|(id, _)| self.queue.push_front(*id));
    }

    /// This block is proposed once the one in flight is committed.
    pub fn keep_ahead(&mut self, built: Built) {
        self.ahead = Some(built);
    }

    pub fn take_ahead(&mut self) -> Option<Built> {
        self.ahead.take()
    }

    /// This block waits for its nonce.
    pub fn mine(&mut self, built: Built, cx: &mut Context) {
        self.last_job += 1;
        cx.act(Action::Mine { job: self.last_job, header: built.header.clone() });
        self.mining = Some((self.last_job, built));
    }

    /// A job is done. Returns its block, unless that was given up meanwhile.
    pub fn mined(&mut self, job: u64) -> Option<Built> {
        self.mining.take_if(|(wanted, _)| *wanted == job).map(|(_, built)| built)
    }

    /// A block is proposed.
    pub fn propose(&mut self, proposal: Proposal) {
        let earlier = self.in_flight.replace(proposal);
        assert!(earlier.is_none(), "one block in flight");
        self.may_work_ahead = Ahead::NotYet;
    }

    /// The record at an index is committed: returns the block that this node proposed there.
    pub fn decided(&mut self, index: Index) -> Option<Proposal> {
        self.in_flight.take_if(|proposal| proposal.index == index)
    }

    /// Consensus did not take the last block: it is in no log.
    pub fn refused(&mut self) -> Option<Proposal> {
        self.in_flight.take()
    }

    /// This node leads no more. Returns the calls that are in no block which has ever left it.
    pub fn give_up(&mut self, cx: &mut Context) -> Vec<CallId> {
        self.gathering.end();
        self.prefetch = None;
        if let Some((job, _)) = &self.mining {
            cx.act(Action::CancelMine { job: *job });
        }
        let mining = self.mining.take().map(|(_, built)| built);
        let built = mining.into_iter().chain(self.ahead.take()).flat_map(|built| built.waiters.calls);
        built.map(|(id, _)| id).chain(self.queue.drain(..)).chain(self.scans.give_up()).collect()
    }

    /// A block was committed, and so many of this node's clients were answered: the next one may wait for them a moment.
    pub fn gather(&mut self, answered: usize, calls: &Calls, cx: &mut Context) {
        let waiting = self.queue.len();
        if answered + waiting < cx.config().gather_calls_min || self.ahead.is_some() || self.fills_a_block(calls, cx) {
            return;
        }
        if let Some(turn) = self.gathering.begin(answered, waiting, cx.config().batch_requests_max) {
            cx.act(Action::Gather { turn });
        }
    }

    /// The moment of a turn is over.
    pub fn gathered(&mut self, turn: u64) {
        self.gathering.expire(turn);
    }

    /// The turn under way for which the next block waits.
    pub fn turn(&self) -> Option<u64> {
        self.gathering.turn()
    }
}
