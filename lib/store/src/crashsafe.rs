//! Durable file operations: every fsync outside sled and the watermark goes through here.
//!
//! A new file survives a power cut only if its directory was synced too, and likewise that directory's parent. A file
//! that must change atomically is written beside the old one and renamed over it.

use raftbank_log::StoreError;
use std::{
    ffi::OsString,
    fs::{self, DirBuilder, File, OpenOptions},
    io::{ErrorKind, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// Syncs the entries of a directory.
pub(crate) fn sync_dir(dir: &Path) -> Result<(), StoreError> {
    raftbank_os::file::sync_dir(dir).map_err(|error| StoreError::io("syncing the directory", dir, error))
}

/// Syncs a file's data and metadata.
pub(crate) fn sync_file(path: &Path) -> Result<(), StoreError> {
    File::open(path).and_then(|handle| handle.sync_all()).map_err(|error| StoreError::io("syncing", path, error))
}

/// Creates `dir` and its missing parents, and syncs the parent of each, so that the whole path survives a power cut.
/// `dir` may already exist.
pub(crate) fn create_dir_all(dir: &Path) -> Result<(), StoreError> {
    let absolute = std::path::absolute(dir).map_err(|error| StoreError::io("resolving the path", dir, error))?;
    let mut missing: Vec<PathBuf> = Vec::new();
    let mut at = absolute.as_path();
    while !at.exists() {
        missing.push(at.to_owned());
        match at.parent() {
            Some(parent) => at = parent,
            None => break,
        }
    }
    for path in missing.iter().rev() {
        // The ledger is confidential.
        match DirBuilder::new().mode(0o750).create(path) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(StoreError::io("creating the directory", path, error)),
        }
        if let Some(parent) = path.parent() {
            sync_dir(parent)?;
        }
    }
    // The entry of an existing directory may not have been synced yet.
    if missing.is_empty()
        && let Some(parent) = absolute.parent()
    {
        match sync_dir(parent) {
            // An unreadable parent belongs to another user, who created this directory long ago.
            Err(StoreError::Io { source, .. }) if source.kind() == ErrorKind::PermissionDenied => {}
            other => other?,
        }
    }
    Ok(())
}

/// Creates or replaces a file atomically: write a temporary file, sync it, rename it, and sync the directory.
pub(crate) fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), StoreError> {
    let mut name: OsString = path.as_os_str().to_owned();
    name.push(".new");
    let temporary = PathBuf::from(name);
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .open(&temporary)
        .map_err(|error| StoreError::io("creating", &temporary, error))?;
    file.write_all(bytes)
        .and_then(|()| file.sync_all())
        .map_err(|error| StoreError::io("writing", &temporary, error))?;
    fs::rename(&temporary, path).map_err(|error| StoreError::io("renaming to", path, error))?;
    match path.parent() {
        Some(parent) => sync_dir(parent),
        None => Ok(()),
    }
}

/// Renames a file or directory, and syncs the directories on both sides.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), StoreError> {
    fs::rename(from, to).map_err(|error| StoreError::io("renaming to", to, error))?;
    let parents = [to.parent(), from.parent().filter(|parent| Some(*parent) != to.parent())];
    parents.into_iter().flatten().try_for_each(sync_dir)
}

/// Removes a directory with its contents, if it exists.
pub(crate) fn remove_dir_all(dir: &Path) -> Result<(), StoreError> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(StoreError::io("removing", dir, error)),
        _ => Ok(()),
    }
}

/// Syncs every file and directory under `dir`, then `dir`: sled syncs neither its `conf` nor any directory.
pub(crate) fn sync_tree(dir: &Path) -> Result<(), StoreError> {
    for (path, is_dir) in list(dir)? {
        if is_dir { sync_tree(&path)? } else { sync_file(&path)? }
    }
    sync_dir(dir)
}

/// Copies a directory with its contents, without a sync.
pub(crate) fn copy_tree(from: &Path, to: &Path) -> Result<(), StoreError> {
    fs::create_dir(to).map_err(|error| StoreError::io("creating", to, error))?;
    for (path, is_dir) in list(from)? {
        let target = to.join(path.file_name().unwrap_or_default());
        if is_dir {
            copy_tree(&path, &target)?;
        } else {
            fs::copy(&path, &target)
                .map_err(|error| StoreError::io(&format!("copying {} to", path.display()), &target, error))?;
        }
    }
    Ok(())
}

/// Lists `dir`. The flag is true for directories.
pub(crate) fn list(dir: &Path) -> Result<Vec<(PathBuf, bool)>, StoreError> {
    let entry =
        |entry: std::io::Result<fs::DirEntry>| entry.and_then(|entry| Ok((entry.path(), entry.file_type()?.is_dir())));
    fs::read_dir(dir)
        .and_then(|entries| entries.map(entry).collect())
        .map_err(|error| StoreError::io("listing", dir, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn creates_nested_directories_and_replaces_files_atomically() {
        let base = tempfile::tempdir().unwrap();
        let dir = base.path().join("a/b/c");
        create_dir_all(&dir).unwrap();
        create_dir_all(&dir).unwrap();
        let file = dir.join("f");
        replace_file(&file, b"one").unwrap();
        replace_file(&file, b"second").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"second");
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
        sync_file(&file).unwrap();
        sync_dir(&dir).unwrap();
    }

    #[test]
    fn missing_directory_is_an_io_error_with_its_path() {
        let error = sync_dir(Path::new("/nonexistent/raftbank")).unwrap_err();
        assert_eq!(error.exit_code(), 7);
        assert!(error.to_string().contains("/nonexistent/raftbank"));
    }
}
