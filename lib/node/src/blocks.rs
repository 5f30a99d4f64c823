//! How a leader makes blocks, and how every node applies them once they are committed.

use raftbank_consensus::{Entry, Index, Input, NodeId, Record, Term};
use raftbank_ledger::{Executed, Hash, Request, RequestId, Violation, pow};

use super::Node;
use super::batch::{Batch, Built, Proposal, Waiters};
use super::calls::{CallId, Origin};
use super::lookups::Purpose;
use super::members::roster;

impl Node {
    /// Makes the next block, if this node leads, something waits and no block is in flight.
    pub(super) fn build_block(&mut self) {
        self.queue_attestation();
        while self.office.proposes() && !self.batcher.is_mining() {
            if self.batcher.has_block_in_flight() {
                return self.build_ahead();
            }
            if let Some(ahead) = self.batcher.take_ahead() {
                let is_next = ahead.header.previous == self.chain.state().tip().hash;
                if is_next && ahead.header.term == self.office.term() {
                    self.mine(ahead);
                } else {
                    self.route_again(&ahead.waiters);
                }
                continue;
            }
            if self.batcher.is_fetching() || !self.batcher.is_ready(&self.calls, &self.cx) {
                return;
            }
            let Some((executed, calls)) = self.execute_next(false) else { return };
            let is_empty = executed.requests() == 0;
            let built = self.built(self.chain.state().tip().hash, executed, calls);
            if is_empty {
                // Repeats of what the chain has need no block.
                self.answer_calls(built.header.height, &built.waiters);
            } else {
                self.mine(built);
            }
        }
        if !self.office.proposes()
            && let Some(ahead) = self.batcher.take_ahead()
        {
            // It never will be proposed here.
            self.route_again(&ahead.waiters);
        }
    }

    /// Lets the next attestation into the queue, if its turn has come.
    pub(super) fn queue_attestation(&mut self) {
        let (now_ms, accounts) = (self.cx.now_ms(), self.chain.state().account_count());
        if let Some(id) = self.batcher.scans.next(now_ms, accounts, |id| self.calls.get(id).is_some()) {
            self.batcher.queue(id);
        }
    }

    /// Makes a block without requests if nothing else is to be written, and a hold is due to expire or the backfill is
    /// unfinished. Called once each tick.
    pub(super) fn build_empty_block(&mut self) {
        if !self.office.proposes() || !self.batcher.is_idle() {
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
            let built = self.built(self.chain.state().tip().hash, executed, Vec::new());
            self.mine(built);
        }
    }

    /// While a block is being stored and agreed on, executes the next one on top of it, if much waits for it. It leaves this
    /// node only once the block in flight is committed: if that comes to nothing, so does this.
    fn build_ahead(&mut self) {
        if self.chain.uncommitted().next().is_none() {
            return;
        }
        if self.chain.state().archived().is_some() && self.batcher.fetches_ahead(&self.calls, &self.cx) {
            let Batch { calls, requests, .. } = self.batcher.take(&self.calls, &self.cx);
            let ids = self.chain.state().lookup(requests.into_iter());
            return self.prefetch(ids, &calls);
        }
        if self.batcher.is_fetching() || !self.batcher.works_ahead(&self.calls, &self.cx) {
            return;
        }
        let Some((executed, calls)) = self.execute_next(true) else { return };
        if executed.requests() == 0 {
            // Repeats of what is in flight: answered once that is committed.
            return self.batcher.put_back(&calls);
        }
        let (below, _) = self.chain.uncommitted().next().expect("the block in flight");
        let ahead = self.built(below.hash(), executed, calls);
        self.batcher.keep_ahead(ahead);
    }

    /// Executes the front of the queue, on top of the block in flight if `is_ahead`. `None`: its ids are fetched first.
    fn execute_next(&mut self, is_ahead: bool) -> Option<(Executed, Vec<(CallId, usize)>)> {
        let Batch { calls, requests, fetched } = self.batcher.take(&self.calls, &self.cx);
        let state = self.chain.state();
        if !state.is_covered(&fetched, requests.iter().copied()) {
            let ids = state.lookup(requests.into_iter());
            self.prefetch(ids, &calls);
            return None;
        }
        let time_ms = self.peers.block_time_ms(&self.cx);
        let executed = match self.chain.uncommitted().next().filter(|_| is_ahead) {
            Some((header, below)) => state.execute_behind_with(&fetched, (header, below), requests, time_ms),
            None => state.execute_with(&fetched, requests, time_ms),
        };
        if !fetched.found.is_empty() {
            self.calls.look_at_balances(state, Some(&fetched));
        }
        Some((executed, calls))
    }

    fn prefetch(&mut self, ids: Vec<RequestId>, calls: &[(CallId, usize)]) {
        let job = self.look_up(Purpose::Batch, ids);
        self.batcher.prefetch(job, calls);
    }

    /// A block behind the one with this hash. Its calls wait for it.
    fn built(&mut self, previous: Hash, mut executed: Executed, calls: Vec<(CallId, usize)>) -> Built {
        let proposer = self.cx.config().name.clone();
        let header = executed.seal_behind(previous, self.chain.state(), self.office.term(), proposer);
        let waiters = Waiters { calls, decisions: std::mem::take(&mut executed.decisions) };
        waiters.ids().for_each(|id| self.calls.in_block(id));
        Built { header, executed, waiters }
    }

    /// Looks for a nonce, and proposes the block if it finds one at once.
    fn mine(&mut self, mut built: Built) {
        let inline = self.cx.config().nonces_inline;
        let found = pow::mine(&built.header, 0, inline);
        built.header.nonce = found.unwrap_or(inline);
        match found {
            Some(_) => self.propose(built),
            None => self.batcher.mine(built, &mut self.cx),
        }
    }

    /// The runtime's miner is done.
    pub(super) fn mined(&mut self, job: u64, nonce: Option<u64>) {
        let Some(mut built) = self.batcher.mined(job) else { return };
        match nonce {
            // Consensus takes no block while it hands over.
            Some(nonce) if !self.office.is_handing_over() => {
                built.header.nonce = nonce;
                self.propose(built);
            }
            _ => self.route_again(&built.waiters),
        }
    }

    fn propose(&mut self, Built { header, executed, waiters }: Built) {
        assert!(self.office.serves(), "mining is given up when the leadership ends");
        let (applied, term, height) = (self.chain.applied(), self.office.term(), header.height);
        let entry = Entry::from(executed.block_bytes(&header));
        let members = executed.members().map(|members| Box::new(roster(members)));
        self.chain.made(entry.clone(), header, executed);
        if planted!(AnswerBeforeCommit) {
            self.answer_calls(height, &waiters);
        }
        self.batcher.propose(Proposal { index: applied + 1, term, height, waiters });
        self.inputs.push_back(Input::Propose { term, last_index: applied, entry, members });
    }

    /// The engine did not take the block: it is in no log. This node was deposed between building and proposing it.
    pub(super) fn proposal_refused(&mut self) {
        if self.office.serves() {
            // Cannot be: a node that serves has the newest term and nothing in flight. Do not try again in a loop.
            self.cx.warn("consensus refused a block of the serving leader".to_owned());
            self.office.serve_no_more();
        }
        if let Some(proposal) = self.batcher.refused() {
            self.route_again(&proposal.waiters);
        }
    }

    /// Applies committed records in order, and answers those who wait for them.
    pub(super) fn committed(&mut self, records: &[Record]) {
        for record in records {
            let version = self.chain.state().members().version();
            let want_balances = self.cx.tells_details() || self.watchers.want_balances();
            let (write, notice) = match self.chain.commit(record, want_balances, &self.cx) {
                Ok(committed) => committed,
                Err(violation) => return self.cannot_apply(record.index, &violation),
            };
            self.disk.applied(write);
            if let Some(notice) = notice {
                self.heads.grown(self.chain.state().log());
                self.calls.look_at_balances(self.chain.state(), None);
                self.watchers.committed(&notice, &mut self.cx);
                self.cx.notice(notice);
            } else if self.office.begins(record.term) {
                self.cx.info(format!("leader in term {}", record.term));
                self.reroute();
            }
            if self.chain.state().level() != self.cx.level() {
                self.cx.set_level(self.chain.state().level());
                self.cx.info(format!("the feature level is now {}", self.cx.level()));
            }
            if self.chain.state().members().version() != version {
                self.members_changed();
            }
            self.decided(record.index, record.term);
            self.calls.confirm_told(self.chain.state(), &mut self.cx);
            self.serve_reads();
        }
    }

    fn cannot_apply(&mut self, index: Index, violation: &Violation) {
        let leader = self.office.leader().map_or("an earlier leader", |leader| self.cx.name(leader));
        self.stop(
            6,
            format!(
                "compare with the other nodes first: run `bankctl verify` on each. This node executed the block in \
                 record {index} from {leader} but can no longer apply it ({violation}): its in-memory state has \
                 changed since. `raftbankd --verify` shows whether its data directory is also corrupt"
            ),
        );
    }

    /// The record committed at an index decides what became of the block that this node proposed there.
    fn decided(&mut self, index: Index, term: Term) {
        let Some(proposal) = self.batcher.decided(index) else { return };
        if proposal.term != term && !planted!(AnyCommitAnswers) {
            // Another record stands there for ever: that block is in no chain and its requests are free again.
            return self.route_again(&proposal.waiters);
        }
        let answered = self.answer_calls(proposal.height, &proposal.waiters);
        if self.office.proposes() {
            self.batcher.gather(answered, &self.calls, &mut self.cx);
        }
    }

    /// Tells those who wait for a block what became of their requests. Returns how many of this node's own clients were
    /// answered.
    fn answer_calls(&mut self, height: u64, waiters: &Waiters) -> usize {
        let mut clients = 0;
        for (id, decisions) in waiters.each() {
            match self.calls.decide(id, height, decisions, &mut self.cx) {
                Some(Origin::Client { .. }) => clients += 1,
                Some(Origin::Peer { peer, .. }) => self.tell_commits(peer),
                Some(Origin::Own) | None => {}
            }
        }
        clients
    }

    /// Tells a peer what is committed, if it has not heard it: it passes on an answer once it has the block itself.
    pub(super) fn tell_commits(&mut self, peer: NodeId) {
        let tell = Input::TellCommits(peer);
        if !self.inputs.contains(&tell) {
            self.inputs.push_back(tell);
        }
    }

    /// Sends calls whose block came to nothing on their way again, in their order.
    fn route_again(&mut self, waiters: &Waiters) {
        waiters.ids().for_each(|id| self.route(id));
    }
}
