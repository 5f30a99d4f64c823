//! The simulated operator, which adds and removes members and replaces those that lost their disks.

use raftbank_consensus::{Entry, Input, Members, NodeId};

use super::world::{Event, World};
use crate::rules::Violation;
use crate::simulators::kernel::Simulation;

/// The limit on machines in a run, including removed ones.
const SERVERS_MAX: usize = 14;
/// The limit on voters.
const VOTERS_MAX: usize = 7;

impl World {
    /// Starts the operator.
    pub fn add_operator(&mut self) {
        self.later(50_000, Event::Operator);
    }

    pub(super) fn operate(&mut self) -> Result<(), Violation> {
        let pause_us = self.kernel.rng.range(20_000, 400_000);
        self.later(pause_us, Event::Operator);
        if self.is_operator_away {
            return Ok(());
        }
        let Some(leader) = self.serving().filter(|leader| self.server(*leader).is_running()) else { return Ok(()) };
        let before = self.server(leader).members().clone();
        let Some(members) = self.next_members(leader, &before) else { return Ok(()) };
        let Some(status) = self.server(leader).status() else { return Ok(()) };
        // An operation of client 0, which does not exist.
        let mut bytes = self.servers.len().to_be_bytes().to_vec();
        bytes.extend(self.server(leader).chain[status.last_index as usize].to_be_bytes());
        let term = status.term;
        let last_index = status.last_index;
        let entry = Entry::from(bytes);
        self.step(leader, Input::Propose { term, last_index, entry, members: Some(Box::new(members)) })
    }

    /// The next membership change, if any. It changes at most one voter.
    fn next_members(&mut self, leader: NodeId, before: &Members) -> Option<Members> {
        let mut members = before.clone();
        let is_lost = |id: &NodeId| self.server(*id).lost;
        if let Some(lost) = before.voters.iter().chain(&before.learners).copied().find(is_lost) {
            remove(&mut members, lost);
            if self.servers.len() < SERVERS_MAX {
                members.learners.push(self.add_server());
            }
            self.counts.replaced += 1;
            return Some(members);
        }
        let caught_up = |id: &NodeId| self.server(*id).is_up() && self.applied(*id) + 2 >= self.applied(leader);
        let ready = before.learners.iter().copied().find(caught_up);
        // The liveness check awaits every member, and empty ones can be added faster than tiny chunks fill them.
        let has_room = self.servers.len() < SERVERS_MAX && (self.faults.is_some() || before.learners.is_empty());
        match (ready, self.kernel.rng.below(4)) {
            (Some(learner), 1..) if members.voters.len() < VOTERS_MAX => {
                remove(&mut members, learner);
                members.voters.push(learner);
                members.voters.sort_unstable();
                self.counts.promoted += 1;
            }
            (None, 0) if has_room => members.learners.push(self.add_server()),
            (_, 1) if members.voters.len() > 1 => {
                // Possibly the leader itself.
                let removed = self.kernel.rng.pick(&before.voters);
                remove(&mut members, removed);
                self.counts.removed += 1;
            }
            _ => return None,
        }
        Some(members)
    }
}

fn remove(members: &mut Members, member: NodeId) {
    members.voters.retain(|id| *id != member);
    members.learners.retain(|id| *id != member);
}
