//! A disk with asynchronous fsync. A write is visible to the process at once. It survives a crash once it is synced,
//! and an arbitrary prefix of the unsynced writes may survive too.

use std::collections::VecDeque;

use raftbank_consensus::{Durable, Group, HardState, Index, Members, Message, NodeId, Record, TermRun, Write};

/// The contents of a disk.
#[derive(Clone, Debug, Default)]
pub struct Image {
    /// Term and vote.
    pub hard: HardState,
    /// Records from index 1.
    pub records: Vec<Record>,
    /// Index of the applied state.
    pub applied: Index,
    /// The initial members.
    pub founders: Members,
}

impl Image {
    /// The state that an engine starts from.
    pub fn durable(&self) -> Durable {
        let mut terms: Vec<TermRun> = Vec::new();
        for record in &self.records {
            if terms.last().is_none_or(|run| run.term != record.term) {
                terms.push(TermRun { first: record.index, term: record.term });
            }
        }
        let applied = &self.records[..self.applied as usize];
        let members = applied.iter().rev().find_map(|record| record.members.as_deref());
        Durable {
            hard: self.hard,
            members: members.unwrap_or(&self.founders).clone(),
            terms,
            last_index: self.records.len() as Index,
            committed: self.applied,
            tail: self.records[self.applied as usize..].to_vec(),
        }
    }

    fn apply(&mut self, item: &Item) {
        for write in &item.writes {
            match write {
                Write::Hard(hard) => self.hard = *hard,
                Write::Splice { from, records } => {
                    assert!(*from > self.applied, "applied record {from} is overwritten");
                    self.records.truncate(*from as usize - 1);
                    self.records.extend(records.iter().cloned());
                }
            }
        }
        if let Some(applied) = item.applied {
            assert!(applied as usize <= self.records.len(), "a state beyond the log");
            self.applied = applied;
        }
    }
}

/// One atomic write.
#[derive(Debug, Default)]
pub struct Item {
    /// The engine's write group that this completes.
    pub group: Option<Group>,
    /// The changes to the term, vote and log.
    pub writes: Vec<Write>,
    /// The new applied index.
    pub applied: Option<Index>,
    /// Messages to send once it is durable.
    pub gated: Vec<(NodeId, Message)>,
}

/// A disk and its queue of unsynced writes.
#[derive(Debug, Default)]
pub struct Disk {
    /// The contents after a crash.
    pub durable: Image,
    /// The contents that the process sees.
    pub visible: Image,
    queue: VecDeque<Item>,
    /// The number of items in the running sync.
    syncing: usize,
}

impl Disk {
    /// A disk with only block 0, which names the initial members.
    pub fn new(founders: Members) -> Self {
        let image = Image { founders, ..Image::default() };
        Self { durable: image.clone(), visible: image, ..Self::default() }
    }

    /// Writes without waiting.
    pub fn write(&mut self, item: Item) {
        self.visible.apply(&item);
        self.queue.push_back(item);
    }

    /// Starts a sync of all queued items, unless none needs it or one is running.
    pub fn begin_sync(&mut self) -> bool {
        // The applied state needs no sync of its own, because it can be replayed.
        if self.syncing > 0 || !self.queue.iter().any(|item| item.group.is_some()) {
            return false;
        }
        self.syncing = self.queue.len();
        true
    }

    /// Completes the sync, and returns the items that became durable, in order.
    pub fn end_sync(&mut self) -> Vec<Item> {
        let items: Vec<Item> = self.queue.drain(..self.syncing).collect();
        self.syncing = 0;
        for item in &items {
            self.durable.apply(item);
        }
        items
    }

    /// The number of unsynced items.
    pub fn unsynced(&self) -> usize {
        self.queue.len()
    }

    /// Cuts the power. The first `survive` unsynced items reach the disk anyway. Returns whether a change of term, vote
    /// or log was lost.
    pub fn crash(&mut self, survive: usize) -> bool {
        let lost: Vec<Item> = self.queue.drain(survive.min(self.queue.len())..).collect();
        for item in self.queue.drain(..) {
            self.durable.apply(&item);
        }
        self.syncing = 0;
        self.visible = self.durable.clone();
        lost.iter().any(|item| !item.writes.is_empty())
    }
}
