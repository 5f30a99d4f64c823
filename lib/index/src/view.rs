//! A consistent view of the index, and scans across its segments and memtable.

use std::ops::{Bound, RangeInclusive};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use lsm_tree::Slice;

use crate::memtable::Memtable;
use crate::segment::{Row, Segment, Tables};
use crate::{Error, keys};

/// Rows that are copied out of the memtable at a time. Its lock is never held while a client is served.
const ROWS_PER_LOCK: usize = 32;

/// The index up to one block. Later flushes and merges do not affect it.
#[derive(Clone)]
pub struct View {
    pub(crate) tables: Arc<Tables>,
    pub(crate) salt: u64,
    /// Contiguous from block 0 on.
    pub(crate) segments: Arc<[Arc<Segment>]>,
    /// May gain rows of later blocks, which readers ignore.
    pub(crate) memtable: Arc<RwLock<Memtable>>,
    pub(crate) blocks: u64,
}

/// Which rows a scan reads.
pub(crate) struct Scan<'a> {
    pub keys: RangeInclusive<&'a [u8]>,
    /// Only segments with some of these blocks are read.
    pub heights: RangeInclusive<u64>,
    pub is_reverse: bool,
}

impl View {
    /// The height of the last indexed block.
    pub fn height(&self) -> u64 {
        self.blocks.saturating_sub(1)
    }

    /// The height of the last block in a segment.
    pub fn archived(&self) -> Option<u64> {
        self.segments.last().map(|segment| segment.span.last)
    }

    pub(crate) fn memtable(&self) -> RwLockReadGuard<'_, Memtable> {
        self.memtable.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn segment_at(&self, height: u64) -> Option<&Segment> {
        self.segments.get(self.segments.partition_point(|segment| segment.span.last < height)).map(|segment| &**segment)
    }

    /// A row that the block at `height` wrote.
    pub(crate) fn get(&self, height: u64, key: &[u8]) -> Result<Slice, Error> {
        let row = match self.segment_at(height) {
            Some(segment) => segment.get(key)?,
            None => self.memtable().get(key),
        };
        row.ok_or_else(|| self.corrupt(height, "is incomplete"))
    }

    /// Reports a contradiction in the rows of a block, and has the next start rebuild them.
    pub(crate) fn corrupt(&self, height: u64, what: &str) -> Error {
        let error = Error::Corrupt(format!("the index of block {height} {what}"));
        match self.segment_at(height) {
            Some(segment) => segment.condemn(error),
            None => error,
        }
    }

    /// Visits rows segment by segment, until `each` returns false.
    pub(crate) fn scan<E: From<Error>>(
        &self,
        scan: &Scan<'_>,
        mut each: impl FnMut(Row) -> Result<bool, E>,
    ) -> Result<(), E> {
        let subject = keys::subject(scan.keys.start()).filter(|subject| scan.keys.end().starts_with(subject));
        let hash = subject.map(|subject| keys::hash(self.salt, subject));
        let is_wanted = |segment: &&Arc<Segment>| {
            segment.span.first <= *scan.heights.end()
                && segment.span.last >= *scan.heights.start()
                && hash.is_none_or(|hash| segment.filter.contains_hash(hash))
        };
        let mut parts: Vec<Option<&Arc<Segment>>> = self.segments.iter().filter(is_wanted).map(Some).collect();
        if Some(*scan.heights.end()) > self.archived() {
            parts.push(None);
        }
        while let Some(part) = if scan.is_reverse { parts.pop() } else { (!parts.is_empty()).then(|| parts.remove(0)) }
        {
            let Some(segment) = part else {
                if self.scan_memtable(scan, &mut each)? {
                    continue;
                }
                return Ok(());
            };
            let mut rows = segment.range(scan.keys.clone());
            while let Some(row) = if scan.is_reverse { rows.next_back() } else { rows.next() } {
                if !each(row?)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    fn scan_memtable<E>(&self, scan: &Scan<'_>, each: &mut impl FnMut(Row) -> Result<bool, E>) -> Result<bool, E> {
        let mut last: Option<Slice> = None;
        loop {
            let (from, to) = (Bound::Included(*scan.keys.start()), Bound::Included(*scan.keys.end()));
            let resume = last.as_deref().map(Bound::Excluded);
            let rows: Vec<Row> = if scan.is_reverse {
                self.memtable().range(from, resume.unwrap_or(to)).rev().take(ROWS_PER_LOCK).collect()
            } else {
                self.memtable().range(resume.unwrap_or(from), to).take(ROWS_PER_LOCK).collect()
            };
            last = rows.get(ROWS_PER_LOCK - 1).map(|(key, _)| key.clone());
            for row in rows {
                if !each(row)? {
                    return Ok(false);
                }
            }
            if last.is_none() {
                return Ok(true);
            }
        }
    }

    /// Visits all rows with a prefix in the blocks up to `last`, the oldest segment first.
    pub(crate) fn scan_prefix(
        &self,
        prefix: &[u8],
        last: u64,
        mut each: impl FnMut(Row) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let end = [prefix, &[0xff; 16]].concat();
        self.scan(&Scan { keys: prefix..=&end[..], heights: 0..=last, is_reverse: false }, |row| {
            each(row).map(|()| true)
        })
    }

    /// The row with this prefix and the highest suffix up to `suffix`, in the blocks up to `last`.
    pub(crate) fn last_row(&self, prefix: &[u8], suffix: u64, last: u64) -> Result<Option<Row>, Error> {
        let (end, mut found) = (keys::with(prefix, suffix), None);
        self.scan(&Scan { keys: prefix..=&end[..], heights: 0..=last, is_reverse: true }, |row| {
            found = Some(row);
            Ok::<_, Error>(false)
        })?;
        Ok(found)
    }
}
