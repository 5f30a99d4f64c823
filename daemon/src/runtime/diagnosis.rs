//! Adds the host's figures to a diagnosis: sync latency, disk usage and memory.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftbank_api::{Diagnosis, FolderFigures, NodeReply, SyncFigures};
use raftbank_wire::server::Responder;
use tokio::sync::Semaphore;

/// Concurrent probes of the file system. A hung disk thus blocks one thread, and later requests go without the figures.
pub const PROBES_MAX: usize = 1;
/// A diagnosis goes without the figures after this long, so that it reaches `doctor` in time even if the disk hangs.
const PROBE_TIMEOUT: Duration = Duration::from_millis(750);
/// Limits on the number and the depth of the files that are measured.
const FILES_MAX: usize = 10_000;
const DEPTH_MAX: usize = 4;

/// Measures what the node cannot, because it does no I/O.
pub struct HostProbe {
    data_dir: PathBuf,
    permits: Arc<Semaphore>,
}

impl HostProbe {
    /// Creates a probe for a data directory.
    pub fn new(data_dir: &Path) -> Self {
        Self { data_dir: data_dir.to_owned(), permits: Arc::new(Semaphore::new(PROBES_MAX)) }
    }

    /// Completes a diagnosis on a worker thread, and responds with it.
    pub fn answer(&self, mut diagnosis: Box<Diagnosis>, syncs: SyncFigures, responder: Responder<NodeReply>) {
        diagnosis.syncs = syncs;
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else {
            responder.finish(&NodeReply::Diagnosis(diagnosis));
            return;
        };
        let dir = self.data_dir.clone();
        let probe = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            (figures(&dir), memory())
        });
        tokio::spawn(async move {
            if let Ok(Ok((folder, memory_bytes))) = tokio::time::timeout(PROBE_TIMEOUT, probe).await {
                diagnosis.folder = folder;
                diagnosis.memory_bytes = memory_bytes.unwrap_or(0);
            }
            responder.finish(&NodeReply::Diagnosis(diagnosis));
        });
    }
}

/// Measures a data directory and its file system.
fn figures(dir: &Path) -> Option<FolderFigures> {
    let system = rustix::fs::statvfs(dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    let mut left = FILES_MAX;
    let used_bytes = used(dir, DEPTH_MAX, &mut left);
    Some(FolderFigures { used_bytes, free_bytes: bytes(system.f_bavail), total_bytes: bytes(system.f_blocks) })
}

/// Returns the resident memory of this process, in bytes.
fn memory() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = resident.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib << 10)
}

/// Sums the sizes of the files under `dir`, skipping those that disappear meanwhile.
fn used(dir: &Path, depth: usize, left: &mut usize) -> u64 {
    let mut bytes: u64 = 0;
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if *left == 0 {
            break;
        }
        *left -= 1;
        let Ok(meta) = entry.metadata() else { continue };
        if meta.is_dir() && depth > 0 {
            bytes = bytes.saturating_add(used(&entry.path(), depth - 1, left));
        } else {
            bytes = bytes.saturating_add(meta.len());
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::{figures, memory};

    #[test]
    fn measures_a_directory() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        std::fs::create_dir(dir.path().join("sled")).expect("created");
        std::fs::write(dir.path().join("sled/db"), [0; 5_000]).expect("written");
        let found = figures(dir.path()).expect("a file system");
        assert!(found.used_bytes >= 5_000, "{found:?}");
        assert!(found.total_bytes >= found.free_bytes, "{found:?}");
        assert_eq!(figures(&dir.path().join("missing")), None);
    }

    #[test]
    fn measures_resident_memory() {
        let filled = vec![7_u8; 64 << 20];
        assert!(memory().is_some_and(|bytes| bytes > filled.len() as u64 && bytes < 1 << 40), "{:?}", memory());
        assert_eq!(filled[filled.len() - 1], 7);
    }
}
