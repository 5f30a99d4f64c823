//! Opens a copy of a stopped node's data directory, so that the original is not modified.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use raftbank_log::{Opened, StoreError};
use raftbank_os::file::{scratch_dir, scratch_id, scratch_prefix};
use tempfile::TempDir;

use super::layout::{DirState, Layout, file_type};
use super::open;
use super::reader::SledReader;
use super::writer::{Limits, SledStore};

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
    // The index is rebuilt, so that the verdict rests on the log alone.
    let copy = copied(dir)?;
    let (store, reader, opened) = open::open(Layout::copy_of(dir, copy.path()), None, Limits::default(), &mut |_| ())?;
    Ok(DataDirCopy { reader, opened, _store: store, _copy: copy })
}

/// Copies a data directory to a temporary one, without its sealed ranges and its index.
pub(super) fn copied(dir: &Path) -> Result<TempDir, StoreError> {
    let original = Layout::new(dir);
    if original.state()? != DirState::Complete {
        return Err(StoreError::Missing { dir: dir.to_owned() });
    }
    // Keeps a node from starting during the copy.
    let _lock = super::lock::lock(&original)?;
    of_locked(&original)
}

/// [`copied`] for a directory that the caller has locked.
pub(super) fn of_locked(original: &Layout) -> Result<TempDir, StoreError> {
    let parent = scratch_dir();
    let prefix = scratch_prefix(scratch_id());
    let mut builder = tempfile::Builder::new();
    // The ledger is confidential.
    builder.prefix(&prefix).permissions(Permissions::from_mode(0o700));
    let copy = builder.tempdir_in(&parent).map_err(|error| {
        StoreError::io(
            "creating a temporary directory (set TMPDIR to use another location) in",
            &parent,
            raftbank_index::os_error(error),
        )
    })?;
    let to = Layout::new(copy.path());
    copy_file(&original.meta(), &to.meta())?;
    copy_file(&original.watermark(), &to.watermark())?;
    let active = if file_type(&original.previous())?.is_some() { original.previous() } else { original.sled() };
    if file_type(&active)?.is_some_and(|kind| kind.is_dir()) {
        crate::crashsafe::copy_tree(&active, &to.sled())?;
    }
    Ok(copy)
}

/// Ignores a missing file, which opening the copy reports.
fn copy_file(from: &Path, to: &Path) -> Result<(), StoreError> {
    match copy_with_time(from, to) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StoreError::io("copying (set TMPDIR to use another location) to", to, error)),
    }
}

/// The age of the watermark tells whether it may lag behind the log.
fn copy_with_time(from: &Path, to: &Path) -> io::Result<()> {
    fs::copy(from, to)?;
    File::open(to)?.set_modified(fs::metadata(from)?.modified()?)
}
