//! The relays: which of them carry a frame, and what processes learn about their connections.

use std::rc::Rc;

use raftbank_api::RelayConnection;
use raftbank_consensus::NodeId;
use raftbank_node::LinkChange;

use super::event::Event;
use super::world::World;
use crate::simulators::kernel::Simulation;

/// Frames up to this size go through every relay.
const SMALL_BYTES: usize = 512;

impl World {
    /// As in the daemon, small frames go through every relay, and large ones through one.
    pub(super) fn send(&mut self, from: NodeId, to: NodeId, payload: Vec<u8>) {
        let common = |relay: &usize| self.relays[*relay] && self.is_linked(from, *relay) && self.is_linked(to, *relay);
        let mut ways: Vec<usize> = (0..self.relays.len()).filter(common).collect();
        if payload.len() > SMALL_BYTES && !ways.is_empty() {
            ways = vec![self.kernel.rng.pick(&ways)];
        }
        let copies: Vec<u64> = ways.iter().flat_map(|_| self.kernel.copies(from, to)).collect();
        self.counts.messages_lost += u64::from(copies.is_empty());
        self.counts.messages_repeated += u64::from(copies.len() > 1);
        let payload = Rc::new(payload);
        for delay_us in copies {
            let frame = self.delivery(from, to, &payload);
            self.later(delay_us, frame);
        }
    }

    pub(super) fn is_linked(&self, node: NodeId, relay: usize) -> bool {
        let machine = self.machines.get(node.position()).and_then(|machine| machine.process.as_ref());
        machine.is_some_and(|process| process.linked[relay])
    }

    /// Tells a process the state of its relay connections.
    pub(super) fn relays_change(&mut self, node: NodeId) {
        let machine = self.machine(node);
        let epoch = machine.epoch;
        let Some(process) = &machine.process else { return };
        let relay = |connected: &bool| RelayConnection { connected: *connected, ..RelayConnection::default() };
        let change = LinkChange::Relays(process.linked.iter().map(relay).collect());
        self.later(10, Event::Link { node, epoch, change });
    }

    /// A member has connected to a relay: it and the others there learn of each other.
    pub(super) fn peers_found(&mut self, node: NodeId, relay: usize) {
        let there: Vec<NodeId> =
            self.ids().into_iter().filter(|id| *id != node && self.is_linked(*id, relay)).collect();
        for other in there {
            let delay_us = self.kernel.rng.range(50, 2_000);
            for (one, found) in [(node, other), (other, node)] {
                let epoch = self.machine(one).epoch;
                self.later(delay_us, Event::Link { node: one, epoch, change: LinkChange::Up(found) });
            }
        }
    }

    /// A member has left a relay: the peers that share no other relay with it are notified.
    pub(super) fn peers_lost(&mut self, node: NodeId) {
        let meets = |other: NodeId| {
            (0..self.relays.len()).any(|relay| self.is_linked(node, relay) && self.is_linked(other, relay))
        };
        let others: Vec<NodeId> = self.ids().into_iter().filter(|id| *id != node && !meets(*id)).collect();
        for other in others {
            let epoch = self.machine(other).epoch;
            let delay_us = self.kernel.rng.range(50, 2_000);
            self.later(delay_us, Event::Link { node: other, epoch, change: LinkChange::Down(node) });
        }
    }
}
