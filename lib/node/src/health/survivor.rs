//! Tells `bankctl cluster recover` how far this node's log and those of its peers reach.

use raftbank_api::NodeRole;
use raftbank_api::survivor::{self, LogEnd, PeerLog, SurvivorReport};
use raftbank_consensus::NodeId;
use raftbank_ledger::Header;

use crate::node::Node;

impl Node {
    pub(crate) fn survivor_report(&self) -> SurvivorReport {
        let status = self.status(false);
        let live: Vec<_> = self.peers.live(&self.cx).map(|(id, _)| id).collect();
        let mut peers = Vec::new();
        for (number, member) in self.cx.members().iter() {
            let id = NodeId(number);
            let Some(peer) = self.peers.get(id).filter(|_| id != self.cx.id()) else { continue };
            let is_reachable = live.contains(&id);
            // The height is also 0 for a peer that was never heard, and for a forked one that has disconnected.
            let is_known = is_reachable || peer.height > 0;
            peers.push(PeerLog {
                name: member.name.to_string(),
                is_reachable,
                is_forked: peer.comparison.is_conflict(),
                end: is_known.then(|| peer.log_end.unwrap_or(LogEnd::at(peer.height))),
            });
        }
        SurvivorReport {
            cluster_id: status.cluster_id,
            end: self.log_end(),
            is_sole_voter: self.cx.voters() == 1 && self.cx.is_voter(self.cx.id()),
            has_quorum: self.peers.has_quorum(&self.cx),
            leader: self.sign_of_leader(),
            is_member: self.cx.members().get(self.cx.id().0).is_some(),
            has_relay: self.peers.is_linked(),
            refusals: status.relays.into_iter().filter(|relay| relay.refused.is_some()).collect(),
            peers,
        }
    }

    /// What this node's beacons say about the end of its log. Only a recovery needs that, so a node with a leader
    /// leaves it out.
    pub(crate) fn announced_log_end(&self) -> Option<LogEnd> {
        self.leadership.leader().is_none().then(|| self.log_end())
    }

    fn log_end(&self) -> LogEnd {
        let tip = self.chain.state().tip();
        let last_entry = self.engine.cached_records().rev().find_map(|record| record.entry.as_ref());
        let stored = last_entry.and_then(|entry| Header::of_block(entry).ok());
        match stored.filter(|header| header.height > tip.height) {
            Some(Header { height, term, time_ms, .. }) => {
                LogEnd { height, term, time_ms: Some(time_ms), committed: tip.height }
            }
            None => LogEnd { height: tip.height, term: tip.term, time_ms: Some(tip.time_ms), committed: tip.height },
        }
    }

    /// A peer counts too, because this node may merely be cut off from the leader.
    fn sign_of_leader(&self) -> Option<String> {
        if let Some(leader) = self.leadership.leader() {
            return Some(format!("{} leads it in term {}", self.cx.name(leader), self.leadership.term()));
        }
        for (id, peer) in self.peers.live(&self.cx) {
            let Some((standing, _)) = &peer.standing else { continue };
            if survivor::has_leader(standing, peer.log_end.as_ref()) {
                let verb = if standing.role == NodeRole::Leader { "leads it" } else { "follows that leader" };
                return Some(format!("{} {verb} in term {}", self.cx.name(id), standing.term));
            }
        }
        None
    }
}
