//! Builds a data directory beside its final place and renames it when it is complete, so that an interrupted import,
//! restore or migration leaves nothing that a node would start from.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use raftbank_service::Failure;
use raftbank_store::SledStore;

use crate::folder::of_store;

/// Has `fill` create the data directory under the name `dir.suffix`, then moves it to `dir`.
///
/// # Errors
/// `dir` holds anything, `fill` fails, or the disk does.
pub fn create<T>(dir: &Path, suffix: &str, fill: impl FnOnce(&Path) -> Result<T, Failure>) -> Result<T, Failure> {
    // Only an empty directory can be renamed over.
    if !SledStore::is_vacant(dir).map_err(of_store)?
        || fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some())
    {
        return Err(Failure::Usage(format!(
            "{} is not empty, and a data directory is never overwritten: move it aside or change node.data_dir",
            dir.display()
        )));
    }
    let device = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev()).ok();
    if dir.is_symlink() || device(dir) != device(&dir.join("..")) {
        return Err(Failure::Usage(format!(
            "{} is a mount point or a symbolic link, which cannot be replaced: set node.data_dir to a directory \
             inside it",
            dir.display()
        )));
    }
    let staged = beside(dir, suffix)?;
    let result = build(&staged, fill)?;
    rename(&staged, dir)?;
    Ok(result)
}

/// Runs `fill` on a path that does not exist, and removes what it leaves if it fails.
pub fn build<T>(staged: &Path, fill: impl FnOnce(&Path) -> Result<T, Failure>) -> Result<T, Failure> {
    // A leftover of an interrupted run is removed, but not the work of one that is still going on.
    let in_use = File::open(staged).is_ok_and(|dir| matches!(dir.try_lock(), Err(fs::TryLockError::WouldBlock)));
    if in_use {
        return Err(Failure::Usage(format!("another process is writing {}", staged.display())));
    }
    remove(staged)?;
    let result = fill(staged);
    if result.is_err() {
        remove(staged)?;
    }
    result
}

/// Renames a directory durably. `to` must be absent or empty.
pub fn rename(from: &Path, to: &Path) -> Result<(), Failure> {
    fs::rename(from, to).map_err(Failure::io(format!("moving {} to {}", from.display(), to.display())))?;
    let parent = to.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let synced = File::open(parent).and_then(|parent| parent.sync_all());
    synced.map_err(Failure::io(format!("syncing {}", parent.display())))
}

/// `dir.suffix`.
pub fn beside(dir: &Path, suffix: &str) -> Result<PathBuf, Failure> {
    let name =
        dir.file_name().ok_or_else(|| Failure::Usage(format!("{} is not a valid directory name", dir.display())))?;
    let mut name = name.to_owned();
    name.push(".");
    name.push(suffix);
    Ok(dir.with_file_name(name))
}

fn remove(dir: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Failure::io(format!("removing {}", dir.display()))(error))
        }
        _ => Ok(()),
    }
}
