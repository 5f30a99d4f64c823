//! Removes a tool's temporary copies of the ledger when a signal ends it.
//!
//! Removing them while the tool's threads run would make those threads report corruption, or write new files. So the
//! process first executes itself again, which ends every thread at once, and the new image removes the copies.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{env, fs, process, thread};

use nix::sys::signal::{SigSet, Signal, raise};
use raftbank_os::file::{scratch_dir, scratch_id, scratch_prefix};
use raftbank_os::terminal;
use raftbank_service::Failure;

/// Tells the new image the signal and the [`scratch_id`], as `SIGINT:17`.
const INTERRUPTED: &str = "RAFTBANK_INTERRUPTED";

/// Call this before any thread is started, because each must inherit that the signals are blocked. They stay blocked in
/// the new image, so a second Ctrl-C does not cut the removal short.
pub fn remove_on_signal() -> Result<(), Failure> {
    let stopping = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP];
    let signals: SigSet = stopping.into_iter().filter(|signal| !terminal::ignores(*signal as i32)).collect();
    let work = move || {
        let signal = signals.wait().expect("the signals are valid");
        let id = scratch_id();
        // This returns only if it fails.
        let _ = Command::new("/proc/self/exe").env(INTERRUPTED, format!("{signal}:{id}")).exec();
        remove_and_die(signal, id);
    };
    let started = signals.thread_block().map_err(Into::into).and_then(|()| thread::Builder::new().spawn(work));
    started.map(drop).map_err(Failure::io("installing signal handlers"))
}

/// Does not return in the image that a signal has started.
pub fn finish_if_interrupted() {
    let value = env::var(INTERRUPTED).unwrap_or_default();
    if let Some((signal, id)) = value.split_once(':')
        && let (Ok(signal), Ok(id)) = (signal.parse(), id.parse())
    {
        remove_and_die(signal, id);
    }
}

/// Dies of the signal, so that a shell script stops too.
fn remove_and_die(signal: Signal, id: u64) -> ! {
    let prefix = scratch_prefix(id);
    for entry in fs::read_dir(scratch_dir()).into_iter().flatten().flatten() {
        if entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes()) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
    let _ = raise(signal).and_then(|()| SigSet::from(signal).thread_unblock());
    // Process 1 of a container outlives its own signals.
    process::exit(128 + signal as i32)
}
