//! Durable writes of whole files, secrets among them. Each syncs the file, and then its directory.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::Path;

use atomic_write_file::AtomicWriteFile;
use atomic_write_file::unix::OpenOptionsExt as _;

use crate::file::{parent_dir, sync_dir};

/// The mode of a file that only its owner may read.
pub const PRIVATE_MODE: u32 = 0o600;

/// Who owns a file after it was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// This process's user.
    Writer,
    /// The owner of the old file, if there is one.
    Previous,
    /// If root writes it, the directory's owner, so that a service can still read it. Otherwise the writer.
    Directory,
}

/// Creates or replaces a file that only its owner may read, atomically.
///
/// # Errors
/// As [`replace`].
pub fn replace_private(path: &Path, content: &[u8], owner: Owner) -> io::Result<()> {
    replace(path, content, Some(PRIVATE_MODE), owner)
}

/// Creates or replaces a file atomically. It gets exactly `mode`, or the umask's default, but never the mode of the old
/// file, which may be too wide.
///
/// # Errors
/// Any I/O error. The file then has either the old or the new content.
pub fn replace(path: &Path, content: &[u8], mode: Option<u32>, owner: Owner) -> io::Result<()> {
    let mut options = AtomicWriteFile::options();
    options.mode(mode.unwrap_or(0o666)).preserve_mode(false).preserve_owner(owner == Owner::Previous);
    let mut file = options.open(path)?;
    let created = file.metadata()?;
    // The umask may have removed bits.
    if let Some(mode) = mode.filter(|mode| *mode != created.mode() & 0o7777) {
        file.set_permissions(Permissions::from_mode(mode))?;
    }
    if owner == Owner::Directory && created.uid() == 0 {
        let dir = fs::metadata(parent_dir(path))?;
        if (dir.uid(), dir.gid()) != (created.uid(), created.gid()) {
            fchown(file.as_file(), Some(dir.uid()), Some(dir.gid()))?;
        }
    }
    file.write_all(content)?;
    file.commit()
}

/// Creates a file that only its owner may read.
///
/// # Errors
/// `AlreadyExists` if the name is taken, even by a link; any other I/O error.
pub fn create_private(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(PRIVATE_MODE).open(path)?;
    let written = file.write_all(content).and_then(|()| file.sync_all());
    if written.is_err() {
        let _ = fs::remove_file(path); // the next run would take an empty file for the secret
    }
    written?;
    sync_dir(parent_dir(path))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io::ErrorKind;
    use std::os::unix::fs::{chown, symlink};

    use super::*;

    fn content_and_mode(path: &Path) -> (String, u32) {
        (fs::read_to_string(path).unwrap(), path.metadata().unwrap().mode() & 0o7777)
    }

    #[test]
    fn replaced_file_has_the_requested_mode_and_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        for owner in [Owner::Writer, Owner::Previous, Owner::Directory] {
            replace(&path, b"public", Some(0o666), owner).unwrap();
            assert_eq!(content_and_mode(&path), ("public".to_owned(), 0o666));
            replace_private(&path, b"secret", owner).unwrap();
            assert_eq!(content_and_mode(&path), ("secret".to_owned(), 0o600));
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn default_mode_is_that_of_any_new_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let plain = dir.path().join("plain");
        fs::write(&plain, "new").unwrap();
        replace(&path, b"old", Some(0o777), Owner::Writer).unwrap();
        replace(&path, b"new", None, Owner::Writer).unwrap();
        assert_eq!(content_and_mode(&path), content_and_mode(&plain));
    }

    #[test]
    fn root_chooses_the_owner() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        fs::write(&path, "old").unwrap();
        if path.metadata().unwrap().uid() != 0 || chown(dir.path(), Some(11), Some(11)).is_err() {
            return crate::skipped("only root can write for another user");
        }
        for (owner, uid) in [(Owner::Writer, 0), (Owner::Previous, 12), (Owner::Directory, 11)] {
            chown(&path, Some(12), Some(12)).unwrap();
            replace_private(&path, b"secret", owner).unwrap();
            assert_eq!(path.metadata().unwrap().uid(), uid, "{owner:?}");
        }
    }

    #[test]
    fn creating_never_overwrites_or_follows_a_link() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let link = dir.path().join("link");
        symlink(&path, &link).unwrap();
        assert_eq!(create_private(&link, b"other").unwrap_err().kind(), ErrorKind::AlreadyExists);
        create_private(&path, b"secret").unwrap();
        assert_eq!(create_private(&path, b"other").unwrap_err().kind(), ErrorKind::AlreadyExists);
        assert_eq!(content_and_mode(&path), ("secret".to_owned(), 0o600));
    }
}
