//! The node's view of its role, and the progress of a transfer or shutdown.

use raftbank_consensus::{Input, NodeId, Role, Term};
use raftbank_ledger::NodeName;

use crate::requests::tracked::Ticket;

#[derive(Debug)]
pub(crate) struct Leadership {
    role: Role,
    leader: Option<NodeId>,
    term: Term,
    /// Whether this node is the leader and has applied its term's no-op, so that it may propose and serve reads.
    is_serving: bool,
    /// When the shutdown began.
    stopping_since_ms: Option<u64>,
    /// Whether a leadership transfer is in progress.
    transferring: bool,
    /// Whether this node has transferred leadership since the shutdown began. It then stays until it knows the new
    /// leader.
    awaits_successor: bool,
    /// Whether consensus was told not to campaign or lead.
    is_ineligible: bool,
}

impl Leadership {
    pub fn new(term: Term) -> Self {
        Self {
            role: Role::Follower,
            leader: None,
            term,
            is_serving: false,
            stopping_since_ms: None,
            transferring: false,
            awaits_successor: false,
            is_ineligible: false,
        }
    }

    pub fn role(&self) -> Role {
        self.role
    }

    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    pub fn term(&self) -> Term {
        self.term
    }

    pub fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    pub fn is_serving(&self) -> bool {
        self.is_serving
    }

    pub fn may_propose(&self) -> bool {
        self.is_serving && !self.is_stopping() && !self.transferring
    }

    pub fn is_stopping(&self) -> bool {
        self.stopping_since_ms.is_some()
    }

    /// Records a role change. Returns whether it ends a leadership of this node.
    pub fn update(&mut self, role: Role, leader: Option<NodeId>, term: Term) -> bool {
        let was_deposed = self.is_leader() && (role != Role::Leader || term != self.term);
        self.role = role;
        self.leader = leader;
        self.term = term;
        self.is_serving &= !was_deposed;
        self.transferring &= self.is_leader() && !was_deposed;
        was_deposed
    }

    /// Records that a term's no-op is applied. Returns whether this node leads that term, and so begins to serve.
    pub fn begin_serving(&mut self, term: Term) -> bool {
        let begins = self.is_leader() && self.term == term;
        self.is_serving |= begins;
        begins
    }

    pub fn stop_serving(&mut self) {
        self.is_serving = false;
    }

    pub fn begin_shutdown(&mut self, now_ms: u64) {
        self.stopping_since_ms.get_or_insert(now_ms);
        self.awaits_successor |= self.transferring;
    }

    /// Records a transfer to a chosen member.
    pub fn begin_transfer(&mut self) {
        self.transferring = true;
    }

    pub fn is_transferring(&self) -> bool {
        self.transferring
    }

    /// Resumes proposing after a requested transfer has failed.
    pub fn cancel_transfer(&mut self) {
        self.transferring = false;
    }

    /// Returns the next input for consensus during a shutdown. `can_transfer` means that no block is in flight and a
    /// successor is reachable.
    pub fn step_down(&mut self, can_transfer: bool, successor: Option<NodeId>) -> Option<Input> {
        if !self.is_leader() {
            return self.become_ineligible();
        }
        if self.transferring || !can_transfer {
            return None;
        }
        self.transferring = true;
        self.awaits_successor = true;
        Some(Input::TransferLeadership(successor))
    }

    fn become_ineligible(&mut self) -> Option<Input> {
        (!std::mem::replace(&mut self.is_ineligible, true)).then_some(Input::Eligible(false))
    }

    /// Steps down after a transfer on shutdown has failed.
    pub fn transfer_failed(&mut self) -> Option<Input> {
        self.transferring = false;
        self.become_ineligible()
    }

    /// Returns whether the cluster still needs this node: it is the leader, or its successor is not elected yet.
    pub fn is_needed(&self) -> bool {
        self.is_leader() || self.awaits_successor && self.leader.is_none()
    }

    /// Returns how long ago the shutdown began.
    pub fn stopping_ms(&self, now_ms: u64) -> Option<u64> {
        self.stopping_since_ms.map(|since_ms| now_ms.saturating_sub(since_ms))
    }
}

/// A leadership transfer that clients have requested, or that a stalled disk has caused.
#[derive(Debug)]
pub(crate) struct LeaderTransfer {
    pub to: NodeName,
    /// Whether the target has caught up and was told to campaign.
    pub was_sent: bool,
    /// The requests that wait for the transfer.
    pub tickets: Vec<Ticket>,
}
