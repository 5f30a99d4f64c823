//! The paths in a data directory, and its state and identity.
//!
//! `docs/internals/storage.md` lists the main files. The store and the daemon also keep these:
//!
//! - `sled/first`: where the active range begins, for `bankctl doctor`.
//! - `relays`: the cluster's relay list.
//! - `resolved-HOST:PORT`: a relay's last known addresses. It is safe to delete.
//! - `scrub`, `scrub-position`: the result of the last scrub, and the place of an unfinished one.
//! - `backup`, `backup-verified`, `backup-intervals`: the last backup, its verification, and the times between backups.
//! - `damaged/`: the count of repairs, and the last two ranges that they have replaced.
//! - `join`, `block0`: what stands in for the genesis file of an added, restored or migrated node.
//! - `dropped.jsonl`, `migration.json`: the reports of `restore --to` and of a migration.
//! - `unverified`: marks an adopted history until a full verification has passed.
//! - `creating`: marks an unfinished directory, which is treated as missing.
//! - `sled.previous/`, `scratch/`: temporary files of a start, a seal or a verification.
//! - `.staging/`: a new data directory in the making, and the record of that job.
//! - `before-refounding/`, `old-TIME/`: the files that were replaced, if they cannot be kept beside the directory.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_log::{Expected, Meta, StoreError};

use crate::meta;

/// The paths of one data directory.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    root: PathBuf,
    /// The path for messages: the original, if `root` is a copy.
    pub shown: PathBuf,
}

/// The state of the path at which a data directory is expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DirState {
    /// Missing or empty.
    Empty,
    /// Creation was interrupted, so nothing has been acknowledged.
    Unfinished,
    /// Fully created, though possibly corrupt.
    Complete,
    /// Holds unrelated files.
    Foreign,
}

/// Returns the type of the file at `path`, if any. Unlike [`Path::is_file`], it does not mistake an I/O error for a
/// missing file.
pub(super) fn file_type(path: &Path) -> Result<Option<fs::FileType>, StoreError> {
    match fs::metadata(path) {
        Ok(metadata) => Ok(Some(metadata.file_type())),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(StoreError::io("reading", path, error)),
    }
}

impl Layout {
    pub fn new(root: &Path) -> Layout {
        Layout { root: root.to_owned(), shown: root.to_owned() }
    }

    pub fn copy_of(original: &Path, root: &Path) -> Layout {
        Layout { root: root.to_owned(), shown: original.to_owned() }
    }

    pub fn meta(&self) -> PathBuf {
        self.root.join("meta")
    }
    pub fn watermark(&self) -> PathBuf {
        self.root.join("mark")
    }
    pub fn sled(&self) -> PathBuf {
        self.root.join("sled")
    }
    /// The active range's last good version, while `sled` is being replaced: see `active.rs`.
    pub fn previous(&self) -> PathBuf {
        self.root.join("sled.previous")
    }
    /// The sealed ranges. They never change, so a copy shares them with its original.
    pub fn ranges(&self) -> PathBuf {
        self.shown.join("ranges")
    }
    pub fn index(&self) -> PathBuf {
        self.root.join("index")
    }
    /// The record of repairs, and the ranges that they have replaced.
    pub fn damaged(&self) -> PathBuf {
        self.root.join("damaged")
    }
    /// Throwaway files, removed at each start.
    pub fn scratch(&self) -> PathBuf {
        self.root.join("scratch")
    }
    pub fn root(&self) -> &Path {
        &self.root
    }
    pub fn is_copy(&self) -> bool {
        self.root != self.shown
    }
    /// The marker that exists for as long as the directory is being created.
    pub fn creating(&self) -> PathBuf {
        self.root.join("creating")
    }

    /// Requires sled's files, without which sled would silently create an empty database.
    pub fn check_sled(&self) -> Result<(), StoreError> {
        for path in ["db", "conf"].map(|name| self.sled().join(name)) {
            if !file_type(&path)?.is_some_and(|kind| kind.is_file()) {
                return Err(StoreError::corrupt(format!("the file {} is missing", path.display())));
            }
        }
        Ok(())
    }

    /// Classifies the directory by its file names alone.
    pub fn state(&self) -> Result<DirState, StoreError> {
        let entries = match fs::read_dir(&self.root) {
            Ok(entries) => entries,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(DirState::Empty),
            Err(error) if error.kind() == ErrorKind::NotADirectory => return Ok(DirState::Foreign),
            Err(error) => return Err(StoreError::io("listing", &self.root, error)),
        };
        let mut ours = false;
        let mut begun = false;
        let mut others = false;
        for entry in entries {
            let entry = entry.map_err(|error| StoreError::io("listing", &self.root, error))?;
            match entry.file_name().to_str() {
                Some("creating") => return Ok(DirState::Unfinished),
                // Even the marker could not be written, as on a full disk.
                Some("creating.new") => begun = true,
                Some("meta" | "mark" | "sled" | "sled.previous" | "ranges") => ours = true,
                // The directory is a mount point.
                Some("lost+found") => {}
                _ => others = true,
            }
        }
        Ok(match (ours, others) {
            (true, _) => DirState::Complete,
            (false, true) => DirState::Foreign,
            (false, false) if begun => DirState::Unfinished,
            (false, false) => DirState::Empty,
        })
    }
}

/// Reads the directory's identity and format without modifying anything.
pub(super) fn identify(layout: &Layout, expected: Option<&Expected>) -> Result<(Meta, u32), StoreError> {
    if layout.state()? != DirState::Complete {
        return Err(StoreError::Missing { dir: layout.shown.clone() });
    }
    let Some((meta, format)) = meta::read(&layout.meta(), &layout.shown)? else {
        return Err(StoreError::corrupt(format!(
            "the file meta is missing from the data directory {}",
            layout.shown.display()
        )));
    };
    if let Some(expected) = expected {
        meta.check(&layout.shown, &expected.cluster_id, &expected.node)?;
    }
    Ok((meta, format))
}
