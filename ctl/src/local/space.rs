//! The disk space that a directory takes and that is left, and where the backups take theirs.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// raftbank-backup.service points this at its `BACKUP_DIR`.
const BACKUP_LINK: &str = "var/cache/raftbank-backup/directory";
const DEFAULT_BACKUP_DIR: &str = "var/backups/raftbank";

/// The bytes allocated below `dir`, and whether that is all of them.
pub fn disk_usage(dir: &Path, deadline: Instant) -> (u64, bool) {
    let mut used = 0;
    let mut is_complete = true;
    let mut remaining = vec![dir.to_owned()];
    while let Some(dir) = remaining.pop() {
        let entries = fs::read_dir(dir);
        is_complete &= entries.is_ok();
        for entry in entries.into_iter().flatten().flatten() {
            if Instant::now() >= deadline {
                return (used, false);
            }
            // A backup that is running renames and deletes files.
            let Ok(metadata) = entry.metadata() else { continue };
            used += metadata.blocks() * 512;
            remaining.extend(metadata.is_dir().then(|| entry.path()));
        }
    }
    (used, is_complete)
}

/// The bytes that the service can still write to the disk of `dir`, if that can be found out.
pub fn free_bytes(dir: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// The backup timer's directory, and the default one, which keeps its backups when the setting changes.
pub fn backup_directories() -> Vec<PathBuf> {
    let mut dirs: Vec<_> = [BACKUP_LINK, DEFAULT_BACKUP_DIR]
        .into_iter()
        .flat_map(|dir| super::host::root().join(dir).canonicalize())
        .collect();
    dirs.dedup();
    dirs
}
