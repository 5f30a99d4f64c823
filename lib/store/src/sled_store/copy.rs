//! Opens a copy of a stopped node's data directory, so that the original is not modified.

use super::{
    layout::{DirState, Layout, file_type},
    open,
    reader::SledReader,
    writer::{Limits, SledStore},
};
use raftbank_log::{Opened, StoreError};
use std::{fs, io::ErrorKind, path::Path};
use tempfile::TempDir;

/// An open copy of a data directory, which is removed on drop.
pub struct DataDirCopy {
    /// Reads records, blocks and rows.
    pub reader: SledReader,
    /// The recovered state.
    pub opened: Opened,
    // Dropped in this order: sled closes its files before they are removed.
    _store: SledStore,
    _copy: TempDir,
}

pub(super) fn open_copy(dir: &Path) -> Result<DataDirCopy, StoreError> {
    let copy = copied(dir)?;
    let (store, reader, opened) = open::open(Layout::copy_of(dir, copy.path()), None, Limits::default(), &mut |_| ())?;
    Ok(DataDirCopy { reader, opened, _store: store, _copy: copy })
}

/// Copies a data directory to a temporary one.
pub(super) fn copied(dir: &Path) -> Result<TempDir, StoreError> {
    let original = Layout::new(dir);
    if original.state()? != DirState::Complete {
        return Err(StoreError::Missing { dir: dir.to_owned() });
    }
    // Keeps a node from starting during the copy.
    let _lock = super::lock::lock(&original)?;
    let parent = raftbank_os::file::scratch_dir();
    let copy = tempfile::Builder::new().prefix("raftbank-verify-").tempdir_in(&parent).map_err(|error| {
        StoreError::io(
            "creating a temporary directory (set TMPDIR to use another location) in",
            &parent,
            raftbank_index::os_error(error),
        )
    })?;
    let to = Layout::new(copy.path());
    copy_file(&original.meta(), &to.meta())?;
    copy_file(&original.watermark(), &to.watermark())?;
    // The index is rebuilt, so that the verdict rests on the log alone.
    let active = if file_type(&original.previous())?.is_some() { original.previous() } else { original.sled() };
    if file_type(&active)?.is_some_and(|kind| kind.is_dir()) {
        crate::crashsafe::copy_tree(&active, &to.sled())?;
    }
    Ok(copy)
}

/// Ignores a missing file, which opening the copy reports.
fn copy_file(from: &Path, to: &Path) -> Result<(), StoreError> {
    match fs::copy(from, to) {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StoreError::io("copying (set TMPDIR to use another location) to", to, error)),
    }
}
