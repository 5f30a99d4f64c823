//! Keeps zeros ahead of the place where sled writes, so that a commit overwrites the file and does not extend it.
//!
//! After an append, `fdatasync` must also commit the file system's journal, because the file's size has changed. A
//! thread pays that price here, once for many commits.
//!
//! The zeros are safe for these reasons, which were read from sled 0.34.7:
//!
//! - They are written with `O_APPEND`. The kernel picks the offset under the same lock that sled's writes take, so they
//!   land behind all that sled has written, however the two interleave.
//! - sled keeps its offsets in memory, and looks at the file's length only when it opens the file.
//! - Its recovery stops at zeros as it does at the end of the file, and itself fills the last segment with zeros.
//! - It reuses only whole segments, which are allocated already. It truncates only to a segment's end.
//! - Zeros end at a segment's end too. If they lose a race and spill over, the next segment has no valid header, and
//!   sled takes it for a free one.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc::{self, SyncSender};
use std::thread::{self, JoinHandle};

use crate::sled_db::SEGMENT_BYTES;

/// If the file ends in fewer zeros than this, as many are appended. A commit may have to wait for one such write.
const CHUNK_BYTES: usize = 128 << 10;
/// The most zeros that are ever ahead of sled.
pub(crate) const AHEAD_BYTES_MAX: u64 = 2 * CHUNK_BYTES as u64;
/// The thread looks at the file whenever this many bytes of rows have been synced. sled writes about twice as many.
const LOOK_BYTES: usize = 16 << 10;
/// Zeros double the bytes that are written. For larger commits, that costs more than the journal does.
const COMMIT_BYTES_MAX: usize = 32 << 10;
/// The magic numbers of ext4 and XFS. A file system that copies on write, such as Btrfs or ZFS, never overwrites.
const OVERWRITING: [u32; 2] = [0xef53, 0x5846_5342];

static ZEROS: [u8; CHUNK_BYTES] = [0; CHUNK_BYTES];

/// Decides when zeros are worth writing. Dropping it waits for its thread, so that the file no longer changes.
#[derive(Default)]
pub(crate) struct Zeros {
    /// Since the thread last looked.
    bytes: usize,
    syncs: usize,
    /// Started at the first need. Its messages are the free bytes that it must leave.
    writer: Option<(SyncSender<u64>, JoinHandle<()>)>,
}

impl Zeros {
    /// Counts a sync of `bytes` to the file at `path`. Never waits.
    pub fn synced(&mut self, path: &Path, bytes: usize, spare_bytes: u64) {
        if !self.is_due(bytes) {
            return;
        }
        if self.writer.is_none() {
            // Without zeros, commits are only slower.
            self.writer = start(path).unwrap_or_default();
        }
        if let Some((wake, _)) = &self.writer {
            // If the channel is full, the thread has yet to look anyway.
            let _ = wake.try_send(spare_bytes);
        }
    }

    /// Counts a sync of `bytes`, and returns whether the thread should look at the file now.
    fn is_due(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        self.syncs += 1;
        if self.bytes < LOOK_BYTES {
            return false;
        }
        let average = std::mem::take(&mut self.bytes) / std::mem::take(&mut self.syncs);
        average <= COMMIT_BYTES_MAX
    }
}

impl Drop for Zeros {
    fn drop(&mut self) {
        if let Some((wake, thread)) = self.writer.take() {
            drop(wake);
            // A panic in the thread has already been printed.
            let _ = thread.join();
        }
    }
}

/// Whether the store writes zeros on the file system that holds `path`.
///
/// # Errors
/// The path cannot be examined.
pub fn writes_zeros(path: &Path) -> io::Result<bool> {
    Ok(u32::try_from(rustix::fs::statfs(path)?.f_type).is_ok_and(|magic| OVERWRITING.contains(&magic)))
}

/// Returns `None` on a file system where zeros gain nothing.
fn start(path: &Path) -> io::Result<Option<(SyncSender<u64>, JoinHandle<()>)>> {
    if !writes_zeros(path)? {
        return Ok(None);
    }
    let file = open(path)?;
    let (wake, woken) = mpsc::sync_channel(1);
    let work = move || {
        for spare_bytes in woken {
            // The store has a descriptor of its own, to which the kernel reports a failed writeback separately.
            let _ = append_if_needed(&file, spare_bytes);
        }
    };
    Ok(Some((wake, thread::Builder::new().name("store-zeros".to_owned()).spawn(work)?)))
}

fn open(path: &Path) -> io::Result<File> {
    File::options().read(true).append(true).open(path)
}

/// Leaves room for a copy of the file, which a restart makes, and for `spare_bytes` more.
fn append_if_needed(mut file: &File, spare_bytes: u64) -> io::Result<()> {
    let length = file.metadata()?.len();
    let count = (length.next_multiple_of(SEGMENT_BYTES as u64) - length).min(CHUNK_BYTES as u64);
    if count == 0 || ends_in_zeros(file, length)? {
        return Ok(());
    }
    let disk = rustix::fs::fstatvfs(file)?;
    if disk.f_bavail.saturating_mul(disk.f_frsize) < (length + 2 * count).saturating_add(spare_bytes) {
        return Ok(());
    }
    file.write_all(&ZEROS[..count as usize])?;
    file.sync_data()
}

/// sled does not tell where it writes. A row that is full of zeros can mislead this, which only costs time.
fn ends_in_zeros(file: &File, length: u64) -> io::Result<bool> {
    let Some(start) = length.checked_sub(CHUNK_BYTES as u64) else { return Ok(false) };
    let mut tail = vec![0; CHUNK_BYTES];
    file.read_exact_at(&mut tail, start)?;
    Ok(tail == ZEROS)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;
    use crate::sled_db::SledDb;

    fn value(number: u32) -> Vec<u8> {
        vec![1 + (number % 255) as u8; 30_000]
    }

    fn assert_has_rows(dir: &Path, count: u32) {
        let database = SledDb::open(dir, dir).unwrap();
        for number in 0..count {
            let row = database.tree().get(&number.to_be_bytes()).unwrap();
            assert!(row.is_some_and(|row| row == value(number)), "row {number} is lost");
        }
    }

    #[test]
    fn zeros_overwrite_no_row_however_they_interleave() {
        // More than a segment.
        const ROWS: u32 = 600;
        let dir = tempfile::tempdir().unwrap();
        let mut database = SledDb::open(dir.path(), dir.path()).unwrap();
        let file = open(&dir.path().join("db")).unwrap();
        let is_done = AtomicBool::new(false);
        let written = thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    append_if_needed(&file, 0).unwrap();
                    thread::yield_now();
                }
            });
            let written = (0..ROWS).try_for_each(|number| {
                database.insert(&number.to_be_bytes(), value(number))?;
                if number % 8 == 7 { database.sync() } else { Ok(()) }
            });
            is_done.store(true, Ordering::Relaxed);
            written
        });
        written.unwrap();
        append_if_needed(&file, 0).unwrap();
        drop(database);
        assert_has_rows(dir.path(), ROWS);
    }

    #[test]
    fn zeros_that_spill_into_the_next_segment_are_harmless() {
        let dir = tempfile::tempdir().unwrap();
        let mut database = SledDb::open(dir.path(), dir.path()).unwrap();
        database.insert(&0_u32.to_be_bytes(), value(0)).unwrap();
        drop(database);
        open(&dir.path().join("db")).unwrap().set_len((SEGMENT_BYTES + CHUNK_BYTES) as u64).unwrap();
        let mut database = SledDb::open(dir.path(), dir.path()).unwrap();
        for number in 1..600_u32 {
            database.insert(&number.to_be_bytes(), value(number)).unwrap();
        }
        drop(database);
        assert_has_rows(dir.path(), 600);
    }

    #[test]
    fn zeros_are_few_and_leave_the_next_segment_and_the_reserve_alone() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("db");
        let length_after = |data_bytes: usize, spare_bytes| {
            std::fs::write(&path, vec![1; data_bytes]).unwrap();
            let file = open(&path).unwrap();
            for _ in 0..3 {
                append_if_needed(&file, spare_bytes).unwrap();
            }
            file.metadata().unwrap().len() as usize
        };
        assert_eq!(length_after(100, 0), 100 + CHUNK_BYTES);
        assert_eq!(length_after(SEGMENT_BYTES - 100, 0), SEGMENT_BYTES);
        assert_eq!(length_after(100, u64::MAX), 100);
    }

    #[test]
    fn only_small_commits_get_zeros() {
        let looks = |bytes| {
            let mut zeros = Zeros::default();
            (0..100).filter(|_| zeros.is_due(bytes)).count()
        };
        assert_eq!(looks(LOOK_BYTES / 4), 25);
        assert_eq!(looks(COMMIT_BYTES_MAX), 100);
        assert_eq!(looks(COMMIT_BYTES_MAX + 1), 0);
    }
}
