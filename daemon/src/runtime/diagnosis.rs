//! What the shell around the node adds to its diagnosis: the disk, the file system and the process's memory.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftbank_api::{Diagnosis, FolderFigures, NodeReply, SyncFigures};
use raftbank_wire::server::Responder;
use tokio::sync::Semaphore;

/// Looks at the file system at a time. A disk that hangs holds up one thread and no answer.
pub const LOOKS_MAX: usize = 1;
/// Most files of a data folder that are counted, and how deep they may lie.
const FILES_MAX: usize = 10_000;
const DEPTH_MAX: usize = 4;

/// What is known beside the node.
pub struct Around {
    data_dir: PathBuf,
    looks: Arc<Semaphore>,
}

impl Around {
    /// Nobody looks yet.
    pub fn new(data_dir: &Path) -> Self {
        Self { data_dir: data_dir.to_owned(), looks: Arc::new(Semaphore::new(LOOKS_MAX)) }
    }

    /// Completes a diagnosis and answers with it, beside the loop.
    pub fn answer(&self, mut diagnosis: Box<Diagnosis>, syncs: SyncFigures, responder: Responder<NodeReply>) {
        diagnosis.syncs = syncs;
        let Ok(permit) = Arc::clone(&self.looks).try_acquire_owned() else {
            responder.finish(&NodeReply::Diagnosis(diagnosis));
            return;
        };
        let dir = self.data_dir.clone();
        tokio::task::spawn_blocking(move || {
            diagnosis.folder = figures(&dir);
            diagnosis.memory_bytes = memory().unwrap_or(0);
            responder.finish(&NodeReply::Diagnosis(diagnosis));
            drop(permit);
        });
    }
}

/// Looks at a data folder and its file system.
fn figures(dir: &Path) -> Option<FolderFigures> {
    let system = rustix::fs::statvfs(dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    let mut left = FILES_MAX;
    let used_bytes = used(dir, DEPTH_MAX, &mut left);
    Some(FolderFigures { used_bytes, free_bytes: bytes(system.f_bavail), total_bytes: bytes(system.f_blocks) })
}

/// Bytes of memory that this process occupies.
fn memory() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = resident.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib << 10)
}

/// Bytes of the files below `dir`; what is gone meanwhile does not count.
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
    fn a_folder_is_measured() {
        let dir = tempfile::tempdir().expect("a temporary folder");
        std::fs::create_dir(dir.path().join("sled")).expect("made");
        std::fs::write(dir.path().join("sled/db"), [0; 5_000]).expect("written");
        let found = figures(dir.path()).expect("a file system");
        assert!(found.used_bytes >= 5_000 && found.total_bytes >= found.free_bytes, "{found:?}");
        assert_eq!(figures(&dir.path().join("missing")), None);
    }

    #[test]
    fn memory_is_what_the_process_has() {
        let filled = vec![7_u8; 64 << 20];
        assert!(memory().is_some_and(|bytes| bytes > filled.len() as u64 && bytes < 1 << 40), "{:?}", memory());
        assert_eq!(filled[filled.len() - 1], 7);
    }
}
