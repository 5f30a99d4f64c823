//! Before the leader proposes a change of the voters or their keys, a quorum must show that it can sign the change, and
//! a quorum of the resulting voters that it can store records.
//!
//! The resulting voters commit a change, so it can commit although the previous ones will never sign it. That a member
//! was heard from recently is not enough: it may have died since, have stopped applying blocks, or lack its key. So
//! each signs a current head, requested with `HaveHead`.
//!
//! A needed voter that is lost for good after this check still leaves the change unsigned. Only signing before the
//! commit would close that gap, and that needs a new block format.

use std::collections::BTreeSet;

use raftbank_api::ApiError;
use raftbank_consensus::NodeId;
use raftbank_ledger::{MemberChange, MemberKey, MemberRole};

use crate::inquiries::{Progress, Question, Requester};
use crate::membership::signer_check::{SignerCheck, signer_timeout_ms};
use crate::message::Body;
use crate::node::Node;
use crate::requests::tracked::{Origin, Ticket};
use crate::rules;

impl Node {
    /// Queues an unforced membership change once it is known to be safe, or refuses it.
    pub(crate) fn begin_signer_check(&mut self, ticket: Ticket) {
        // A new leader may not have applied the latest member list yet. It routes the request again when it has.
        if !self.leadership.is_serving() {
            return self.tracker.set_waiting(ticket);
        }
        let promoted = match self.unforced_change(ticket) {
            Some(MemberChange::Promote { number }) => Some(NodeId(*number)),
            _ => None,
        };
        let check = SignerCheck { promoted, height: self.chain.height(), confirmed: BTreeSet::new(), probe: None };
        self.inquire(Requester::Tracked(ticket), Question::Signers(check));
    }

    /// Handles a member's signature of a chain head.
    pub(crate) fn signer_responded(&mut self, from: NodeId, size: u64, key: MemberKey, signature: &[u8]) {
        let Some(member) = self.chain.state().members().get(from.0).filter(|member| member.key == key) else { return };
        for inquiry in &mut self.inquiries {
            let Question::Signers(check) = &mut inquiry.question else { continue };
            if size <= check.height || check.confirmed.contains(&from) {
                continue;
            }
            let signed = self.checkpoints.own_head(size, &self.cx).zip(self.cx.verifier(member));
            if signed.is_some_and(|(head, verifier)| verifier.verify(&head.text(), signature)) {
                check.confirmed.insert(from);
            }
        }
    }

    /// Queues or refuses a change, if it is decided.
    pub(crate) fn conclude_change(&mut self, ticket: Ticket, check: &SignerCheck, since_ms: u64) -> Progress {
        let (Some(tracked), Some(change)) = (self.tracker.get(ticket), self.unforced_change(ticket)) else {
            return Progress::Concluded;
        };
        // An operator's change may have overtaken a promotion, which must not hold up that change's signatures.
        if tracked.origin == Origin::Internal && self.chain.state().members().with(change).is_err() {
            self.tracker.return_to_sender(ticket, &mut self.cx);
            return Progress::Concluded;
        }
        // The client must get the verdict before its deadline.
        let timeout_ms = signer_timeout_ms(&self.cx).min(tracked.deadline_ms.saturating_sub(since_ms) * 2 / 3);
        match self.signer_verdict(check, change, self.cx.since_ms(since_ms) >= timeout_ms) {
            Some(Ok(())) => self.batcher.queue(ticket, &self.tracker),
            Some(Err(error)) => _ = self.tracker.finish(ticket, error.into(), &mut self.cx),
            None => return Progress::Waiting,
        }
        Progress::Concluded
    }

    /// Returns `None` while the missing members may still respond.
    fn signer_verdict(&self, check: &SignerCheck, change: &MemberChange, is_due: bool) -> Option<Result<(), ApiError>> {
        if let Some(error) = self.membership_refusal(change) {
            return Some(Err(error));
        }
        let can_sign = |id: NodeId| {
            let has_shown = rules::can_sign(self.peers.is_reachable(id, &self.cx), check.confirmed.contains(&id));
            (id == self.cx.id() || has_shown) && (!self.is_out_of_space(id) || self.is_way_out_for(id, change))
        };
        let has_passed = |id: NodeId| check.probe.is_some_and(|probe| self.has_passed(id, probe));
        let is_ready = |id: NodeId| rules::is_ready_to_vote(can_sign(id), has_passed(id));
        let refusal = self
            .promotion_refusal(change, is_ready)
            .or_else(|| self.quorum_refusal(change, is_ready, can_sign))
            .or_else(|| self.succession_refusal(change, is_ready));
        let Some(error) = refusal else { return Some(Ok(())) };
        is_due.then_some(Err(error))
    }

    /// Returns whether a change may rely on a voter that is out of space, because that voter could otherwise never
    /// leave: one of two voters must sign its own removal, and the only voter must first get a successor.
    fn is_way_out_for(&self, id: NodeId, change: &MemberChange) -> bool {
        let members = self.chain.state().members();
        match change {
            MemberChange::Remove { name } => members.named(name).is_some_and(|(number, _)| number == id.0),
            MemberChange::Promote { .. } => members.voters().all(|(number, _)| number == id.0),
            _ => false,
        }
    }

    pub(crate) fn challenge_signers(&mut self, check: &mut SignerCheck) {
        if check.probe.is_none() {
            check.probe = Some(self.begin_probe());
        }
        for (number, member) in self.chain.state().members().iter() {
            let id = NodeId(number);
            let is_promoted = check.promoted == Some(id);
            let is_awaited = (member.role != MemberRole::Learner || is_promoted) && !check.confirmed.contains(&id);
            let Some(peer) = self.peers.get(id).filter(|_| is_awaited) else { continue };
            // A member that has restarted remembers no root from before that.
            let height = peer.height.clamp(check.height, self.chain.height());
            if let Some(head) = self.checkpoints.own_head(height + 1, &self.cx) {
                self.cx.send(id, Body::HaveHead { size: head.size, root: head.root.0, key: member.key.0 });
            }
        }
    }
}
