//! Lets a command account for what it has done before a signal ends it.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::{flag, low_level};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::failure::Failure;

/// SIGTERM and a closed terminal, besides Ctrl-C, for a command that must stop its child processes.
pub struct StopSignals {
    terminate: Signal,
    /// `None` under `nohup`.
    hangup: Option<Signal>,
}

impl StopSignals {
    pub fn listen() -> Result<Self, Failure> {
        let listen = |kind| signal(kind).map_err(|error| Failure::internal(format!("cannot handle signals: {error}")));
        let hangup = if raftbank_os::terminal::ignores(SIGHUP) { None } else { Some(listen(SignalKind::hangup())?) };
        Ok(Self { terminate: listen(SignalKind::terminate())?, hangup })
    }

    pub async fn received(&mut self) {
        let hangup = async { self.hangup.as_mut()?.recv().await };
        tokio::select! {
            _ = tokio::signal::ctrl_c() => {}
            _ = self.terminate.recv() => {}
            Some(()) = hangup => {}
        }
    }
}

/// A handler cannot be removed, so the commands of a shell share one.
static FLAGS: OnceLock<Flags> = OnceLock::new();

#[derive(Default)]
struct Flags {
    /// The next signal ends the process at once.
    is_fatal: Arc<AtomicBool>,
    /// The deferred signal, or 0.
    received: Arc<AtomicUsize>,
}

/// Defers the first signal while it exists. A second one ends the process at once.
pub struct DeferredSignal(&'static Flags);

impl DeferredSignal {
    pub fn begin() -> io::Result<Self> {
        let is_first = FLAGS.get().is_none();
        let flags = FLAGS.get_or_init(Flags::default);
        flags.is_fatal.store(false, Ordering::SeqCst);
        if is_first {
            for signal in [SIGINT, SIGTERM] {
                // They run in this order.
                flag::register_conditional_default(signal, Arc::clone(&flags.is_fatal))?;
                flag::register(signal, Arc::clone(&flags.is_fatal))?;
                flag::register_usize(signal, Arc::clone(&flags.received), signal as usize)?;
            }
        }
        Ok(Self(flags))
    }

    pub fn has_arrived(&self) -> bool {
        self.0.received.load(Ordering::SeqCst) != 0
    }
}

impl Drop for DeferredSignal {
    /// Dies of the signal, so that a shell script stops too.
    fn drop(&mut self) {
        self.0.is_fatal.store(true, Ordering::SeqCst);
        if self.has_arrived() {
            let signal = self.0.received.load(Ordering::SeqCst) as i32;
            low_level::emulate_default_handler(signal).expect("both signals are known");
        }
    }
}
