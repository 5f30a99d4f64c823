//! The state of checkpointing: this node's recent roots, the latest checkpoint and the signing rounds in progress.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raftbank_consensus::NodeId;
use raftbank_ledger::{Hash, LogTree, Member};
use raftbank_proofs::{Checkpoint, Head};

use crate::context::Context;

/// How many recent roots of its log tree a node remembers.
const ROOTS_MAX: usize = 4_096;

/// A member's public key.
pub(super) type Key = [u8; 32];

/// This node's root of the log tree at some size.
pub(super) enum RootAt {
    /// It is no longer remembered.
    Old,
    Root(Hash),
    /// The chain has not reached that size.
    Ahead,
}

/// A head for which the leader is collecting signatures.
#[derive(Debug)]
pub(super) struct SigningRound {
    pub head: Head,
    /// Those of whom a quorum must sign, in the order of their numbers.
    pub voters: Vec<(NodeId, Member)>,
    pub started_ms: u64,
    /// When the missing signatures were last requested.
    pub requested_ms: u64,
    pub signatures: BTreeMap<Key, Vec<u8>>,
    /// The keys whose signature was invalid since the last request.
    pub invalid: BTreeSet<Key>,
}

/// A client that waits for a checkpoint.
#[derive(Debug)]
pub(super) struct CheckpointWaiter {
    pub size_min: u64,
    pub deadline_ms: u64,
}

#[derive(Debug)]
pub(crate) struct Checkpoints {
    /// The recent roots of this node's log tree, ending with the tip's.
    roots: VecDeque<Hash>,
    /// The tree's size at the first of them.
    roots_from: u64,
    pub(super) latest: Option<Checkpoint>,
    /// A checkpoint that this node's chain has not reached yet.
    pub(super) ahead: Option<Checkpoint>,
    pub(super) round: Option<SigningRound>,
    /// The round for the last change of the voters, until its signatures are recorded.
    pub(super) change: Option<SigningRound>,
    /// When signatures were last requested for a checkpoint.
    pub(super) requested_ms: Option<u64>,
    /// When the latest checkpoint was last broadcast.
    pub(super) announced_ms: u64,
    /// When each peer last sent an invalid checkpoint.
    pub(super) refused_ms: BTreeMap<NodeId, u64>,
    /// Indexed by request token.
    pub(super) waiters: BTreeMap<u64, CheckpointWaiter>,
}

impl Checkpoints {
    pub fn new(log: &LogTree) -> Self {
        Self {
            roots: VecDeque::from([log.root()]),
            roots_from: log.size(),
            latest: None,
            ahead: None,
            round: None,
            change: None,
            requested_ms: None,
            announced_ms: 0,
            refused_ms: BTreeMap::new(),
            waiters: BTreeMap::new(),
        }
    }

    /// Records the root of the log tree after a block is applied.
    pub fn append_root(&mut self, log: &LogTree) {
        assert_eq!(log.size(), self.size() + 1, "one root for each size");
        self.roots.push_back(log.root());
        if self.roots.len() > ROOTS_MAX {
            self.roots.pop_front();
            self.roots_from += 1;
        }
    }

    pub(super) fn size(&self) -> u64 {
        self.roots_from + self.roots.len() as u64 - 1
    }

    pub(super) fn root_at(&self, size: u64) -> RootAt {
        let Some(position) = size.checked_sub(self.roots_from) else { return RootAt::Old };
        match usize::try_from(position).ok().and_then(|position| self.roots.get(position)) {
            Some(root) => RootAt::Root(*root),
            None => RootAt::Ahead,
        }
    }

    /// Returns this node's unsigned head at a size, if it remembers that root.
    pub fn own_head(&self, size: u64, cx: &Context) -> Option<Head> {
        let RootAt::Root(root) = self.root_at(size) else { return None };
        Some(Head { cluster_id: cx.cluster(), size, root })
    }

    pub fn latest(&self) -> Option<&Checkpoint> {
        self.latest.as_ref()
    }

    pub(super) fn latest_size(&self) -> u64 {
        self.latest.as_ref().map_or(0, |latest| latest.head.size)
    }

    pub fn is_idle(&self) -> bool {
        self.round.is_none() && self.change.is_none() && self.waiters.is_empty()
    }
}
