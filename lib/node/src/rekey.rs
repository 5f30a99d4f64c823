//! Before the leader takes a rekey, it asks the member to prove that it holds the new key.
//!
//! The proof is a signature of a chain head, requested with `HaveHead`, which nodes of every release answer with any key
//! that they hold. A node that lacks the key stays silent, so the leader also asks for a signature with the listed key:
//! an answer to that question alone tells a missing key from a lost frame.

use raftbank_api::{ApiError, FailKind};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberChange, MemberKey, Operation};

use super::Node;
use super::calls::CallId;
use super::context::Context;
use super::kind::Kind;
use super::message::Body;

/// Most rekeys that wait for their members at a time.
const WAITING_MAX: usize = 16;
/// A member lacks the new key once it has answered this many challenges with the listed key only.
const MISSES_MAX: u32 = 3;

/// The longest that a leader waits for a proof.
pub(super) fn wait_ms(cx: &Context) -> u64 {
    2 * super::survey::wait_ms(cx)
}

/// A rekey that waits for its member's proof.
#[derive(Debug)]
pub(super) struct KeyCheck {
    pub call: CallId,
    id: NodeId,
    /// The member as it would be after the change.
    rekeyed: Member,
    listed: MemberKey,
    since_ms: u64,
    /// When the last challenge was sent.
    asked_ms: Option<u64>,
    /// The size of that challenge's head, until it is answered with the listed key.
    unanswered: Option<u64>,
    misses: u32,
    is_proven: bool,
}

impl Node {
    /// The check that this call needs, if it is a rekey that is not forced and that the ledger could accept.
    pub(super) fn key_check(&self, call: CallId) -> Option<KeyCheck> {
        let Kind::Write { request, force: false } = &self.calls.get(call)?.kind else { return None };
        let Operation::Member(MemberChange::Rekey { name, key }) = &request.operation else { return None };
        let members = self.chain.state().members();
        let (number, member) = members.named(name)?;
        members.iter().all(|(_, member)| member.key != *key).then(|| KeyCheck {
            call,
            id: NodeId(number),
            rekeyed: Member { key: *key, ..member.clone() },
            listed: member.key,
            since_ms: self.cx.now_ms(),
            asked_ms: None,
            unanswered: None,
            misses: 0,
            is_proven: NodeId(number) == self.cx.id() && self.cx.holds(key),
        })
    }

    pub(super) fn begin_key_check(&mut self, check: KeyCheck) {
        if self.key_checks.len() == WAITING_MAX {
            let message = "too many key rotations are in flight; retry shortly";
            self.calls.decline(check.call, "overloaded", message, &mut self.cx);
            return;
        }
        self.key_checks.push(check);
        self.advance_key_checks();
    }

    /// A member has signed a head with this key.
    pub(super) fn key_shown(&mut self, from: NodeId, size: u64, key: MemberKey, signature: &[u8]) {
        for check in self.key_checks.iter_mut().filter(|check| check.id == from) {
            if key == check.rekeyed.key {
                let signed = self.heads.own_head(size, &self.cx).zip(self.cx.verifier(&check.rekeyed));
                check.is_proven |= signed.is_some_and(|(head, verifier)| verifier.verify(&head.text(), signature));
            } else if key == check.listed && check.unanswered.take_if(|asked| *asked == size).is_some() {
                check.misses += 1;
            }
        }
        self.advance_key_checks();
    }

    /// Queues or refuses the rekeys that are decided, and repeats the challenges of the others.
    pub(super) fn advance_key_checks(&mut self) {
        for mut check in std::mem::take(&mut self.key_checks) {
            let Some(call) = self.calls.get(check.call) else { continue };
            // The client must hear the verdict before its own deadline.
            let wait_ms = wait_ms(&self.cx).min(call.deadline_ms.saturating_sub(call.asked_ms) * 2 / 3);
            match self.verdict(&check, wait_ms) {
                Some(Ok(())) => self.batcher.queue(check.call),
                Some(Err(error)) => _ = self.calls.finish(check.call, error.into(), &mut self.cx),
                None => {
                    self.challenge(&mut check);
                    self.key_checks.push(check);
                }
            }
        }
    }

    /// `None`: the member may still answer.
    fn verdict(&self, check: &KeyCheck, wait_ms: u64) -> Option<Result<(), ApiError>> {
        let (name, key) = (&check.rekeyed.name, check.rekeyed.key);
        let refused = |code, message: String| Some(Err(ApiError::new(FailKind::Refused, code, message)));
        if check.is_proven {
            return Some(self.objection(check.call).map_or(Ok(()), Err));
        }
        if check.id == self.cx.id() || check.misses >= MISSES_MAX {
            let message = format!(
                "{name} is running without this key and would be locked out. Restart {name} after `raftbankd \
                 --new-key`, and pass the key that `raftbankd --key` prints on its machine"
            );
            return refused("member_running", message);
        }
        let waited_ms = self.cx.since_ms(check.since_ms);
        if self.peers.is_reachable(check.id, &self.cx) {
            let message = format!(
                "{name} is running but has not shown that it holds this key, so it might be locked out. Retry once \
                 `bankctl member` shows that it has caught up"
            );
            return if waited_ms < wait_ms { None } else { refused("member_running", message) };
        }
        // It may have lost its key, or may just be restarting with the new one.
        match self.loses_majority(&MemberChange::Rekey { name: name.clone(), key }) {
            None => (waited_ms >= wait_ms / 2).then_some(Ok(())),
            Some(_) if waited_ms < wait_ms => None,
            Some(message) => refused("no_majority_left", message),
        }
    }

    /// Sends the challenge once per heartbeat, because frames get lost.
    fn challenge(&mut self, check: &mut KeyCheck) {
        if check.asked_ms.is_some_and(|asked_ms| self.cx.since_ms(asked_ms) < self.cx.heartbeat_ms()) {
            return;
        }
        // A member signs only heads of its own chain, and under load it is always a little behind.
        let height = self.peers.get(check.id).map_or(0, |peer| peer.height).min(self.chain.height());
        let Some(head) = self.heads.own_head(height + 1, &self.cx) else { return };
        (check.asked_ms, check.unanswered) = (Some(self.cx.now_ms()), Some(head.size));
        for key in [check.rekeyed.key, check.listed] {
            self.cx.send(check.id, Body::HaveHead { size: head.size, root: head.root.0, key: key.0 });
        }
    }
}
