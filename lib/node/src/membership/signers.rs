//! Before the leader proposes a change of the voters or their keys, a quorum must show that it can sign the change, and
//! a quorum of the resulting voters that it can store records.
//!
//! The resulting voters commit a change, so it can commit although the previous ones will never sign it. That a member
//! was heard from recently is not enough: it may have died since, have stopped applying blocks, or lack its key. So
//! each signs a current head, requested with `HaveHead`, which nodes of every release answer.
//!
//! A needed voter that is lost for good after this check still leaves the change unsigned. Only signing before the
//! commit would close that gap, and that needs a new block format.

use raftbank_api::ApiError;
use raftbank_consensus::NodeId;
use raftbank_ledger::{MemberChange, MemberKey, MemberRole};

use crate::membership::signer_check::{SignerCheck, signer_timeout_ms};
use crate::message::Body;
use crate::node::Node;
use crate::requests::tracked::{Origin, Ticket};
use crate::rules;

/// The most changes that wait for their signers at a time.
const WAITING_MAX: usize = 16;

impl Node {
    /// Queues an unforced membership change once it is known to be safe, or refuses it.
    pub(crate) fn begin_signer_check(&mut self, ticket: Ticket) {
        if self.signer_checks.len() == WAITING_MAX {
            let message = "too many membership changes are in flight; retry shortly";
            self.tracker.decline(ticket, "overloaded", message, &mut self.cx);
            return;
        }
        self.signer_checks.push(SignerCheck::new(ticket, self.cx.now_ms(), self.chain.height()));
        self.advance_signer_checks();
    }

    /// Handles a member's signature of a chain head.
    pub(crate) fn signer_responded(&mut self, from: NodeId, size: u64, key: MemberKey, signature: &[u8]) {
        let Some(member) = self.chain.state().members().get(from.0).filter(|member| member.key == key) else { return };
        let is_awaited = |check: &&mut SignerCheck| size > check.height && !check.confirmed.contains(&from);
        for check in self.signer_checks.iter_mut().filter(is_awaited) {
            let signed = self.checkpoints.own_head(size, &self.cx).zip(self.cx.verifier(member));
            if signed.is_some_and(|(head, verifier)| verifier.verify(&head.text(), signature)) {
                check.confirmed.insert(from);
            }
        }
        self.advance_signer_checks();
    }

    /// Queues or refuses the changes that are decided, and repeats the other challenges.
    pub(crate) fn advance_signer_checks(&mut self) {
        for mut check in std::mem::take(&mut self.signer_checks) {
            let Some(change) = self.unforced_change(check.ticket) else { continue };
            // A new leader may not have applied the latest member list yet.
            if !self.leadership.is_serving() {
                self.signer_checks.push(SignerCheck::new(check.ticket, self.cx.now_ms(), self.chain.height()));
                continue;
            }
            // An operator's change may have overtaken a promotion, which must not hold up that change's signatures.
            let is_own = self.tracker.get(check.ticket).is_some_and(|tracked| tracked.origin == Origin::Internal);
            if is_own && self.chain.state().members().with(change).is_err() {
                self.tracker.return_to_sender(check.ticket, &mut self.cx);
                continue;
            }
            match self.signer_verdict(&check, change) {
                Some(Ok(())) => self.batcher.queue(check.ticket, &self.tracker),
                Some(Err(error)) => _ = self.tracker.finish(check.ticket, error.into(), &mut self.cx),
                None => {
                    self.challenge_signers(&mut check);
                    self.signer_checks.push(check);
                }
            }
        }
    }

    /// Returns `None` while the missing members may still respond.
    fn signer_verdict(&self, check: &SignerCheck, change: &MemberChange) -> Option<Result<(), ApiError>> {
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
        // The client must get the verdict before its deadline.
        let available_ms = self.tracker.get(check.ticket)?.deadline_ms.saturating_sub(check.since_ms);
        let timeout_ms = signer_timeout_ms(&self.cx).min(available_ms * 2 / 3);
        (self.cx.since_ms(check.since_ms) >= timeout_ms).then_some(Err(error))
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

    /// Sends the challenges once per heartbeat, because frames get lost.
    fn challenge_signers(&mut self, check: &mut SignerCheck) {
        if check.challenged_ms.is_some_and(|challenged_ms| self.cx.since_ms(challenged_ms) < self.cx.heartbeat_ms()) {
            return;
        }
        check.challenged_ms = Some(self.cx.now_ms());
        if check.probe.is_none() {
            check.probe = Some(self.begin_probe());
        }
        let change = self.unforced_change(check.ticket).cloned();
        for (number, member) in self.chain.state().members().iter() {
            let id = NodeId(number);
            let is_promoted = change == Some(MemberChange::Promote { number });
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
