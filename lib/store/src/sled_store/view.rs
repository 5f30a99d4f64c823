//! A read-only view of a stopped node's data directory, which opens as fast as the node starts.
//!
//! Opening a store writes, so this opens a copy. Unlike the [copy for a verification](super::copy), it does not rebuild
//! the index: its `index/` has a symbolic link to each of the original's files. The index replaces and removes files,
//! but never writes to an existing one, so only the links can change.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use raftbank_log::{Expected, Opened, StoreError};
use tempfile::TempDir;

use super::layout::{Layout, file_type, identify};
use super::reader::SledReader;
use super::writer::Limits;
use super::{copy, lock, open};
use crate::crashsafe;
use crate::progress::OnProgress;

/// What a start would find in a data directory.
pub struct DataDirView {
    /// Reads records, blocks and rows. It must be dropped before `files`.
    pub reader: SledReader,
    /// The recovered state.
    pub opened: Opened,
    /// The files behind the view.
    pub files: ViewFiles,
}

/// The temporary files of a view, which are removed on drop. Until then no node can start on the original.
pub struct ViewFiles {
    copy: TempDir,
    _lock: Option<File>,
}

impl ViewFiles {
    /// The index as a start would leave it, for [`Donor::index`](super::Donor::index).
    pub fn index(&self) -> PathBuf {
        Layout::new(self.copy.path()).index()
    }
}

pub(super) fn open_view(
    dir: &Path,
    expected: &Expected,
    limits: Limits,
    on_progress: OnProgress<'_>,
) -> Result<DataDirView, StoreError> {
    let original = Layout::new(dir);
    identify(&original, Some(expected))?;
    let lock = lock::lock(&original)?;
    let copy = copy::of_locked(&original)?;
    let layout = Layout::copy_of(dir, copy.path());
    if file_type(&original.index())?.is_some_and(|kind| kind.is_dir()) {
        link_tree(&original.index(), &layout.index())?;
    }
    let (store, reader, opened) = open::open(layout, Some(expected), limits, on_progress)?;
    // This stops the index's merges, so its files stay as they are.
    drop(store);
    Ok(DataDirView { reader, opened, files: ViewFiles { copy, _lock: lock } })
}

/// Recreates the directories under `from`, with a link in the place of each file.
fn link_tree(from: &Path, to: &Path) -> Result<(), StoreError> {
    let from = std::path::absolute(from).map_err(|error| StoreError::io("resolving the path", from, error))?;
    fs::create_dir(to).map_err(|error| StoreError::io("creating", to, error))?;
    for (path, _) in crashsafe::list(&from)? {
        let link = to.join(path.file_name().unwrap_or_default());
        // Also for a link to a directory, through which the index could change the original.
        if file_type(&path)?.is_some_and(|kind| kind.is_dir()) {
            link_tree(&path, &link)?;
        } else {
            symlink(&path, &link).map_err(|error| StoreError::io("creating", &link, error))?;
        }
    }
    Ok(())
}
