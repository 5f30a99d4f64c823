//! The storage interface: batches, the [`Store`] and [`Reader`] traits, and the state recovered at startup.

use crate::{error::StoreError, meta::Meta};
use raftbank_consensus::{Durable, Entry, Index, NodeId, Record, Term, Write};
use raftbank_ledger::{Delta, Fetched, Hash, NodeName, RequestId, State, merkle};
use std::collections::BTreeMap;

/// Writes that are persisted together: first those of consensus, in order, then the applied records.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// Hard states and splices of the log, applied in order.
    pub writes: Vec<Write>,
    /// The newly applied records, consecutive and ascending.
    pub state: Vec<StateWrite>,
    /// Incarnations of other members that this node has accepted.
    pub peers: Vec<(NodeId, u64)>,
    /// The next sync must reach the disk even if nothing has changed, to show that the disk works.
    pub is_probe: bool,
}

impl Batch {
    /// Returns true if there is nothing to write.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty() && self.state.is_empty() && self.peers.is_empty() && !self.is_probe
    }
}

/// An applied record. Its results go to the index, but not into the log, because replay reproduces them.
#[derive(Clone, Debug)]
pub struct StateWrite {
    /// Index of the record, the one after the last applied.
    pub index: Index,
    /// Its term.
    pub term: Term,
    /// Height of its block; `None` for a no-op.
    pub height: Option<u64>,
    /// The block's changes to the state; `None` for a no-op.
    pub delta: Option<Delta>,
}

/// The identity that a node expects its data directory to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expected {
    /// Hash of block 0, from the genesis file.
    pub cluster_id: Hash,
    /// The node's own id, from its configuration.
    pub node: NodeName,
}

/// The state recovered by opening a store. All of it is durable.
#[derive(Debug)]
pub struct Opened {
    /// The identity of the data directory.
    pub meta: Meta,
    /// The consensus state. `committed` equals `applied`, and `tail` holds every later record. All records that the
    /// watermark knows to be committed are applied. The members are omitted, because `state` has them.
    pub durable: Durable,
    /// Index of the last record whose results are in `state`.
    pub applied: Index,
    /// The ledger at `applied`, rebuilt from the blocks and checked against its state root.
    pub state: State,
    /// Incarnations of other members.
    pub peers: BTreeMap<NodeId, u64>,
    /// Warnings to log about harmless irregularities, such as a torn tail that was truncated.
    pub notes: Vec<String>,
}

/// The writer of a store: one per node, used from one thread.
///
/// Any error is final, and every later call fails too. The process reports it and exits with [`StoreError::exit_code`].
/// A failed fsync is never retried.
pub trait Store: Send {
    /// Writes a batch. Readers see it at once, but it is not durable before the next [`sync`](Store::sync).
    ///
    /// # Errors
    /// `Io` from the disk; `Corrupt` if the batch contradicts what is stored, for example replaces an applied record.
    fn write(&mut self, batch: &Batch) -> Result<(), StoreError>;

    /// Makes all writes durable. A vote, vote request or acknowledgement that depends on a write may be sent only after
    /// this returns. Free if nothing was written.
    ///
    /// # Errors
    /// `Io` from the disk.
    fn sync(&mut self) -> Result<(), StoreError>;

    /// Like [`sync`](Store::sync), but also syncs the watermark, which `sync` does only after a change of term, vote or
    /// incarnations. The store has no clock: call this once a second, until one call has followed the last
    /// [`write`](Store::write). Free if nothing changed.
    ///
    /// # Errors
    /// `Io` from the disk.
    fn sync_watermark(&mut self) -> Result<(), StoreError>;

    /// Syncs everything, records a clean shutdown, and releases the data directory.
    ///
    /// # Errors
    /// `Io` from the disk.
    fn close(self) -> Result<(), StoreError>
    where
        Self: Sized;
}

/// A reader of a store. Any number may run on any thread, concurrently with the writer.
pub trait Reader: Send + Sync + Clone {
    /// Returns consecutive records from index `from` on, up to `bytes_max` bytes of entries, but at least one if any
    /// exists. Index 0 is the genesis block. Each record is checked against its digest.
    ///
    /// # Errors
    /// `Io` or `Corrupt`.
    fn records(&self, from: Index, bytes_max: usize) -> Result<Vec<Record>, StoreError>;

    /// Returns the bytes of an applied block, or `None` above the tip.
    ///
    /// # Errors
    /// `Io` or `Corrupt`.
    fn block(&self, height: u64) -> Result<Option<Entry>, StoreError>;

    /// Returns the index of the last applied record, and the number of blocks up to it.
    fn applied(&self) -> (Index, u64);

    /// Returns the hash of the log tree's subtree over the blocks `index << level..(index + 1) << level`, or `None`
    /// until all of them are applied.
    ///
    /// # Errors
    /// `Io` or `Corrupt`, also if the node should exist but does not.
    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError>;

    /// Returns the root of the log tree over the first `size` blocks, or `None` until all of them are applied.
    ///
    /// # Errors
    /// As [`Reader::log_node`].
    fn log_root(&self, size: u64) -> Result<Option<Hash>, StoreError> {
        let mut root = None;
        // Each set bit of the size stands for a complete subtree, and the lowest for the rightmost.
        for level in (0..64).filter(|level| size >> level & 1 == 1) {
            let Some(left) = self.log_node(level, (size >> level) - 1)? else { return Ok(None) };
            root = Some(root.map_or(left, |right| merkle::node_hash(&left, &right)));
        }
        Ok(root)
    }

    /// Visits the records as the log itself stores them, from `from` on, until `each` returns false.
    /// [`Reader::records`] may serve old ones from a derived copy.
    ///
    /// # Errors
    /// `Io` or `Corrupt`.
    fn each_stored(&self, from: Index, each: &mut dyn FnMut(Record) -> bool) -> Result<(), StoreError> {
        for record in self.walk(from, 4 << 20) {
            if !each(record?) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the height up to which [`Reader::fetch`] can look up ids.
    fn archived(&self) -> Option<u64> {
        None
    }

    /// Looks up request ids in the archive as of block `as_of`.
    ///
    /// # Errors
    /// `Io`.
    fn fetch(&self, ids: Vec<RequestId>, as_of: u64) -> Result<Fetched, StoreError> {
        Ok(Fetched { as_of, asked: ids, found: BTreeMap::new() })
    }

    /// Checks that the archive holds each id of the chain exactly once. Stops and returns false as soon as `keep_going`
    /// does.
    ///
    /// # Errors
    /// `Corrupt` if the chain has an id twice; `Io`.
    fn audit(&self, _keep_going: &mut dyn FnMut() -> bool) -> Result<bool, StoreError> {
        Ok(true)
    }

    /// Iterates over the records from `from` to the end of the log, reading about `chunk_bytes` at a time.
    fn walk(&self, from: Index, chunk_bytes: usize) -> Walk<Self> {
        Walk { reader: self.clone(), next: from, chunk_bytes, chunk: Vec::new().into_iter(), ended: false }
    }
}

/// Iterator over records, see [`Reader::walk`]. Ends after the first error.
pub struct Walk<R: Reader> {
    reader: R,
    next: Index,
    chunk_bytes: usize,
    chunk: std::vec::IntoIter<Record>,
    ended: bool,
}

impl<R: Reader> Iterator for Walk<R> {
    type Item = Result<Record, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.chunk.len() == 0 && !self.ended {
            match self.reader.records(self.next, self.chunk_bytes) {
                Ok(records) => {
                    self.ended = records.is_empty();
                    self.chunk = records.into_iter();
                }
                Err(error) => {
                    self.ended = true;
                    return Some(Err(error));
                }
            }
        }
        let record = self.chunk.next()?;
        self.next = record.index + 1;
        Some(Ok(record))
    }
}
