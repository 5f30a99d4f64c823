//! What the kernel's slow spell needs from this simulator.

use raftbank_consensus::{Index, NodeId, Term};

use super::event::Event;
use super::world::World;
use crate::rules::Violation;
use crate::simulators::kernel::{Simulation, SlowSpell, Slowness};

/// Longer than the operator's last command can take.
const SETTLE_US: u64 = 1_500_000;

impl World {
    /// Runs a slow spell, unless the operator has left a change of the members unfinished.
    pub(super) fn slow_down(&mut self) -> Result<(), Violation> {
        self.is_operator_away = true;
        self.run_for(SETTLE_US)?;
        if self.is_settled() {
            let slowness = Slowness::draw(&mut self.kernel.rng);
            self.counts.slow_failovers += u64::from(self.slow_spell(slowness)?.is_some());
        }
        self.is_operator_away = false;
        Ok(())
    }
}

impl SlowSpell for World {
    fn voter_ids(&self) -> Vec<NodeId> {
        self.observer.members.voters().map(|(number, _)| NodeId(number)).collect()
    }

    fn leadership(&self) -> Option<(NodeId, Term)> {
        let leader = self.leader()?;
        let (_, _, term) = self.machine(leader).process.as_ref()?.node.role();
        Some((leader, term))
    }

    fn last_commit(&self) -> (Index, Term) {
        (self.observer.last_applied(), self.observer.last_term())
    }

    fn set_sync_us(&mut self, node: NodeId, sync_us: Option<(u64, u64)>) {
        let machine = self.machine_mut(node);
        machine.sync_us = sync_us.unwrap_or(machine.healthy_sync_us);
    }

    fn switch_off(&mut self, node: NodeId) {
        self.power_cut(node);
        // A client would wait for this node until its own timeout, and the cluster might have nothing to commit.
        if let Some(other) = self.voter_ids().into_iter().find(|voter| *voter != node) {
            self.redirect_clients(node, other);
        }
    }

    fn switch_on(&mut self, node: NodeId) {
        self.later(1, Event::Start(node));
    }
}
