//! Wakes the threads that are blocked in sled after one of its writes has failed.
//!
//! sled writes its log on its own threads. If a write fails after the buffer was sealed with a reservation still open
//! (`exit_reservation` in sled's `pagecache/logger.rs`), sled records the error but notifies no waiter. `flush`, and
//! any call that has to evict a page, would then block forever.
//!
//! One thread per open database therefore polls sled's error a few times a second. Calls into sled pay nothing for it.

use crate::panics;
use std::{
    convert::Infallible,
    io,
    sync::mpsc::{self, Receiver, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

/// The longest that a waiter stays blocked after an error.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Polls until it is dropped.
pub(crate) struct IoWatchdog {
    db: sled::Db,
    /// Dropped to end the thread; nothing is ever sent.
    end: Option<Sender<Infallible>>,
    thread: Option<JoinHandle<()>>,
}

impl IoWatchdog {
    /// Starts the thread. `config` must be the one that opened `db`, because it holds sled's error.
    pub fn start(db: &sled::Db, config: &sled::Config) -> io::Result<IoWatchdog> {
        let (end, ended) = mpsc::channel();
        let watched = db.clone();
        let config = config.clone();
        let thread =
            thread::Builder::new().name("store-watchdog".to_owned()).spawn(move || watch(&watched, &config, &ended))?;
        Ok(IoWatchdog { db: db.clone(), end: Some(end), thread: Some(thread) })
    }
}

fn watch(db: &sled::Db, config: &sled::Config, ended: &Receiver<Infallible>) {
    while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        if config.global_error().is_err() {
            // Opening a new tree attempts a write, which sled rejects after waking all waiters. `flush` would do the
            // same, but a waiting batch blocks it.
            let _ = panics::catch(|| db.open_tree("watchdog"));
            // The error is permanent, and later callers see it before they wait.
            return;
        }
    }
}

impl Drop for IoWatchdog {
    fn drop(&mut self) {
        // Dropping sled flushes it and waits, so flush while the watchdog still runs.
        let _ = panics::catch(|| self.db.flush());
        drop(self.end.take());
        if let Some(thread) = self.thread.take() {
            // A panic in the thread has already been printed.
            let _ = thread.join();
        }
    }
}
