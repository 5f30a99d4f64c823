//! The store on disk: a data directory with the files `meta` and `mark`, the active log range `sled/`, the sealed ones
//! in `ranges/`, and `index/`. `docs/internals/storage.md` states what is promised when.

mod active;
mod copy;
mod create;
mod derived;
mod layout;
mod lock;
mod log;
mod open;
mod ranges;
mod raw;
mod reader;
mod salvage;
mod seal;

pub use copy::FolderCopy;
pub use derived::of_index;
pub use raw::RawRows;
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
use raftbank_index::Worker;
use raftbank_ledger::{Block, Header, LEVEL_BLINDED, MemberNumber, level_raised_by};
use raftbank_log::{
    Batch, Expected, Meta, Opened, Reader, Store, StoreError,
    shape::{Peers, Shape, check_hard},
};
use std::{
    collections::VecDeque,
    path::Path,
    sync::{Arc, PoisonError},
};

/// The writing side of a data folder.
pub struct SledStore {
    worker: Worker,
    /// `None` while a range is sealed, and after that has failed.
    sled: Option<SledDb>,
    mark: MarkFile,
    layout: Layout,
    meta: Meta,
    limits: Limits,
    /// The size of the active range, by [`log::weight`].
    active_bytes: u64,
    /// The last applied record and all after it.
    recent: VecDeque<Record>,
    hard: HardState,
    members: Peers,
    last_digest: RecordDigest,
    /// Something was written that is promised as soon as it is synced, and the synced mark does not vouch for it: a term, a
    /// vote, or what is known of the other members.
    promise_pending: bool,
    failed: bool,
    /// `meta` is known to have the newest format.
    is_format_raised: bool,
    /// Last, so that the directory stays locked until everything else is closed.
    reader: SledReader,
}

/// When the store seals a range and the index flushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The active range is sealed at so many bytes of records. A start reads and copies all of it, and sled may keep all of
    /// it in memory.
    pub range_bytes: u64,
    /// Those of the index.
    pub index: raftbank_index::Limits,
}

impl Default for Limits {
    fn default() -> Self {
        Self { range_bytes: 64 << 20, index: raftbank_index::Limits::default() }
    }
}

fn stopped() -> StoreError {
    StoreError::Io {
        what: "using the log".to_owned(),
        source: std::io::Error::other("the store stopped at its first error"),
    }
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
        Self::open_watched(dir, expected, Limits::default(), |_| ())
    }

    /// [`open`](SledStore::open), which tells how far it has come. It may take minutes.
    ///
    /// # Errors
    /// As `open`.
    pub fn open_watched(
        dir: &Path,
        expected: &Expected,
        limits: Limits,
        mut on_progress: impl FnMut(Progress),
    ) -> Result<(SledStore, SledReader, Opened), StoreError> {
        open::open(Layout::new(dir), Some(expected), limits, &mut on_progress)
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
        let shared = Arc::clone(&self.reader.contents);
        let mut contents = shared.write().unwrap_or_else(PoisonError::into_inner);
        for write in &batch.writes {
            match write {
                Write::Hard(hard) => self.write_hard(*hard)?,
                Write::Splice { from, records } => {
                    self.raise_format(records)?;
                    self.splice(*from, records, &mut contents.shape)?;
                }
            }
        }
        if self.members.take(batch) {
            let row = rows::seal_members(&self.members);
            self.sled()?.insert(&[rows::MEMBERS], row)?;
            self.promise_pending = true;
        }
        let mut blocks = Vec::new();
        for write in &batch.state {
            let record = self.recent.get(1).cloned();
            let note = record.as_ref().and_then(|record| derived::note(&contents.shape, record));
            contents.shape.apply(write)?;
            let Record { index, entry, members, .. } = record.expect("an applied record is in the log");
            self.recent.pop_front();
            contents.changes.extend(members.map(|members| (index, *members)));
            blocks.extend(entry.filter(|_| write.delta.is_some()).map(|entry| (entry, note)));
        }
        // The index may make this thread wait, and must not make readers wait with it.
        drop(contents);
        blocks.into_iter().try_for_each(|(entry, note)| self.worker.push(entry, note)).map_err(of_index)?;
        // After a commit nobody waits for this thread, at least at low load.
        if batch.state.is_empty() { Ok(()) } else { self.seal_if_full() }
    }

    /// Locks older programs out before the log gets a block of feature level 3, which they would take for corruption.
    fn raise_format(&mut self, records: &[Record]) -> Result<(), StoreError> {
        let is_level_3 = |block: &[u8]| {
            level_raised_by(block) >= Some(LEVEL_BLINDED)
                || Header::of_block(block).is_ok_and(|header| header.blinding_hash.is_some())
        };
        if !self.is_format_raised && records.iter().filter_map(|record| record.entry.as_deref()).any(is_level_3) {
            if open::identify(&self.layout, None)?.1 < crate::FORMAT {
                meta::write(&self.layout.meta(), &self.meta, crate::FORMAT)?;
            }
            self.is_format_raised = true;
        }
        Ok(())
    }

    fn sled(&mut self) -> Result<&mut SledDb, StoreError> {
        self.sled.as_mut().ok_or_else(stopped)
    }

    fn write_hard(&mut self, hard: HardState) -> Result<(), StoreError> {
        check_hard(&self.hard, &hard)?;
        self.sled()?.insert(&[rows::HARD], rows::seal_hard(&hard))?;
        self.promise_pending |= hard != self.hard;
        self.hard = hard;
        Ok(())
    }

    fn splice(&mut self, from: Index, records: &[Record], shape: &mut Shape) -> Result<(), StoreError> {
        shape.check_splice(from, records)?;
        if from <= shape.last_index {
            self.cut(from)?;
            shape.cut(from);
            self.recent.retain(|record| record.index < from);
        }
        for record in records {
            let Some((digest, parts)) = record::rows_of(record, shape.term_at(shape.last_index)) else {
                return Err(StoreError::corrupt(format!("the entry of record {} is too long to store", record.index)));
            };
            parts.into_iter().try_for_each(|(key, value)| self.sled()?.insert(&key, value))?;
            self.last_digest = digest;
            self.active_bytes += log::weight(record);
            self.recent.push_back(record.clone());
            shape.push(record.index, record.term);
        }
        Ok(())
    }

    /// Removes all records from `from` on. The mark gives up its promise before.
    fn cut(&mut self, from: Index) -> Result<(), StoreError> {
        let (last_index, last_digest) = (from - 1, log::digest_at(self.sled()?.tree(), from - 1)?);
        if self.mark.current().last_index >= from {
            self.mark.lower(Mark { last_index, last_digest, ..*self.mark.current() })?;
        }
        // From the end on: whatever a crash leaves is a log without a gap.
        let keys = log::keys(self.sled()?.tree(), from)?;
        keys.iter().rev().try_for_each(|key| self.sled()?.remove(key))?;
        self.last_digest = last_digest;
        Ok(())
    }

    fn sync_all(&mut self) -> Result<(), StoreError> {
        // sled first: the mark must never promise what sled does not hold.
        self.sled()?.sync()?;
        self.mark.write(self.current_mark(false))?;
        if self.promise_pending {
            self.mark.sync()?;
            self.promise_pending = false;
        }
        Ok(())
    }

    fn current_mark(&self, closed: bool) -> Mark {
        let shape = &self.reader.contents().shape;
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
            store.mark.sync()?;
            store.seal_if_full()
        })
    }

    fn close(mut self) -> Result<(), StoreError> {
        self.attempt(|store| {
            store.sync_all()?;
            // Readers may outlive the store. If this fails, the next start indexes the rest.
            let _ = store.reader.index.view_through(store.reader.applied().1 - 1);
            store.mark.write(store.current_mark(true))?;
            store.mark.sync()
        })
    }
}

#[cfg(test)]
mod tests;
