//! What a node knows about its peers' chains. Chains are measured by their size: the height of the tip plus one.

use std::collections::BTreeSet;

use raftbank_ledger::Hash;

use crate::message::ChainReport;
use crate::rules;

/// The name of the finding.
pub(crate) const CHECK_FORKED: &str = "cluster.forked";
/// The error message for the requests at a node that a fork has left without a quorum.
pub(crate) const IS_FORKED: &str = "this node's blocks conflict with its peers' blocks, so it confirms no reads or \
    writes; bankctl status says what to do";

/// Proof that two ledgers exist. It must outlive the process: see [`Node::fork`](crate::Node::fork).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fork {
    /// The height of the last block that both sides have. `None` if the stored fork is unreadable.
    pub last_common: Option<u64>,
    /// The names of the members on the other side.
    pub others: BTreeSet<String>,
}

/// The comparison with one peer.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// The peer's process that `outcome` is about.
    pub(super) process: Option<u64>,
    pub(super) outcome: Outcome,
    /// The most blocks of this node's chain that any process of the member has shown to have.
    pub(super) shared: u64,
    /// The size at which the roots of this process have matched last.
    matched: u64,
    /// When this node last asked for a root.
    pub(super) asked_ms: Option<u64>,
    /// A report that waits for an old root of this node, and the roots that have been read for it.
    pub(super) waiting: Option<(ChainReport, Vec<(u64, Hash)>)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Outcome {
    #[default]
    Unknown,
    /// This node has asked for the root at this size, which was then its own.
    Asked(u64),
    /// One chain extends the other.
    Agreed,
    Conflict(Conflict),
}

/// The bounds of the search for the last common block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Conflict {
    pub since_ms: u64,
    /// The chains have at least this many blocks in common.
    pub common: u64,
    /// They have fewer than this.
    pub limit: u64,
}

impl Conflict {
    /// Returns the size to compare next, or `None` once the search has ended.
    pub fn next_size(self) -> Option<u64> {
        (self.common + 1 < self.limit).then(|| self.common.midpoint(self.limit))
    }
}

impl Comparison {
    /// Returns whether the peer's word about the chain counts.
    pub fn is_trusted(&self) -> bool {
        let is_agreed = self.outcome == Outcome::Agreed;
        rules::trusts_chain(is_agreed)
    }

    pub fn is_conflict(&self) -> bool {
        matches!(self.outcome, Outcome::Conflict(_))
    }

    pub(super) fn has_agreed_at(&self, size: u64) -> bool {
        self.outcome == Outcome::Agreed && self.matched == size
    }

    /// Starts over, because the peer may be another process now.
    pub fn restart(&mut self) {
        *self = Self { shared: self.shared, ..Self::default() };
    }

    /// Returns the size of the root that this node needs next.
    pub(super) fn question(&self, own_size: u64) -> Option<u64> {
        match self.outcome {
            Outcome::Unknown | Outcome::Asked(_) => Some(own_size),
            Outcome::Agreed => None,
            Outcome::Conflict(conflict) => conflict.next_size(),
        }
    }

    /// Records that the chains differ somewhere. `shorter` is the size of the shorter one.
    pub(super) fn begin_conflict(&mut self, shorter: u64, now_ms: u64) {
        if !self.is_conflict() {
            // Members have the same genesis block.
            self.outcome = Outcome::Conflict(Conflict { since_ms: now_ms, common: 1, limit: shorter + 1 });
        }
    }

    /// Records that both chains have the same root at `size`.
    pub(super) fn record_match(&mut self, size: u64, shorter: u64) {
        self.shared = self.shared.max(size);
        self.matched = size;
        match &mut self.outcome {
            Outcome::Conflict(conflict) => {
                conflict.common = conflict.common.max(size);
                conflict.limit = conflict.limit.max(size + 1);
            }
            // Both chains may have grown since the question. The next beacons compare those blocks.
            Outcome::Asked(asked) if size >= shorter.min(*asked) => self.outcome = Outcome::Agreed,
            Outcome::Unknown if size >= shorter => self.outcome = Outcome::Agreed,
            Outcome::Unknown | Outcome::Asked(_) | Outcome::Agreed => {}
        }
    }

    /// Records that the roots at `size` differ.
    pub(super) fn record_mismatch(&mut self, size: u64, now_ms: u64) {
        self.begin_conflict(size, now_ms);
        if let Outcome::Conflict(conflict) = &mut self.outcome {
            conflict.limit = conflict.limit.min(size);
        }
    }

    /// Returns how many blocks the two chains have in common, once that is known.
    pub(super) fn common(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Conflict(conflict) if conflict.next_size().is_none() => Some(conflict.common),
            _ => None,
        }
    }
}
