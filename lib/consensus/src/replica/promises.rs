//! What a member can never lose while it keeps its disk. A node that lacks it runs from an old copy of that disk.

use serde::{Deserialize, Serialize};

use super::{Replica, RoleState};
use crate::{Index, NodeId, Term};

/// A term and a committed record that are durable on a member. An uncommitted record may be truncated, so its absence
/// would prove nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    /// The member has reached this term.
    pub term: Term,
    /// The record's index.
    pub index: Index,
    /// The record's term.
    pub record_term: Term,
}

impl Promise {
    /// Combines two promises of one member, whatever their order.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        let longer = if other.index > self.index { other } else { self };
        Self { term: self.term.max(other.term), ..longer }
    }
}

impl Replica {
    /// What this node will still have after any crash.
    pub fn promise(&self) -> Promise {
        self.promise_up_to(self.log.synced())
    }

    /// What a peer has acknowledged to this leader.
    pub fn promise_of(&self, peer: NodeId) -> Option<Promise> {
        let RoleState::Leader(leader) = &self.state else { return None };
        let matched = leader.peers.get(&peer)?.matched;
        (matched > 0).then(|| self.promise_up_to(matched))
    }

    /// Whether this node has everything that it is said to have promised.
    pub fn keeps(&self, promise: Promise) -> bool {
        self.hard.term >= promise.term && self.has_record(promise)
    }

    /// Whether this node's log has the record of a promise.
    pub fn has_record(&self, promise: Promise) -> bool {
        self.log.term_at(promise.index) == Some(promise.record_term)
    }

    /// This node's current term and its last committed record, durable or not.
    pub fn committed(&self) -> Promise {
        Promise { term: self.hard.term, ..self.promise_up_to(self.log.commit()) }
    }

    /// Whether what a peer has [committed](Replica::committed) cannot belong to the same history as this log: another
    /// record is committed here, or this node leads that term or a later one and lacks it (leader completeness, §3.6.1).
    pub fn contradicts(&self, committed: Promise) -> bool {
        let is_later_leader = matches!(self.state, RoleState::Leader(_)) && self.hard.term >= committed.term;
        (is_later_leader || committed.index <= self.log.commit()) && !self.has_record(committed)
    }

    /// Whether a peer has told this leader that it lacks a record which it had acknowledged.
    pub fn has_lost_records(&self, peer: NodeId) -> bool {
        let RoleState::Leader(leader) = &self.state else { return false };
        leader.peers.get(&peer).is_some_and(|progress| progress.has_lost_records)
    }

    fn promise_up_to(&self, durable: Index) -> Promise {
        let index = durable.min(self.log.commit());
        let record_term = self.log.term_at(index).expect("committed records are in the log");
        Promise { term: self.hard_synced.term, index, record_term }
    }
}
