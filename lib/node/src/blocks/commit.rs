//! Applies committed blocks and responds to their requests.
//!
//! A record that consensus reports as committed is final. Each node then applies the effects that it computed when it
//! built or validated the block, so nothing is executed again, and nothing can be refused any more. Only now may a
//! client hear an outcome, or a read see it.
//!
//! The leader's proposals are settled here too. If another record commits at a proposal's index, a later leader has
//! replaced the block. Its requests were never executed, and are routed again; their clients notice only the delay.

use raftbank_consensus::{Index, Input, NodeId, Record};
use raftbank_ledger::{Decision, Violation};

use crate::blocks::pipeline::Waiters;
use crate::node::Node;
use crate::requests::details::AppliedBlock;
use crate::requests::tracked::{Origin, Ticket};
use crate::rules;

impl Node {
    /// Applies committed records in order, and responds to the requests that waited for them.
    pub(crate) fn apply_committed(&mut self, records: &[Record]) {
        let proposed_ms = self.batcher.pipeline.oldest().map(|oldest| oldest.proposed_ms);
        let mut responded = 0;
        for record in records {
            let version = self.chain.state().members().version();
            let want_balances = self.cx.is_verbose() || self.watchers.wants_balances();
            let (write, notice) = match self.chain.commit(record, want_balances, &self.cx) {
                Ok(committed) => committed,
                Err(violation) => return self.cannot_apply(record.index, &violation),
            };
            self.writer.applied(write);
            if let Some(notice) = notice {
                self.checkpoints.append_root(self.chain.state().log());
                self.tracker.record_committed(record.index, record.term, self.chain.height());
                let block = record.entry.as_ref().map(|bytes| AppliedBlock::new(bytes, self.chain.refusals()));
                self.tracker.capture_details(self.chain.state(), None, block.as_ref());
                self.watchers.committed(&notice, &mut self.cx);
                self.cx.notice(notice);
            } else {
                // A record without a block is a leader's no-op. If it is this node's own, all earlier records are now
                // applied.
                let has_begun = self.leadership.begin_serving(record.term);
                if has_begun {
                    self.cx.info(format!("leader in term {}", record.term));
                    self.reroute();
                }
            }
            if self.chain.state().level() != self.cx.level() {
                self.cx.set_level(self.chain.state().level());
                self.cx.info(format!("the feature level is now {}", self.cx.level()));
            }
            if self.chain.state().members().version() != version {
                self.members_changed();
            }
            responded += self.resolve_proposals(record);
            self.tracker.confirm_decided(self.chain.state(), &mut self.cx);
            self.serve_reads();
        }
        if let Some(proposed_ms) = proposed_ms {
            let responded = if self.leadership.may_propose() { responded } else { 0 };
            self.batcher.committed(proposed_ms, responded, &mut self.cx);
        }
    }

    fn cannot_apply(&mut self, index: Index, violation: &Violation) {
        let leader = self.leadership.leader().map_or("an earlier leader", |leader| self.cx.name(leader));
        self.stop(
            6,
            format!(
                "compare with the other nodes first: run `bankctl verify` on each. This node executed the block in \
                 record {index} from {leader} but can no longer apply it ({violation}): its in-memory state has \
                 changed since. `raftbankd --verify` shows whether its data directory is also corrupt"
            ),
        );
    }

    /// Settles the proposals and the requests that a newly committed record decides. Returns how many of this node's
    /// own clients have got their outcome.
    fn resolve_proposals(&mut self, record: &Record) -> usize {
        let mut responded = 0;
        while let Some(proposal) = self.batcher.pipeline.take_decided(record.index, record.term) {
            if proposal.index == record.index && rules::is_own_proposal(&proposal.entry, record) {
                assert_eq!(proposal.height, self.chain.height(), "a block is applied before its clients are answered");
                responded += self.respond_to_block(proposal.height, &proposal.waiters);
            } else {
                // The block can never commit, so its requests can safely be retried.
                self.route_again(&proposal.waiters);
            }
        }
        while let Some(ticket) = self.batcher.unpark(record.index) {
            self.route(ticket);
        }
        responded
    }

    /// Responds to the requests of a block. Returns how many came from this node's own clients.
    pub(crate) fn respond_to_block(&mut self, height: u64, waiters: &Waiters) -> usize {
        let mut own = 0;
        for (ticket, decisions) in waiters.each() {
            let is_own = self.respond_to_write(ticket, height, decisions);
            own += usize::from(is_own);
        }
        own
    }

    /// Responds to one request of a block. Returns whether it came from a client of this node.
    pub(crate) fn respond_to_write(&mut self, ticket: Ticket, height: u64, decisions: &[Decision]) -> bool {
        let origin = self.tracker.decide(ticket, height, decisions, &mut self.cx);
        if let Some(Origin::Peer { peer, .. }) = origin {
            self.announce_commit(peer);
        }
        matches!(origin, Some(Origin::Client { .. }))
    }

    /// Sends the commit index to a peer, which responds to its client only after applying the block itself.
    pub(crate) fn announce_commit(&mut self, peer: NodeId) {
        let input = Input::SendCommitIndex(peer);
        if !self.inputs.contains(&input) {
            self.inputs.push_back(input);
        }
    }
}
