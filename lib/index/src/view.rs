//! A consistent view of the index, and scans across its segments and memtable.

use std::ops::{Bound, Range, RangeInclusive};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use lsm_tree::Slice;
use raftbank_ledger::Account;

use crate::chunk::ChunkCache;
use crate::group_filter::GroupFilter;
use crate::memtable::Memtable;
use crate::segment::{Row, Segment, Tables};
use crate::{Error, keys};

/// Rows that are copied out of the memtable at a time. Its lock is never held while a client is served.
const ROWS_PER_LOCK: usize = 32;
/// A seek reads a table's blocks anew, and so costs about as much as reading this many rows in sequence.
const ROWS_PER_SEEK: usize = 16;

/// The index up to one block. Later flushes and merges do not affect it.
#[derive(Clone)]
pub struct View {
    pub(crate) tables: Arc<Tables>,
    pub(crate) salt: u64,
    /// Contiguous from block 0 on.
    pub(crate) segments: Arc<[Arc<Segment>]>,
    /// During a rebuild, the previous memtable while it is written as a segment, with the height of its last block.
    pub(crate) flushing: Option<(u64, Arc<RwLock<Memtable>>)>,
    /// May gain rows of later blocks, which readers ignore.
    pub(crate) memtable: Arc<RwLock<Memtable>>,
    pub(crate) blocks: u64,
    pub(crate) chunks: ChunkCache,
    /// The ledger's current zone, which is in its state and not in the index.
    pub(crate) zone: Option<Zone>,
}

/// Returns a time zone's offset from UTC in seconds, at a Unix time in milliseconds.
pub type Zone = Arc<dyn Fn(u64) -> i32 + Send + Sync>;

/// The rows of a span of blocks.
#[derive(Clone, Copy)]
pub(crate) enum Part<'a> {
    Segment(&'a Segment),
    Memtable(&'a RwLock<Memtable>),
}

pub(crate) type Rows<'a> = Box<dyn Iterator<Item = Result<Row, Error>> + 'a>;

type KeyRange = Range<Vec<u8>>;

/// The rows that a scan reads.
pub(crate) struct Scan<'a> {
    pub keys: RangeInclusive<&'a [u8]>,
    /// Only segments with some of these blocks are read.
    pub heights: RangeInclusive<u64>,
    pub is_reverse: bool,
}

impl View {
    /// This view of a ledger that has this time zone.
    #[must_use]
    pub fn in_zone(self, zone: Option<Zone>) -> Self {
        Self { zone, ..self }
    }

    /// The height of the last indexed block.
    pub fn height(&self) -> u64 {
        self.blocks.saturating_sub(1)
    }

    /// The height of the last block in a segment.
    pub fn archived(&self) -> Option<u64> {
        self.segments.last().map(|segment| segment.span.last)
    }

    /// The height of the last block that is not in the current memtable.
    pub(crate) fn flushed(&self) -> Option<u64> {
        self.flushing.as_ref().map(|(last, _)| *last).or(self.archived())
    }

    /// All segments, in runs that have the same group filter or none.
    pub(crate) fn groups(&self) -> impl DoubleEndedIterator<Item = (Option<&GroupFilter>, &[Arc<Segment>])> {
        let id = |segment: &Segment| segment.group.as_ref().map(|group| group.id);
        self.segments.chunk_by(move |one, next| id(one) == id(next)).map(|run| (run[0].group.as_deref(), run))
    }

    /// The filters of the groups, each once.
    pub(crate) fn group_filters(&self) -> Vec<Arc<GroupFilter>> {
        let mut all: Vec<_> = self.segments.iter().filter_map(|segment| segment.group.clone()).collect();
        all.sort_by_key(|group| group.id);
        all.dedup_by_key(|group| group.id);
        all
    }

    pub(crate) fn segment_at(&self, height: u64) -> Option<&Segment> {
        self.segments.get(self.segments.partition_point(|segment| segment.span.last < height)).map(|segment| &**segment)
    }

    /// A row that the block at `height` may have written.
    pub(crate) fn get(&self, height: u64, key: &[u8]) -> Result<Option<Slice>, Error> {
        match (self.segment_at(height), &self.flushing) {
            (Some(segment), _) => segment.get(key),
            (None, Some((last, memtable))) if height <= *last => read(memtable).get(key),
            (None, _) => read(&self.memtable).get(key),
        }
    }

    /// Names the segment that has this block, and marks it for a rebuild at the next start.
    pub fn defect(&self, height: u64, what: &str) -> Error {
        match self.segment_at(height) {
            Some(segment) => segment.condemn(Error::Corrupt(format!("{} {what}", segment.seal.dir.display()))),
            None => Error::Corrupt(format!("the index in memory {what}")),
        }
    }

    /// Reports a contradiction in the rows of a block, and marks them for a rebuild at the next start.
    pub(crate) fn corrupt(&self, height: u64, what: &str) -> Error {
        self.defect(height, &format!("is corrupt: the index of block {height} {what}"))
    }

    /// The parts of the index that may have rows of a scan, in its order.
    pub(crate) fn parts(&self, scan: &Scan<'_>) -> Vec<Part<'_>> {
        if scan.keys.is_empty() {
            return Vec::new();
        }
        let subject = keys::subject(scan.keys.start()).filter(|subject| scan.keys.end().starts_with(subject));
        let hash = subject.map(|subject| keys::hash(self.salt, subject));
        let is_wanted = |segment: &&Arc<Segment>| {
            segment.span.first <= *scan.heights.end()
                && segment.span.last >= *scan.heights.start()
                && hash.is_none_or(|hash| segment.may_contain(hash))
        };
        let mut parts: Vec<_> = self.segments.iter().filter(is_wanted).map(|segment| Part::Segment(segment)).collect();
        if let Some((last, memtable)) = &self.flushing
            && scan.heights.start() <= last
            && Some(*scan.heights.end()) > self.archived()
        {
            parts.push(Part::Memtable(memtable));
        }
        if Some(*scan.heights.end()) > self.flushed() {
            parts.push(Part::Memtable(&self.memtable));
        }
        if scan.is_reverse {
            parts.reverse();
        }
        parts
    }

    /// The rows of one part from key `first` to key `last`.
    pub(crate) fn rows_of<'a>(&'a self, part: Part<'a>, first: &[u8], last: &[u8], is_reverse: bool) -> Rows<'a> {
        match part {
            Part::Segment(segment) if is_reverse => Box::new(segment.range(first..=last).rev()),
            Part::Segment(segment) => Box::new(segment.range(first..=last)),
            Part::Memtable(memtable) => Box::new(Self::memtable_rows(memtable, first.into(), last.into(), is_reverse)),
        }
    }

    fn memtable_rows(
        memtable: &RwLock<Memtable>,
        first: Slice,
        last: Slice,
        is_reverse: bool,
    ) -> impl Iterator<Item = Result<Row, Error>> {
        // Most scans want a single row, so the batches start small.
        let mut resume = None::<Slice>;
        let mut count = 1;
        let next_batch = move || {
            let from = Bound::Included(&first[..]);
            let to = Bound::Included(&last[..]);
            let bound = resume.as_deref().map(Bound::Excluded);
            let rows: Vec<Result<Row, Error>> = if is_reverse {
                read(memtable).range(from, bound.unwrap_or(to)).rev().take(count).collect()
            } else {
                read(memtable).range(bound.unwrap_or(from), to).take(count).collect()
            };
            match rows.last()? {
                Ok((key, _)) => {
                    resume = Some(key.clone());
                    count = ROWS_PER_LOCK.min(4 * count);
                }
                // There is no key to resume from, so the error ends the scan.
                Err(_) => count = 0,
            }
            Some(rows)
        };
        std::iter::from_fn(next_batch).flatten()
    }

    /// The rows of a scan, part by part.
    pub(crate) fn rows<'a>(&'a self, scan: &Scan<'_>) -> impl Iterator<Item = Result<Row, Error>> + use<'a> {
        let first = Slice::new(scan.keys.start());
        let last = Slice::new(scan.keys.end());
        let is_reverse = scan.is_reverse;
        self.parts(scan).into_iter().flat_map(move |part| self.rows_of(part, &first, &last, is_reverse))
    }

    /// Visits the rows of a scan until `each` returns false.
    pub(crate) fn scan<E: From<Error>>(
        &self,
        scan: &Scan<'_>,
        mut each: impl FnMut(Row) -> Result<bool, E>,
    ) -> Result<(), E> {
        for part in self.parts(scan) {
            for row in self.rows_of(part, scan.keys.start(), scan.keys.end(), scan.is_reverse) {
                if !each(row?)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Visits the rows of one kind about these accounts, which are sorted, with each account's index. `numbers` bounds
    /// what follows the name in a key. It reads each part in key order, and seeks only past long runs of other rows.
    pub(crate) fn scan_accounts<E: From<Error>>(
        &self,
        kind: u8,
        accounts: &[&Account],
        numbers: RangeInclusive<u64>,
        heights: RangeInclusive<u64>,
        mut each: impl FnMut(usize, &Row) -> Result<(), E>,
    ) -> Result<(), E> {
        let ranges: Vec<_> = accounts.iter().map(|account| key_range(kind, account, &numbers)).collect();
        let ranges: Vec<_> = ranges.iter().collect();
        for part in self.parts_with(&ranges, heights, false) {
            self.scan_part(part, &ranges, |at, row| each(at, row).map(|()| true))?;
        }
        Ok(())
    }

    /// [`View::last_row`] for each of these accounts, which are sorted.
    pub(crate) fn last_rows(
        &self,
        kind: u8,
        accounts: &[&Account],
        suffix: u64,
        last: u64,
    ) -> Result<Vec<Option<Row>>, Error> {
        let ranges: Vec<_> = accounts.iter().map(|account| key_range(kind, account, &(0..=suffix))).collect();
        let mut found = vec![None; accounts.len()];
        let mut read = vec![0; accounts.len()];
        let mut open: Vec<_> = (0..accounts.len()).collect();
        let ranges_of = |open: &[usize]| open.iter().map(|at| &ranges[*at]).collect::<Vec<_>>();
        for part in self.parts_with(&ranges_of(&open), 0..=last, true) {
            self.scan_part(part, &ranges_of(&open), |position, row| {
                let at = open[position];
                found[at] = Some(row.clone());
                read[at] += 1;
                Ok::<_, Error>(read[at] < ROWS_PER_SEEK)
            })?;
            open.retain(|at| found[*at].is_none());
        }
        for at in (0..accounts.len()).filter(|at| read[*at] >= ROWS_PER_SEEK) {
            found[at] = self.last_row(&keys::named(kind, accounts[at].as_str()), suffix, last)?;
        }
        Ok(found)
    }

    /// The parts that may have rows from the first of these ranges to the last.
    fn parts_with(&self, ranges: &[&KeyRange], heights: RangeInclusive<u64>, is_reverse: bool) -> Vec<Part<'_>> {
        let (Some(first), Some(last)) = (ranges.first(), ranges.last()) else { return Vec::new() };
        self.parts(&Scan { keys: &first.start[..]..=&last.end[..], heights, is_reverse })
    }

    /// Visits a part's rows in these ranges in key order. `each` returns false to skip the rest of a range.
    fn scan_part<E: From<Error>>(
        &self,
        part: Part<'_>,
        ranges: &[&KeyRange],
        mut each: impl FnMut(usize, &Row) -> Result<bool, E>,
    ) -> Result<(), E> {
        let (Some(first), Some(last)) = (ranges.first(), ranges.last()) else { return Ok(()) };
        let mut rows = self.rows_of(part, &first.start, &last.end, false);
        let mut at = 0;
        let mut foreign = 0;
        while let Some(row) = rows.next().transpose()? {
            let passed = ranges[at..].iter().take_while(|range| range.end[..] < row.0[..]).count();
            at += passed;
            let is_wanted = ranges.get(at).is_some_and(|range| range.start[..] <= row.0[..]);
            // A seek skips only the rows before the next range, so those before earlier ranges are no reason for one.
            foreign = if is_wanted || passed > 0 { 0 } else { foreign + 1 };
            if foreign == ROWS_PER_SEEK || is_wanted && !each(at, &row)? {
                at += usize::from(is_wanted);
                foreign = 0;
                let Some(next) = ranges.get(at) else { break };
                rows = self.rows_of(part, &next.start, &last.end, false);
            }
        }
        Ok(())
    }

    /// Visits all rows with a prefix in the blocks up to `last`, the oldest segment first.
    pub(crate) fn scan_prefix(
        &self,
        prefix: &[u8],
        last: u64,
        mut each: impl FnMut(Row) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let end = end_of(prefix);
        self.scan(&Scan { keys: prefix..=&end[..], heights: 0..=last, is_reverse: false }, |row| {
            each(row).map(|()| true)
        })
    }

    /// The row with this prefix and the highest suffix up to `suffix`, in the blocks up to `last`.
    pub(crate) fn last_row(&self, prefix: &[u8], suffix: u64, last: u64) -> Result<Option<Row>, Error> {
        self.last_row_in(prefix, suffix, 0..=last)
    }

    /// [`View::last_row`] for a row that these blocks wrote.
    pub(crate) fn last_row_in(
        &self,
        prefix: &[u8],
        suffix: u64,
        heights: RangeInclusive<u64>,
    ) -> Result<Option<Row>, Error> {
        let end = keys::with(prefix, suffix);
        for part in self.parts(&Scan { keys: prefix..=&end[..], heights, is_reverse: true }) {
            let row = match part {
                Part::Segment(segment) => segment.range(prefix..=&end[..]).next_back().transpose()?,
                Part::Memtable(memtable) => {
                    read(memtable).range(Bound::Included(prefix), Bound::Included(&end)).next_back().transpose()?
                }
            };
            if row.is_some() {
                return Ok(row);
            }
        }
        Ok(None)
    }
}

pub(crate) fn read(memtable: &RwLock<Memtable>) -> RwLockReadGuard<'_, Memtable> {
    memtable.read().unwrap_or_else(PoisonError::into_inner)
}

/// The keys of one kind about an account in which one of `numbers` follows the name.
fn key_range(kind: u8, account: &Account, numbers: &RangeInclusive<u64>) -> KeyRange {
    let prefix = keys::named(kind, account.as_str());
    keys::with(&prefix, *numbers.start())..end_of(&keys::with(&prefix, *numbers.end()))
}

/// A key after all that have this prefix.
fn end_of(prefix: &[u8]) -> Vec<u8> {
    [prefix, &[0xff; 16]].concat()
}
