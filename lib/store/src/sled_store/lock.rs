//! Keeps two processes out of one data directory.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use raftbank_log::StoreError;
use rustix::fs::{FlockOperation, flock};

use super::layout::Layout;

/// A process that was just killed may still be exiting.
const TRIES: u32 = 500;
/// sled's threads may still be writing to a database that was just dropped, on a disk that may be slow.
const CLOSE_TRIES: u32 = 30_000;
const PAUSE: Duration = Duration::from_millis(2);

/// Locks the directory until the file is closed. sled's own lock does not suffice, because its files are replaced.
pub(super) fn lock(layout: &Layout) -> Result<Option<File>, StoreError> {
    let lock = take(layout.root(), FlockOperation::NonBlockingLockExclusive, layout, TRIES)?;
    // Release 0.2.0 takes only sled's lock.
    wait_for_sled(layout, TRIES)?;
    Ok(lock)
}

/// Waits until sled has closed the active range, which releases its lock. Only then are its files final.
pub(super) fn wait_until_closed(layout: &Layout) -> Result<(), StoreError> {
    wait_for_sled(layout, CLOSE_TRIES)
}

/// sled's lock is exclusive, so a shared one detects it. On NFS an exclusive lock needs a file that is open for writing,
/// which verification on a read-only mount cannot have.
fn wait_for_sled(layout: &Layout, tries: u32) -> Result<(), StoreError> {
    take(&layout.sled().join("db"), FlockOperation::NonBlockingLockShared, layout, tries).map(drop)
}

fn take(path: &Path, operation: FlockOperation, layout: &Layout, tries: u32) -> Result<Option<File>, StoreError> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return Ok(None),
        Err(error) => return Err(StoreError::io("opening", path, error)),
    };
    for _ in 0..tries {
        match flock(&file, operation) {
            Ok(()) => return Ok(Some(file)),
            Err(rustix::io::Errno::WOULDBLOCK) => std::thread::sleep(PAUSE),
            Err(error) => return Err(StoreError::io("locking", path, error.into())),
        }
    }
    Err(StoreError::InUse { dir: layout.shown.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_sled_with_a_shared_lock() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::new(dir.path());
        std::fs::create_dir(layout.sled()).unwrap();
        let db = File::create(layout.sled().join("db")).unwrap();
        flock(&db, FlockOperation::LockShared).unwrap();
        lock(&layout).unwrap();
        flock(&db, FlockOperation::LockExclusive).unwrap();
        assert!(matches!(wait_for_sled(&layout, 1), Err(StoreError::InUse { .. })));
    }
}
