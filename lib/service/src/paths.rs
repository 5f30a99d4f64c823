//! For `--check-config`: finds the paths that a start would reject, and leaves nothing behind.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use raftbank_os::file::parent_dir;
use rustix::fs::{Access, access};

use crate::failure::Failure;

/// systemd creates a unit's directories here when it starts the unit, and gives them to the unit's user.
const MANAGED_BY_SYSTEMD: [&str; 3] = ["/run", "/var/log", "/var/lib"];

/// Checks the directory in the setting `key`, which the daemon creates if it is missing. An empty path is not used.
///
/// # Errors
/// The directory cannot be created or written.
pub fn check_directory(key: &str, dir: &Path) -> Result<(), Failure> {
    if dir.as_os_str().is_empty() {
        return Ok(());
    }
    let existing = dir.ancestors().find(|ancestor| ancestor.symlink_metadata().is_ok());
    judge(key, dir, try_writing_in(existing.unwrap_or(Path::new("."))))
}

/// Like [`check_directory`], for a directory that a running daemon may be using. Nothing is tried in it.
///
/// # Errors
/// The directory cannot be created or written.
pub fn check_data_directory(key: &str, dir: &Path) -> Result<(), Failure> {
    match fs::metadata(dir) {
        // Root could write there, but the service's user cannot.
        Ok(found) if found.is_dir() && found.permissions().readonly() => {
            Err(Failure::Usage(format!("{key} = \"{}\" is read-only; make it writable with chmod u+w", dir.display())))
        }
        Ok(found) if found.is_dir() => {
            access(dir, Access::WRITE_OK).map_err(|error| Failure::of_setting(key, dir, error.into()))
        }
        _ => check_directory(key, dir),
    }
}

/// Checks the directory of the socket in the setting `key`, which the daemon does not create.
///
/// # Errors
/// The directory is missing or cannot be written.
pub fn check_socket_directory(key: &str, socket: &Path) -> Result<(), Failure> {
    judge(key, socket, try_writing_in(parent_dir(socket)))
}

/// `access` would not do: it lets root write anywhere in `/proc` and `/sys`.
fn try_writing_in(dir: &Path) -> io::Result<()> {
    let probe = dir.join(format!(".raftbank-check-{}", std::process::id()));
    fs::create_dir(&probe)?;
    fs::remove_dir(&probe)
}

fn judge(key: &str, path: &Path, tried: io::Result<()>) -> Result<(), Failure> {
    let Err(error) = tried else { return Ok(()) };
    let is_managed = MANAGED_BY_SYSTEMD.iter().any(|root| path.starts_with(root));
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::PermissionDenied if is_managed => Ok(()),
        // That is no mistake in the configuration, and must not prevent a reload.
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Ok(()),
        _ => Err(Failure::of_setting(key, path, error)),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_may_be_missing_and_nothing_is_left_behind() {
        let dir = tempfile::tempdir().unwrap();
        let missing = dir.path().join("a/b");
        check_directory("log.dir", &missing).unwrap();
        check_socket_directory("node.socket", &dir.path().join("n1.sock")).unwrap();
        assert_eq!(check_socket_directory("node.socket", &missing).unwrap_err().exit_code(), 2);
        check_socket_directory("node.socket", Path::new("/run/raftbank-missing/n1.sock")).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        for unusable in ["/proc/none", "/dev/null", "/dev/null/logs"] {
            let failure = check_directory("log.dir", Path::new(unusable)).unwrap_err();
            assert!(failure.to_string().starts_with("log.dir = "), "{failure}");
        }
    }
}
