//! What an error of the system says about a file or folder that a daemon needs, and what to do about it.
//!
//! The same number can mean different things. `ENOSPC` is what a full disk says, and one with space but without inodes.
//! Under `ProtectSystem=strict` (`systemd.exec(5)`) the unit sees each file system through a mount of its own that is
//! read-only, but for a few folders: a write elsewhere ends in the same error as one to a disk that the kernel made
//! read-only after a failure. The file system's own figures and flags tell them apart (`proc_pid_mountinfo(5)`).

use std::fs;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use crate::failure::{EXIT_DISK, Failure};

/// `EIO`: the device failed. The standard library has no stable kind for it.
const EIO: i32 = 5;
/// `EUCLEAN`: the file system is damaged.
const EUCLEAN: i32 = 117;
/// `ENFILE` and `EMFILE`: the system, or this process, has no file descriptors left.
const NO_DESCRIPTORS: [i32; 2] = [23, 24];
/// A start or a flush that fails removes what it had created, so up to this many inodes are free again afterwards.
const INODES_MIN: u64 = 32;

/// What may pass by itself, or be mended while a supervisor tries again. It never means that what is stored is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// No space is left.
    Full,
    /// The user's share of the disk is used up.
    Quota,
    /// The file system is mounted read-only, or the kernel made it so after an error.
    ReadOnly,
    /// The device or the file system failed.
    Failed,
    /// No more files can be opened.
    Descriptors,
}

impl Fault {
    /// What an error says; `None` if it is about something else.
    pub fn of(error: &io::Error) -> Option<Self> {
        match (error.kind(), error.raw_os_error()) {
            (ErrorKind::StorageFull, _) => Some(Self::Full),
            (ErrorKind::QuotaExceeded, _) => Some(Self::Quota),
            (ErrorKind::ReadOnlyFilesystem, _) => Some(Self::ReadOnly),
            (_, Some(EIO | EUCLEAN)) => Some(Self::Failed),
            (_, Some(number)) if NO_DESCRIPTORS.contains(&number) => Some(Self::Descriptors),
            _ => None,
        }
    }

    /// What has happened and what to do next, in one clause.
    fn advice(self) -> &'static str {
        match self {
            Self::Full => {
                "; the disk is full: free at least 256 MiB on this file system or enlarge it, then restart the node; \
                 no acknowledged data is lost"
            }
            Self::Quota => {
                "; the service user's disk quota is exceeded: free space or raise the quota, then restart the node; \
                 no acknowledged data is lost"
            }
            Self::ReadOnly => {
                "; the file system is read-only: check the kernel log (dmesg), repair and remount it read-write, \
                 then restart the node; no acknowledged data is lost"
            }
            Self::Failed => {
                "; the disk failed: check the kernel log (dmesg), repair or replace the disk, then restart the node; \
                 if its data directory is lost, rejoin it with `bankctl member add`"
            }
            Self::Descriptors => {
                "; out of file descriptors: raise the limit with LimitNOFILE= in the unit or with `ulimit -n`"
            }
        }
    }
}

/// What to do about an error, to be put behind it; empty if that is not known.
pub(crate) fn advice(error: &io::Error) -> &'static str {
    Fault::of(error).map_or("", Fault::advice)
}

/// What lies behind `error` on `path`, which the setting `key` names, if a look there tells more than the error itself.
/// `what` was attempted.
pub(crate) fn cause(key: &str, path: &Path, what: &str, error: &io::Error) -> Option<Failure> {
    match error.kind() {
        ErrorKind::ReadOnlyFilesystem => outside_unit(key, path).map(Failure::Usage),
        ErrorKind::PermissionDenied => {
            let (user, path) = (user(rustix::process::geteuid().as_raw()), path.display());
            Some(Failure::Usage(format!(
                "{what}: {error}; the process runs as user {user}, who must own {path} and its contents: run \
                 `chown -R {user} {path}` as root, then restart it; this is not a disk failure"
            )))
        }
        ErrorKind::StorageFull => without_inodes(path)
            .map(|advice| Failure::Other { exit_code: EXIT_DISK, text: format!("{what}: {error}; {advice}") }),
        _ => None,
    }
}

/// What to do if the file system of `path` has space left and no inodes. One clause.
fn without_inodes(path: &Path) -> Option<String> {
    let there = path.ancestors().find(|folder| folder.exists())?;
    let figures = rustix::fs::statvfs(there).ok()?;
    // Some file systems make inodes as they need them, and have no figure.
    (figures.f_files > 0 && figures.f_favail < INODES_MIN && figures.f_bavail > 0).then(|| {
        format!(
            "the file system has free space but almost no inodes left (see `df -i {}`): remove files, most likely \
             many small ones, then restart the node; no acknowledged data is lost",
            there.display()
        )
    })
}

/// Gives the folder `made`, and all in it, to whom the folder above belongs: a service that runs as that user has to open it.
/// Only root can make a folder for others; everybody else keeps it.
///
/// # Errors
/// The file system says no.
pub fn hand_over(made: &Path) -> io::Result<()> {
    let made = std::path::absolute(made)?;
    let above = fs::metadata(made.parent().unwrap_or(&made))?;
    if !rustix::process::geteuid().is_root() || above.uid() == 0 {
        return Ok(());
    }
    let mut left = vec![made];
    while let Some(path) = left.pop() {
        lchown(&path, Some(above.uid()), Some(above.gid()))?;
        if fs::symlink_metadata(&path)?.is_dir() {
            let entries = fs::read_dir(&path)?.map(|entry| Ok(entry?.path()));
            left.extend(entries.collect::<io::Result<Vec<_>>>()?);
        }
    }
    Ok(())
}

/// The name of the user with this number, through NSS. It blocks while a directory service does not answer.
pub fn user_name(id: u32) -> Option<String> {
    nix::unistd::User::from_uid(id.into()).ok().flatten().map(|user| user.name)
}

fn user(id: u32) -> String {
    user_name(id).unwrap_or_else(|| id.to_string())
}

/// What to do about a path that cannot be written if that comes from the unit's settings and not from the disk: the path's
/// mount is read-only and its file system is not. A whole sentence.
fn outside_unit(key: &str, path: &Path) -> Option<String> {
    let path = std::path::absolute(path).ok()?;
    let there = path.ancestors().find(|folder| folder.exists())?;
    is_closed_here_only(there)?.then(|| {
        let folder = if there == path && !path.is_dir() { path.parent().unwrap_or(there) } else { there };
        format!(
            "{key} = \"{}\" is outside the directories that the systemd unit may write to: the disk is healthy, but mounted \
             read-only for this process. Use a directory that the unit creates (under /var/lib, /var/log or /run), or run \
             `systemctl edit` on the unit, add the lines [Service] and ReadWritePaths={}, and restart it",
            path.display(),
            folder.display()
        )
    })
}

/// Whether `path` lies on a read-only mount of a file system that others may write; `None` if the kernel does not say.
fn is_closed_here_only(path: &Path) -> Option<bool> {
    // Needs no right to read the folder.
    let opened = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
    let about = fs::read_to_string(format!("/proc/self/fdinfo/{}", opened.as_raw_fd())).ok()?;
    let id = about.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim();
    // Mounts may have names that are not text.
    is_mount_closed(&String::from_utf8_lossy(&fs::read("/proc/self/mountinfo").ok()?), id)
}

/// The same of the mount with this id, from the text of `mountinfo`. A line that is odd is skipped.
fn is_mount_closed(mounts: &str, id: &str) -> Option<bool> {
    let read_only = |options: &str| options.split(',').any(|option| option == "ro");
    mounts.lines().find_map(|line| {
        let (mount, system) = line.split_once(" - ")?;
        let mut mount = mount.split(' ');
        if mount.next() != Some(id) {
            return None;
        }
        // Id, parent, device, root and mount point come before the mount's options; type and source before the system's.
        Some(read_only(mount.nth(4)?) && !read_only(system.split(' ').nth(2)?))
    })
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::Path;

    use super::{cause, hand_over, is_closed_here_only, is_mount_closed, outside_unit};

    #[test]
    fn a_folder_belongs_to_whom_the_one_above_does() {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let made = dir.path().join("n1");
        std::fs::create_dir(&made).expect("made");
        std::fs::write(made.join("meta"), "").expect("written");
        let owner = |path: &Path| std::os::unix::fs::MetadataExt::uid(&std::fs::metadata(path).expect("there"));
        let before = owner(&made);
        hand_over(&made).expect("nothing to do");
        assert_eq!(owner(&made), before);
        // Only root can give it away.
        if std::os::unix::fs::chown(dir.path(), Some(4_242), None).is_ok() {
            hand_over(&made).expect("given");
            assert_eq!((owner(&made), owner(&made.join("meta"))), (4_242, 4_242));
        }
    }

    #[test]
    fn a_look_at_a_folder_that_is_well_finds_another_user_at_most() {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let look =
            |number| cause("node.data_dir", &dir.path().join("n1"), "opening", &io::Error::from_raw_os_error(number));
        for number in [28, 30, 5] {
            assert!(look(number).is_none(), "{number}");
        }
        let advice = look(13).expect("told").to_string();
        assert!(advice.contains("chown -R ") && advice.contains(&dir.path().display().to_string()), "{advice}");
    }

    #[test]
    fn a_mount_of_the_unit_is_told_from_a_disk_that_is_read_only() {
        let mounts = "odd\n\
            35 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,discard\n\
            36 35 254:0 / /srv/a\\040b ro,nosuid,relatime shared:1 master:2 - ext4 /dev/vda rw,errors=remount-ro\n\
            37 35 254:16 / /data rw,relatime - ext4 /dev/vdb ro,errors=remount-ro\n\
            38 35 254:16 / /media ro,relatime - ext4 /dev/vdb ro\n\
            39 35 0:5 / /short ro\n";
        for (id, closed) in [
            ("35", Some(false)),
            ("36", Some(true)),
            ("37", Some(false)),
            ("38", Some(false)),
            ("39", None),
            ("3", None),
            ("", None),
        ] {
            assert_eq!(is_mount_closed(mounts, id), closed, "{id}");
        }
        let dir = tempfile::tempdir().expect("a temporary folder");
        assert_eq!(is_closed_here_only(dir.path()), Some(false));
        assert_eq!(is_closed_here_only(Path::new("/no/such/folder")), None);
        assert_eq!(outside_unit("node.data_dir", dir.path()), None);
    }
}
