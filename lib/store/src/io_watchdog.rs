//! Wakes whoever waits for sled when one of its writes has failed.
//!
//! sled writes its log on threads of its own. If such a write fails, sled notes the error, and where the buffer was closed
//! while somebody still wrote into it (`exit_reservation` in sled's `pagecache/logger.rs`), it wakes nobody. Then everyone
//! who waits for that buffer would wait for ever: `flush`, and any other call that has to put a page out of the cache.
//!
//! So a thread for each open folder looks at sled's note a few times a second. The calls into sled know nothing of it,
//! and pay nothing for it.

use crate::quiet;
use std::{
    convert::Infallible,
    io,
    sync::mpsc::{self, Receiver, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

/// The longest that an error waits for those who wait for sled.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Looks until it is dropped.
pub(crate) struct IoWatchdog {
    db: sled::Db,
    /// Dropped to end the thread; nothing is ever sent.
    end: Option<Sender<Infallible>>,
    thread: Option<JoinHandle<()>>,
}

impl IoWatchdog {
    /// Starts the thread. `config` is what `db` was opened with: it has sled's note.
    pub fn start(db: &sled::Db, config: &sled::Config) -> io::Result<IoWatchdog> {
        let (end, ended) = mpsc::channel();
        let (watched, config) = (db.clone(), config.clone());
        let thread =
            thread::Builder::new().name("store-watchdog".to_owned()).spawn(move || watch(&watched, &config, &ended))?;
        Ok(IoWatchdog { db: db.clone(), end: Some(end), thread: Some(thread) })
    }
}

fn watch(db: &sled::Db, config: &sled::Config, ended: &Receiver<Infallible>) {
    while ended.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
        if config.global_error().is_err() {
            // A new tree begins with a write. sled refuses it because of the error, and wakes all who wait before it says
            // so. `flush` would do the same, but not while a batch waits: a batch keeps every other call out.
            let _ = quiet::catch(|| db.open_tree("lookout"));
            // The error is final, and whoever comes later sees it before waiting.
            return;
        }
    }
}

impl Drop for IoWatchdog {
    fn drop(&mut self) {
        // sled writes what it still holds when it is let go, and waits for it. That must happen while somebody looks.
        let _ = quiet::catch(|| self.db.flush());
        drop(self.end.take());
        if let Some(thread) = self.thread.take() {
            // It has no result, and a panic there was printed.
            let _ = thread.join();
        }
    }
}
