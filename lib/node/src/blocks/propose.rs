//! The leader's side: executes the queued requests, finds a nonce and proposes the block.
//!
//! A textbook replicated log carries commands, which each node executes after they commit. Here the leader executes
//! first, and the block carries the requests *with their outcomes* and the root of the resulting state. Followers can
//! then check the result before they acknowledge it, and a receipt can prove it.
//!
//! Execution changes nothing yet. Its effects stay beside the state until the block commits, and are dropped if another
//! leader's record replaces it. The next block is executed on top of those effects, so several can be in flight.
//!
//! A block becomes the entry of one consensus record. Its small proof of work plays no part in consensus.

use std::collections::BTreeMap;

use raftbank_consensus::{Entry, Input};
use raftbank_ledger::{Adjustments, Executed, Fetched, Request, RequestId, pow};

use crate::archive::lookups::LookupPurpose;
use crate::blocks::batcher::BuiltBlock;
use crate::blocks::pipeline::{Proposal, Waiters};
use crate::blocks::queue::Draft;
use crate::membership::roster::roster;
use crate::node::Node;
use crate::peers::clock::SKEW_MS_MAX;

/// How far a block's time may be moved past the leader's clock, to keep it apart from the block before.
const NUDGE_MS_MAX: u64 = 1_000;

impl Node {
    /// Builds the next block, if this node is the leader and one is due. All its earlier blocks must be in its chain.
    pub(crate) fn build_block(&mut self) {
        if !self.leadership.may_propose() {
            return;
        }
        self.queue_attestation();
        loop {
            let is_due = self.batcher.is_due(self.writer.is_idle(), &mut self.cx);
            if !is_due {
                break;
            }
            if let Some(built) = self.execute_next() {
                return self.mine(built);
            }
        }
        // No block is due yet, so the wait is used to look up the ids of the next one.
        if self.chain.state().archived().is_some() && self.batcher.should_prefetch(&self.cx) {
            let Draft { requests, places, .. } = self.batcher.draft(&self.tracker, &self.cx);
            let ids = self.chain.state().lookup(requests.into_iter());
            self.prefetch(ids, places);
        }
    }

    /// Admits the next attestation to the queue, if it is due.
    pub(crate) fn queue_attestation(&mut self) {
        let now_ms = self.cx.now_ms();
        let accounts = self.chain.state().account_count();
        if let Some(ticket) =
            self.batcher.attestations.next(now_ms, accounts, |ticket| self.tracker.get(ticket).is_some())
        {
            self.batcher.queue(ticket, &self.tracker);
        }
    }

    /// Builds an empty block if the leader is idle, and a hold is due to expire or the backfill is unfinished. Called
    /// on every tick.
    pub(crate) fn build_empty_block(&mut self) {
        if !self.leadership.may_propose() || !self.batcher.is_idle() {
            return;
        }
        let state = self.chain.state();
        let expires_ms = state.pendings().open().next().map(|(_, first)| first.expires_ms);
        if expires_ms.is_none() && !state.needs_backfill() {
            return;
        }
        let time_ms = self.peers.block_time_ms(&self.cx);
        if expires_ms > Some(time_ms.max(state.tip().time_ms)) && !state.needs_backfill() {
            return;
        }
        // Ledger time moves only with blocks, so without one the hold would never expire.
        let executed = state.execute(None::<&Request>, time_ms);
        if !executed.is_empty() {
            let built = self.seal(executed, Waiters::default(), false);
            self.mine(built);
        }
    }

    /// Executes the front of the queue on top of the blocks in flight. Returns `None` if the ids must be looked up
    /// first, or if the requests need no block.
    fn execute_next(&mut self) -> Option<BuiltBlock> {
        let Draft { tickets, requests, remainders, is_exclusive, places } = self.batcher.draft(&self.tracker, &self.cx);
        let state = self.chain.state();
        let fetched = self.batcher.take_fetched();
        // Old ids are on disk only, and an id that was not looked up could be executed a second time.
        if !state.is_covered(&fetched, requests.iter().copied()) {
            let ids = state.lookup(requests.into_iter());
            self.prefetch(ids, places);
            return None;
        }
        self.batcher.dequeue(places);
        let parents = self.chain.parents();
        let positions: Vec<_> = remainders.keys().copied().collect();
        let clock_ms = self.peers.block_time_ms(&self.cx);
        let adjustments = Adjustments { remainders: &positions, default_date: self.default_date(clock_ms) };
        // In a block that leaves ledger time where it is, an earlier date would pass for one that the leader chose.
        let next_ms = self.chain.newest_time_ms() + 1;
        let allowed_ms = self.peers.quorum_clock_ms(&self.cx).map_or(0, |reached_ms| reached_ms + SKEW_MS_MAX);
        let must_advance =
            next_ms <= allowed_ms.min(clock_ms + NUDGE_MS_MAX) && requests.iter().any(|request| request.date.is_some());
        let time_ms = if must_advance { clock_ms.max(next_ms) } else { clock_ms };
        let mut executed = state.execute_adjusted(&fetched, &parents, requests, adjustments, time_ms);
        let reductions = BTreeMap::from_iter(std::mem::take(&mut executed.reductions));
        for (position, ticket) in remainders {
            self.tracker.reduce(ticket, reductions.get(&position).copied());
        }
        if !fetched.found.is_empty() {
            self.tracker.capture_details(state, Some(&fetched), None);
        }
        let waiters = Waiters { tickets, decisions: std::mem::take(&mut executed.decisions) };
        if executed.requests() == 0 {
            self.settle_repeats(&waiters, &fetched);
            return None;
        }
        Some(self.seal(executed, waiters, is_exclusive))
    }

    fn prefetch(&mut self, ids: Vec<RequestId>, places: usize) {
        let job = self.look_up(LookupPurpose::Propose, ids);
        self.batcher.prefetch(job, places);
    }

    /// Handles requests whose ids are all taken, and which so need no block. Those that a block in flight decides are
    /// set aside, and routed again once that is committed or this node is deposed.
    fn settle_repeats(&mut self, waiters: &Waiters, fetched: &Fetched) {
        let newest = self.batcher.pipeline.newest().map(|proposal| proposal.index);
        for (ticket, decisions) in waiters.each() {
            let is_recorded = |request: &Request| self.chain.state().request_with(fetched, &request.id).is_some();
            // Only the committed chain counts: a block in flight may still be lost, and the request would then be new.
            let is_final = || {
                let requests = self.tracker.get(ticket).map(|tracked| tracked.kind.requests());
                requests.unwrap_or_default().iter().all(is_recorded)
            };
            match newest.filter(|_| !is_final()) {
                Some(index) => self.batcher.park(ticket, index),
                None => _ = self.respond_to_write(ticket, self.chain.height(), decisions),
            }
        }
    }

    /// Builds the header on top of the blocks in flight, and marks the requests as being in a block.
    fn seal(&mut self, executed: Executed, waiters: Waiters, is_exclusive: bool) -> BuiltBlock {
        let state = self.chain.state();
        let proposer = self.cx.config().name.clone();
        // A block extends the newest one in flight, which need not be committed.
        let previous = self.chain.uncommitted().next_back().map_or(state.tip().hash, |(header, _)| header.hash());
        let header = executed.seal_behind(previous, state, self.leadership.term(), proposer);
        for ticket in waiters.tickets() {
            self.tracker.mark_in_block(ticket);
        }
        BuiltBlock { header, executed, waiters, is_exclusive }
    }

    /// Proposes the block if a nonce is found inline, and hands it to the runtime's miner otherwise.
    fn mine(&mut self, mut built: BuiltBlock) {
        let inline = self.cx.config().nonces_inline;
        let found = pow::mine(&built.header, 0, inline);
        built.header.nonce = found.unwrap_or(inline);
        match found {
            Some(_) => self.propose(built),
            None => self.batcher.mine(built, &mut self.cx),
        }
    }

    /// Handles the result of the runtime's miner.
    pub(crate) fn mined(&mut self, job: u64, nonce: Option<u64>) {
        let Some(mut built) = self.batcher.mined(job) else { return };
        match nonce {
            // Consensus accepts no proposal during a leadership transfer.
            Some(nonce) if !self.leadership.is_transferring() => {
                built.header.nonce = nonce;
                self.propose(built);
            }
            _ => self.route_again(&built.waiters),
        }
    }

    fn propose(&mut self, BuiltBlock { header, executed, waiters, is_exclusive }: BuiltBlock) {
        assert!(self.leadership.is_serving(), "mining is abandoned when leadership is lost");
        let last_index = self.batcher.pipeline.newest().map_or(self.chain.applied(), |parent| parent.index);
        let term = self.leadership.term();
        assert_eq!(header.term, term, "a block is proposed in the term that built it");
        let height = header.height;
        let entry = Entry::from(executed.block_bytes(&header));
        let members = executed.members().map(|members| Box::new(roster(members)));
        // The record will come back through consensus like any other. Keeping its result saves executing it twice.
        self.chain.proposed(entry.clone(), header, executed);
        let index = last_index + 1;
        let proposed_ms = self.cx.now_ms();
        let proposal =
            Proposal { index, term, height, entry: entry.clone(), proposed_ms, sync_ms: None, is_exclusive, waiters };
        self.tracker.announce_proposal(&proposal, &mut self.cx);
        self.batcher.pipeline.push(proposal);
        self.inputs.push_back(Input::Propose { term, last_index, entry, members });
    }

    /// Handles a block that consensus has refused because this node was deposed or removed. It is in no log.
    pub(crate) fn proposal_refused(&mut self) {
        if self.leadership.is_serving() && self.cx.is_voter(self.cx.id()) {
            self.cx.warn("consensus refused a block of the serving leader".to_owned());
        }
        // The next block would be refused too.
        self.leadership.stop_serving();
        if let Some(proposal) = self.batcher.pipeline.take_refused() {
            self.route_again(&proposal.waiters);
        }
    }

    /// Routes the requests of a lost block again, in order.
    pub(crate) fn route_again(&mut self, waiters: &Waiters) {
        for ticket in waiters.tickets() {
            self.route(ticket);
        }
    }
}
