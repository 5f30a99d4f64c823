//! Hands a new secret to whoever has asked for it. It exists nowhere else, so losing it must be a failure.

use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;

/// How long the reader of a pipe is watched. One that has not read by then may be waiting for this process to exit.
const READER_WAIT: Duration = Duration::from_secs(1);
const POLL_MS: u8 = 5;

/// Writes a secret to standard output.
///
/// # Errors
/// It could not be written, or went into a pipe whose reader has exited without reading it.
pub fn print(secret: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    let mut waiting = raftbank_os::stream::Blocking(&mut out);
    writeln!(waiting, "{secret}")?;
    waiting.flush()?;
    if FileType::from_raw_mode(fstat(&out)?.st_mode) != FileType::Fifo {
        return Ok(());
    }
    // In `token renew shop | mistyped-command`, the write can succeed before the shell has failed.
    let deadline = Instant::now() + READER_WAIT;
    while Instant::now() < deadline {
        let mut pipe = [PollFd::new(out.as_fd(), PollFlags::empty())];
        let has_no_reader = poll(&mut pipe, POLL_MS)? > 0;
        // At most the line break is left.
        if ioctl_fionread(&out)? <= 1 {
            break;
        }
        if has_no_reader {
            return Err(ErrorKind::BrokenPipe.into());
        }
    }
    Ok(())
}
