//! The staging area, `.staging` in the data directory, and the move of its files into place.
//!
//! The data directory itself stays, so it can be a mount point or the target of a link, and keeps its lock. Its entries
//! move one at a time:
//!
//! 1. The old entries move into `old`, `meta` first.
//! 2. `new` becomes `ready`.
//! 3. `old` moves to the place where it is [kept](Staging::kept).
//! 4. The new entries move up, `meta` last, and `ready` is removed.
//!
//! The names alone determine the next step, so a repeated run continues where a killed one has stopped. In between, the
//! directory has no `meta` and is not empty, so no release starts on it or creates a ledger in it.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use raftbank_member::data_dir::{self, STAGING, contents, old_suffix, with_suffix};
use raftbank_member::job::{Job, Source, Stage};
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_os::time::now_ms;
use raftbank_service::Failure;
use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};

use super::{Caller, unfinished};
use crate::data_dir::owner::DataOwner;

/// The staging area of a data directory. No other job can use it while this exists.
pub struct Staging {
    dir: PathBuf,
    area: PathBuf,
    /// This run has created the data directory.
    is_new: bool,
    _lock: File,
}

impl Staging {
    /// Creates and locks the area. Fails if one of the `inputs` is where a job clears its files.
    pub(super) fn open(dir: &Path, inputs: &[&Path]) -> Result<Self, Failure> {
        if dir.components().as_path().is_symlink() && !dir.is_dir() {
            let text = format!("{} is a symbolic link to no directory: check that its disk is mounted", dir.display());
            return Err(Failure::Usage(text));
        }
        let area = dir.join(STAGING);
        let is_inside = |input: &Path| Some(input.canonicalize().ok()?.starts_with(area.canonicalize().ok()?));
        if let Some(input) = inputs.iter().find(|input| is_inside(input) == Some(true)) {
            let text = format!("cannot use {}, which is in a staging area. Move it elsewhere first", input.display());
            return Err(Failure::Usage(text));
        }
        let is_new = !dir.exists();
        let opened = data_dir::create(&area).and_then(|()| File::open(&area));
        let lock = opened.map_err(Failure::io(format!("creating {}", area.display())))?;
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(Failure::Usage(format!("another process is writing {}", dir.display())));
        }
        Ok(Self { dir: dir.to_owned(), area, is_new, _lock: lock })
    }

    /// Where the source creates the new data directory.
    pub fn new_dir(&self) -> PathBuf {
        self.area.join("new")
    }

    /// Where the source may keep temporary files.
    pub fn scratch(&self) -> PathBuf {
        self.area.join("scratch")
    }

    /// The job to continue, or a new one.
    pub(super) fn job(&self, source: Source, caller: Caller) -> Result<Job, Failure> {
        let path = Job::path(&self.dir);
        match Job::read(&self.dir).map_err(Failure::io(format!("reading {}", path.display())))? {
            Some(job) if job.excludes(source, &self.dir) => Err(unfinished(&job, &self.dir)),
            Some(job) if job.is_swapping() || caller == Caller::Bankctl => Ok(job),
            _ if self.area.join("old").exists() => {
                Err(Failure::Usage(format!("{} has old data, but no record of its job", self.area.display())))
            }
            _ => Ok(Job { source, stage: Stage::Building, task: None }),
        }
    }

    /// Records the job, and clears away what an interrupted run has built.
    pub(super) fn begin(&self, job: &Job) -> Result<(), Failure> {
        // An entry that cannot be moved would leave the swap stuck halfway.
        if let Some(path) = contents(&self.dir).unwrap_or_default().iter().find(|path| is_mount_point(path)) {
            return Err(Failure::Usage(format!(
                "nothing was changed, because {} is a mount point, which cannot be set aside. Put its files on the \
                 volume of the data directory first",
                path.display()
            )));
        }
        self.record(job)?;
        self.clear()
    }

    /// Removes the new directory and the temporary files.
    pub fn clear(&self) -> Result<(), Failure> {
        for dir in [self.new_dir(), self.scratch()].iter().filter(|dir| dir.exists()) {
            fs::remove_dir_all(dir).map_err(Failure::io(format!("removing {}", dir.display())))?;
        }
        Ok(())
    }

    pub(super) fn record(&self, job: &Job) -> Result<(), Failure> {
        job.write(&self.dir).map_err(self.unwritable())
    }

    pub(super) fn remove(&self) -> Result<(), Failure> {
        Job::remove(&self.dir).map_err(self.unwritable())
    }

    /// Removes what a failed job has left, except for a record of `bankctl`. The job's own failure matters more than one
    /// of these.
    pub(super) fn abandon(&self) {
        let _ = self.clear();
        let has_task = Job::read(&self.dir).is_ok_and(|job| job.is_some_and(|job| job.task.is_some()));
        if !has_task && self.remove().is_ok() && self.is_new {
            let _ = fs::remove_dir(&self.dir);
        }
    }

    /// Gives the data directory the owner and the mode of the new one. A fresh volume is root's, and world-readable.
    pub(super) fn adopt_volume(&self, owner: DataOwner) -> Result<(), Failure> {
        owner.hand_over_directory(&self.dir)?;
        // If it is another user's, `doctor` reports the mode.
        let _ = fs::metadata(self.new_dir()).and_then(|new| fs::set_permissions(&self.dir, new.permissions()));
        Ok(())
    }

    /// A suffix with the current time, under which nothing is kept yet.
    pub(super) fn free_suffix(&self) -> String {
        let mut suffixes = (now_ms()..).step_by(1_000).map(old_suffix);
        suffixes.find(|suffix| self.kept(suffix).is_none()).expect("the times do not end")
    }

    /// Where old data is kept, always on its own volume: beside the directory or the target of its link, or else inside.
    fn places(&self, suffix: &str) -> [PathBuf; 2] {
        let dir = self.dir.components().as_path();
        let target = if dir.is_symlink() { dir.canonicalize().ok() } else { None };
        [with_suffix(target.as_deref().unwrap_or(dir), suffix), self.dir.join(suffix)]
    }

    /// The old data with this suffix, if there is any.
    pub fn kept(&self, suffix: &str) -> Option<PathBuf> {
        self.places(suffix).into_iter().find(|place| place.symlink_metadata().is_ok())
    }

    /// Moves the files into place, or the rest of them. Returns where the old ones are kept under `suffix`.
    pub(super) fn swap(&self, suffix: Option<&str>) -> Result<Option<PathBuf>, Failure> {
        let what =
            format!("this command must be repeated, because it could not move the files in {}", self.dir.display());
        while self.step(suffix).map_err(Failure::io(&*what))? {}
        Ok(suffix.and_then(|suffix| self.kept(suffix)))
    }

    /// Takes the next step durably. Returns false if there was none.
    fn step(&self, suffix: Option<&str>) -> io::Result<bool> {
        let [old, ready] = ["old", "ready"].map(|name| self.area.join(name));
        let into = |dir: &Path, path: &Path| rename(path, &dir.join(path.file_name().unwrap_or_default()));
        if self.new_dir().try_exists()? {
            match suffix.and(contents(&self.dir)?.first()) {
                Some(path) => data_dir::create(&old).and_then(|()| into(&old, path))?,
                None => rename(&self.new_dir(), &ready)?,
            }
        } else if let Some(suffix) = suffix
            && old.try_exists()?
        {
            let [beside, inside] = self.places(suffix);
            match rename(&old, &beside) {
                Err(error) if is_out_of_reach(&error) && old.try_exists()? => rename(&old, &inside)?,
                moved => moved?,
            }
        } else if let Some(path) = contents(&ready)?.last() {
            into(&self.dir, path)?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn unwritable(&self) -> impl FnOnce(io::Error) -> Failure {
        Failure::io(format!("writing to {}", self.area.display()))
    }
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

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn fill(dir: &Path, text: &str) {
        fs::create_dir_all(dir.join("sled")).unwrap();
        for name in ["meta", "mark", "sled/db"] {
            fs::write(dir.join(name), text).unwrap();
        }
    }

    fn texts(dir: &Path) -> [String; 3] {
        ["meta", "mark", "sled/db"].map(|name| fs::read_to_string(dir.join(name)).unwrap_or_default())
    }

    #[test]
    fn swap_that_stops_after_any_step_mixes_no_ledgers_and_can_be_finished() {
        for steps in 0..=8 {
            let parent = tempfile::tempdir().unwrap();
            let dir = parent.path().join("n1");
            fill(&dir, "old");
            fs::create_dir(dir.join("lost+found")).unwrap();
            let staging = Staging::open(&dir, &[]).unwrap();
            fill(&staging.new_dir(), "new");
            assert!((0..steps).all(|_| staging.step(Some("old-1Z")).unwrap()));
            let expected = match steps {
                0 => "old",
                8 => "new",
                _ => "",
            };
            assert_eq!(texts(&dir)[0], expected, "{steps}");
            drop(staging);

            let kept = Staging::open(&dir, &[]).unwrap().swap(Some("old-1Z")).unwrap();
            assert_eq!(kept, Some(parent.path().join("n1.old-1Z")));
            assert_eq!([texts(&dir), texts(&kept.unwrap())], [["new"; 3], ["old"; 3]], "{steps}");
            assert!(dir.join("lost+found").exists());
        }
    }

    #[test]
    fn area_serves_one_job_and_never_loses_old_data_or_an_input() {
        let dir = tempfile::tempdir().unwrap();
        let refusal = |inputs: &[&Path]| Staging::open(dir.path(), inputs).err().unwrap().to_string();
        let staging = Staging::open(dir.path(), &[]).unwrap();
        assert!(refusal(&[]).contains("another process"));
        fill(&staging.area.join("old"), "old");
        assert!(refusal(&[&staging.area.join("old")]).contains("Move it elsewhere"));
        assert!(staging.job(Source::Backup, Caller::Operator).unwrap_err().to_string().contains("has old data"));
    }
}
