//! A simulated disk: the durable state, and the unsynced writes that a crash loses.

use std::collections::VecDeque;

use raftbank_consensus::{Durable, Group, HardState, Index, Members, Message, NodeId, Record, TermRun, Write};

/// Term, vote and records.
#[derive(Clone, Debug, Default)]
pub struct Image {
    pub hard: HardState,
    /// From index 1.
    pub records: Vec<Record>,
    /// The last applied index. 0 in most scripts, because the commit index is volatile.
    pub applied: Index,
    /// The configuration before the first record.
    pub members: Members,
}

impl Image {
    pub fn write(&mut self, write: &Write) {
        match write {
            Write::Hard(hard) => self.hard = *hard,
            Write::Splice { from, records } => {
                self.records.truncate(*from as usize - 1);
                self.records.extend(records.iter().cloned());
            }
        }
    }

    /// The state that a replica opens with.
    pub fn durable(&self) -> Durable {
        let mut terms: Vec<TermRun> = Vec::new();
        for record in &self.records {
            if terms.last().is_none_or(|run| run.term != record.term) {
                terms.push(TermRun { first: record.index, term: record.term });
            }
        }
        let (applied, tail) = self.records.split_at(self.applied as usize);
        let members = applied.iter().rev().find_map(|record| record.members.as_deref()).unwrap_or(&self.members);
        Durable {
            hard: self.hard,
            terms,
            last_index: self.records.len() as Index,
            committed: self.applied,
            tail: tail.to_vec(),
            members: members.clone(),
        }
    }
}

/// One group of writes, with the messages that wait for it.
#[derive(Debug)]
pub struct Unsynced {
    pub group: Group,
    pub writes: Vec<Write>,
    pub gated: Vec<(NodeId, Message)>,
}

/// The durable state and the unsynced groups.
#[derive(Debug, Default)]
pub struct Disk {
    pub durable: Image,
    pub queue: VecDeque<Unsynced>,
}

impl Disk {
    /// The contents including unsynced writes.
    pub fn visible(&self) -> Image {
        let mut image = self.durable.clone();
        for write in self.queue.iter().flat_map(|unsynced| &unsynced.writes) {
            image.write(write);
        }
        image
    }

    /// Makes the oldest group durable.
    pub fn sync(&mut self) -> Option<Unsynced> {
        let unsynced = self.queue.pop_front()?;
        for write in &unsynced.writes {
            self.durable.write(write);
        }
        Some(unsynced)
    }
}
