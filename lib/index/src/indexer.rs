//! Builds the index from committed blocks.
//!
//! Rows are written from a block's bytes and its [`Changes`]. A running node hands over those of its own execution; a
//! start and a rebuild derive the same ones from the blocks alone. The indexer applies them to a ledger of its own, so
//! that snapshots cost the node's thread nothing.
//!
//! That ledger also keeps corrupt memory from reaching a snapshot unnoticed. Each new balance must be the old one plus
//! the block's lines, and a hold that changes must have been open. If a check fails, the process ends with exit code 7,
//! and the next start replays the block.
//!
//! Both sources of changes must give the same rows and snapshots, byte for byte, which `tests/hand_over.rs` checks. New
//! accounts are therefore numbered in the order in which a block's lines first name them.

use std::sync::{Arc, PoisonError};

use raftbank_ledger::{Block, Changes, DecodeError, Delta, Outline, Replay, State};

use crate::progress::{OnProgress, Progress, meter};
use crate::rows::{OpenRows, metadata};
use crate::segment::SegmentInfo;
use crate::snapshot::{Restored, Snapshot, broken, work_of};
use crate::{Error, Index, Inventory, Limits, View, account_metadata, blocks, flush, keys, merge, tags};

/// The writing side of an index.
pub struct Indexer {
    pub(crate) index: Index,
    pub(crate) limits: Limits,
    /// `None` before block 0.
    pub(crate) replay: Option<Replay>,
    rows: OpenRows,
    tags: tags::Writer,
    /// The size of the memtable.
    requests: u64,
    bytes: u64,
    /// See [`crate::snapshot`].
    work: u64,
    snapshot_work: u64,
    /// False once a [`Worker`](crate::Worker) merges on a thread of its own.
    pub(crate) merges: bool,
    is_rebuilding: bool,
    flush: Option<flush::Background>,
}

impl Indexer {
    /// Removes the files that the inventory does not keep, and restores the ledger at the end of its segments.
    ///
    /// # Errors
    /// `Io`. After any other error the directory is to be deleted and rebuilt.
    pub fn open(inventory: Inventory, limits: Limits, on_progress: OnProgress<'_>) -> Result<Self, Error> {
        let index = inventory.into_index()?;
        let view = index.view();
        let dir = &view.tables.dir;
        let rows = OpenRows::new(view.salt);
        let mut indexer = Self {
            index,
            limits,
            replay: None,
            rows,
            tags: tags::Writer::default(),
            requests: 0,
            bytes: 0,
            work: 0,
            snapshot_work: 0,
            merges: true,
            is_rebuilding: false,
            flush: None,
        };
        if let Some(height) = view.archived() {
            let snapshot = Snapshot::list(dir)?.pop().and_then(|newest| std::fs::metadata(newest.path).ok());
            on_progress(Progress::Opening { bytes: snapshot.map_or(0, |file| file.len()) });
            let Restored { mut replay, work, snapshot_work } = view.restore(height, &mut |done, total| {
                on_progress(Progress::Reading { what: "blocks since the snapshot", done, total: Some(total) });
                Ok::<_, Error>(())
            })?;
            replay.evict();
            indexer.replay = Some(replay);
            indexer.work = work;
            indexer.snapshot_work = snapshot_work;
        }
        Ok(indexer)
    }

    /// The readable side.
    pub fn index(&self) -> &Index {
        &self.index
    }

    /// Runs `push_all`, during which a flush does not hold up the next blocks. That takes the memory of a second memtable,
    /// which a running node does not spare.
    ///
    /// # Errors
    /// Those of `push_all`, and of the flushes.
    pub fn rebuild<T, E: From<Error>>(
        &mut self,
        on_progress: OnProgress<'_>,
        push_all: impl FnOnce(&mut Self, OnProgress<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.is_rebuilding = true;
        let pushed = push_all(self, on_progress)?;
        self.is_rebuilding = false;
        self.finish_flush(on_progress)?;
        Ok(pushed)
    }

    fn finish_flush(&mut self, on_progress: OnProgress<'_>) -> Result<(), Error> {
        self.flush.take().map_or(Ok(()), |flush| flush.finish(on_progress))
    }

    /// Replays and indexes the next block. A `note` is kept with it: see [`View::notes`].
    ///
    /// # Errors
    /// `Chain` if it does not follow; `Io`, `Corrupt`.
    pub fn push(&mut self, bytes: &[u8], note: Option<Vec<u8>>) -> Result<(), Error> {
        self.push_decoded(bytes, Block::decode(bytes), note, &mut drop)
    }

    /// [`Indexer::push`] for bytes that another thread has decoded, with the progress of the flush and the merges that
    /// the block may cause.
    ///
    /// # Errors
    /// As `push`.
    pub fn push_decoded(
        &mut self,
        bytes: &[u8],
        block: Result<Block, DecodeError>,
        note: Option<Vec<u8>>,
        on_progress: OnProgress<'_>,
    ) -> Result<(), Error> {
        let view = self.index.view();
        let height = view.blocks;
        let block = block.map_err(|error| broken(height)(error.into()))?;
        let changes = match &self.replay {
            Some(replay) => replay.derive(&block, &view.references(replay, &block)?).map_err(broken(height))?,
            None => {
                let (replay, delta) = Replay::new(&block, view.salt).map_err(broken(height))?;
                self.replay = Some(replay);
                delta.changes
            }
        };
        let block = Outline::read_with(bytes, block.entries).map_err(|error| broken(height)(error.into()))?;
        self.write(view, &block, changes, note, on_progress)
    }

    /// [`Indexer::push`] without the replay, for a block that was committed with `delta`. The state that committed it
    /// must descend from [`Indexer::state`], or from the same block 0, so that their accounts have the same numbers.
    ///
    /// # Errors
    /// As `push`; also `Chain` if the delta does not fit the indexer's own ledger.
    pub fn push_executed(&mut self, bytes: &[u8], delta: Delta, note: Option<Vec<u8>>) -> Result<(), Error> {
        let Some(replay) = &self.replay else { return self.push(bytes, note) };
        let view = self.index.view();
        let block = Outline::read(bytes).map_err(|error| broken(view.blocks)(error.into()))?;
        let changes = replay.accept(&block, delta).map_err(broken(view.blocks))?;
        self.write(view, &block, changes, note, &mut drop)
    }

    /// Writes the rows of the block after `view`, and applies its changes.
    fn write(
        &mut self,
        mut view: View,
        block: &Outline<'_>,
        changes: Arc<Changes>,
        note: Option<Vec<u8>>,
        on_progress: OnProgress<'_>,
    ) -> Result<(), Error> {
        let height = view.blocks;
        let replay = self.replay.as_mut().expect("block 0 has created it");
        self.rows.prepare(&changes, replay);
        let nodes = match height {
            // `Replay::new` has applied it, and the tree over one block has no stored node.
            0 => Vec::new(),
            _ => replay.adopt(&block.header, Arc::clone(&changes)).log,
        };
        // Before the memtable is locked, because this reads it and may read the disk.
        let (mut metadata, bare) = metadata::rows(&view, block)?;
        let chunks = blocks::compress(block);
        metadata.extend(account_metadata::rows(&view, block)?);
        // A metadata pair of a few bytes becomes two rows, and a capture inherits rows.
        let metadata_bytes = 128 * bare.len() + metadata.iter().map(|(_, value)| 128 + value.len()).sum::<usize>();
        self.bytes += (block.prefix.len() + block.body.len() + metadata_bytes) as u64;
        {
            let mut memtable = view.memtable.write().unwrap_or_else(PoisonError::into_inner);
            self.rows.write(&mut memtable, block, &changes, replay);
            blocks::write_nodes(&mut memtable, &nodes);
            let note = note.map(|note| (keys::with(&[keys::NOTE], height), note));
            for (key, value) in chunks.into_iter().chain(metadata).chain(note) {
                memtable.insert(key, value);
            }
            for key in &bare {
                self.rows.stripes.push(&mut memtable, key);
            }
        }
        // The block may end or refund what it has placed or paid itself.
        view.blocks += 1;
        self.tags.write(&view, block, &changes, replay.state())?;
        self.requests += block.entries.len() as u64;
        self.work += work_of(&block.header, &changes);
        let mut current = self.index.lock();
        current.view.blocks += 1;
        let is_awaited = current.waiting > 0;
        drop(current);
        if is_awaited {
            self.index.0.changed.notify_all();
        }
        let blocks = height - view.flushed().unwrap_or(0);
        // It would keep the memtable alive.
        drop(view);
        if self.requests.max(8 * blocks).max(self.bytes / 128) >= self.limits.flush_requests {
            self.flush_watched(on_progress)?;
        }
        Ok(())
    }

    /// Writes the memtable as a segment, and a snapshot if one is due.
    ///
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn flush(&mut self) -> Result<(), Error> {
        self.flush_watched(&mut drop)
    }

    fn flush_watched(&mut self, on_progress: OnProgress<'_>) -> Result<(), Error> {
        self.finish_flush(on_progress)?;
        let view = self.index.view();
        let first = view.archived().map_or(0, |last| last + 1);
        let Some(replay) = self.replay.as_mut().filter(|_| first < view.blocks) else { return Ok(()) };
        let span = SegmentInfo { first, last: view.height(), level: 0, requests: self.requests, salt: view.salt };
        if self.is_rebuilding {
            self.flush = Some(flush::Background::start(&self.index, span, self.limits)?);
        } else {
            flush::write(&self.index, span, &view.memtable, on_progress)?;
        }
        self.rows = OpenRows::new(view.salt);
        self.requests = 0;
        self.bytes = 0;
        self.tags.after_flush();
        replay.evict();
        // A snapshot writes the whole ledger, so it waits until replaying would cost as much.
        if self.work - self.snapshot_work >= replay.leaves() {
            let mut meter = meter("writing a snapshot", on_progress);
            Snapshot::write(&view.tables.dir, replay, self.work, &mut meter)?;
            self.snapshot_work = self.work;
        }
        drop(view);
        while self.merges && !self.is_rebuilding && merge::next(&self.index, self.limits, on_progress)? {}
        Ok(())
    }

    /// The state for a node to start with: checked against the last block's state root, and with the ids that no segment
    /// holds yet.
    ///
    /// # Errors
    /// `Chain` if the root differs or an id occurs twice; `Io`, `Corrupt`.
    pub fn state(&self) -> Result<State, Error> {
        self.state_watched(&mut drop)
    }

    /// [`Indexer::state`], with its progress.
    ///
    /// # Errors
    /// As `state`.
    pub fn state_watched(&self, on_progress: OnProgress<'_>) -> Result<State, Error> {
        let view = self.index.view();
        let mut replay = self.replay.clone().ok_or_else(|| Error::Corrupt("block 0 is missing".to_owned()))?;
        // Block 0 was executed, not replayed, and left its ids in memory.
        for height in view.archived().unwrap_or(0) + 1..view.blocks {
            let parent_ms = view.header(height - 1)?.time_ms;
            replay.remember_ids(&view.decoded_block(height)?, parent_ms).map_err(broken(height))?;
        }
        view.finish(replay, on_progress)
    }
}
