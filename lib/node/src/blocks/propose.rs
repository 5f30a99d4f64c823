//! The leader's side: executes the queued requests, finds a nonce and proposes the block.

use raftbank_consensus::{Entry, Input};
use raftbank_ledger::{Executed, Hash, Request, RequestId, pow};

use crate::archive::lookups::LookupPurpose;
use crate::blocks::batcher::{BuiltBlock, Draft, Proposal, Waiters};
use crate::membership::roster::roster;
use crate::node::Node;
use crate::requests::tracked::Ticket;
use crate::rules;

impl Node {
    /// Builds the next block, if this node is the leader, requests are queued and no block is in flight.
    pub(crate) fn build_block(&mut self) {
        self.queue_attestation();
        while self.leadership.may_propose() && !self.batcher.is_mining() {
            if self.batcher.has_block_in_flight() {
                return self.build_speculatively();
            }
            if let Some(speculative) = self.batcher.take_speculative() {
                let is_next = speculative.header.previous == self.chain.state().tip().hash;
                if is_next && speculative.header.term == self.leadership.term() {
                    self.mine(speculative);
                } else {
                    self.route_again(&speculative.waiters);
                }
                continue;
            }
            if self.batcher.is_fetching() || !self.batcher.is_ready(&self.tracker, &self.cx) {
                return;
            }
            let Some((executed, tickets)) = self.execute_next(false) else { return };
            let is_empty = executed.requests() == 0;
            let built = self.seal(self.chain.state().tip().hash, executed, tickets);
            if is_empty {
                // Duplicates of recorded requests need no block.
                self.respond_to_block(built.header.height, &built.waiters);
            } else {
                self.mine(built);
            }
        }
        if !self.leadership.may_propose()
            && let Some(speculative) = self.batcher.take_speculative()
        {
            // This node will never propose it.
            self.route_again(&speculative.waiters);
        }
    }

    /// Admits the next attestation to the queue, if it is due.
    pub(crate) fn queue_attestation(&mut self) {
        let (now_ms, accounts) = (self.cx.now_ms(), self.chain.state().account_count());
        if let Some(ticket) =
            self.batcher.attestations.next(now_ms, accounts, |ticket| self.tracker.get(ticket).is_some())
        {
            self.batcher.queue(ticket);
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
        let executed = state.execute(None::<&Request>, time_ms);
        if !executed.is_empty() {
            let built = self.seal(self.chain.state().tip().hash, executed, Vec::new());
            self.mine(built);
        }
    }

    /// Executes the next block on top of the one in flight, if enough is queued. It is proposed only after that one
    /// commits, and discarded if that one is lost.
    fn build_speculatively(&mut self) {
        if self.chain.uncommitted().next().is_none() {
            return;
        }
        if self.chain.state().archived().is_some() && self.batcher.should_prefetch(&self.tracker, &self.cx) {
            let Draft { tickets, requests, .. } = self.batcher.take(&self.tracker, &self.cx);
            let ids = self.chain.state().lookup(requests.into_iter());
            return self.prefetch(ids, &tickets);
        }
        if self.batcher.is_fetching() || !self.batcher.begin_speculation(&self.tracker, &self.cx) {
            return;
        }
        let Some((executed, tickets)) = self.execute_next(true) else { return };
        if executed.requests() == 0 {
            // These are duplicates of requests in flight, so they wait for that commit.
            return self.batcher.requeue(&tickets);
        }
        let (parent, _) = self.chain.uncommitted().next().expect("the block in flight");
        let speculative = self.seal(parent.hash(), executed, tickets);
        self.batcher.set_speculative(speculative);
    }

    /// Executes the front of the queue, on top of the block in flight if `is_speculative`. Returns `None` if the ids
    /// must be looked up first.
    fn execute_next(&mut self, is_speculative: bool) -> Option<(Executed, Vec<(Ticket, usize)>)> {
        let Draft { tickets, requests, fetched } = self.batcher.take(&self.tracker, &self.cx);
        let state = self.chain.state();
        if !state.is_covered(&fetched, requests.iter().copied()) {
            let ids = state.lookup(requests.into_iter());
            self.prefetch(ids, &tickets);
            return None;
        }
        let time_ms = self.peers.block_time_ms(&self.cx);
        let in_flight = self.chain.uncommitted().next().filter(|_| is_speculative);
        let requests = if self.tracker.has_remainders() {
            let selected = || tickets.iter().map(|(ticket, _)| *ticket);
            self.tracker.reduce_remainders(selected(), state, &fetched, in_flight.map(|(_, parent)| parent));
            selected()
                .filter_map(|ticket| self.tracker.get(ticket))
                .flat_map(|tracked| tracked.kind.requests())
                .collect()
        } else {
            requests
        };
        let executed = match in_flight {
            Some((header, parent)) => state.execute_after(&fetched, &[(header, parent)], requests, time_ms),
            None => state.execute_with(&fetched, requests, time_ms),
        };
        if !fetched.found.is_empty() {
            self.tracker.capture_balances(state, Some(&fetched));
        }
        Some((executed, tickets))
    }

    fn prefetch(&mut self, ids: Vec<RequestId>, tickets: &[(Ticket, usize)]) {
        let job = self.look_up(LookupPurpose::Propose, ids);
        self.batcher.prefetch(job, tickets);
    }

    /// Builds the header on top of `previous`, and marks the requests as being in a block.
    fn seal(&mut self, previous: Hash, mut executed: Executed, tickets: Vec<(Ticket, usize)>) -> BuiltBlock {
        let proposer = self.cx.config().name.clone();
        let header = executed.seal_behind(previous, self.chain.state(), self.leadership.term(), proposer);
        let waiters = Waiters { tickets, decisions: std::mem::take(&mut executed.decisions) };
        waiters.tickets().for_each(|ticket| self.tracker.mark_in_block(ticket));
        BuiltBlock { header, executed, waiters }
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

    fn propose(&mut self, BuiltBlock { header, executed, waiters }: BuiltBlock) {
        assert!(self.leadership.is_serving(), "mining is abandoned when leadership is lost");
        let (applied, term, height) = (self.chain.applied(), self.leadership.term(), header.height);
        let entry = Entry::from(executed.block_bytes(&header));
        let members = executed.members().map(|members| Box::new(roster(members)));
        self.chain.proposed(entry.clone(), header, executed);
        if rules::responds_before_commit() {
            self.respond_to_block(height, &waiters);
        }
        let proposal = Proposal { index: applied + 1, term, height, waiters };
        self.tracker.announce_proposal(&proposal, &self.peers, &mut self.cx);
        self.batcher.propose(proposal);
        self.inputs.push_back(Input::Propose { term, last_index: applied, entry, members });
    }

    /// Handles a block that consensus has refused because this node was deposed after building it. It is in no log.
    pub(crate) fn proposal_refused(&mut self) {
        if self.leadership.is_serving() {
            // A serving leader has the latest term and nothing in flight, so this is a bug. Avoid retrying in a loop.
            self.cx.warn("consensus refused a block of the serving leader".to_owned());
            self.leadership.stop_serving();
        }
        if let Some(proposal) = self.batcher.refused() {
            self.route_again(&proposal.waiters);
        }
    }

    /// Routes the requests of a lost block again, in order.
    pub(crate) fn route_again(&mut self, waiters: &Waiters) {
        waiters.tickets().for_each(|ticket| self.route(ticket));
    }
}
