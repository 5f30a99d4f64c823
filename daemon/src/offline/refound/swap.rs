//! Replaces the files of a data directory with those that `--refound` has built inside it.
//!
//! The directory itself stays, so it can be a mount point or the target of a link, and keeps its owner, mode and lock.
//! Its entries move one at a time:
//!
//! 1. The old entries move into `.refound-old`, `meta` first. From then on the swap can only be finished.
//! 2. `.refound-new` becomes `.refound-ready`.
//! 3. `.refound-old` moves to the place where it is [kept](kept_dir).
//! 4. The new entries move up, `meta` last, and `.refound-ready` is removed.
//!
//! The names alone determine the next step, so a repeated run continues where a killed one has stopped. In between, the
//! directory has no `meta` and is not empty, so no release starts on it or creates a ledger in it.

use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use raftbank_backup::Staged;
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_service::Failure;
use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};

use crate::data_dir::{self, LOST_AND_FOUND};
use crate::offline::staging;

/// Where the new data directory is built.
pub(super) const NEW: &str = ".refound-new";
const OLD: &str = Staged::REFOUND_OLD;
const READY: &str = Staged::REFOUND_READY;
/// The suffix of the kept directory, or its name if it is kept inside.
const KEPT: &str = "before-refounding";
const META: &str = "meta";

/// Where `--refound` keeps or has kept the old data of `dir`, which is always on the same volume: beside the directory
/// or the target of its link, and inside a mount point. If the parent turns out not to be writable, the data is kept
/// inside too.
pub(crate) fn kept_dir(dir: &Path) -> Result<PathBuf, Failure> {
    // A trailing slash would hide a link.
    let mut real = dir.components().as_path().to_owned();
    if real.is_symlink() && real.exists() {
        real = real.canonicalize().map_err(|source| Failure::of_setting("node.data_dir", dir, source))?;
    }
    let beside = staging::beside(&real, KEPT)?;
    let inside = dir.join(KEPT);
    if data_dir::exists(&beside) {
        return Ok(beside);
    }
    if data_dir::exists(&inside) || is_mount_point(&real) { Ok(inside) } else { Ok(beside) }
}

/// Whether a `--refound` has begun to move the files of `dir` and has not finished. Only repeating it helps then.
pub(crate) fn is_interrupted(dir: &Path) -> bool {
    Staged::is_refound_unfinished(dir)
}

/// Fails if an entry of `dir` cannot be moved, which would leave the swap stuck halfway.
pub(super) fn check_movable(dir: &Path) -> Result<(), Failure> {
    let names = data_entries(dir).map_err(Failure::io(format!("listing {}", dir.display())))?;
    for name in names {
        let path = dir.join(name);
        if is_mount_point(&path) {
            return Err(Failure::Usage(format!(
                "nothing was changed, because {} is a mount point, which --refound cannot move. Put its files on the \
                 volume of the data directory first",
                path.display()
            )));
        }
    }
    Ok(())
}

/// Swaps in the complete directory [`NEW`], or finishes an interrupted swap. The caller holds the lock of `dir`.
pub(super) fn run(dir: &Path) -> Result<(), Failure> {
    let kept = kept_dir(dir)?;
    loop {
        let what = format!("--refound must be repeated, because it could not move the files in {}", dir.display());
        if step(dir, &kept).map_err(Failure::io(what))? == Swap::Finished {
            return Ok(());
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Swap {
    Unfinished,
    Finished,
}

/// Takes the next step, durably.
pub(super) fn step(dir: &Path, kept: &Path) -> io::Result<Swap> {
    let old = dir.join(OLD);
    let ready = dir.join(READY);
    if !ready.try_exists()? {
        match data_entries(dir)?.first() {
            Some(name) => {
                create_like(&old, dir)?;
                rename(&dir.join(name), &old.join(name))?;
            }
            None => rename(&dir.join(NEW), &ready)?,
        }
    } else if old.try_exists()? {
        match rename(&old, kept) {
            Err(error) if is_out_of_reach(&error) && old.try_exists()? => rename(&old, &dir.join(KEPT))?,
            moved => moved?,
        }
    } else if let Some(name) = data_entries(&ready)?.last() {
        rename(&ready.join(name), &dir.join(name))?;
    } else {
        fs::remove_dir(&ready)?;
        sync_dir(dir)?;
        return Ok(Swap::Finished);
    }
    Ok(Swap::Unfinished)
}

/// The entries that move, with `meta` first.
fn data_entries(dir: &Path) -> io::Result<Vec<OsString>> {
    let mut names = staging::names(dir)?;
    names.retain(|name| name != NEW && name != OLD && name != LOST_AND_FOUND);
    names.sort_by_key(|name| name != META);
    Ok(names)
}

/// Creates `path` unless it exists, and gives it the mode of `model`. Root also gives it that owner.
fn create_like(path: &Path, model: &Path) -> io::Result<()> {
    let model = fs::metadata(model)?;
    fs::create_dir_all(path)?;
    if rustix::process::geteuid().is_root() {
        chown(path, Some(model.uid()), Some(model.gid()))?;
    }
    fs::set_permissions(path, model.permissions())?;
    sync_dir(parent_dir(path))
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_dir(parent_dir(to))?;
    sync_dir(parent_dir(from))
}

/// Whether the parent of the data directory is on another volume, or this process may not write to it.
fn is_out_of_reach(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::CrossesDevices | ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem)
}

/// False if the kernel does not say, as before Linux 5.8.
fn is_mount_point(path: &Path) -> bool {
    let found = statx(CWD, path, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::empty());
    found.is_ok_and(|file| file.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}
