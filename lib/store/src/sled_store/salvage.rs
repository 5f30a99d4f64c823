//! Reads whatever is readable in a data directory, even a corrupt one, to compare it with a healthy node's.

use std::cell::RefCell;
use std::path::Path;

use raftbank_consensus::{Index, Record};
use raftbank_log::StoreError;
use tempfile::TempDir;

use super::layout::{Layout, identify};
use super::log::LogCursor;
use super::ranges::Range;
use super::writer::Limits;
use super::{copy, open};
use crate::crashsafe;
use crate::sled_db::SledDb;

/// The readable records of a stopped node, whether or not it could start. They are read from a copy, which is removed
/// on drop.
pub struct Salvage {
    /// The last applied record, or the reason why the node cannot start.
    pub applied: Result<Index, String>,
    layout: Layout,
    ranges: Vec<Range>,
    /// The sealed range that was read last.
    sealed: RefCell<Option<(Index, SledDb, TempDir)>>,
    // Dropped in this order: sled closes its files before they are removed.
    active: SledDb,
    _copy: TempDir,
}

impl Salvage {
    /// Opens a copy of the data directory.
    ///
    /// # Errors
    /// The directory is missing, has an unknown format or is in use, or sled cannot read it at all.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        // Rows of an unknown format could be misread. A corrupt or missing `meta` is tolerated.
        if let Err(error @ StoreError::Format { .. }) = identify(&Layout::new(dir), None) {
            return Err(error);
        }
        let copy = copy::copied(dir)?;
        let layout = Layout::copy_of(dir, copy.path());
        layout.check_sled()?;
        let applied = open::open(layout.clone(), None, Limits::default(), &mut |_| ());
        let applied = applied.map(|(_, _, opened)| opened.applied).map_err(|error| error.to_string());
        let active = SledDb::open_scratch(&layout.sled(), &layout.shown)?;
        // A missing or unreadable range shows up as missing records.
        let ranges = crashsafe::list(&layout.ranges()).unwrap_or_default();
        let ranges = ranges.iter().filter_map(|(dir, _)| Range::read(dir).ok()).collect();
        Ok(Self { applied, layout, ranges, sealed: RefCell::default(), active, _copy: copy })
    }

    /// Returns the record at `index`, or `None` past the end of the log.
    ///
    /// # Errors
    /// The record is unreadable.
    pub fn record(&self, index: Index) -> Result<Option<Record>, StoreError> {
        let mut sealed = self.sealed.borrow_mut();
        let range = self.ranges.iter().find(|range| (range.first..range.last).contains(&index));
        if let Some(range) = range.filter(|range| sealed.as_ref().is_none_or(|(first, ..)| *first != range.first)) {
            *sealed = None;
            let (sled, copy) = range.open_copy(&self.layout)?;
            *sealed = Some((range.first, sled, copy));
        }
        let sled = range.and(sealed.as_ref()).map_or(&self.active, |(_, sled, _)| sled);
        let mut log = LogCursor::at(sled.tree(), index)?;
        if log.has_ended() { Ok(None) } else { log.read().map(|stored| Some(stored.record)) }
    }
}
