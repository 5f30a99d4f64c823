//! Reads while the node runs. Blocks and old records come from the index; only verification opens sealed ranges.

use std::fs::File;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use raftbank_consensus::{Entry, Index, Record};
use raftbank_index::Error as IndexError;
use raftbank_ledger::{Fetched, Hash, RequestId};
use raftbank_log::summary::LogSummary;
use raftbank_log::{Reader, StoreError};

use super::derived::{MemberChanges, of_index};
use super::layout::Layout;
use super::log::LogCursor;
use super::ranges::Range;
use crate::sled_db::Tree;

/// Bytes of records that are read from the active range under one lock.
const CHUNK_BYTES: usize = 1 << 20;

/// The state that the writer shares with the readers.
pub(super) struct Contents {
    pub summary: LogSummary,
    pub changes: MemberChanges,
    pub ranges: Vec<Range>,
    /// The first record of the active range.
    pub first: Index,
    /// `None` after a failure to begin a new range.
    pub tree: Option<Tree>,
}

/// A reader of a data directory. The directory stays locked while any reader exists.
#[derive(Clone)]
pub struct SledReader {
    /// Locked for writing while rows change, so that a reader never sees half a splice.
    pub(super) contents: Arc<RwLock<Contents>>,
    pub(super) index: raftbank_index::Index,
    pub(super) layout: Arc<Layout>,
    pub(super) _lock: Arc<Option<File>>,
}

/// The error for a log that is closed because sealing a range failed.
pub(super) fn stopped() -> StoreError {
    StoreError::Io {
        what: "using the log".to_owned(),
        source: std::io::Error::other("the store stopped at its first error"),
    }
}

fn length(record: &Record) -> usize {
    record.entry.as_ref().map_or(0, |entry| entry.len())
}

impl Contents {
    fn active_records(&self, from: Index, bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        let tree = self.tree.as_ref().ok_or_else(stopped)?;
        let mut records = Vec::new();
        let mut bytes = 0_usize;
        let mut log = LogCursor::at(tree, from)?;
        for _ in from..=self.summary.last_index {
            bytes = bytes.saturating_add(log.next_length());
            if bytes > bytes_max && !records.is_empty() {
                break;
            }
            records.push(log.read()?.record);
        }
        Ok(records)
    }
}

impl SledReader {
    pub(super) fn contents(&self) -> RwLockReadGuard<'_, Contents> {
        self.contents.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the index, for queries and lookups.
    pub fn index(&self) -> &raftbank_index::Index {
        &self.index
    }

    /// Returns the number of sealed ranges, and the disk space of the whole log.
    pub fn log_usage(&self) -> (u64, u64) {
        let active = super::active::bytes(&self.layout);
        let ranges = &self.contents().ranges;
        (ranges.len() as u64, active + ranges.iter().map(|range| range.seal.bytes()).sum::<u64>())
    }

    /// [`Reader::records`] without waiting for the indexer: it ends before the first sealed record that is not indexed
    /// yet, so it may be empty.
    ///
    /// # Errors
    /// `Io` or `Corrupt`.
    pub fn ready_records(&self, from: Index, bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        let view = self.index.view();
        self.read_records(from, bytes_max, |height| {
            (height <= view.height()).then(|| view.block(height).map(Entry::from).map_err(of_index)).transpose()
        })
    }

    /// [`Reader::log_root`] without waiting for the indexer.
    ///
    /// # Errors
    /// `Io` or `Corrupt`.
    pub fn ready_root(&self, size: u64) -> Result<Option<Hash>, StoreError> {
        let is_indexed = size <= self.index.view().height() + 1;
        if is_indexed { self.log_root(size) } else { Ok(None) }
    }

    /// Reassembles the records of sealed ranges from the index, for as long as `block` supplies their entries.
    fn read_records(
        &self,
        from: Index,
        bytes_max: usize,
        block: impl Fn(u64) -> Result<Option<Entry>, StoreError>,
    ) -> Result<Vec<Record>, StoreError> {
        let mut records = Vec::new();
        let mut bytes = 0_usize;
        loop {
            // The active range may be sealed at any time.
            let index = from + records.len() as u64;
            let contents = self.contents();
            if index >= contents.first {
                let room = bytes_max.saturating_sub(bytes);
                let rest = contents.active_records(index, room)?;
                if records.is_empty() || rest.first().is_some_and(|record| length(record) <= room) {
                    records.extend(rest);
                }
                return Ok(records);
            }
            let term = contents.summary.term_at(index);
            let height = contents.summary.block_map.height_at(index);
            let members = contents.changes.get(&index).cloned().map(Box::new);
            drop(contents);
            let entry = height.map(&block).transpose()?.flatten();
            let record = Record { index, term, entry, members };
            bytes = bytes.saturating_add(length(&record));
            if record.entry.is_none() && height.is_some() || bytes > bytes_max && !records.is_empty() {
                return Ok(records);
            }
            records.push(record);
        }
    }

    /// Followers that catch up get a sealed record's number, term and members from the index, so it must agree.
    fn check_notes(&self, record: &Record) -> Result<(), StoreError> {
        let Contents { summary, changes, .. } = &*self.contents();
        let is_same = summary.term_at(record.index) == record.term
            && summary.block_map.height_at(record.index).is_some() == record.entry.is_some()
            && changes.get(&record.index) == record.members.as_deref();
        if is_same {
            return Ok(());
        }
        // The index is rebuilt from the last block on which both agree.
        let height = (0..record.index).rev().find_map(|index| summary.block_map.height_at(index)).unwrap_or(0);
        Err(of_index(self.index.view().defect(height, &format!("and the log disagree on record {}", record.index))))
    }

    fn indexed_block(&self, height: u64) -> Result<Entry, StoreError> {
        self.index.view_through(height).and_then(|view| view.block(height)).map(Entry::from).map_err(of_index)
    }
}

impl Reader for SledReader {
    fn records(&self, from: Index, bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        self.read_records(from, bytes_max, |height| self.indexed_block(height).map(Some))
    }

    fn block(&self, height: u64) -> Result<Option<Entry>, StoreError> {
        (height < self.applied().1).then(|| self.indexed_block(height)).transpose()
    }

    fn applied(&self) -> (Index, u64) {
        let summary = &self.contents().summary;
        (summary.applied, summary.block_map.blocks())
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError> {
        let end = 1_u64.checked_shl(level.into()).and_then(|size| index.checked_add(1)?.checked_mul(size));
        let Some(end) = end.filter(|end| *end <= self.applied().1) else { return Ok(None) };
        self.index.view_through(end - 1).and_then(|view| view.log_node(level, index)).map(Some).map_err(of_index)
    }

    fn each_stored(&self, from: Index, each: &mut dyn FnMut(Record) -> bool) -> Result<(), StoreError> {
        let mut next = from;
        let last = self.contents().summary.last_index;
        while next <= last {
            // The active range may be sealed at any time.
            let contents = self.contents();
            if let Some(range) = contents.ranges.iter().find(|range| next < range.last).cloned() {
                drop(contents);
                let read = range.each(&self.layout, next, &mut |record| {
                    self.check_notes(&record)?;
                    Ok(each(record))
                });
                let wants_more = read.map_err(|error| self.note_damage(&range, error))?;
                if !wants_more {
                    break;
                }
                next = range.last;
                continue;
            }
            let records = contents.active_records(next, CHUNK_BYTES)?;
            drop(contents);
            next += records.len() as u64;
            if records.is_empty() {
                break;
            }
            let wants_more = records.into_iter().all(&mut *each);
            if !wants_more {
                break;
            }
        }
        Ok(())
    }

    fn archived(&self) -> Option<u64> {
        self.index.view().archived()
    }

    fn fetch(&self, ids: Vec<RequestId>, as_of: u64) -> Result<Fetched, StoreError> {
        self.index.view().fetch(ids, as_of).map_err(of_index)
    }

    fn audit(&self, keep_going: &mut dyn FnMut() -> bool) -> Result<bool, StoreError> {
        let last = self.applied().1 - 1;
        self.index.view_through(last).and_then(|view| view.audit(keep_going)).map_err(|error| match error {
            IndexError::Chain { .. } => StoreError::corrupt(error.to_string()),
            other => of_index(other),
        })
    }
}
