//! An in-memory copy of a data directory: read once, and written out for each corruption.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// The unit of writing and comparing. Zero pages become holes.
const PAGE: usize = 4096;

/// The files and subdirectories of a directory, by relative path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files {
    /// The bytes of each file.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The subdirectories.
    pub directories: Vec<String>,
}

impl Files {
    /// Reads a directory recursively.
    pub fn read(dir: &Path) -> Result<Self> {
        let mut found = Self::default();
        let mut open = vec![String::new()];
        while let Some(parent) = open.pop() {
            for entry in fs::read_dir(dir.join(&parent)).with_context(|| dir.join(&parent).display().to_string())? {
                let entry = entry?;
                let name = entry.file_name().to_string_lossy().into_owned();
                let path = if parent.is_empty() { name } else { format!("{parent}/{name}") };
                if entry.file_type()?.is_dir() {
                    found.directories.push(path.clone());
                    open.push(path);
                } else {
                    found.files.insert(path, fs::read(entry.path())?);
                }
            }
        }
        found.directories.sort();
        Ok(found)
    }

    /// Writes everything below `dir`, which must be empty or absent.
    pub fn write(&self, dir: &Path) -> Result<()> {
        fs::create_dir_all(dir)?;
        for parent in &self.directories {
            fs::create_dir_all(dir.join(parent))?;
        }
        for (name, bytes) in &self.files {
            let path = dir.join(name);
            let file = File::create(&path).with_context(|| path.display().to_string())?;
            file.set_len(bytes.len() as u64)?;
            for (number, page) in bytes.chunks(PAGE).enumerate() {
                if !is_zero(page) {
                    file.write_all_at(page, (number * PAGE) as u64)?;
                }
            }
        }
        Ok(())
    }

    /// The first path at which `dir` differs; `None` if it is identical.
    pub fn difference(&self, dir: &Path) -> Result<Option<String>> {
        let found = Self::read(dir)?;
        if found.directories != self.directories {
            return Ok(Some(format!("the directories are {:?}", found.directories)));
        }
        let names = self.files.keys().chain(found.files.keys());
        Ok(names.into_iter().find(|name| self.files.get(*name) != found.files.get(*name)).cloned())
    }

    /// The first file name with this prefix.
    pub fn named(&self, prefix: &str) -> Option<String> {
        self.files.keys().find(|name| name.starts_with(prefix)).cloned()
    }
}

/// A temporary directory for many copies, in memory if the machine has `/dev/shm`.
pub fn scratch_dir() -> Result<tempfile::TempDir> {
    let shared = PathBuf::from("/dev/shm");
    let builder = || {
        let mut builder = tempfile::Builder::new();
        builder.prefix("rbdamage");
        builder
    };
    match builder().tempdir_in(&shared) {
        Ok(dir) => Ok(dir),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            builder().tempdir().context("a temporary directory")
        }
        Err(error) => Err(error).context("a temporary directory"),
    }
}

/// Whether a chunk of at most one page is all zeros. A slice comparison is fast even in an unoptimised build.
pub(super) fn is_zero(page: &[u8]) -> bool {
    static ZEROS: [u8; PAGE] = [0; PAGE];
    page == &ZEROS[..page.len()]
}
