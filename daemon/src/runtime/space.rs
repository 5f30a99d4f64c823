//! The free space that the node needs on its disk, and the findings `disk.space` and `storage.missing` for
//! `status`.

use std::path::Path;

use raftbank_api::{FREE_BYTES_WARNING, Finding, START_SPARE_BYTES};

use crate::format::grouped;

/// A start works on a copy of the active log range.
fn bytes_to_start(data_dir: &Path) -> u64 {
    std::fs::metadata(data_dir.join("sled/db")).map_or(0, |file| file.len()) + START_SPARE_BYTES
}

/// The space for a restart, and for the payments that arrive until then.
pub fn reserve_bytes(data_dir: &Path, range_bytes: u64) -> u64 {
    bytes_to_start(data_dir).saturating_add(range_bytes)
}

/// Reads the disk. Returns `None` if there is enough space.
pub fn finding(data_dir: &Path) -> Option<Finding> {
    // The node keeps running, because its open files may be the last copy of the ledger.
    if data_dir.join("meta").try_exists().is_ok_and(|exists| !exists) {
        let message = "the data directory was deleted, moved or unmounted, so this node cannot restart";
        let remedy =
            "take a backup now. Then put the directory back, or rebuild the node (runbook.md, Lost or corrupt disk)";
        return Some(Finding::problem("storage.missing", message, remedy));
    }
    let disk = rustix::fs::statvfs(data_dir).ok()?;
    of_free_space(disk.f_bavail.saturating_mul(disk.f_frsize), bytes_to_start(data_dir))
}

fn of_free_space(free: u64, to_start: u64) -> Option<Finding> {
    let message = format!("the data directory's disk has only {} MiB free", grouped(free >> 20));
    let remedy = "free up space, for example with bankctl backup prune (alerts.md, RaftbankDiskFull)";
    if free < to_start {
        let message = format!("{message}, and the node needs {} MiB to restart", grouped(to_start.div_ceil(1 << 20)));
        return Some(Finding::problem("disk.space", message, remedy));
    }
    (free < FREE_BYTES_WARNING).then(|| Finding::warning("disk.space", message, remedy))
}

#[cfg(test)]
mod tests {
    use raftbank_api::Level;

    #[test]
    fn emptied_data_directory_is_a_problem() {
        let dir = tempfile::tempdir().expect("a directory");
        assert_eq!(super::finding(dir.path()).map(|found| found.check).as_deref(), Some("storage.missing"));
    }

    #[test]
    fn low_space_is_a_problem_once_the_node_could_not_restart() {
        let levels =
            [47, 48, 1_023, 1_024].map(|mib| super::of_free_space(mib << 20, 48 << 20).map(|found| found.level));
        assert_eq!(levels, [Some(Level::Problem), Some(Level::Warning), Some(Level::Warning), None]);
    }
}
