//! The store on disk: one folder per node with the files `meta` and `mark` and sled's folder `sled`.
//!
//! Everything is in sled's one default tree, so one batch of sled is one atomic change of anything. What may be
//! promised when is decided here and written down in docs/internals/storage.md.

mod copy;
mod create;
mod layout;
mod log;
mod open;
mod reader;
mod salvage;

pub use copy::FolderCopy;
pub use reader::SledReader;
pub use salvage::Salvage;

use crate::{
    mark::{Mark, MarkFile},
    meta,
    progress::Progress,
    record::{self, RecordDigest},
    rows,
    sled_db::SledDb,
};
use layout::{Layout, Standing};
use raftbank_consensus::{HardState, Index, Record, Write};
use raftbank_ledger::{Block, MemberNumber, level_raised_by};
use raftbank_log::{
    Batch, Expected, Meta, Opened, Store, StoreError,
    shape::{Peers, Shape, check_hard},
};
use std::{
    path::Path,
    sync::{Arc, PoisonError, RwLock},
};

/// The writing side of a data folder.
pub struct SledStore {
    sled: SledDb,
    mark: MarkFile,
    layout: Layout,
    meta: Meta,
    /// As in the file `meta`.
    format: u32,
    /// Locked for writing while rows change, so that a reader never sees half a splice.
    shape: Arc<RwLock<Shape>>,
    hard: HardState,
    members: Peers,
    last_digest: RecordDigest,
    /// Something was written that is promised as soon as it is synced, and the synced mark does not vouch for it: a term, a
    /// vote, or what is known of the other members.
    promise_pending: bool,
    failed: bool,
}

impl SledStore {
    /// Makes a data folder in `dir`, which must not exist or be empty. When this returns, all of it is durable, its
    /// name in its parents included.
    ///
    /// # Errors
    /// `AlreadyThere` if something stands there, `Mismatch` if `meta` names another cluster than `genesis` makes,
    /// `Corrupt` if `genesis` does not execute, `Io`.
    pub fn create(dir: &Path, meta: &Meta, genesis: &Block) -> Result<(), StoreError> {
        create::create(dir, meta, genesis)
    }

    /// Opens a data folder and checks it against its mark and itself.
    ///
    /// # Errors
    /// `Missing`, `Format`, `Mismatch`, `InUse`, `Corrupt`, `Io`.
    pub fn open(dir: &Path, expected: &Expected) -> Result<(SledStore, SledReader, Opened), StoreError> {
        Self::open_watched(dir, expected, |_| ())
    }

    /// [`open`](SledStore::open), which tells how far it has come. It may take minutes.
    ///
    /// # Errors
    /// As `open`.
    pub fn open_watched(
        dir: &Path,
        expected: &Expected,
        mut on_progress: impl FnMut(Progress),
    ) -> Result<(SledStore, SledReader, Opened), StoreError> {
        open::open(Layout::new(dir), Some(expected), &mut on_progress)
    }

    /// Reads a stopped node's folder without changing one byte of it: a copy in the system's folder for temporary files
    /// (`TMPDIR`) is opened instead, because opening changes sled's files.
    ///
    /// # Errors
    /// `Missing`, `InUse` while a node runs on it, `Corrupt`, `Io` (also for a full `TMPDIR`).
    pub fn open_copy(dir: &Path) -> Result<FolderCopy, StoreError> {
        copy::open_copy(dir)
    }

    /// Reads whose folder `dir` is, and of which format it is now, without opening it; also while a node runs on it.
    ///
    /// # Errors
    /// `Missing`, `Format`, `Corrupt`, `Io`.
    pub fn meta(dir: &Path) -> Result<Meta, StoreError> {
        open::identify(&Layout::new(dir), None).map(|(meta, _)| meta)
    }

    /// Gives the node another number: for a chain that was imported, and has changed its members.
    ///
    /// # Errors
    /// As [`SledStore::meta`].
    pub fn renumber(dir: &Path, number: MemberNumber) -> Result<(), StoreError> {
        let layout = Layout::new(dir);
        let (meta, format) = open::identify(&layout, None)?;
        meta::write(&layout.meta(), &Meta { number, ..meta }, format)
    }

    /// True if [`create`](SledStore::create) would make a folder here: there is nothing, or what an interrupted
    /// creation left.
    ///
    /// # Errors
    /// `Io`.
    pub fn is_vacant(dir: &Path) -> Result<bool, StoreError> {
        let standing = Layout::new(dir).standing()?;
        Ok(matches!(standing, Standing::Nothing | Standing::Unfinished))
    }

    /// Runs one call, and remembers for ever that it failed.
    fn attempt(&mut self, work: impl FnOnce(&mut SledStore) -> Result<(), StoreError>) -> Result<(), StoreError> {
        if self.failed {
            return Err(StoreError::io(
                "writing after an earlier failure to",
                &self.layout.shown,
                std::io::Error::other("the store stopped after an earlier error"),
            ));
        }
        let result = work(self);
        self.failed = result.is_err();
        result
    }

    fn write_batch(&mut self, batch: &Batch) -> Result<(), StoreError> {
        let shape = Arc::clone(&self.shape);
        let mut shape = shape.write().unwrap_or_else(PoisonError::into_inner);
        for write in &batch.writes {
            match write {
                Write::Hard(hard) => self.write_hard(*hard)?,
                Write::Splice { from, records } => self.splice(*from, records, &mut shape)?,
            }
        }
        if self.members.take(batch) {
            self.sled.insert(&[rows::MEMBERS], rows::seal_members(&self.members))?;
            self.promise_pending = true;
        }
        batch.state.iter().try_for_each(|write| shape.apply(write))
    }

    fn write_hard(&mut self, hard: HardState) -> Result<(), StoreError> {
        check_hard(&self.hard, &hard)?;
        self.sled.insert(&[rows::HARD], rows::seal_hard(&hard))?;
        self.promise_pending |= hard != self.hard;
        self.hard = hard;
        Ok(())
    }

    fn splice(&mut self, from: Index, records: &[Record], shape: &mut Shape) -> Result<(), StoreError> {
        shape.check_splice(from, records)?;
        if from <= shape.last_index {
            self.cut(from)?;
            shape.cut(from);
        }
        for record in records {
            self.raise_format_for(record)?;
            let Some((digest, parts)) = record::rows_of(record, shape.term_at(shape.last_index)) else {
                return Err(StoreError::corrupt(format!("the entry of record {} is too long to store", record.index)));
            };
            parts.into_iter().try_for_each(|(key, value)| self.sled.insert(&key, value))?;
            self.last_digest = digest;
            shape.push(record.index, record.term);
        }
        Ok(())
    }

    /// Durably raises the format before a block of a higher feature level is stored. An older program then refuses the
    /// directory instead of taking that block for corruption.
    fn raise_format_for(&mut self, record: &Record) -> Result<(), StoreError> {
        let needed = record.entry.as_deref().and_then(level_raised_by).map(meta::format_for);
        if let Some(format) = needed.filter(|format| *format > self.format) {
            meta::write(&self.layout.meta(), &self.meta, format)?;
            self.format = format;
        }
        Ok(())
    }

    /// Removes all records from `from` on. The mark gives up its promise before.
    fn cut(&mut self, from: Index) -> Result<(), StoreError> {
        let (last_index, last_digest) = (from - 1, log::digest_at(self.sled.tree(), from - 1)?);
        if self.mark.current().last_index >= from {
            self.mark.lower(Mark { last_index, last_digest, ..*self.mark.current() })?;
        }
        // From the end on: whatever a crash leaves is a log without a gap.
        let keys = log::keys(self.sled.tree(), from)?;
        keys.iter().rev().try_for_each(|key| self.sled.remove(key))?;
        self.last_digest = last_digest;
        Ok(())
    }

    fn sync_all(&mut self) -> Result<(), StoreError> {
        // sled first: the mark must never promise what sled does not hold.
        self.sled.sync()?;
        self.mark.write(self.current_mark(false))?;
        if self.promise_pending {
            self.mark.sync()?;
            self.promise_pending = false;
        }
        Ok(())
    }

    fn current_mark(&self, closed: bool) -> Mark {
        let shape = self.shape.read().unwrap_or_else(PoisonError::into_inner);
        Mark {
            incarnation: self.meta.incarnation,
            term: self.hard.term,
            vote: self.hard.vote.map(|node| node.0),
            members: self.members.version,
            last_index: shape.last_index,
            last_digest: self.last_digest,
            committed: shape.applied,
            head: shape.head.0,
            closed,
        }
    }
}

impl Store for SledStore {
    fn write(&mut self, batch: &Batch) -> Result<(), StoreError> {
        self.attempt(|store| store.write_batch(batch))
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        self.attempt(SledStore::sync_all)
    }

    fn sync_mark(&mut self) -> Result<(), StoreError> {
        self.attempt(|store| {
            store.sync_all()?;
            store.mark.sync()
        })
    }

    fn close(mut self) -> Result<(), StoreError> {
        self.attempt(|store| {
            store.sync_all()?;
            store.mark.write(store.current_mark(true))?;
            store.mark.sync()
        })
    }
}

#[cfg(test)]
mod tests;
