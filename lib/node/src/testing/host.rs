//! A node with its driver and its store, on the caller's thread and the caller's clock.

use raftbank_ledger::pow;
use raftbank_log::{Batch, MemoryReader, MemoryStore, Opened, Reader, Store, StoreError};

use super::archive::Archive;
use super::outbox::{Effect, Outbox};
use crate::config::NodeConfig;
use crate::driver::{Driver, Load, NodeExit};
use crate::event::{Event, Now};
use crate::node::Node;

/// The most batches that share one fsync, as in the daemon.
const BATCHES_PER_SYNC_MAX: usize = 256;

/// One running node. Nothing happens by itself: the harness decides when the node runs, when its writes reach the store
/// and become durable, and what becomes of each [`Effect`].
#[allow(missing_debug_implementations)]
pub struct Host<S = MemoryStore, R = MemoryReader> {
    /// The node.
    pub node: Node,
    /// Its driver, which queues the events for the next turn.
    pub driver: Driver,
    /// Its effects.
    pub outbox: Outbox,
    /// The writer of its data directory.
    pub store: S,
    /// A reader of its data directory.
    pub reader: R,
    /// The last group that the store has received.
    written: u64,
    /// The last group that is durable.
    synced: u64,
}

impl<S: Store, R: Reader> Host<S, R> {
    /// Starts a node on an opened store. `seed` is that of its encrypted channels.
    pub fn start(config: NodeConfig, (store, reader, opened): (S, R, Opened), seed: [u8; 32], now: Now) -> Self {
        let Opened { durable, applied, state, peers, .. } = opened;
        let (node, actions) = Node::open(config, durable, applied, state, peers, now);
        let driver = Driver::new(&node, actions, seed, now);
        Self { node, driver, outbox: Outbox::default(), store, reader, written: 0, synced: 0 }
    }

    /// Handles all queued events and records the results in the outbox. Returns `Some` if the node has exited.
    pub fn turn(&mut self, now: Now) -> Option<NodeExit> {
        self.driver.step(&mut self.node, || now);
        self.driver.perform(&mut self.outbox)
    }

    /// Returns the writes that the store has not received yet, oldest first.
    pub fn queued_writes(&self) -> impl DoubleEndedIterator<Item = &Batch> + ExactSizeIterator {
        self.outbox.writes.iter().map(|(_, batch)| batch)
    }

    /// Hands all queued writes to the store, without syncing them.
    ///
    /// # Errors
    /// The store's.
    pub fn write_all(&mut self) -> Result<(), StoreError> {
        self.write(self.outbox.writes.len())
    }

    /// Writes like the daemon's disk thread: nothing during an fsync, and otherwise until a write needs one. Returns
    /// whether an fsync has begun, which the harness ends with [`Host::sync`].
    ///
    /// # Errors
    /// The store's.
    pub fn begin_sync(&mut self) -> Result<bool, StoreError> {
        if self.unsynced_groups() > 0 {
            return Ok(false);
        }
        while self.unsynced_groups() == 0 && !self.outbox.writes.is_empty() {
            self.write(self.outbox.writes.len().min(BATCHES_PER_SYNC_MAX))?;
        }
        Ok(self.unsynced_groups() > 0)
    }

    fn write(&mut self, count: usize) -> Result<(), StoreError> {
        for (group, batch) in self.outbox.writes.drain(..count) {
            self.store.write(&batch)?;
            if let Some(group) = group {
                self.written += 1;
                assert_eq!(group, self.written, "groups are numbered without gaps");
            }
        }
        Ok(())
    }

    /// Returns how many groups are written but not yet reported as durable.
    pub fn unsynced_groups(&self) -> u64 {
        self.written - self.synced
    }

    /// Syncs the store, and reports the oldest `groups_max` unsynced groups to the node.
    ///
    /// # Errors
    /// The store's.
    pub fn sync(&mut self, groups_max: u64) -> Result<(), StoreError> {
        self.store.sync()?;
        self.synced += self.unsynced_groups().min(groups_max);
        self.driver.synced(self.synced);
        Ok(())
    }

    /// Performs an [`Effect::Load`] and queues its result.
    ///
    /// # Errors
    /// The store's.
    pub fn load(&mut self, Load { peer, from, bytes_max }: Load) -> Result<(), StoreError> {
        self.outbox.loads -= 1;
        let records = self.reader.records(from, bytes_max)?;
        self.driver.push(Event::Loaded { peer, from, records });
        Ok(())
    }

    /// Completes a read, lookup, mining job or window at once, and queues its result. Other effects have none,
    /// and are dropped.
    pub fn complete(&mut self, effect: Effect, archive: Option<&Archive>) {
        match effect {
            Effect::Load(load) => self.load(load).expect("the log is readable"),
            Effect::ReadRoot(peer, size) => {
                let root = self.reader.log_root(size).expect("the log tree is readable");
                self.driver.push(Event::RootRead { peer, size, root });
            }
            Effect::Lookup(lookup) => {
                let fetched = archive.expect("only a node with an archive looks up ids").fetch(lookup.ids);
                self.driver.push(Event::Fetched { job: lookup.job, fetched });
            }
            Effect::Mine(job, header) => {
                self.driver.push(Event::Mined { job, nonce: pow::mine(&header, header.nonce, 1 << 24) });
            }
            Effect::OpenWindow(window) => self.driver.push(Event::WindowExpired { window }),
            Effect::Frame(..)
            | Effect::Message(..)
            | Effect::Reply { .. }
            | Effect::CancelMine(_)
            | Effect::Notice(_) => {}
        }
    }
}
