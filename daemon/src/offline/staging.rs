//! Builds a data directory in a staging area and moves it into place when it is complete, so that an interrupted import,
//! restore or migration leaves nothing that a node would start from.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use raftbank_backup::Staged;
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_service::Failure;
use raftbank_store::SledStore;

use crate::data_dir::LOST_AND_FOUND;
use crate::data_dir::owner::DataOwner;
use crate::failure::of_store;

const INSIDE: &str = Staged::INSIDE;
/// The store's marker of an unfinished data directory. No node starts while it is there.
const UNFINISHED: &str = "creating";

/// Has `fill` create the data directory under the name `dir.suffix`, gives it to the service's user, and moves it to
/// `dir`. If `dir` exists, it may be a mount point or a link, which must stay: the data is then built inside it.
///
/// # Errors
/// `dir` is not empty, `fill` fails, or the disk does.
pub fn create<T>(dir: &Path, suffix: &str, fill: impl FnOnce(&Path) -> Result<T, Failure>) -> Result<T, Failure> {
    refuse_unfinished_refound(dir)?;
    let owner = DataOwner::of(dir);
    let fill = |staged: &Path| {
        let result = fill(staged)?;
        // Before the directory counts as complete, because nothing repeats this step afterwards.
        owner.hand_over(staged)?;
        Ok(result)
    };
    if dir.is_dir() {
        return create_inside(dir, owner, fill);
    }
    if dir.components().as_path().is_symlink() {
        let text = format!("{} is a symbolic link to no directory: check that its disk is mounted", dir.display());
        return Err(Failure::Usage(text));
    }
    if !SledStore::is_vacant(dir).map_err(of_store)? {
        return Err(not_empty(dir));
    }
    let staged = beside(dir, suffix)?;
    let result = build(&staged, fill)?;
    rename(&staged, dir)?;
    Ok(result)
}

/// Fails if an input of the command lies in the data directory, or in the staging area that [`create`] clears.
pub fn check_outside(dir: &Path, suffix: &str, input: &Path) -> Result<(), Failure> {
    // Reading the input reports why it cannot be resolved.
    let Ok(resolved) = input.canonicalize() else { return Ok(()) };
    let areas = [Ok(dir.to_owned()), beside(dir, suffix)];
    match areas.iter().flatten().find(|area| area.canonicalize().is_ok_and(|area| resolved.starts_with(area))) {
        Some(area) => Err(Failure::Usage(format!(
            "cannot use {}, because the new data directory is built in {}. Move it elsewhere first",
            input.display(),
            area.display()
        ))),
        None => Ok(()),
    }
}

/// Creates the staging area ahead of the store, so that an interruption before the first block leaves a trace too.
pub fn begin(staged: &Path) -> Result<(), Failure> {
    match DirBuilder::new().mode(0o750).create(staged).and_then(|()| sync_dir(parent_dir(staged))) {
        // The store creates missing parents.
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Failure::io(format!("creating {}", staged.display()))(error))
        }
        _ => Ok(()),
    }
}

/// Fails if `dir` is waiting for its ledger. `--init` would put an empty one in its place.
pub fn refuse_unfinished(dir: &Path) -> Result<(), Failure> {
    let Some(Staged { operation, dir: staged }) = Staged::find(dir) else { return Ok(()) };
    Err(Failure::Usage(format!(
        "the {operation} in {} has not finished: unless it is still running, repeat its command with the same options \
         (backup.md, If a restore is interrupted)",
        staged.display()
    )))
}

/// Fails if `dir` has neither its old nor its new files.
pub fn refuse_unfinished_refound(dir: &Path) -> Result<(), Failure> {
    if !Staged::is_refound_unfinished(dir) {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the --refound in {} has not finished: unless it is still running, repeat `raftbankd --refound`",
        dir.display()
    )))
}

fn create_inside<T>(
    dir: &Path,
    owner: DataOwner,
    fill: impl FnOnce(&Path) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let failed = || Failure::io(format!("writing to {}", dir.display()));
    let handle = File::open(dir).map_err(Failure::io(format!("opening {}", dir.display())))?;
    let is_busy = matches!(handle.try_lock(), Err(fs::TryLockError::WouldBlock));
    let staged = dir.join(INSIDE);
    let marker = dir.join(UNFINISHED);
    let mut found = names(dir).map_err(Failure::io(format!("listing {}", dir.display())))?;
    found.retain(|name| name != LOST_AND_FOUND && name != INSIDE);
    // Only a run that was interrupted while it moved its files up leaves both.
    let was_interrupted = staged.is_dir() && marker.is_file();
    if !found.is_empty() && !was_interrupted {
        return Err(not_empty(dir));
    }
    if is_busy {
        return Err(Failure::Usage(format!("another process is writing {}", dir.display())));
    }
    if was_interrupted {
        for path in found.iter().filter(|name| *name != UNFINISHED).map(|name| dir.join(name)) {
            if path.is_dir() { remove(&path)? } else { fs::remove_file(&path).map_err(failed())? }
        }
        handle.sync_all().and_then(|()| fs::remove_file(&marker)).map_err(failed())?;
    }
    let result = build(&staged, fill)?;
    owner.hand_over(dir)?;
    // A fresh volume is world-readable. If it is another user's, `doctor` reports the mode.
    let _ = fs::metadata(&staged).and_then(|staged| handle.set_permissions(staged.permissions()));
    let move_up = || {
        File::create_new(&marker)?;
        handle.sync_all()?;
        for name in &names(&staged)? {
            fs::rename(staged.join(name), dir.join(name))?;
        }
        handle.sync_all()?;
        fs::remove_file(&marker)?;
        handle.sync_all()?;
        fs::remove_dir(&staged)
    };
    move_up().map_err(failed())?;
    Ok(result)
}

pub(super) fn names(dir: &Path) -> io::Result<Vec<OsString>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name())).collect()
}

fn not_empty(dir: &Path) -> Failure {
    Failure::Usage(format!(
        "{} is not empty, and a data directory is never overwritten: stop its node and move it aside, or change \
         node.data_dir",
        dir.display()
    ))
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
pub(super) fn rename(from: &Path, to: &Path) -> Result<(), Failure> {
    fs::rename(from, to).map_err(Failure::io(format!("moving {} to {}", from.display(), to.display())))?;
    let parent = parent_dir(to);
    sync_dir(parent).map_err(Failure::io(format!("syncing {}", parent.display())))
}

/// Returns the path `dir.suffix`.
pub fn beside(dir: &Path, suffix: &str) -> Result<PathBuf, Failure> {
    let name =
        dir.file_name().ok_or_else(|| Failure::Usage(format!("{} is not a valid directory name", dir.display())))?;
    let mut name = name.to_owned();
    name.push(".");
    name.push(suffix);
    Ok(dir.with_file_name(name))
}

/// Removes a staging area, if it exists.
pub fn remove(dir: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Failure::io(format!("removing {}", dir.display()))(error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_store::{Meta, StoreError};
    use tempfile::TempDir;

    use super::*;
    use crate::fixtures::{genesis, n1};

    fn volume() -> TempDir {
        let dir = TempDir::new().unwrap();
        fs::create_dir(dir.path().join(LOST_AND_FOUND)).unwrap();
        fs::write(dir.path().join("lost+found/#12"), "kept").unwrap();
        dir
    }

    fn fill(staged: &Path) -> Result<(), Failure> {
        let block = genesis();
        let meta = Meta { cluster_id: block.hash(), node: n1(), number: 1, incarnation: 1 };
        SledStore::create(staged, &meta, &block).map_err(of_store)
    }

    fn listing(dir: &TempDir) -> String {
        let mut names = names(dir.path()).unwrap();
        names.sort();
        names.join(" ".as_ref()).into_string().unwrap()
    }

    #[test]
    fn fresh_volume_is_filled_once_and_stays_empty_after_a_failure() {
        let dir = volume();
        create(dir.path(), "x", |staged| fill(staged).and(Err::<(), _>(Failure::Usage(String::new())))).unwrap_err();
        assert_eq!(listing(&dir), "lost+found");
        create(dir.path(), "x", |staged| {
            assert!(create(dir.path(), "x", fill).unwrap_err().to_string().contains("another process"));
            fill(staged)
        })
        .unwrap();
        assert_eq!(listing(&dir), "lost+found mark meta sled");
        // A kill after the last sync leaves the empty staging area beside finished data.
        fs::create_dir(dir.path().join(INSIDE)).unwrap();
        assert!(create(dir.path(), "x", fill).unwrap_err().to_string().contains("is not empty"));
        assert_eq!(SledStore::meta(dir.path()).unwrap().number, 1);
    }

    #[test]
    fn unfinished_work_is_recognized_from_its_beginning_to_its_end() {
        let parent = volume();
        let mounted = volume();
        for dir in [&parent.path().join("n.1"), mounted.path()] {
            refuse_unfinished(dir).unwrap();
            create(dir, "restoring", |staged| {
                begin(staged)?;
                refuse_unfinished(dir).unwrap_err();
                fill(staged)
            })
            .unwrap();
            fs::create_dir(dir.join(INSIDE)).unwrap();
            refuse_unfinished(dir).unwrap();
        }
    }

    #[test]
    fn interrupted_move_starts_no_node_and_can_be_repeated() {
        let dir = volume();
        let staged = dir.path().join(INSIDE);
        fill(&staged).unwrap();
        File::create(dir.path().join(UNFINISHED)).unwrap();
        for name in ["meta", "sled"] {
            fs::rename(staged.join(name), dir.path().join(name)).unwrap();
        }
        assert!(matches!(SledStore::meta(dir.path()), Err(StoreError::Missing { .. })));
        create(dir.path(), "x", fill).unwrap();
        assert_eq!(listing(&dir), "lost+found mark meta sled");
        assert!(dir.path().join("lost+found/#12").exists());
    }
}
