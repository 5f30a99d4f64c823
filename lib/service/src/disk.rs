//! Diagnoses I/O errors on a daemon's files and suggests a remedy.
//!
//! One errno can have several causes. `ENOSPC` means either a full disk or no free inodes. Under `ProtectSystem=strict`
//! (`systemd.exec(5)`) a unit sees read-only mounts except for a few directories, so a write elsewhere fails with the
//! same error as on a disk that the kernel remounted read-only after a failure. The file system's statistics and mount
//! flags distinguish these cases (`proc_pid_mountinfo(5)`).

use std::fs;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::path::Path;

use rustix::fs::{Mode, OFlags};

/// `EIO`: the device failed. The standard library has no stable kind for it.
const EIO: i32 = 5;
/// `EUCLEAN`: the file system is corrupt.
const EUCLEAN: i32 = 117;
/// `ENFILE` and `EMFILE`: the system, or this process, has no file descriptors left.
const NO_DESCRIPTORS: [i32; 2] = [23, 24];
/// Fewer free inodes count as none: a failed start or flush removes its files, which frees up to this many.
const INODES_MIN: u64 = 32;

/// An I/O fault that may be transient or be repaired while the supervisor retries. It never implies corrupt data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// No space is left.
    Full,
    /// The user's disk quota is exhausted.
    Quota,
    /// The file system is mounted read-only, or the kernel made it so after an error.
    ReadOnly,
    /// The device or the file system failed.
    Failed,
    /// No more files can be opened.
    Descriptors,
}

impl Fault {
    /// Classifies an error; `None` if it is none of these faults.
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

    /// The cause and the remedy, as a clause to append to the error.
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
                 if its data directory is lost, add it again with `bankctl cluster add`"
            }
            Self::Descriptors => {
                "; out of file descriptors: raise the limit with LimitNOFILE= in the unit or with `ulimit -n`"
            }
        }
    }
}

/// Returns the advice to append to an error, or an empty string.
pub(crate) fn advice(error: &io::Error) -> &'static str {
    Fault::of(error).map_or("", Fault::advice)
}

/// The cause of an I/O error, found by inspecting the file system. Each variant holds the complete message.
#[derive(Debug)]
pub(crate) enum Diagnosis {
    /// The systemd unit or the file's ownership denies access. The disk is healthy.
    Misconfigured(String),
    /// The file system has free space but no free inodes.
    NoInodes(String),
}

/// Inspects `path`, the value of the setting `key`, after the operation `what` failed with `error`. Returns `None` if
/// that reveals nothing beyond the error itself.
pub(crate) fn diagnose(key: &str, path: &Path, what: &str, error: &io::Error) -> Option<Diagnosis> {
    match error.kind() {
        ErrorKind::ReadOnlyFilesystem => outside_unit(key, path).map(Diagnosis::Misconfigured),
        ErrorKind::PermissionDenied => {
            let user = user(rustix::process::geteuid().as_raw());
            let path = path.display();
            Some(Diagnosis::Misconfigured(format!(
                "{what}: {error}; the process runs as user {user}, who must own {path} and its contents: run \
                 `chown -R {user} {path}` as root, then restart it; this is not a disk failure"
            )))
        }
        ErrorKind::StorageFull => {
            inode_advice(path).map(|advice| Diagnosis::NoInodes(format!("{what}: {error}; {advice}")))
        }
        _ => None,
    }
}

/// Whether the file system of `path` has free space but no free inodes.
pub fn lacks_inodes(path: &Path) -> bool {
    let stats = path.ancestors().find_map(|dir| rustix::fs::statvfs(dir).ok());
    // File systems that allocate inodes on demand report a total of zero.
    stats.is_some_and(|stats| stats.f_files > 0 && stats.f_favail < INODES_MIN && stats.f_bavail > 0)
}

fn inode_advice(path: &Path) -> Option<String> {
    let existing = path.ancestors().find(|dir| dir.exists())?;
    lacks_inodes(path).then(|| {
        format!(
            "the file system has free space but almost no inodes left (see `df -i {}`): remove files, most likely \
             many small ones, then restart the node; no acknowledged data is lost",
            existing.display()
        )
    })
}

/// Looks up a user name through NSS. Blocks while a directory service is unresponsive.
pub fn user_name(id: u32) -> Option<String> {
    nix::unistd::User::from_uid(id.into()).ok().flatten().map(|user| user.name)
}

fn user(id: u32) -> String {
    user_name(id).unwrap_or_else(|| id.to_string())
}

/// Returns a complete message if `path` is read-only because of the systemd unit, not the disk: its mount is read-only,
/// but the file system is writable.
fn outside_unit(key: &str, path: &Path) -> Option<String> {
    let path = std::path::absolute(path).ok()?;
    let existing = path.ancestors().find(|dir| dir.exists())?;
    is_read_only_mount(existing)?.then(|| {
        let dir = if existing == path && !path.is_dir() { path.parent().unwrap_or(existing) } else { existing };
        format!(
            "{key} = \"{}\" is outside the directories that the systemd unit may write to: the disk is healthy, but mounted \
             read-only for this process. Use a directory that the unit creates (under /var/lib, /var/log or /run), or run \
             `systemctl edit` on the unit, add the lines [Service] and ReadWritePaths={}, and restart it",
            path.display(),
            dir.display()
        )
    })
}

/// Whether `path` is on a read-only mount of a writable file system; `None` if the kernel does not report it.
fn is_read_only_mount(path: &Path) -> Option<bool> {
    // `O_PATH` needs no read permission.
    let opened = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
    let fdinfo = fs::read_to_string(format!("/proc/self/fdinfo/{}", opened.as_raw_fd())).ok()?;
    let id = fdinfo.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim();
    // Mount points need not be UTF-8.
    is_read_only_in(&String::from_utf8_lossy(&fs::read("/proc/self/mountinfo").ok()?), id)
}

/// The same check for the mount `id` in the text of `mountinfo`. Malformed lines are skipped.
fn is_read_only_in(mounts: &str, id: &str) -> Option<bool> {
    let read_only = |options: &str| options.split(',').any(|option| option == "ro");
    mounts.lines().find_map(|line| {
        let (mount, system) = line.split_once(" - ")?;
        let mut mount = mount.split(' ');
        if mount.next() != Some(id) {
            return None;
        }
        // The mount options follow id, parent, device, root and mount point; the file system's follow type and source.
        Some(read_only(mount.nth(4)?) && !read_only(system.split(' ').nth(2)?))
    })
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::Path;

    use super::{Diagnosis, diagnose, is_read_only_in, is_read_only_mount, outside_unit};

    #[test]
    fn a_healthy_directory_yields_only_the_ownership_diagnosis() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let diagnosis = |number| {
            diagnose("node.data_dir", &dir.path().join("n1"), "opening", &io::Error::from_raw_os_error(number))
        };
        for number in [28, 30, 5] {
            assert!(diagnosis(number).is_none(), "{number}");
        }
        let Some(Diagnosis::Misconfigured(advice)) = diagnosis(13) else { panic!("no ownership diagnosis") };
        assert!(advice.contains("chown -R "), "{advice}");
        assert!(advice.contains(&dir.path().display().to_string()), "{advice}");
    }

    #[test]
    fn a_read_only_unit_mount_is_distinguished_from_a_read_only_disk() {
        let mounts = "odd\n\
            35 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,discard\n\
            36 35 254:0 / /srv/a\\040b ro,nosuid,relatime shared:1 master:2 - ext4 /dev/vda rw,errors=remount-ro\n\
            37 35 254:16 / /data rw,relatime - ext4 /dev/vdb ro,errors=remount-ro\n\
            38 35 254:16 / /media ro,relatime - ext4 /dev/vdb ro\n\
            39 35 0:5 / /short ro\n";
        for (id, expected) in [
            ("35", Some(false)),
            ("36", Some(true)),
            ("37", Some(false)),
            ("38", Some(false)),
            ("39", None),
            ("3", None),
            ("", None),
        ] {
            assert_eq!(is_read_only_in(mounts, id), expected, "{id}");
        }
        let dir = tempfile::tempdir().expect("a temporary directory");
        assert_eq!(is_read_only_mount(dir.path()), Some(false));
        assert_eq!(is_read_only_mount(Path::new("/no/such/dir")), None);
        assert_eq!(outside_unit("node.data_dir", dir.path()), None);
    }
}
