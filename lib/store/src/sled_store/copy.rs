//! Reading a stopped node's folder without touching it.

use super::{
    Limits, SledReader, SledStore,
    layout::{Layout, Standing, file_type},
    open,
};
use raftbank_log::{Opened, StoreError};
use std::{fs, io::ErrorKind, path::Path};
use tempfile::TempDir;

/// An opened copy of a data folder; the copy is removed when this is dropped.
pub struct FolderCopy {
    /// Reads records, blocks and rows.
    pub reader: SledReader,
    /// What was found at open.
    pub opened: Opened,
    // Dropped in this order: sled lets go of its files before they are removed.
    _store: SledStore,
    _copy: TempDir,
}

pub(super) fn open_copy(dir: &Path) -> Result<FolderCopy, StoreError> {
    let copy = copied(dir)?;
    let (store, reader, opened) = open::open(Layout::copy_of(dir, copy.path()), None, Limits::default(), &mut |_| ())?;
    Ok(FolderCopy { reader, opened, _store: store, _copy: copy })
}

/// Copies a data folder to a temporary one.
pub(super) fn copied(dir: &Path) -> Result<TempDir, StoreError> {
    let original = Layout::new(dir);
    if original.standing()? != Standing::Folder {
        return Err(StoreError::Missing { dir: dir.to_owned() });
    }
    // Held while copying: no node can begin to write meanwhile.
    let _lock = super::lock::lock(&original)?;
    let copy = tempfile::Builder::new().prefix("raftbank-verify-").tempdir().map_err(|error| {
        StoreError::io(
            "creating a temporary directory (set TMPDIR to use another location) in",
            &std::env::temp_dir(),
            raftbank_index::os_error(error),
        )
    })?;
    let to = Layout::new(copy.path());
    copy_file(&original.meta(), &to.meta())?;
    copy_file(&original.mark(), &to.mark())?;
    // The index is rebuilt, so that the verdict rests on the log alone.
    let active = if file_type(&original.previous())?.is_some() { original.previous() } else { original.sled() };
    if file_type(&active)?.is_some_and(|kind| kind.is_dir()) {
        crate::crashsafe::copy_tree(&active, &to.sled())?;
    }
    Ok(copy)
}

/// Copies a file if it is there; opening the copy says what is missing.
fn copy_file(from: &Path, to: &Path) -> Result<(), StoreError> {
    match fs::copy(from, to) {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StoreError::io("copying (set TMPDIR to use another location) to", to, error)),
    }
}
