//! The handle that readers hold.

use std::collections::VecDeque;
use std::fs;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use crate::snapshot::Snapshot;
use crate::worker::Job;
use crate::{Error, View};

/// How long a reader waits for the indexer to reach a committed block.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// The readable side of an index. Cheap to clone.
#[derive(Clone)]
pub struct Index(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    state: Mutex<Current>,
    /// Signals every change that somebody may wait for. It is notified after unlocking, because a woken thread often
    /// preempts the one that woke it.
    pub changed: Condvar,
    /// The number of blocks in the view's segments. The node reads this and `failure` in every step, without the lock.
    archived_blocks: AtomicU64,
    /// The first error of a background thread. It is final.
    failure: OnceLock<Error>,
}

pub(crate) struct Current {
    pub view: View,
    /// Each with the time at which it was queued.
    pub queue: VecDeque<(Job, Instant)>,
    pub queued_bytes: usize,
    /// Since when the job in progress has been due. `None` while the indexer sleeps.
    pub due_since: Option<Instant>,
    /// Readers that wait for the indexer, which otherwise lets small blocks accumulate.
    pub waiting: usize,
    pub is_closing: bool,
}

/// The space used by an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// How many segments there are.
    pub segments: u64,
    /// Disk space of segments, filters and snapshots.
    pub bytes: u64,
    /// The height of the newest snapshot.
    pub snapshot: Option<u64>,
}

impl Index {
    pub(crate) fn new(view: View) -> Self {
        let archived_blocks = AtomicU64::new(view.archived().map_or(0, |last| last + 1));
        let current =
            Current { view, queue: VecDeque::new(), queued_bytes: 0, due_since: None, waiting: 0, is_closing: false };
        let state = Mutex::new(current);
        Self(Arc::new(Shared { state, changed: Condvar::new(), archived_blocks, failure: OnceLock::new() }))
    }

    /// Publishes that the view's segments now end with block `last`.
    pub(crate) fn set_archived(&self, last: u64) {
        self.0.archived_blocks.store(last + 1, Release);
    }

    /// Stops the index at an error, unless it has stopped already.
    pub(crate) fn fail(&self, error: Error) {
        // Under the lock, so that no thread is between its check and its wait.
        let current = self.lock();
        self.0.failure.get_or_init(|| error);
        drop(current);
        self.0.changed.notify_all();
    }

    /// Returns the error that has stopped the index, if there is one.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        self.0.failure.get().map_or(Ok(()), |failure| Err(failure.duplicate()))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Current> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn wait<'a>(&self, current: MutexGuard<'a, Current>) -> MutexGuard<'a, Current> {
        self.0.changed.wait(current).unwrap_or_else(PoisonError::into_inner)
    }

    /// The index as it is now. It may lack the newest blocks.
    pub fn view(&self) -> View {
        self.lock().view.clone()
    }

    /// [`View::archived`] of the current view. It never waits.
    ///
    /// # Errors
    /// The index has stopped at an error.
    pub fn archived(&self) -> Result<Option<u64>, Error> {
        self.check_running()?;
        Ok(self.0.archived_blocks.load(Acquire).checked_sub(1))
    }

    /// The index once it has reached a committed block.
    ///
    /// # Errors
    /// `Behind` if that takes too long; the error that stopped the index.
    pub fn view_through(&self, height: u64) -> Result<View, Error> {
        let is_behind = |current: &mut Current| {
            current.view.blocks <= height && !current.is_closing && self.0.failure.get().is_none()
        };
        let mut current = self.lock();
        if is_behind(&mut current) {
            current.waiting += 1;
            if !current.queue.is_empty() && current.waiting == 1 {
                drop(current);
                self.0.changed.notify_all();
                current = self.lock();
            }
            let waited = self.0.changed.wait_timeout_while(current, CATCH_UP_MAX, is_behind);
            current = waited.unwrap_or_else(PoisonError::into_inner).0;
            current.waiting -= 1;
        }
        if current.view.blocks <= height {
            self.check_running()?;
            return Err(Error::Behind(height));
        }
        Ok(current.view.clone())
    }

    /// Returns the space used by the index.
    ///
    /// # Errors
    /// `Io`.
    pub fn usage(&self) -> Result<Usage, Error> {
        let view = self.view();
        let snapshots = Snapshot::list(&view.tables.dir)?;
        let sizes = snapshots.iter().filter_map(|snapshot| fs::metadata(&snapshot.path).ok()).map(|file| file.len());
        let groups = view.group_filters().into_iter().map(|group| group.bytes() as u64);
        let bytes = sizes.chain(groups).chain(view.segments.iter().map(|segment| segment.seal.bytes())).sum();
        Ok(Usage { segments: view.segments.len() as u64, bytes, snapshot: snapshots.last().map(|last| last.height) })
    }
}
