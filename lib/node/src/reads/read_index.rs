//! The leader's queue of linearizable reads. A barrier is one round of heartbeats that confirms its leadership.

use std::collections::{BTreeMap, VecDeque};

use raftbank_consensus::{BarrierId, Index, Input};

use crate::requests::tracked::Ticket;

/// The most barriers in flight. Reads that arrive meanwhile share the next one.
const BARRIERS_MAX: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct ReadIndex {
    /// Reads for the next barrier.
    waiting: Vec<Ticket>,
    in_flight: BTreeMap<BarrierId, Vec<Ticket>>,
    /// Confirmed reads, waiting for the state to reach their index.
    ready: VecDeque<(Index, Vec<Ticket>)>,
    last: BarrierId,
}

impl ReadIndex {
    pub fn add(&mut self, ticket: Ticket) {
        self.waiting.push(ticket);
    }

    /// Starts one barrier for all waiting reads.
    pub fn next_barrier(&mut self) -> Option<Input> {
        if self.waiting.is_empty() || self.in_flight.len() >= BARRIERS_MAX {
            return None;
        }
        self.last += 1;
        self.in_flight.insert(self.last, std::mem::take(&mut self.waiting));
        Some(Input::ReadBarrier(self.last))
    }

    /// Records that a quorum has confirmed a barrier. Its reads may be served from any state that includes `index`.
    pub fn confirmed(&mut self, id: BarrierId, index: Index) {
        self.ready.extend(self.in_flight.remove(&id).map(|tickets| (index, tickets)));
    }

    /// Returns the reads of a refused barrier, which need another.
    pub fn refused(&mut self, id: BarrierId) -> Vec<Ticket> {
        self.in_flight.remove(&id).unwrap_or_default()
    }

    /// Returns the next group of reads that the applied state can serve.
    pub fn next_ready(&mut self, applied: Index) -> Option<Vec<Ticket>> {
        self.ready.front().filter(|(index, _)| *index <= applied)?;
        self.ready.pop_front().map(|(_, tickets)| tickets)
    }

    /// On losing leadership, returns all waiting reads.
    pub fn abandon(&mut self) -> Vec<Ticket> {
        let in_flight = std::mem::take(&mut self.in_flight).into_values();
        let ready = self.ready.drain(..).map(|(_, tickets)| tickets);
        ready.chain(in_flight).chain([std::mem::take(&mut self.waiting)]).flatten().collect()
    }
}
