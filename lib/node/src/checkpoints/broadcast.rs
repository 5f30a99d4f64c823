//! Distributes checkpoints, and verifies those that peers send.

use raftbank_consensus::NodeId;
use raftbank_ledger::Members;
use raftbank_proofs::{Checkpoint, Head};

use crate::checkpoints::state::{Checkpoints, RootAt};
use crate::checkpoints::verify::is_valid_checkpoint;
use crate::context::Context;
use crate::message::Body;

/// After an invalid checkpoint, a peer's next ones are ignored for this long, because verification is expensive.
const REFUSE_MS: u64 = 100;
/// The latest checkpoint is broadcast again at this interval, capped at [`REBROADCAST_MS_MAX`], in case it was lost.
const REBROADCAST_HEARTBEATS: u64 = 20;
const REBROADCAST_MS_MAX: u64 = 5_000;

impl Checkpoints {
    pub(super) fn broadcast(&mut self, cx: &mut Context) {
        self.announced_ms = cx.now_ms();
        for peer in cx.others() {
            self.send_latest(peer, cx);
        }
    }

    pub(super) fn rebroadcast(&mut self, cx: &mut Context) {
        let interval_ms = REBROADCAST_HEARTBEATS.saturating_mul(cx.heartbeat_ms()).min(REBROADCAST_MS_MAX);
        if cx.since_ms(self.announced_ms) >= interval_ms {
            self.broadcast(cx);
        }
    }

    pub fn send_latest(&self, to: NodeId, cx: &mut Context) {
        if let Some(latest) = &self.latest {
            cx.send(to, Body::Head { note: latest.to_string() });
        }
    }

    /// Handles a checkpoint from a peer. One that cannot be verified because its voters are not known yet is dropped,
    /// and arrives again later. Returns a description of the peer's claim if it conflicts with this node's chain.
    pub fn receive(&mut self, from: NodeId, note: &str, members: &Members, cx: &mut Context) -> Option<String> {
        if self.refused_ms.get(&from).is_some_and(|last_ms| cx.since_ms(*last_ms) < REFUSE_MS) {
            return None;
        }
        let checkpoint = Checkpoint::parse(note).ok().filter(|checkpoint| checkpoint.head.cluster_id == cx.cluster());
        let Some(checkpoint) = checkpoint else {
            self.refused_ms.insert(from, cx.now_ms());
            cx.warn(format!("{} sent a checkpoint that is not valid for this cluster", cx.name(from)));
            return None;
        };
        let size = checkpoint.head.size;
        let root = checkpoint.head.root;
        // A checkpoint that waits for the chain is not replaced by a newer one, or a lagging node would never adopt
        // any.
        if size <= self.latest_size() || self.ahead.as_ref().is_some_and(|ahead| ahead.head.size <= size) {
            return None;
        }
        // For a head beyond the applied chain, the latest known member list is the best guess.
        let is_ahead = matches!(self.root_at(size), RootAt::Ahead);
        if !is_valid_checkpoint(&checkpoint, if is_ahead { cx.members() } else { members }) {
            self.refused_ms.insert(from, cx.now_ms());
            return None;
        }
        match self.root_at(size) {
            RootAt::Root(own) if own != root => {
                return Some(format!(
                    "with a quorum of signatures that the log tree over {size} blocks has root {root}, but the \
                     local root is {own}"
                ));
            }
            RootAt::Root(_) | RootAt::Old => self.adopt(checkpoint, cx),
            RootAt::Ahead => self.ahead = Some(checkpoint),
        }
        None
    }

    pub(super) fn adopt(&mut self, checkpoint: Checkpoint, cx: &mut Context) {
        let size = checkpoint.head.size;
        self.latest = Some(checkpoint);
        self.respond_to_waiters(|waiter| waiter.size_min <= size, true, cx);
    }

    /// Adopts the waiting checkpoint once the chain has reached it, if the two match.
    pub fn adopt_reached(&mut self, members: &Members, cx: &mut Context) {
        let size = self.size();
        let Some(ahead) = self.ahead.take_if(|ahead| ahead.head.size <= size) else { return };
        if is_valid_checkpoint(&ahead, members) && self.matches_own_chain(&ahead.head, cx) {
            self.adopt(ahead, cx);
        }
    }

    fn matches_own_chain(&self, Head { size, root, .. }: &Head, cx: &mut Context) -> bool {
        let RootAt::Root(own) = self.root_at(*size) else { return true };
        if own != *root {
            cx.warn(format!(
                "impossible: a quorum signed root {root} for the log tree over {size} blocks, but the local root is \
                 {own}: stop this node and run `raftbankd --verify` to check its records for corruption"
            ));
        }
        own == *root
    }
}
