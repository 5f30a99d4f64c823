//! Decides whether this node may speak for the ledger.
//!
//! A forked or fenced node may hold payments that the cluster's ledger lacks, so it must confirm nothing from its own
//! chain. Writes, retries, lookups, event streams and health checks all ask [`Node::service_state`].

use raftbank_api::{ApiError, FailKind, codes};

use crate::fencing::state::IS_FENCED;
use crate::forks::state::IS_FORKED;
use crate::node::Node;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServiceState {
    /// The node's chain is a prefix of the ledger, as far as the node knows. It may still lack a leader.
    Serving,
    /// There are two ledgers, and no quorum vouches for this node's.
    Forked,
    /// The node is an old copy or a duplicate of a member.
    Fenced,
}

impl ServiceState {
    /// The error code and message for the requests that a node in this state turns away.
    pub fn refusal(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Serving => None,
            Self::Forked => Some((codes::FORKED, IS_FORKED)),
            Self::Fenced => Some((codes::FENCED, IS_FENCED)),
        }
    }
}

impl Node {
    pub(crate) fn service_state(&self) -> ServiceState {
        if self.fence().is_some() {
            return ServiceState::Fenced;
        }
        if self.has_leader() {
            return ServiceState::Serving;
        }
        // The stored fork counts too, because isolating a stray node hides the peers that contradict it.
        let has_seen_fork = self.fork.is_some() || self.peers.conflicting(&self.cx).next().is_some();
        if has_seen_fork && !self.peers.has_quorum_on_this_chain(&self.cx) {
            return ServiceState::Forked;
        }
        ServiceState::Serving
    }

    /// Returns why this node must not report on payments, even from its own blocks.
    pub fn refusal(&self) -> Option<ApiError> {
        let (code, message) = self.service_state().refusal()?;
        Some(ApiError::new(FailKind::NotExecuted, code, message))
    }

    /// Returns whether a client with a choice of nodes should use this one.
    pub fn serves_under_leader(&self) -> bool {
        self.leadership.leader().is_some() && self.service_state() == ServiceState::Serving
    }

    /// If this node has stopped serving, ends the requests and block streams that it had accepted.
    pub(crate) fn review_service(&mut self) {
        let Some((code, message)) = self.service_state().refusal() else { return };
        for ticket in self.tracker.awaiting_leader() {
            self.tracker.decline(ticket, code, message, &mut self.cx);
        }
        self.watchers.end_block_streams(code, message, &mut self.cx);
    }
}
