//! The part that the timer's backups have in a disk that is filling up.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_api::{Finding, Level};

use crate::describe::bytes;

/// raftbank-backup.service points this at its `BACKUP_DIR`.
const LINK: &str = "/var/cache/raftbank-backup/directory";
const DEFAULT_DIR: &str = "/var/backups/raftbank";

/// The timer's directory, and the default one, which keeps its backups when the setting changes.
pub fn directories() -> Vec<PathBuf> {
    let mut dirs = Vec::from_iter([LINK, DEFAULT_DIR].into_iter().flat_map(fs::canonicalize));
    dirs.dedup();
    dirs
}

/// Adds the backups in `dir` to a finding about a lack of space, if they are on the file system of `data_dir`.
pub fn explain(finding: &mut Finding, data_dir: &Path, dir: &Path, limit: Duration) {
    let device = |path: &Path| fs::metadata(path).ok().map(|metadata| metadata.dev());
    if finding.level < Level::Warning || device(dir) != device(data_dir) {
        return;
    }
    let (used, is_complete) = disk_usage(dir, Instant::now() + limit);
    if used == 0 {
        return;
    }
    let bound = if is_complete { "" } else { "at least " };
    finding.message += &format!("; the backups in {} take {bound}{}", dir.display(), bytes(used));
    if let Some(remedy) = finding.remedy.as_mut().filter(|remedy| !remedy.contains("BACKUP_KEEP")) {
        *remedy += &format!(
            ". To keep fewer backups, run bankctl backup prune {} --keep 1, and lower BACKUP_KEEP (backup.md, Settings)",
            dir.display()
        );
    }
}

/// The bytes allocated below `dir`, and whether that is all of them.
fn disk_usage(dir: &Path, deadline: Instant) -> (u64, bool) {
    let (mut used, mut is_complete, mut remaining) = (0, true, vec![dir.to_owned()]);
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
