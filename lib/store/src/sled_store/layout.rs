//! Names of the files in a data folder.

use raftbank_log::StoreError;
use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

/// Paths of one data folder.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    root: PathBuf,
    /// What messages name: the original where `root` is a copy.
    pub shown: PathBuf,
}

/// What stands where a data folder should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// Nothing, or an empty folder.
    Nothing,
    /// The beginnings of a folder whose creation was interrupted; nothing was promised on it.
    Unfinished,
    /// A finished folder, whole or damaged.
    Folder,
    /// Something of somebody else.
    Foreign,
}

/// What is at `path`, if anything. Unlike [`Path::is_file`], it does not mistake an I/O error for a missing file.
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
    pub fn mark(&self) -> PathBuf {
        self.root.join("mark")
    }
    pub fn sled(&self) -> PathBuf {
        self.root.join("sled")
    }
    /// The active range's last good version, while `sled` is being replaced: see [`super::active`].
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
    /// Stands there from the first to the last step of making the folder.
    pub fn creating(&self) -> PathBuf {
        self.root.join("creating")
    }

    /// Without these files sled would make new ones, and begin with nothing.
    pub fn check_sled(&self) -> Result<(), StoreError> {
        for path in ["db", "conf"].map(|name| self.sled().join(name)) {
            if !file_type(&path)?.is_some_and(|kind| kind.is_file()) {
                return Err(StoreError::corrupt(format!("the file {} is missing", path.display())));
            }
        }
        Ok(())
    }

    /// Looks at what is there without opening any of it.
    pub fn standing(&self) -> Result<Standing, StoreError> {
        let entries = match fs::read_dir(&self.root) {
            Ok(entries) => entries,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Standing::Nothing),
            Err(error) if error.kind() == ErrorKind::NotADirectory => return Ok(Standing::Foreign),
            Err(error) => return Err(StoreError::io("listing", &self.root, error)),
        };
        let mut ours = false;
        let mut begun = false;
        let mut others = false;
        for entry in entries {
            let entry = entry.map_err(|error| StoreError::io("listing", &self.root, error))?;
            match entry.file_name().to_str() {
                Some("creating") => return Ok(Standing::Unfinished),
                // Not even the marker could be finished, as on a full disk.
                Some("creating.new") => begun = true,
                Some("meta" | "mark" | "sled" | "sled.previous" | "ranges") => ours = true,
                // The root of a file system of its own.
                Some("lost+found") => {}
                _ => others = true,
            }
        }
        Ok(match (ours, others) {
            (true, _) => Standing::Folder,
            (false, true) => Standing::Foreign,
            (false, false) if begun => Standing::Unfinished,
            (false, false) => Standing::Nothing,
        })
    }
}
