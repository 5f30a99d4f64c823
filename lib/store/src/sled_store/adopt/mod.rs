//! Creates a data directory from the sealed ranges and the index of another one, instead of executing its blocks again.
//!
//! The files get the new directory's seals. The records between the last range and the end of the index, which holds only
//! committed blocks, become the active range. The donor's vote, peers and uncommitted records are never read.
//!
//! The marker `creating` stays until the files have passed their checks, so no node starts from an interrupted adoption.
//!
//! Checksums are not enough for another member's files. The donor and the new member are a quorum in a cluster of
//! three, so a defect that the donor has sealed could commit a payment twice. The index is therefore audited before the
//! node starts. The records in sealed ranges, and each block's outcomes and roots, are verified later by the running
//! node.

mod source;
mod transfer;

use std::path::Path;

use raftbank_consensus::{Entry, Index, Record};
use raftbank_index::{Error as IndexError, Inventory, View};
use raftbank_ledger::{Hash, MemberNumber, Members};
use raftbank_log::summary::LogSummary;
use raftbank_log::{FORMAT_COMPRESSED, FORMAT_UNBLINDED, Meta, StoreError, format_for};

use self::source::Source;
use super::derived::{MemberChanges, read_notes};
use super::layout::Layout;
use super::log::{self, LogCursor};
use super::ranges::Range;
use super::writer::Limits;
use super::{create, lock};
use crate::crashsafe;

/// A running donor's index lags behind its log, and may be copied first. A longer lag means that segments are missing.
const UNINDEXED_RANGES_MAX: usize = 2;

/// The files to adopt.
#[derive(Clone, Copy, Debug)]
pub struct Donor<'a> {
    /// The directory with `ranges/` and `index/`. It is only read.
    pub dir: &'a Path,
    /// Takes the place of its `index/`.
    pub index: Option<&'a Path>,
    /// They are this node's own files, on which it has relied so far. Only their checksums are compared.
    pub is_own: bool,
    /// No later block is adopted.
    pub height_max: u64,
    /// The user who will own the data directory. That user's files are hard-linked where possible, and others copied.
    pub uid: u32,
}

/// A step of an adoption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdoptionStep {
    /// Bytes are linked or copied, and compared with their checksums.
    Files,
    /// Blocks are compared with the index.
    Blocks,
}

/// Receives the step, the work done in it and its total. Returns false to stop.
pub type OnAdoption<'a> = &'a mut dyn FnMut(AdoptionStep, u64, u64) -> bool;

/// The end of the adopted chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adopted {
    /// The height of its last block.
    pub height: u64,
    /// That block's hash.
    pub head: Hash,
    /// The number of requests in all its blocks.
    pub requests: u64,
    /// The cluster's identity after that block.
    pub identity: Hash,
    /// The members after that block, with the earlier voters.
    pub members: Members,
    /// The voters in the copy's later records, which are not adopted. Empty if `height_max` has cut the copy short.
    pub later_voters: Vec<MemberNumber>,
}

/// Why nothing was adopted.
#[derive(Debug, thiserror::Error)]
pub enum AdoptionError {
    /// The directory is not a copy of this ledger's files.
    #[error("{0}")]
    Unsuitable(String),
    /// The files are incomplete, damaged, or from several members.
    #[error("{0}")]
    Damaged(String),
    /// The caller has stopped the adoption.
    #[error("the adoption was interrupted")]
    Stopped,
    /// A disk has failed, or the new directory is in the way.
    #[error(transparent)]
    Store(StoreError),
}

impl From<StoreError> for AdoptionError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Corrupt { what, .. } => Self::Damaged(what),
            other => Self::Store(other),
        }
    }
}

impl From<IndexError> for AdoptionError {
    fn from(error: IndexError) -> Self {
        match error {
            IndexError::Io { what, source } => Self::Store(StoreError::Io { what, source }),
            other => Self::Damaged(other.to_string()),
        }
    }
}

pub(super) fn adopt(
    dir: &Path,
    meta: &Meta,
    donor: Donor<'_>,
    limits: Limits,
    on_progress: OnAdoption<'_>,
) -> Result<Option<Adopted>, AdoptionError> {
    let source = Source::list(donor)?;
    if source.index.segments.is_empty() {
        return Ok(None);
    }
    build(&Layout::new(dir), meta, donor, source, limits, on_progress).map(Some).map_err(|error| match error {
        // The checks read the new files, but the operator knows only the donor's.
        AdoptionError::Damaged(what) => AdoptionError::Damaged(
            what.replace(&*dir.join("").to_string_lossy(), &donor.dir.join("").to_string_lossy()),
        ),
        other => other,
    })
}

fn build(
    layout: &Layout,
    meta: &Meta,
    donor: Donor<'_>,
    source: Source,
    limits: Limits,
    on_progress: OnAdoption<'_>,
) -> Result<Adopted, AdoptionError> {
    create::begin(layout)?;
    let _lock = lock::lock(layout)?;
    let mut ranges = transfer::all(&source, layout, meta.incarnation, donor.uid, on_progress)?;
    let view = Inventory::of_complete(&layout.index(), meta.incarnation)?.view;
    let found = view.header(0)?.hash();
    if found != meta.cluster_id {
        let why = format!("it belongs to another ledger: its block 0 is {found}, and not {}", meta.cluster_id);
        return Err(AdoptionError::Unsuitable(why));
    }
    let (summary, changes) = read_notes(&view)?;
    let log = IndexedLog { view, summary, changes };
    let last = log.summary.applied;
    let unindexed = ranges.split_off(ranges.partition_point(|range| range.last <= last));
    let mut later_voters = Vec::new();
    if !donor.is_own && !source.index.is_cut && unindexed.len() <= UNINDEXED_RANGES_MAX {
        later_voters = voters_after(last, layout, &unindexed)?;
    }
    for range in &unindexed {
        crashsafe::remove_dir_all(&range.seal.dir)?;
    }
    crashsafe::sync_dir(&layout.ranges())?;
    let first = ranges.last().map_or(0, |range| range.last);
    let height = log.view.height();
    if !donor.is_own {
        if unindexed.len() > UNINDEXED_RANGES_MAX && !source.index.is_cut {
            let why = format!("{} lacks the segments after block {height}", layout.index().display());
            return Err(AdoptionError::Damaged(why));
        }
        log.check_fits_one_range(layout, first, limits)?;
        ranges.last().map_or(Ok(()), |range| log.check_matches(layout, range))?;
        log.check_terms()?;
        if !log.view.audit_offline(&mut |done| on_progress(AdoptionStep::Blocks, done, height + 1))? {
            return Err(AdoptionError::Stopped);
        }
    }
    // This compares the state root. At a start, a mismatch would silently rebuild the whole index.
    let state = log.view.checked_state()?;
    let level = state.level();
    let members = state.members().clone();
    let identity = members.identity(meta.cluster_id);
    drop(state);
    let format_min = if ranges.iter().any(Range::is_compressed) { FORMAT_COMPRESSED } else { FORMAT_UNBLINDED };
    let head = log.view.header(height)?.hash();
    let records = (first..=last).map(|index| log.record(index));
    let prev_term = log.summary.term_at(first.saturating_sub(1));
    create::fill(layout, meta, format_for(level).max(format_min), prev_term, records, head)?;
    create::finish(layout)?;
    Ok(Adopted { height, head, requests: log.view.archived_requests(), identity, members, later_voters })
}

/// Returns the voters of each membership change that these ranges have after the record `last`.
fn voters_after(last: Index, layout: &Layout, ranges: &[Range]) -> Result<Vec<MemberNumber>, StoreError> {
    let mut voters = Vec::new();
    for range in ranges {
        let (sled, _copy) = range.open_copy(layout)?;
        let first = range.first.max(last + 1);
        let mut cursor = LogCursor::at(sled.tree(), first)?;
        for _ in first..=range.last {
            if let Some(members) = cursor.read()?.record.members {
                voters.extend(members.voters.iter().map(|voter| voter.0));
            }
        }
    }
    Ok(voters)
}

/// The log as the index has it.
struct IndexedLog {
    view: View,
    summary: LogSummary,
    changes: MemberChanges,
}

impl IndexedLog {
    fn record(&self, index: Index) -> Result<Record, AdoptionError> {
        let block = self.summary.block_map.height_at(index).map(|height| self.view.block(height)).transpose()?;
        let members = self.changes.get(&index).cloned().map(Box::new);
        Ok(Record { index, term: self.summary.term_at(index), entry: block.map(Entry::from), members })
    }

    /// sled keeps the whole active range in memory.
    fn check_fits_one_range(&self, layout: &Layout, first: Index, limits: Limits) -> Result<(), AdoptionError> {
        let mut room = limits.range_bytes.max(Limits::default().range_bytes).saturating_mul(2);
        let missing = || {
            let range = super::ranges::path(layout, first);
            AdoptionError::Damaged(format!(
                "{} is missing, unless the copied member uses a larger storage.range_bytes",
                range.display()
            ))
        };
        for index in first..=self.summary.applied {
            room = room.checked_sub(log::weight(&self.record(index)?)).ok_or_else(missing)?;
        }
        Ok(())
    }

    /// The last record of the newest range ties the ranges to the index, and confirms the index's record numbers.
    fn check_matches(&self, layout: &Layout, range: &Range) -> Result<(), AdoptionError> {
        let stored = range.open_copy(layout).and_then(|(sled, _copy)| LogCursor::at(sled.tree(), range.last)?.read());
        match stored {
            Ok(stored) if stored.record == self.record(range.last)? => Ok(()),
            Ok(_) | Err(StoreError::Corrupt { .. }) => {
                let why = format!("{} and the index disagree on record {}", range.seal.dir.display(), range.last);
                Err(AdoptionError::Damaged(why))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Terms never fall, so it is enough to compare the blocks on both sides of each change, and the last block.
    fn check_terms(&self) -> Result<(), AdoptionError> {
        let around_notes = self.view.notes()?.into_iter().flat_map(|(height, _)| [height.saturating_sub(1), height]);
        for height in around_notes.chain([self.view.height()]) {
            let map = &self.summary.block_map;
            let index = map.index_of(height).filter(|index| map.height_at(*index) == Some(height));
            if index.map(|index| self.summary.term_at(index)) != Some(self.view.header(height)?.term) {
                return Err(self.view.defect(height, &format!("has a wrong term for block {height}")).into());
            }
        }
        Ok(())
    }
}
