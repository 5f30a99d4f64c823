//! Tells whether a process has lost its terminal.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt;

use rustix::fs::OFlags;
use rustix::io::Errno;

/// Whether this process has a controlling terminal. It has none once the window is closed or the login shell has ended.
pub fn is_attached() -> bool {
    let opened = File::options().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open("/dev/tty");
    // Neither a lack of descriptors nor a terminal in exclusive mode means that the terminal is gone.
    opened.err().is_none_or(|error| matches!(Errno::from_io_error(&error), Some(Errno::MFILE | Errno::BUSY)))
}

/// Whether `SIGHUP` is ignored, as under `nohup`. Call this before installing a handler for it.
pub fn ignores_hangup() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // The lowest bit stands for signal 1.
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 1)
}
