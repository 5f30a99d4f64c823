//! Collects signatures on the leader, and signs on the voters.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_consensus::NodeId;
use raftbank_ledger::{Hash, Member, MemberNumber, Members};
use raftbank_proofs::{Checkpoint, Head, SignatureLine};

use crate::checkpoints::state::{Checkpoints, Key, RootAt, SigningRound};
use crate::context::Context;
use crate::message::Body;

/// Election timeouts after which a newer head replaces the one being signed. A slower response would be too slow for
/// consensus as well, and a member that has restarted since may no longer remember that root.
const ROUND_ELECTIONS: u64 = 2;
/// The interval between requests to sign a change of the voters, if checkpoints are disabled.
const CHANGE_INTERVAL_MS: u64 = 100;

impl Checkpoints {
    /// On the leader, requests signatures if there is something new to sign, and repeats what may have been lost.
    pub fn collect_signatures(&mut self, members: &Members, cx: &mut Context) {
        self.rebroadcast(cx);
        let (size, interval_ms) = (self.size(), cx.config().checkpoint_ms);
        let is_new = size > self.latest_size() && interval_ms > 0;
        if !is_new && self.unsigned(members).is_none() {
            return self.stop_collecting();
        }
        let interval_ms = if interval_ms > 0 { interval_ms } else { CHANGE_INTERVAL_MS };
        if self.requested_ms.is_some_and(|requested_ms| cx.since_ms(requested_ms) < interval_ms) {
            return;
        }
        self.requested_ms = Some(cx.now_ms());
        let is_fresh = |started_ms| cx.since_ms(started_ms) < ROUND_ELECTIONS * cx.election_ms();
        let continues = |round: &SigningRound| round.head.size == size || is_fresh(round.started_ms);
        let mut round = self.round.take_if(|round| continues(round)).unwrap_or_else(|| self.begin_round(size, cx));
        round.invalid.clear();
        let (size, root) = (round.head.size, round.head.root.0);
        for (number, member) in self.signers(size, members) {
            let key = member.key.0;
            if number == cx.id().0 {
                round.signatures.extend(self.signature(size, key, cx).map(|(_, signature)| (key, signature)));
            } else if !round.signatures.contains_key(&key) {
                cx.send(NodeId(number), Body::SignHead { size, root, key });
            }
        }
        self.round = Some(round);
        self.complete_round(members, cx);
    }

    pub fn stop_collecting(&mut self) {
        self.round = None;
    }

    fn begin_round(&self, size: u64, cx: &Context) -> SigningRound {
        let RootAt::Root(root) = self.root_at(size) else { unreachable!("the newest root is known") };
        let head = Head { cluster_id: cx.cluster(), size, root };
        let is_published = size <= self.latest_size() || cx.config().checkpoint_ms == 0;
        SigningRound {
            head,
            started_ms: cx.now_ms(),
            signatures: BTreeMap::new(),
            invalid: BTreeSet::new(),
            is_published,
        }
    }

    /// Returns the height of a change of the voters that still needs signatures.
    fn unsigned(&self, members: &Members) -> Option<u64> {
        members.unsigned().filter(|height| self.change_signed(*height).is_none())
    }

    /// Returns the head that the previous voters have signed for the change at this height.
    pub fn change_signed(&self, height: u64) -> Option<&Checkpoint> {
        self.change.as_ref().filter(|(signed_height, _)| *signed_height == height).map(|(_, checkpoint)| checkpoint)
    }

    /// Returns the members whose signatures are needed for a head of this size.
    fn signers<'a>(&self, size: u64, members: &'a Members) -> Vec<(MemberNumber, &'a Member)> {
        let changed = self.unsigned(members).map(|height| members.voters_before(height));
        let mut all: Vec<_> =
            members.voters_before(size - 1).into_iter().chain(changed.into_iter().flatten()).collect();
        all.sort_unstable_by_key(|(number, member)| (*number, member.key));
        all.dedup_by_key(|(_, member)| member.key);
        all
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

    pub fn add_signature(&mut self, size: u64, key: Key, signature: Vec<u8>, members: &Members, cx: &mut Context) {
        let is_wanted = |round: &&SigningRound| {
            round.head.size == size && !round.signatures.contains_key(&key) && !round.invalid.contains(&key)
        };
        if self.round.as_ref().filter(is_wanted).is_none() {
            return;
        }
        let signer = self.signers(size, members).into_iter().find(|(_, member)| member.key.0 == key);
        let verifier = signer.and_then(|(_, member)| cx.verifier(member));
        let Some((round, verifier)) = self.round.as_mut().zip(verifier) else { return };
        if verifier.verify(&round.head.text(), &signature) {
            round.signatures.insert(key, signature);
            self.complete_round(members, cx);
        } else {
            // The signature is requested again at the next interval.
            round.invalid.insert(key);
        }
    }

    /// Publishes the checkpoint once a quorum has signed.
    fn complete_round(&mut self, members: &Members, cx: &mut Context) {
        let Some(mut round) = self.round.take() else { return };
        if !round.is_published
            && let Some(checkpoint) = round.checkpoint(&members.voters_before(round.head.size - 1), cx)
        {
            round.is_published = true;
            self.adopt(checkpoint, cx);
            self.broadcast(cx);
        }
        if let Some(height) = self.unsigned(members).filter(|height| *height < round.head.size) {
            self.change = round.checkpoint(&members.voters_before(height), cx).map(|checkpoint| (height, checkpoint));
        }
        if !round.is_published || self.unsigned(members).is_some() {
            self.round = Some(round);
        }
    }
}

impl SigningRound {
    /// Returns the head with the signatures of a quorum of these voters, if there are enough.
    fn checkpoint(&self, voters: &[(MemberNumber, &Member)], cx: &Context) -> Option<Checkpoint> {
        let quorum = voters.len() / 2 + 1;
        let line = |member: &Member| {
            let signature = self.signatures.get(&member.key.0)?.clone();
            let key = cx.verifier(member)?;
            Some(SignatureLine { name: key.name().to_owned(), id: key.id(), signature })
        };
        let signatures: Vec<_> = voters.iter().filter_map(|(_, member)| line(member)).take(quorum).collect();
        (signatures.len() == quorum).then(|| Checkpoint { head: self.head.clone(), signatures })
    }
}
