//! Collects signatures on the leader, and signs on the voters.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_consensus::NodeId;
use raftbank_ledger::{Hash, Member, MemberNumber, Members};
use raftbank_proofs::{Checkpoint, Head, SignatureLine};

use crate::checkpoints::state::{Checkpoints, Key, RootAt, SigningRound};
use crate::context::Context;
use crate::message::Body;

/// Response timeouts after which a newer head replaces the one being signed. A slower response would be too slow for
/// consensus as well, and a member that has restarted since may no longer remember that root.
const ROUND_TIMEOUTS: u64 = 2;

impl Checkpoints {
    /// On the leader, requests signatures if there is something new to sign, and repeats what may have been lost.
    pub fn collect_signatures(&mut self, members: &Members, cx: &mut Context) {
        self.rebroadcast(cx);
        let size = self.size();
        let interval_ms = cx.config().checkpoint_ms;
        if size <= self.latest_size() || interval_ms == 0 {
            self.round = None;
            return;
        }
        if self.requested_ms.is_some_and(|requested_ms| cx.since_ms(requested_ms) < interval_ms) {
            return;
        }
        self.requested_ms = Some(cx.now_ms());
        let earlier = self.round.take();
        self.round = Some(self.request_signatures(earlier, size, &members.voters_before(size - 1), cx));
        self.publish(cx);
    }

    pub fn stop_collecting(&mut self) {
        self.round = None;
        self.change = None;
    }

    /// Requests the signatures that the `earlier` round lacks. If there is none, or it is stale, begins one in which
    /// these voters sign the head of this size.
    pub(super) fn request_signatures(
        &self,
        earlier: Option<SigningRound>,
        size: u64,
        voters: &[(MemberNumber, &Member)],
        cx: &mut Context,
    ) -> SigningRound {
        let is_fresh = |started_ms| cx.since_ms(started_ms) < ROUND_TIMEOUTS * cx.response_ms();
        let continued = earlier.filter(|round| round.head.size == size || is_fresh(round.started_ms));
        let mut round = continued.unwrap_or_else(|| SigningRound {
            head: self.own_head(size, cx).expect("the caller has chosen a known root"),
            voters: voters.iter().map(|(number, member)| (NodeId(*number), (*member).clone())).collect(),
            started_ms: cx.now_ms(),
            requested_ms: cx.now_ms(),
            signatures: BTreeMap::new(),
            invalid: BTreeSet::new(),
        });
        round.requested_ms = cx.now_ms();
        round.invalid.clear();
        let Head { size, root, .. } = round.head;
        for (id, member) in &round.voters {
            let key = member.key.0;
            if round.signatures.contains_key(&key) {
                continue;
            }
            if *id == cx.id() {
                round.signatures.extend(self.signature(size, key, cx).map(|(_, signature)| (key, signature)));
            } else {
                cx.send(*id, Body::SignHead { size, root: root.0, key });
            }
        }
        round
    }

    /// Returns this node's root at a size and its signature, if it holds that key.
    fn signature(&self, size: u64, key: Key, cx: &Context) -> Option<(Hash, Vec<u8>)> {
        let RootAt::Root(root) = self.root_at(size) else { return None };
        let signer = cx.config().signers.iter().find(|signer| signer.verifier().public() == key)?;
        Some((root, signer.sign(&Head { cluster_id: cx.cluster(), size, root }.text(), 0)))
    }

    /// Handles `SignHead`. Returns a description of the peer's claim if it conflicts with this node's chain.
    pub fn sign(&mut self, from: NodeId, size: u64, root: Hash, key: Key, cx: &mut Context) -> Option<String> {
        match self.root_at(size) {
            RootAt::Root(own) if own != root => {
                Some(format!("that the log tree over {size} blocks has root {root}, but the local root is {own}"))
            }
            _ => {
                self.confirm(from, size, root, key, cx);
                None
            }
        }
    }

    /// Sends a signature if the head matches this node's chain.
    pub fn confirm(&mut self, from: NodeId, size: u64, root: Hash, key: Key, cx: &mut Context) {
        if let Some((_, signature)) = self.signature(size, key, cx).filter(|(own, _)| *own == root) {
            cx.send(from, Body::HeadSigned { size, key, signature });
        }
    }

    pub fn add_signature(&mut self, size: u64, key: Key, signature: &[u8], cx: &mut Context) {
        for round in self.round.iter_mut().chain(&mut self.change).filter(|round| round.head.size == size) {
            round.add(key, signature, cx);
        }
        self.publish(cx);
    }

    /// Publishes the checkpoint once a quorum has signed.
    fn publish(&mut self, cx: &mut Context) {
        if let Some(checkpoint) = self.round.as_ref().and_then(|round| round.checkpoint(cx)) {
            self.round = None;
            self.adopt(checkpoint, cx);
            self.broadcast(cx);
        }
    }
}

impl SigningRound {
    fn add(&mut self, key: Key, signature: &[u8], cx: &Context) {
        if self.signatures.contains_key(&key) || self.invalid.contains(&key) {
            return;
        }
        let signer = self.voters.iter().find(|(_, member)| member.key.0 == key);
        let Some(verifier) = signer.and_then(|(_, member)| cx.verifier(member)) else { return };
        if verifier.verify(&self.head.text(), signature) {
            self.signatures.insert(key, signature.to_vec());
        } else {
            // The signature is requested again at the next interval.
            self.invalid.insert(key);
        }
    }

    /// Returns the head with the signatures of a quorum, if there are enough.
    pub fn checkpoint(&self, cx: &Context) -> Option<Checkpoint> {
        let quorum = self.voters.len() / 2 + 1;
        if self.signatures.len() < quorum {
            return None;
        }
        let line = |member: &Member| {
            let signature = self.signatures.get(&member.key.0)?.clone();
            let key = cx.verifier(member)?;
            Some(SignatureLine { name: key.name().to_owned(), id: key.id(), signature })
        };
        let signatures: Vec<_> = self.voters.iter().filter_map(|(_, member)| line(member)).take(quorum).collect();
        (signatures.len() == quorum).then(|| Checkpoint { head: self.head.clone(), signatures })
    }
}
