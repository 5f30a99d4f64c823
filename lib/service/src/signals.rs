//! Signal handling on a dedicated thread: `SIGTERM` and `SIGINT` stop, and `SIGHUP` reloads unless it comes from closing
//! the process's terminal.
//!
//! The sender does not tell these two apart, because a shell passes a hangup on to its jobs as `kill` would. What does
//! is whether the terminal has just gone.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use raftbank_os::terminal;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

use crate::failure::Failure;

/// Some terminal emulators send the signal just before they close the terminal.
const CLOSING_TIME: Duration = Duration::from_millis(300);
/// A process that has outlived its terminal by this long, as after `disown`, is meant to keep running.
const DETACHED_AFTER: Duration = Duration::from_secs(2);

/// The action that a signal requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Stop cleanly.
    Stop,
    /// Read the log settings again and reopen the log files.
    Reload,
}

/// Calls `handler` on a thread for every signal. The handler may block, but not for long: the next signal waits.
///
/// # Errors
/// The signal handlers or the thread cannot be set up.
pub fn watch(mut handler: impl FnMut(Signal) + Send + 'static) -> Result<(), Failure> {
    let failed = |error| Failure::io("cannot install signal handlers")(error);
    let ends_with_terminal = watch_terminal().map_err(failed)?;
    let mut signals = Signals::new([SIGTERM, SIGINT, SIGHUP]).map_err(failed)?;
    let work = move || {
        for signal in signals.forever() {
            let is_reload = signal == SIGHUP && !is_hangup(&ends_with_terminal);
            handler(if is_reload { Signal::Reload } else { Signal::Stop });
        }
    };
    thread::Builder::new().name("signals".to_owned()).spawn(work).map(drop).map_err(failed)
}

/// Returns a flag that is set for as long as closing a terminal should stop this process.
fn watch_terminal() -> std::io::Result<Arc<AtomicBool>> {
    let ends_with_terminal = Arc::new(AtomicBool::new(terminal::is_attached() && !terminal::ignores_hangup()));
    let flag = Arc::clone(&ends_with_terminal);
    let work = move || {
        while terminal::is_attached() {
            thread::sleep(DETACHED_AFTER);
        }
        thread::sleep(DETACHED_AFTER);
        flag.store(false, Ordering::Relaxed);
    };
    if ends_with_terminal.load(Ordering::Relaxed) {
        thread::Builder::new().name("terminal".to_owned()).spawn(work)?;
    }
    Ok(ends_with_terminal)
}

fn is_hangup(ends_with_terminal: &AtomicBool) -> bool {
    if !ends_with_terminal.load(Ordering::Relaxed) {
        return false;
    }
    thread::sleep(CLOSING_TIME);
    !terminal::is_attached()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use signal_hook::consts::{SIGHUP, SIGTERM};

    use super::{Signal, watch};

    #[test]
    fn signals_are_mapped_to_actions() {
        let (sender, receiver) = mpsc::channel();
        watch(move |signal| sender.send(signal).unwrap()).unwrap();
        for (number, expected) in [(SIGHUP, Signal::Reload), (SIGTERM, Signal::Stop)] {
            signal_hook::low_level::raise(number).unwrap();
            assert_eq!(receiver.recv_timeout(Duration::from_secs(10)).unwrap(), expected);
        }
    }
}
