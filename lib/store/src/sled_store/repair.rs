//! Rewrites a damaged or missing sealed range from the index, which has a second copy of every block.
//!
//! Whoever finds damage marks the range, and one thread repairs the marked ranges from the newest to the oldest. The log
//! after a range is thus intact, and the hash chain of the new range must lead into it.
//!
//! The new range is written in `scratch/`, synced and read back. Only then is the old one moved away, and the new one
//! moved in. A crash between the two leaves a missing range, which the next start marks again.

use std::path::Path;
use std::sync::PoisonError;

use raftbank_consensus::{Index, Record};
use raftbank_index::os_error;
use raftbank_index::seal::Seal;
use raftbank_ledger::{Block, Hash, Header};
use raftbank_log::{Reader, StoreError};
use rustix::io::Errno;

use super::evidence::{self, Repairs};
use super::layout::Layout;
use super::ranges::{self, Range, of_seal};
use super::reader::SledReader;
use super::{active, lock, log};
use crate::sled_db::SledDb;
use crate::{crashsafe, record, rows};

/// The free space is measured again after this many bytes of records.
const SPACE_CHECK_BYTES: u64 = 1 << 20;

/// Receives the size of each record that is read or written, and returns false to stop.
type Pace<'a> = &'a mut dyn FnMut(u64) -> bool;

/// Sealed records that wait for a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Their log indexes.
    pub records: std::ops::Range<Index>,
    /// What is wrong with their files.
    pub cause: String,
}

impl SledReader {
    /// The ranges that wait for a repair, the oldest first.
    pub fn damage(&self) -> Vec<Damage> {
        let of_range = |range: &Range| Some(Damage { records: range.first..range.last, cause: range.damage.clone()? });
        self.contents().ranges.iter().filter_map(of_range).collect()
    }

    /// Reads the record of past repairs.
    pub fn repairs(&self) -> Option<Repairs> {
        evidence::read(&self.layout)
    }

    /// The number of records in sealed ranges. Later records are never repaired.
    pub fn sealed_records(&self) -> Index {
        self.contents().first
    }

    /// Marks a range for repair if the error shows that it is damaged. Returns the error for the caller to report.
    pub(super) fn note_damage(&self, range: &Range, error: StoreError) -> StoreError {
        let cause = match ranges::damage_of(&range.seal.dir, error) {
            Ok(cause) => cause,
            Err(error) => return error,
        };
        let mut contents = self.contents.write().unwrap_or_else(PoisonError::into_inner);
        // It may have been replaced while the caller was reading it.
        let is_same = |listed: &&mut Range| listed.first == range.first && listed.seal.text() == range.seal.text();
        if let Some(listed) = contents.ranges.iter_mut().find(is_same).filter(|_| range.damage.is_none()) {
            listed.damage.get_or_insert_with(|| cause.clone());
        }
        StoreError::corrupt(cause)
    }

    /// Repairs the newest damaged range, or its end if it is much longer than `range_bytes`. Returns what was repaired:
    /// `None` if nothing is damaged, or if `pace` stopped it.
    ///
    /// It must not run beside another call, or beside [`SledReader::scrub_from`] or [`SledReader::compress_next`].
    ///
    /// # Errors
    /// `Corrupt` if the index has no good copy either. After `Io` the range still waits for its repair.
    pub fn repair_next(&self, range_bytes: u64, pace: Pace<'_>) -> Result<Option<Damage>, StoreError> {
        // Each further round has marked a later range, so the loop ends.
        while let Some(damage) = self.damage().pop() {
            match self.anchor(damage.records.end) {
                Ok(anchor) => return self.replace(damage, anchor, range_bytes, pace),
                Err(StoreError::Corrupt { .. }) if self.damage().last() != Some(&damage) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// The hash of the last block up to record `last`, according to the log from that record on.
    fn anchor(&self, last: Index) -> Result<Hash, StoreError> {
        // If no block follows, the chain's head is that block. The start has compared it with the watermark.
        let mut anchor = Some(self.contents().summary.head);
        self.each_stored(last, &mut |record| {
            let Some(entry) = &record.entry else { return true };
            let header = Header::of_block(entry).ok();
            anchor = header.map(|header| if record.index == last { header.hash() } else { header.previous });
            false
        })?;
        anchor.ok_or_else(|| StoreError::corrupt(format!("the first block from record {last} on is malformed")))
    }

    fn replace(
        &self,
        damage: Damage,
        anchor: Hash,
        range_bytes: u64,
        pace: Pace<'_>,
    ) -> Result<Option<Damage>, StoreError> {
        let scratch = self.layout.scratch();
        let work = std::fs::create_dir_all(&scratch).and_then(|()| tempfile::tempdir_in(&scratch));
        let work = work.map_err(|error| StoreError::io("creating a directory in", &scratch, os_error(error)))?;
        let Some(first) = self.piece_start(&damage, range_bytes, pace)? else { return Ok(None) };
        let piece = Damage { records: first..damage.records.end, cause: damage.cause };
        let Some(mut range) = self.write_range(&Layout::new(work.path()), &piece, anchor, pace)? else {
            return Ok(None);
        };
        if !self.read_back(&range, pace)? {
            return Ok(None);
        }

        let target = ranges::path(&self.layout, first);
        evidence::set_aside(&self.layout, &target, &piece.cause)?;
        crashsafe::create_dir_all(&self.layout.ranges())?;
        crashsafe::rename(&range.seal.dir, &target)?;
        range.seal.dir = target;
        self.list_repaired(range);
        self.remove_overlapped(&piece)?;
        Ok(Some(piece))
    }

    /// Puts a new range in the place of the damaged one, or of its end.
    fn list_repaired(&self, range: Range) {
        let first = range.first;
        let ranges = &mut self.contents.write().unwrap_or_else(PoisonError::into_inner).ranges;
        let at = ranges.partition_point(|other| other.last < range.last);
        if ranges[at].first == first {
            ranges[at] = range;
        } else {
            ranges[at].last = first;
            ranges.insert(at + 1, range);
        }
    }

    /// Removes the pieces that an interrupted repair with another `range_bytes` has left inside the new range.
    fn remove_overlapped(&self, piece: &Damage) -> Result<(), StoreError> {
        for first in ranges::directories(&self.layout)? {
            let dir = ranges::path(&self.layout, first);
            if piece.records.start < first && first < piece.records.end && dir.is_dir() {
                crashsafe::remove_dir_all(&dir)?;
            }
        }
        Ok(())
    }

    /// Adjacent missing ranges are one gap, but sled keeps a whole range in memory. Returns the first record of the
    /// gap's last piece.
    fn piece_start(&self, damage: &Damage, range_bytes: u64, pace: Pace<'_>) -> Result<Option<Index>, StoreError> {
        let mut bytes = 0;
        for index in damage.records.clone().rev() {
            let weight = log::weight(&self.indexed_record(index, damage)?);
            bytes += weight;
            if !pace(weight) {
                return Ok(None);
            }
            if bytes >= range_bytes.saturating_mul(2) {
                return Ok(Some(index));
            }
        }
        Ok(Some(damage.records.start))
    }

    fn indexed_record(&self, index: Index, damage: &Damage) -> Result<Record, StoreError> {
        match self.records(index, 0) {
            Ok(records) => records.into_iter().next().ok_or_else(|| beyond_repair(damage, "it lacks a record")),
            // That is how the store reports a corrupt index.
            Err(StoreError::Io { source, .. }) if source.kind() == std::io::ErrorKind::InvalidData => {
                Err(beyond_repair(damage, &source.to_string()))
            }
            Err(error) => Err(error),
        }
    }

    /// Writes and seals the records of `piece` and the one after them. Their blocks must chain up to `anchor`.
    fn write_range(
        &self,
        work: &Layout,
        piece: &Damage,
        anchor: Hash,
        pace: Pace<'_>,
    ) -> Result<Option<Range>, StoreError> {
        let dir = &work.sled();
        let first = piece.records.start;
        let last = piece.records.end;
        let incarnation = self.contents().ranges[0].seal.fields[0];
        self.check_room(dir)?;
        let mut sled = SledDb::open(dir, &self.layout.shown).map_err(failed_write)?;
        sled.insert(&[rows::OWNER], rows::encode_owner(incarnation)).map_err(failed_write)?;
        sled.insert(&[rows::FIRST], rows::encode_first(first)).map_err(failed_write)?;
        let mut prev_term = self.contents().summary.term_at(first.saturating_sub(1));
        let mut head = None;
        let mut unmeasured_bytes = 0;
        for index in first..=last {
            let record = self.indexed_record(index, piece)?;
            let broken = || beyond_repair(piece, &format!("its record {index} breaks the hash chain"));
            if let Some(entry) = &record.entry {
                let follows =
                    |header: &Header| header.term == record.term && head.is_none_or(|head| header.previous == head);
                head = Some(Block::header_if_intact(entry).filter(follows).ok_or_else(broken)?.hash());
            }
            let (_, parts) = record::rows_of(&record, prev_term).ok_or_else(broken)?;
            parts.into_iter().try_for_each(|(key, value)| sled.insert(&key, value)).map_err(failed_write)?;
            prev_term = record.term;
            unmeasured_bytes += log::weight(&record);
            if unmeasured_bytes >= SPACE_CHECK_BYTES {
                unmeasured_bytes = 0;
                self.check_room(dir)?;
            }
            if !pace(log::weight(&record)) {
                return Ok(None);
            }
        }
        if head.is_some_and(|head| head != anchor) {
            return Err(beyond_repair(piece, &format!("its blocks do not lead to record {last} of the log")));
        }
        sled.sync().map_err(failed_write)?;
        drop(sled);
        lock::wait_until_closed(work)?;
        let seal = Seal::write(dir, vec![incarnation, first, last], &mut drop).map_err(of_seal)?;
        Ok(Some(Range { first, last, seal, damage: None }))
    }

    /// Reads a new range from the disk, as a rebuild would. Returns false if `pace` stopped it.
    fn read_back(&self, range: &Range, pace: Pace<'_>) -> Result<bool, StoreError> {
        if !range.seal.scrub(pace).map_err(of_seal).map_err(failed_write)? {
            return Ok(false);
        }
        range.each(&self.layout, range.first, &mut |record| Ok(pace(log::weight(&record)))).map_err(failed_write)
    }

    /// Leaves room for the copy that reads the new range back, and for what the node needs to restart.
    fn check_room(&self, dir: &Path) -> Result<(), StoreError> {
        let failed = |errno: Errno| StoreError::io("repairing a log range in", self.layout.root(), errno.into());
        let disk = rustix::fs::statvfs(self.layout.root()).map_err(failed)?;
        let written = std::fs::metadata(dir.join("db")).map_or(0, |file| file.len());
        let needed = written + active::bytes(&self.layout) + 2 * active::SPARE_BYTES;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < needed { Err(failed(Errno::NOSPC)) } else { Ok(()) }
    }
}

fn beyond_repair(damage: &Damage, why: &str) -> StoreError {
    StoreError::corrupt(format!("{}, and the index cannot replace it: {why}", damage.cause))
}

/// Corruption of the new files has cost no data, so it must not condemn the data directory.
fn failed_write(error: StoreError) -> StoreError {
    let StoreError::Corrupt { what, .. } = error else { return error };
    StoreError::Io { what: "the new log range reads back wrongly".to_owned(), source: std::io::Error::other(what) }
}
