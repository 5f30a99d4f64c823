//! Simulated clients. Each retries one write at a time until it commits, and reads in between.

use raftbank_consensus::{Entry, Input, NodeId, Role};

use super::check::ENTRY_BYTES_MIN;
use super::server::Server;
use super::world::{Event, World};
use crate::rules::Violation;
use crate::simulators::kernel::Simulation;

/// Microseconds until a client retries.
const RETRY_AFTER_US: u64 = 400_000;

/// A closed-loop client.
#[derive(Debug, Default)]
pub struct Client {
    /// Its current operation, unique in the run.
    operation: u64,
    /// The node that it is waiting on, and since when.
    waiting_on: Option<(NodeId, u64)>,
    pauses_us: u64,
}

impl World {
    /// Adds clients that each act about every `pauses_us`.
    pub fn add_clients(&mut self, count: usize, pauses_us: u64) {
        for _ in 0..count {
            let at = self.clients.len();
            let operation = (at as u64 + 1) << 32;
            self.clients.push(Client { operation, waiting_on: None, pauses_us });
            self.later(pauses_us, Event::Client(at));
        }
    }

    pub(super) fn client(&mut self, at: usize) -> Result<(), Violation> {
        let Client { operation, waiting_on, pauses_us } = self.clients[at];
        let pause_us = self.kernel.rng.range(pauses_us / 2, pauses_us * 2);
        self.later(pause_us, Event::Client(at));
        // Mostly the newest leader, sometimes a stale one, and sometimes any node.
        let leading: Vec<NodeId> = self.ids().into_iter().filter(|id| self.server(*id).role == Role::Leader).collect();
        let node = match (self.leader(), self.kernel.rng.below(10)) {
            (Some(leader), 0..6) => leader,
            (Some(_), 6..9) => self.kernel.rng.pick(&leading),
            _ => {
                let ids = self.ids();
                self.kernel.rng.pick(&ids)
            }
        };
        if self.kernel.rng.chance(300) {
            return self.read(node);
        }
        match waiting_on {
            Some((_, since)) if self.kernel.now_us - since < RETRY_AFTER_US => return Ok(()),
            Some(_) => {
                self.counts.retries += 1;
                self.clients[at].waiting_on = None;
            }
            None => {}
        }
        let server = self.server(node);
        let Some(status) = server.status().filter(|status| status.can_propose && server.is_running()) else {
            return Ok(());
        };
        let mut bytes = operation.to_be_bytes().to_vec();
        bytes.extend(server.chain[status.last_index as usize].to_be_bytes());
        let epoch = server.epoch;
        bytes.resize(ENTRY_BYTES_MIN + self.kernel.rng.pick(&[0, 0, 10, 100, 700]), 0);
        // Building and mining the block takes time, during which leadership may change.
        let delay_us = self.kernel.rng.pick(&[0, 100, 2_000, 20_000]);
        let term = status.term;
        let last_index = status.last_index;
        let entry = Entry::from(bytes);
        self.clients[at].waiting_on = Some((node, self.kernel.now_us));
        self.later(delay_us, Event::Propose { node, epoch, term, last_index, entry });
        Ok(())
    }

    pub(super) fn read(&mut self, node: NodeId) -> Result<(), Violation> {
        let floor = self.checker.committed();
        let server = self.server_mut(node);
        if !server.is_running() {
            return Ok(());
        }
        let id = server.next_read;
        server.next_read += 1;
        server.reads.insert(id, floor);
        self.step(node, Input::ReadBarrier(id))
    }

    /// After a commit, sends reads to stale leaders, which must not serve them without it.
    pub(super) fn read_from_stale_leaders(&mut self, newest: NodeId) {
        let former = |server: &&Server| server.id != newest && server.is_running() && server.role == Role::Leader;
        let former: Vec<NodeId> = self.servers.iter().filter(former).map(|server| server.id).collect();
        for node in former {
            if self.kernel.rng.chance(300) {
                self.later(0, Event::Read(node));
            }
        }
    }

    /// Completes the write that a node reports as committed.
    pub(super) fn written(&mut self, node: NodeId, entry: &Entry) {
        if let Some(client) = self.waiting_for(entry)
            && client.waiting_on.is_some_and(|(contacted, _)| contacted == node)
        {
            client.waiting_on = None;
            client.operation += 1;
            self.counts.writes += 1;
        }
    }

    /// Lets the client of a rejected proposal retry.
    pub(super) fn refused(&mut self, entry: &Entry) {
        if let Some(client) = self.waiting_for(entry) {
            client.waiting_on = None;
            self.counts.retries += 1;
        }
    }

    fn waiting_for(&mut self, entry: &Entry) -> Option<&mut Client> {
        let operation = u64::from_be_bytes(entry.get(..8)?.try_into().ok()?);
        let at = usize::try_from(operation >> 32).ok()?.checked_sub(1)?;
        self.clients.get_mut(at).filter(|client| client.operation == operation)
    }
}
