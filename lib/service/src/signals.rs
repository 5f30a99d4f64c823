//! Signal handling on a dedicated thread: `SIGTERM` and `SIGINT` stop, and `SIGHUP` reloads unless it comes from closing
//! the process's terminal.
//!
//! The sender does not tell these two apart, because a shell passes a hangup on to its jobs as `kill` would. What does
//! is whether the terminal has just gone.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use raftbank_os::terminal::{self, TerminalUser};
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
    let terminals = Terminals::watch().map_err(failed)?;
    let mut signals = Signals::new([SIGTERM, SIGINT, SIGHUP]).map_err(failed)?;
    let work = move || {
        for signal in signals.forever() {
            let is_reload = signal == SIGHUP && !terminals.has_one_closed();
            handler(if is_reload { Signal::Reload } else { Signal::Stop });
        }
    };
    thread::Builder::new().name("signals".to_owned()).spawn(work).map(drop).map_err(failed)
}

/// The terminals whose closing stops this process.
#[derive(Clone)]
struct Terminals(Arc<Mutex<Vec<TerminalUser>>>);

impl Terminals {
    fn watch() -> std::io::Result<Self> {
        let users = if terminal::ignores(SIGHUP) { Vec::new() } else { TerminalUser::up_to_the_window() };
        let terminals = Self(Arc::new(Mutex::new(users)));
        if !terminals.users().is_empty() {
            let shared = terminals.clone();
            thread::Builder::new().name("terminal".to_owned()).spawn(move || shared.forget_outlived())?;
        }
        Ok(terminals)
    }

    fn has_one_closed(&self) -> bool {
        let users = self.users();
        if users.is_empty() {
            return false;
        }
        thread::sleep(CLOSING_TIME);
        !users.iter().all(TerminalUser::is_attached)
    }

    fn forget_outlived(&self) {
        let mut users = self.users();
        while !users.is_empty() {
            users.retain(TerminalUser::is_attached);
            thread::sleep(DETACHED_AFTER);
            self.0.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&users);
        }
    }

    fn users(&self) -> Vec<TerminalUser> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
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
