//! What the kernel's slow spell needs from this simulator.

use raftbank_consensus::{Index, NodeId, Term};

use super::world::{Event, World};
use crate::simulators::kernel::{Simulation, SlowSpell};

impl World {
    /// Whether a slow member still keeps up with the clients, and so counts as working. With tiny chunks, it receives
    /// only a few records for each sync or round trip.
    pub fn keeps_up_when_slow(&self) -> bool {
        self.chunk_bytes_max >= 1 << 20
    }
}

impl SlowSpell for World {
    fn voter_ids(&self) -> Vec<NodeId> {
        self.members().voters.clone()
    }

    fn leadership(&self) -> Option<(NodeId, Term)> {
        self.leader().map(|leader| (leader, self.server(leader).term))
    }

    fn last_commit(&self) -> (Index, Term) {
        let applied = self.servers.iter().map(|server| (server.applied, server.terms[server.applied as usize]));
        applied.max().expect("a founder")
    }

    fn set_sync_us(&mut self, node: NodeId, sync_us: Option<(u64, u64)>) {
        let server = self.server_mut(node);
        server.sync_us = sync_us.unwrap_or(server.healthy_sync_us);
    }

    fn switch_off(&mut self, node: NodeId) {
        self.power_cut(node);
    }

    fn switch_on(&mut self, node: NodeId) {
        self.later(1, Event::Start(node));
    }
}
