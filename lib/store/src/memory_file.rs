//! A file in memory, for a throwaway copy of sled's file `db`.
//!
//! sled syncs that file when it opens it, even in its temporary mode. On a disk, this writes the whole copy out at
//! once, and the syncs of the live log wait behind it.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use rustix::fs::{MemfdFlags, memfd_create};

/// The memory is freed when this and everything that was opened by its [path](MemoryFile::path) are closed.
pub(crate) struct MemoryFile(File);

impl MemoryFile {
    /// Returns `None` in a sandbox that forbids such files or has no `/proc`. The caller then uses the disk.
    pub fn create() -> Option<Self> {
        let file = Self(memfd_create("raftbank-range", MemfdFlags::CLOEXEC).ok()?.into());
        let can_be_opened = File::options().read(true).write(true).open(file.path()).is_ok();
        can_be_opened.then_some(file)
    }

    /// Valid only while `self` exists. After that, it may lead to any other file of this process.
    pub fn path(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}", self.0.as_raw_fd()))
    }
}
