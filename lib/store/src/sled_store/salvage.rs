//! Reading what can be read of a folder, also of one that no node would start from, to compare it with a healthy one.

use super::{copy, layout::Layout, log::Log, open};
use crate::sled_db::{SledDb, Tree};
use raftbank_consensus::{Index, Record};
use raftbank_log::StoreError;
use std::path::Path;
use tempfile::TempDir;

/// What can be read of a stopped node's folder: what a node would start with, or, if none would start, the records that are
/// there. It is read from a copy, which is removed when this is dropped.
pub struct Salvage {
    /// The last applied record, or why no node would start.
    pub applied: Result<Index, String>,
    tree: Tree,
    // Dropped in this order: sled lets go of its files before they are removed.
    _sled: SledDb,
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
        let (sled, applied) = match open::open(layout.clone(), None, &mut |_| ()) {
            Ok((store, _, opened)) => (store.sled, Ok(opened.applied)),
            Err(error) => (SledDb::open(&layout.sled(), &layout.shown)?, Err(error.to_string())),
        };
        Ok(Self { applied, tree: sled.tree().clone(), _sled: sled, _copy: copy })
    }

    /// A record of the log; `None` if there is none, or no more.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn record(&self, index: Index) -> Result<Option<Record>, StoreError> {
        let mut log = Log::at(&self.tree, index)?;
        if log.has_ended() { Ok(None) } else { log.read().map(|stored| Some(stored.record)) }
    }
}
