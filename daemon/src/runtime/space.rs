//! The free space that the node needs on its disk, and the findings `disk.space` and `storage.missing` for `status`.
//!
//! A node that could not restart is *out of space*, and its leader stops counting on it. A running node needs less than
//! a start does, so that happens before its writes fail.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use raftbank_api::{FREE_BYTES_WARNING, Finding, Level, START_INODES, START_SPARE_BYTES};

use crate::format::grouped;

/// The last measurement of the free space, so that the event loop need not read the disk. Clones share it.
#[derive(Clone)]
pub struct SpaceMonitor {
    data_dir: PathBuf,
    finding: Arc<Mutex<Option<Finding>>>,
    is_out_of_space: Arc<AtomicBool>,
    is_short: Arc<AtomicBool>,
}

impl SpaceMonitor {
    /// Reports enough space until the first measurement.
    pub fn new(data_dir: &Path) -> Self {
        Self {
            data_dir: data_dir.to_owned(),
            finding: Arc::default(),
            is_out_of_space: Arc::default(),
            is_short: Arc::default(),
        }
    }

    /// Reads the disk. It holds no lock meanwhile, because the disk may hang.
    pub fn measure(&self) {
        let shortage = shortage(&self.data_dir);
        let is_out_of_space = shortage.as_ref().is_some_and(|finding| finding.level == Level::Problem);
        self.is_short.store(shortage.is_some(), Ordering::Release);
        let found = missing_directory(&self.data_dir).or(shortage);
        let mut finding = self.finding.lock().unwrap_or_else(PoisonError::into_inner);
        *finding = found;
        self.is_out_of_space.store(is_out_of_space, Ordering::Release);
    }

    /// Returns `None` if there is enough space.
    pub fn finding(&self) -> Option<Finding> {
        self.finding.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether the node lacks the bytes or the inodes to restart.
    pub fn is_out_of_space(&self) -> bool {
        self.is_out_of_space.load(Ordering::Acquire)
    }

    /// Returns whether the disk will soon be full, or is.
    pub fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Acquire)
    }
}

/// A start works on a copy of the active log range.
fn bytes_to_start(data_dir: &Path) -> u64 {
    std::fs::metadata(data_dir.join("sled/db")).map_or(0, |file| file.len()) + START_SPARE_BYTES
}

/// The space for a restart, and for the payments that arrive until then.
pub fn reserve_bytes(data_dir: &Path, range_bytes: u64) -> u64 {
    bytes_to_start(data_dir).saturating_add(range_bytes)
}

/// The node keeps running, because its open files may be the last copy of the ledger.
fn missing_directory(data_dir: &Path) -> Option<Finding> {
    let is_missing = data_dir.join("meta").try_exists().is_ok_and(|exists| !exists);
    let message = "the data directory was deleted, moved or unmounted, so this node cannot restart";
    let remedy =
        "take a backup now. Then put the directory back, or rebuild the node (runbook.md, Lost or corrupt disk)";
    is_missing.then(|| Finding::problem("storage.missing", message, remedy))
}

/// Returns a warning if space is low, and a problem if the node could not restart.
fn shortage(data_dir: &Path) -> Option<Finding> {
    let disk = rustix::fs::statvfs(data_dir).ok()?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    of_free_inodes(disk.f_favail, disk.f_files).or_else(|| of_free_space(free, bytes_to_start(data_dir)))
}

/// `total` is 0 if the file system allocates inodes dynamically.
fn of_free_inodes(free: u64, total: u64) -> Option<Finding> {
    if total == 0 || free >= START_INODES {
        return None;
    }
    let message =
        format!("the data directory's disk has only {free} inodes free, and the node needs {START_INODES} to restart");
    Some(Finding::problem("disk.space", message, "delete files (look for large numbers of small ones with df -i)"))
}

fn of_free_space(free: u64, to_start: u64) -> Option<Finding> {
    let message = format!("the data directory's disk has only {} MiB free", grouped(free >> 20));
    let remedy = "free up space, for example with bankctl backup prune (runbook.md, Full disk)";
    if free < to_start {
        let message = format!("{message}, and the node needs {} MiB to restart", grouped(to_start.div_ceil(1 << 20)));
        return Some(Finding::problem("disk.space", message, remedy));
    }
    (free < FREE_BYTES_WARNING).then(|| Finding::warning("disk.space", message, remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emptied_data_directory_is_a_problem() {
        let dir = tempfile::tempdir().expect("a directory");
        let space = SpaceMonitor::new(dir.path());
        space.measure();
        assert_eq!(space.finding().map(|found| found.check).as_deref(), Some("storage.missing"));
    }

    #[test]
    fn lack_of_inodes_is_a_problem_unless_they_are_allocated_dynamically() {
        let level = |(free, total)| of_free_inodes(free, total).map(|found| found.level);
        assert_eq!([(31, 1_000), (32, 1_000), (0, 0)].map(level), [Some(Level::Problem), None, None]);
    }

    #[test]
    fn low_space_is_a_problem_once_the_node_could_not_restart() {
        let levels = [47, 48, 1_023, 1_024].map(|mib| of_free_space(mib << 20, 48 << 20).map(|found| found.level));
        assert_eq!(levels, [Some(Level::Problem), Some(Level::Warning), Some(Level::Warning), None]);
    }
}
