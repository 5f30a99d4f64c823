//! Replacing the active range, `sled/`: by a copy at each start, and by a new range when it is full.
//!
//! Both begin by renaming it to `sled.previous`, and commit by renaming that away. While `sled.previous` exists it is
//! authoritative, and `sled/` is incomplete.
//!
//! A start works on a copy because sled's recovery takes a failed read for the end of its log, and erases the rest.

use std::path::Path;

use raftbank_consensus::Index;
use raftbank_log::StoreError;

use super::layout::{Layout, file_type};
use crate::{crashsafe, sled_db};

/// The space that sled needs to open, beyond its existing files.
pub(super) const SPARE_BYTES: u64 = 32 << 20;
/// In `sled/`: the index of the first record.
const FIRST: &str = "first";

/// Undoes a replacement that was not committed.
pub(super) fn roll_back(layout: &Layout) -> Result<(), StoreError> {
    // The previous process may have been killed between a rename and its sync, and the steps below rely on it.
    if !layout.is_copy() && file_type(&layout.ranges())?.is_some() {
        crashsafe::sync_dir(&layout.ranges())?;
    }
    crashsafe::sync_dir(layout.root())?;
    if file_type(&layout.previous())?.is_some() {
        crashsafe::remove_dir_all(&layout.sled())?;
        crashsafe::rename(&layout.previous(), &layout.sled())?;
    }
    crashsafe::remove_dir_all(&layout.scratch())
}

/// Sets the range aside. It must be closed.
pub(super) fn begin(layout: &Layout) -> Result<(), StoreError> {
    crashsafe::rename(&layout.sled(), &layout.previous())
}

/// Sets the range aside and puts a copy in its place. `reads_back` reports a bad sector in the copy before sled can
/// erase it: on a file system with reflinks, copying reads nothing.
pub(super) fn begin_copy(layout: &Layout, reads_back: bool) -> Result<(), StoreError> {
    begin(layout)?;
    crashsafe::copy_tree(&layout.previous(), &layout.sled())?;
    if reads_back { sled_db::check_readable(&layout.sled()) } else { Ok(()) }
}

/// Makes the new `sled/`, which begins with record `first`, durable, and then moves the previous one to `to`.
pub(super) fn commit(layout: &Layout, first: Index, to: &Path) -> Result<(), StoreError> {
    // For `bankctl doctor`, which cannot open sled and must know where the sealed ranges end. The store never reads it.
    if first > 0 {
        let path = layout.sled().join(FIRST);
        std::fs::write(&path, format!("{first}\n")).map_err(|error| StoreError::io("writing", &path, error))?;
    }
    crashsafe::sync_tree(&layout.sled())?;
    crashsafe::sync_dir(layout.root())?;
    crashsafe::rename(&layout.previous(), to)
}

/// Removes the file for `bankctl doctor` from a range that is about to be sealed, whose name has the same index.
pub(super) fn remove_first(layout: &Layout) -> Result<(), StoreError> {
    let path = layout.previous().join(FIRST);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(StoreError::io("removing", &path, error)),
        _ => Ok(()),
    }
}

/// Returns the size of sled's main file.
pub(super) fn bytes(layout: &Layout) -> u64 {
    std::fs::metadata(layout.sled().join("db")).map_or(0, |file| file.len())
}

/// Refuses to convert a format 7 directory unless the disk has room for the log's copy and for the index.
pub(super) fn check_room_to_convert(layout: &Layout) -> Result<(), StoreError> {
    let disk = rustix::fs::statvfs(layout.root())
        .map_err(|error| StoreError::io("measuring the free space of", layout.root(), error.into()))?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    let needed = bytes(layout) / 2 * 3 + SPARE_BYTES;
    if free >= needed {
        return Ok(());
    }
    let what = format!(
        "converting {} to the current format needs {} MiB of free space, and the disk has {} MiB. Nothing was changed",
        layout.shown.display(),
        needed.div_ceil(1 << 20),
        free >> 20
    );
    Err(StoreError::Io { what, source: rustix::io::Errno::NOSPC.into() })
}
