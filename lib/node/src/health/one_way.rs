//! Finds the voters that this node hears, but that have lost the leader in at least one direction.
//!
//! Hearing a peer does not show that the peer hears anyone, so each beacon names the voters that its sender misses.

use raftbank_api::Finding;
use raftbank_api::consensus::CHECK_LINK;
use raftbank_consensus::NodeId;

use crate::node::Node;

impl Node {
    /// Whether a reachable peer has said that it does not hear `sender`.
    pub(super) fn is_unheard_by(&self, receiver: NodeId, sender: NodeId) -> bool {
        self.peers.reachable(&self.cx).any(|(id, peer)| id == receiver && peer.unheard.contains(&sender))
    }

    pub(super) fn voters_without_leader(&self) -> Option<Finding> {
        let leader = self.leadership.leader()?;
        let voters = self.peers.reachable(&self.cx).map(|(id, _)| id).filter(|id| self.cx.is_voter(*id));
        let unlinked = voters.filter(|id| self.is_unheard_by(leader, *id) || self.is_unheard_by(*id, leader));
        let names: Vec<_> = unlinked.map(|id| self.cx.name(id)).collect();
        let remedy = "check both directions of that link: run bankctl status on the machines at its ends";
        let message = format!("the leader has no working link to {}", names.join(", "));
        (!names.is_empty()).then(|| Finding::warning(CHECK_LINK, message, remedy).about(names))
    }
}
