//! Reading what can be read of a folder, also of one that no node would start from, to compare it with a healthy one.

use std::cell::RefCell;
use std::path::Path;

use raftbank_consensus::{Index, Record};
use raftbank_log::StoreError;
use tempfile::TempDir;

use super::layout::Layout;
use super::log::Log;
use super::ranges::Range;
use super::{Limits, copy, open};
use crate::crashsafe;
use crate::sled_db::SledDb;

/// What can be read of a stopped node's folder: what a node would start with, or, if none would start, the records that are
/// there. It is read from a copy, which is removed when this is dropped.
pub struct Salvage {
    /// The last applied record, or why no node would start.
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
    /// Opens a copy of the folder.
    ///
    /// # Errors
    /// There is no folder, it is of an unknown format, a node runs on it, or sled cannot read it at all.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        // Rows of a format that is not known could be misread; a `meta` that is damaged or missing stops nobody here.
        if let Err(error @ StoreError::Format { .. }) = open::identify(&Layout::new(dir), None) {
            return Err(error);
        }
        let copy = copy::copied(dir)?;
        let layout = Layout::copy_of(dir, copy.path());
        layout.check_sled()?;
        let applied = open::open(layout.clone(), None, Limits::default(), &mut |_| ());
        let applied = applied.map(|(_, _, opened)| opened.applied).map_err(|error| error.to_string());
        let active = SledDb::open_scratch(&layout.sled(), &layout.shown)?;
        // Those that are missing or unreadable show as missing records.
        let ranges = crashsafe::list(&layout.ranges()).unwrap_or_default();
        let ranges = ranges.iter().filter_map(|(dir, _)| Range::read(dir).ok()).collect();
        Ok(Self { applied, layout, ranges, sealed: RefCell::default(), active, _copy: copy })
    }

    /// A record of the log; `None` if there is none, or no more.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn record(&self, index: Index) -> Result<Option<Record>, StoreError> {
        let mut sealed = self.sealed.borrow_mut();
        let range = self.ranges.iter().find(|range| (range.first..range.last).contains(&index));
        if let Some(range) = range.filter(|range| sealed.as_ref().is_none_or(|(first, ..)| *first != range.first)) {
            *sealed = None;
            let (sled, copy) = range.open_copy(&self.layout)?;
            *sealed = Some((range.first, sled, copy));
        }
        let sled = range.and(sealed.as_ref()).map_or(&self.active, |(_, sled, _)| sled);
        let mut log = Log::at(sled.tree(), index)?;
        if log.has_ended() { Ok(None) } else { log.read().map(|stored| Some(stored.record)) }
    }
}
