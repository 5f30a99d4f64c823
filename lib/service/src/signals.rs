//! Signal handling on a dedicated thread: `SIGTERM` and `SIGINT` stop, `SIGHUP` reloads.

use std::thread;

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

use crate::failure::Failure;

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
    let mut signals = Signals::new([SIGTERM, SIGINT, SIGHUP]).map_err(failed)?;
    let work = move || {
        signals.forever().for_each(|signal| handler(if signal == SIGHUP { Signal::Reload } else { Signal::Stop }))
    };
    thread::Builder::new().name("signals".to_owned()).spawn(work).map(drop).map_err(failed)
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
