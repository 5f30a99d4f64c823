//! `partial/`, the increment that is being written or deleted. The backups in a directory share it, and its lock.
//!
//! Root may back up into the service user's directory. Whatever it creates there is handed to that user at once, so
//! that the service can resume wherever root stops. That user can also replace any name with a link at any time. Every
//! change is therefore made relative to an open directory, follows no link, and changes the owner only of files that
//! this process has created.

use std::fs::{File, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use raftbank_os::file::read_prefix_from;
use rustix::fs::{AtFlags, Gid, Mode, OFlags, Uid, fchmod, fchown, fstatvfs, mkdirat, openat, renameat, unlinkat};
use rustix::io::Errno;

use crate::error::Error;
use crate::listing::list;
use crate::manifest::{FILE_BYTES_MAX, is_increment_file};

pub(crate) const PARTIAL: &str = "partial";
const TEMPORARY: &str = "writing";
/// A backup holds every balance and memo.
pub(crate) const DIRECTORY_MODE: u32 = 0o750;
const FILE_MODE: u32 = 0o640;
const NO_LINK: OFlags = OFlags::NOFOLLOW.union(OFlags::CLOEXEC);

pub(crate) struct Partial {
    /// The backup directory, with its lock.
    backup: File,
    path: PathBuf,
    /// The user who receives the files that root creates. `None` if this process is not root.
    owner: Option<Owner>,
}

/// The owner and mode of the backup directory.
#[derive(Clone, Copy)]
struct Owner {
    uid: u32,
    gid: u32,
    mode: u32,
}

impl Partial {
    /// Locks `dir` until this is dropped.
    pub fn lock(dir: &Path) -> Result<Self, Error> {
        let backup = File::open(dir).map_err(Error::io("open", dir))?;
        // Some network file systems cannot lock a directory. That is no reason to go without a backup.
        if matches!(backup.try_lock(), Err(TryLockError::WouldBlock)) {
            let message = format!("{} is being written by another backup", dir.display());
            return Err(Error::Refused { code: "backup_running", message });
        }
        let metadata = backup.metadata().map_err(Error::io("read", dir))?;
        let owner = Owner { uid: metadata.uid(), gid: metadata.gid(), mode: metadata.mode() };
        Ok(Self { backup, path: dir.join(PARTIAL), owner: rustix::process::geteuid().is_root().then_some(owner) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The names that an interrupted run has left, sorted.
    pub fn leftovers(&self) -> Result<Vec<String>, Error> {
        // If it is empty, root may have been killed before it changed the owner.
        self.remove_if_empty(PARTIAL);
        match self.open() {
            Ok(_) => {
                let names = list(&self.path)?;
                let Some(name) = names.iter().find(|name| *name != TEMPORARY && !is_increment_file(name)) else {
                    return Ok(names);
                };
                let message = format!("{} contains {name:?}, which no backup has written", self.path.display());
                Err(Error::Refused { code: "not_a_backup", message })
            }
            Err(Errno::NOENT) => Ok(Vec::new()),
            Err(Errno::NOTDIR | Errno::LOOP) => {
                let message =
                    format!("{} is a file or a symbolic link, which no backup has written", self.path.display());
                Err(Error::Refused { code: "not_a_backup", message })
            }
            Err(error) => Err(Error::io("read", &self.path)(error.into())),
        }
    }

    /// Reads a leftover. Returns `None` if it is not a regular file, is unreadable, or belongs to root and might be
    /// unusable for the directory's owner.
    pub fn read(&self, name: &str) -> Option<Vec<u8>> {
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | NO_LINK;
        let file = File::from(openat(self.open().ok()?, name, flags, Mode::empty()).ok()?);
        let is_roots = |uid| uid == 0 && self.owner.is_some_and(|owner| owner.uid != 0);
        file.metadata().ok().filter(|metadata| metadata.is_file() && !is_roots(metadata.uid()))?;
        read_prefix_from(&mut &file, FILE_BYTES_MAX).ok()
    }

    pub fn remove(&self, name: &str) -> Result<(), Error> {
        let removed = self.open().and_then(|dir| unlinkat(dir, name, AtFlags::empty()));
        removed.map_err(|error| Error::io("remove", &self.path.join(name))(error.into()))
    }

    /// Fails unless `reserve` bytes stay free after `bytes` more are written.
    pub fn check_room(&self, bytes: u64, reserve: u64) -> Result<(), Error> {
        if reserve == 0 {
            return Ok(());
        }
        let disk = fstatvfs(&self.backup).map_err(|errno| Error::io("measure", &self.path)(errno.into()))?;
        if disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(bytes) >= reserve {
            return Ok(());
        }
        let why = format!("the last {} MiB of this disk are reserved, so that the node can restart", reserve >> 20);
        Err(Error::io("write", &self.path)(io::Error::new(io::ErrorKind::StorageFull, why)))
    }

    /// Writes a file, which is synced before it gets its name.
    pub fn write(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        let dir = self.create(PARTIAL).map_err(Error::io("create", &self.path))?;
        let write = || {
            let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | NO_LINK;
            let mut file = File::from(openat(&dir, TEMPORARY, flags, Mode::from_raw_mode(FILE_MODE))?);
            self.hand_over(&file, 0o600, 0o040)?;
            file.write_all(content)?;
            file.sync_all()?;
            Ok(renameat(&dir, TEMPORARY, &dir, name)?)
        };
        write().map_err(|error| {
            // Free the space, in case the disk is full.
            let _ = unlinkat(&dir, TEMPORARY, AtFlags::empty());
            Error::io("write", &self.path.join(name))(error)
        })
    }

    /// Durably turns the directory into the increment with this name, in the subdirectory `member` if there is one.
    pub fn complete(self, member: Option<&str>, name: &str) -> Result<(), Error> {
        let complete = || {
            self.open()?.sync_all()?;
            let parent = member.map_or_else(|| self.backup.try_clone(), |member| self.create(member))?;
            renameat(&self.backup, PARTIAL, &parent, name)?;
            parent.sync_all()?;
            self.backup.sync_all()
        };
        complete().map_err(Error::io("create", &self.increment_path(member, name)))
    }

    /// The reverse of [`Partial::complete`]: takes an increment out of its backup at once, then deletes its files.
    pub fn discard(&self, member: Option<&str>, name: &str) -> Result<(), Error> {
        self.clear()?;
        let take = || {
            let parent = member.map_or_else(|| self.backup.try_clone(), |member| Ok(self.open_dir(member)?))?;
            renameat(&parent, name, &self.backup, PARTIAL)?;
            parent.sync_all()
        };
        take().map_err(Error::io("remove", &self.increment_path(member, name)))?;
        self.clear()
    }

    /// Removes a subdirectory of the locked directory, unless it has an entry.
    pub fn remove_if_empty(&self, name: &str) {
        let _ = unlinkat(&self.backup, name, AtFlags::REMOVEDIR);
    }

    pub fn increment_path(&self, member: Option<&str>, name: &str) -> PathBuf {
        member.map_or_else(|| self.path.with_file_name(name), |member| self.path.with_file_name(member).join(name))
    }

    fn clear(&self) -> Result<(), Error> {
        for name in &self.leftovers()? {
            self.remove(name)?;
        }
        self.remove_if_empty(PARTIAL);
        Ok(())
    }

    fn open(&self) -> Result<File, Errno> {
        self.open_dir(PARTIAL)
    }

    fn open_dir(&self, name: &str) -> Result<File, Errno> {
        openat(&self.backup, name, OFlags::RDONLY | OFlags::DIRECTORY | NO_LINK, Mode::empty()).map(File::from)
    }

    fn create(&self, name: &str) -> io::Result<File> {
        match mkdirat(&self.backup, name, Mode::from_raw_mode(DIRECTORY_MODE)) {
            Ok(()) => self.backup.sync_all()?,
            Err(Errno::EXIST) => {}
            Err(error) => return Err(error.into()),
        }
        let dir = self.open_dir(name)?;
        self.hand_over(&dir, 0o700, 0o2070)?;
        Ok(dir)
    }

    /// Whatever root's umask, the owner gets `mode`, and the group those bits of `inherited` that it has on the backup.
    fn hand_over(&self, file: &File, mode: u32, inherited: u32) -> io::Result<()> {
        let Some(owner) = self.owner else { return Ok(()) };
        let changed = fchown(file, Some(Uid::from_raw(owner.uid)), Some(Gid::from_raw(owner.gid)))
            .and_then(|()| fchmod(file, Mode::from_raw_mode(mode | owner.mode & inherited)));
        match changed {
            // The file system has no owners, or maps root to another user.
            Ok(()) | Err(Errno::PERM | Errno::ACCESS | Errno::INVAL | Errno::NOTSUP | Errno::NOSYS) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}
