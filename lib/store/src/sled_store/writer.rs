//! The write path: appends and truncates the log, persists term and vote, and syncs sled before the watermark.
//!
//! Consensus needs three things to survive a crash. Without its *term* a node could follow a deposed leader, without
//! its *vote* it could vote twice in a term, and without its *log* it could forget a record that it helped to commit.
//! These are rows in sled. Balances are not: they can be derived from the log, and go to the index, which may lag.
//!
//! A write is not durable until the next sync. That flushes sled, and then notes in the watermark how far the log
//! reaches, so that a later start can tell if sled has lost any of it.

use std::collections::VecDeque;
use std::sync::{Arc, PoisonError};

use raftbank_consensus::{HardState, Index, Record, Write};
use raftbank_index::Worker;
use raftbank_ledger::{Header, LEVEL_BLINDED, level_raised_by};
use raftbank_log::summary::{Incarnations, LogSummary, check_hard};
use raftbank_log::{Batch, FORMAT, Meta, Reader, Store, StoreError, format_for};

use super::active::SPARE_BYTES;
use super::derived::{self, of_index};
use super::layout::{Layout, identify};
use super::log;
use super::reader::{SledReader, stopped};
use crate::record::{self, RecordDigest};
use crate::sled_db::SledDb;
use crate::watermark::{Watermark, WatermarkFile};
use crate::{meta, rows, zeros};

/// The writer of a data directory.
pub struct SledStore {
    pub(super) worker: Worker,
    /// `None` while a range is sealed, and after that has failed.
    pub(super) sled: Option<SledDb>,
    pub(super) watermark: WatermarkFile,
    pub(super) layout: Layout,
    pub(super) meta: Meta,
    pub(super) limits: Limits,
    /// The size of the active range, by [`log::weight`].
    pub(super) active_bytes: u64,
    /// The last applied record and all after it.
    pub(super) recent: VecDeque<Record>,
    pub(super) hard: HardState,
    pub(super) incarnations: Incarnations,
    pub(super) last_digest: RecordDigest,
    /// A term, vote or incarnation has been written that the synced watermark does not cover yet.
    pub(super) watermark_needs_sync: bool,
    pub(super) failed: bool,
    /// `meta` is known to have at least this format.
    pub(super) format_min: u32,
    /// Last, so that the directory stays locked until everything else is closed.
    pub(super) reader: SledReader,
}

/// The thresholds at which the store seals a range and the index flushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The active range is sealed at this many bytes of records. A start reads and copies all of it, and sled may keep
    /// all of it in memory.
    pub range_bytes: u64,
    /// The limits of the index.
    pub index: raftbank_index::Limits,
}

impl Default for Limits {
    fn default() -> Self {
        Self { range_bytes: 64 << 20, index: raftbank_index::Limits::default() }
    }
}

impl SledStore {
    /// Writes all applied blocks to the index's files, and waits until they are there.
    ///
    /// # Errors
    /// `Io`.
    pub fn flush_index(&self) -> Result<(), StoreError> {
        self.worker.flush_through(self.reader.applied().1 - 1).map_err(of_index)
    }

    /// Runs `work`, unless an earlier call has failed.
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
        if batch.is_probe {
            self.watermark.rewrite()?;
            self.watermark_needs_sync = true;
        }
        let shared = Arc::clone(&self.reader.contents);
        let mut contents = shared.write().unwrap_or_else(PoisonError::into_inner);
        for write in &batch.writes {
            match write {
                Write::Hard(hard) => self.write_hard(*hard)?,
                Write::Splice { from, records } => {
                    self.raise_format(records)?;
                    self.splice(*from, records, &mut contents.summary)?;
                }
            }
        }
        let is_changed = self.incarnations.merge(batch);
        if is_changed {
            let row = rows::encode_incarnations(&self.incarnations);
            self.sled()?.insert(&[rows::INCARNATIONS], row)?;
            self.watermark_needs_sync = true;
        }
        let mut blocks = Vec::new();
        for write in &batch.state {
            let record = self.recent.get(1).cloned();
            let note = record.as_ref().and_then(|record| derived::note(&contents.summary, record));
            contents.summary.apply(write)?;
            let Record { index, entry, members, .. } = record.expect("an applied record is in the log");
            assert_eq!(index, contents.summary.applied, "`recent` begins at the last applied record");
            self.recent.pop_front();
            contents.changes.extend(members.map(|members| (index, *members)));
            blocks.extend(entry.zip(write.delta.clone()).map(|(entry, delta)| (entry, delta, note)));
        }
        // Pushing to the index may block, and readers must not be blocked with it.
        drop(contents);
        blocks
            .into_iter()
            .try_for_each(|(entry, delta, note)| self.worker.push(entry, delta, note))
            .map_err(of_index)?;
        // Seal right after a commit, when no client is waiting for this thread, at least at low load.
        if batch.state.is_empty() { Ok(()) } else { self.seal_if_full() }
    }

    /// Locks older programs out before the log reaches a feature level whose blocks they would take for corruption.
    fn raise_format(&mut self, records: &[Record]) -> Result<(), StoreError> {
        if self.format_min == FORMAT {
            return Ok(());
        }
        let level_of = |block: &[u8]| {
            // 0.4.0 created format 9 even for a chain that starts at level 3.
            let is_blinded = Header::of_block(block).is_ok_and(|header| header.blinding_hash.is_some());
            level_raised_by(block).or(is_blinded.then_some(LEVEL_BLINDED))
        };
        let level = records.iter().filter_map(|record| level_of(record.entry.as_deref()?)).max();
        if let Some(needed) = level.map(format_for).filter(|needed| *needed > self.format_min) {
            let (_, found) = identify(&self.layout, None)?;
            if found < needed {
                meta::write(&self.layout.meta(), &self.meta, needed)?;
            }
            self.format_min = found.max(needed);
        }
        Ok(())
    }

    pub(super) fn sled(&mut self) -> Result<&mut SledDb, StoreError> {
        self.sled.as_mut().ok_or_else(stopped)
    }

    fn write_hard(&mut self, hard: HardState) -> Result<(), StoreError> {
        check_hard(&self.hard, &hard)?;
        self.sled()?.insert(&[rows::HARD], rows::encode_hard(&hard))?;
        self.watermark_needs_sync |= hard != self.hard;
        self.hard = hard;
        Ok(())
    }

    fn splice(&mut self, from: Index, records: &[Record], summary: &mut LogSummary) -> Result<(), StoreError> {
        summary.check_splice(from, records)?;
        // A new leader's records replace an uncommitted suffix.
        if from <= summary.last_index {
            self.truncate(from)?;
            summary.truncate(from);
            self.recent.retain(|record| record.index < from);
        }
        for record in records {
            let Some((digest, parts)) = record::rows_of(record, summary.term_at(summary.last_index)) else {
                return Err(StoreError::corrupt(format!("the entry of record {} is too long to store", record.index)));
            };
            for (key, value) in parts {
                self.sled()?.insert(&key, value)?;
            }
            self.last_digest = digest;
            self.active_bytes += log::weight(record);
            self.recent.push_back(record.clone());
            summary.push(record.index, record.term);
        }
        Ok(())
    }

    /// Removes all records from `from` on, after lowering the watermark.
    fn truncate(&mut self, from: Index) -> Result<(), StoreError> {
        let last_index = from - 1;
        let last_digest = log::digest_at(self.sled()?.tree(), from - 1)?;
        // Otherwise a crash in between would look like the loss of acknowledged records.
        if self.watermark.current().last_index >= from {
            self.watermark.lower(Watermark { last_index, last_digest, ..*self.watermark.current() })?;
        }
        // Remove from the end, so that a crash leaves no gap.
        let keys = log::keys(self.sled()?.tree(), from)?;
        for key in keys.iter().rev() {
            self.sled()?.remove(key)?;
        }
        self.last_digest = last_digest;
        Ok(())
    }

    pub(super) fn sync_all(&mut self) -> Result<(), StoreError> {
        // sled first: the watermark must never cover more than sled holds.
        self.sync_sled()?;
        self.watermark.write(self.current_watermark(false))?;
        // For records alone, a second fsync would double the latency. A watermark that lags is still a lower bound.
        if self.watermark_needs_sync {
            self.watermark.sync()?;
            self.watermark_needs_sync = false;
        }
        Ok(())
    }

    fn sync_sled(&mut self) -> Result<(), StoreError> {
        let range_bytes = self.limits.range_bytes;
        // sled must have used up the zeros by the time that the range is sealed. A weight may be twice the bytes.
        if self.active_bytes + 2 * zeros::AHEAD_BYTES_MAX > range_bytes {
            return self.sled()?.sync();
        }
        self.sled()?.sync_and_prepare(SPARE_BYTES.saturating_add(range_bytes))
    }

    fn current_watermark(&self, closed: bool) -> Watermark {
        let summary = &self.reader.contents().summary;
        Watermark {
            incarnation: self.meta.incarnation,
            term: self.hard.term,
            vote: self.hard.vote.map(|node| node.0),
            peers_version: self.incarnations.version,
            last_index: summary.last_index,
            last_digest: self.last_digest,
            committed: summary.applied,
            head: summary.head.0,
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

    fn sync_watermark(&mut self) -> Result<(), StoreError> {
        self.attempt(|store| {
            store.sync_all()?;
            store.watermark.sync()?;
            store.seal_if_full()
        })
    }

    fn close(mut self) -> Result<(), StoreError> {
        self.attempt(|store| {
            store.sync_all()?;
            // Readers may outlive the store. If this fails, the next start indexes the rest.
            let _ = store.reader.index.view_through(store.reader.applied().1 - 1);
            store.watermark.write(store.current_watermark(true))?;
            store.watermark.sync()
        })
    }
}
