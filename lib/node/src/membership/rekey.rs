//! Before the leader accepts a key rotation, the member must prove that it holds the new key.
//!
//! The proof is a signature of a chain head, requested with `HaveHead`, which a node answers with any
//! key that it holds. A node that lacks the key stays silent, so the leader also requests a signature with the listed
//! key: getting only that one distinguishes a missing key from a lost frame.

use raftbank_api::{ApiError, FailKind};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberChange, MemberKey};

use crate::inquiries::{Progress, Question};
use crate::membership::key_check::{KeyCheck, key_check_timeout_ms};
use crate::message::Body;
use crate::node::Node;
use crate::requests::tracked::Ticket;

/// A member lacks the new key once it has answered this many challenges with the listed key only.
const MISSES_MAX: u32 = 3;

impl Node {
    /// Returns the check that a request needs, if it is an unforced rotation that the ledger could accept.
    pub(crate) fn key_check(&self, ticket: Ticket) -> Option<KeyCheck> {
        let MemberChange::Rekey { name, key } = self.unforced_change(ticket)? else { return None };
        let members = self.chain.state().members();
        let (number, member) = members.named(name)?;
        members.iter().all(|(_, member)| member.key != *key).then(|| KeyCheck {
            id: NodeId(number),
            rekeyed: Member { key: *key, ..member.clone() },
            listed: member.key,
            unanswered: None,
            misses: 0,
            is_proven: NodeId(number) == self.cx.id() && self.cx.has_key(key),
        })
    }

    /// Handles a member's signature of a chain head.
    pub(crate) fn key_proof_received(&mut self, from: NodeId, size: u64, key: MemberKey, signature: &[u8]) {
        for inquiry in &mut self.inquiries {
            let Question::Key(check) = &mut inquiry.question else { continue };
            if check.id != from {
                continue;
            }
            if key == check.rekeyed.key {
                let signed = self.checkpoints.own_head(size, &self.cx).zip(self.cx.verifier(&check.rekeyed));
                check.is_proven |= signed.is_some_and(|(head, verifier)| verifier.verify(&head.text(), signature));
            } else if key == check.listed && check.unanswered == Some(size) {
                check.unanswered = None;
                check.misses += 1;
            }
        }
    }

    /// Passes on or refuses a rotation, if it is decided.
    pub(crate) fn conclude_rekey(&mut self, ticket: Ticket, check: &KeyCheck, since_ms: u64) -> Progress {
        let Some(tracked) = self.tracker.get(ticket) else { return Progress::Concluded };
        // The client must get the verdict before its deadline.
        let available_ms = tracked.deadline_ms.saturating_sub(tracked.received_ms);
        let timeout_ms = key_check_timeout_ms(&self.cx).min(available_ms * 2 / 3);
        match self.verdict(check, self.cx.since_ms(since_ms), timeout_ms) {
            Some(Ok(())) => self.begin_signer_check(ticket),
            Some(Err(error)) => _ = self.tracker.finish(ticket, error.into(), &mut self.cx),
            None => return Progress::Waiting,
        }
        Progress::Concluded
    }

    /// Returns `None` while the member may still respond.
    fn verdict(&self, check: &KeyCheck, waited_ms: u64, timeout_ms: u64) -> Option<Result<(), ApiError>> {
        let name = &check.rekeyed.name;
        let key = check.rekeyed.key;
        let refused = |code, message: String| Some(Err(ApiError::new(FailKind::Refused, code, message)));
        if check.is_proven {
            return Some(Ok(()));
        }
        if check.id == self.cx.id() || check.misses >= MISSES_MAX {
            let message = format!(
                "{name} is running without this key and would be locked out. Restart {name} after `raftbankd \
                 --new-key`, and pass the key that `raftbankd --key` prints on its machine"
            );
            return refused("member_running", message);
        }
        if self.peers.is_reachable(check.id, &self.cx) {
            let message = format!(
                "{name} is running but has not shown that it holds this key, so it might be locked out. Retry once \
                 `bankctl member` shows that it has caught up"
            );
            return if waited_ms < timeout_ms { None } else { refused("member_running", message) };
        }
        // It may have lost its key, or may just be restarting with the new one.
        match self.membership_refusal(&MemberChange::Rekey { name: name.clone(), key }) {
            None => (waited_ms >= timeout_ms / 2).then_some(Ok(())),
            Some(_) if waited_ms < timeout_ms => None,
            Some(error) => Some(Err(error)),
        }
    }

    pub(crate) fn challenge_key(&mut self, check: &mut KeyCheck) {
        // A member signs only heads of its own chain, and under load it is always a little behind.
        let height = self.peers.get(check.id).map_or(0, |peer| peer.height).min(self.chain.height());
        let Some(head) = self.checkpoints.own_head(height + 1, &self.cx) else { return };
        check.unanswered = Some(head.size);
        for key in [check.rekeyed.key, check.listed] {
            self.cx.send(check.id, Body::HaveHead { size: head.size, root: head.root.0, key: key.0 });
        }
    }
}
