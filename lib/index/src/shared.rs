//! The handle that readers hold.

use std::collections::VecDeque;
use std::fs;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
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
    /// Signals every change of `state` that somebody may wait for.
    pub changed: Condvar,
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
    /// The first error of a background thread. It is final.
    pub failure: Option<Error>,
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
        let current = Current {
            view,
            queue: VecDeque::new(),
            queued_bytes: 0,
            due_since: None,
            waiting: 0,
            is_closing: false,
            failure: None,
        };
        Self(Arc::new(Shared { state: Mutex::new(current), changed: Condvar::new() }))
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

    /// [`View::archived`] of the current view.
    ///
    /// # Errors
    /// The index has stopped at an error.
    pub fn archived(&self) -> Result<Option<u64>, Error> {
        let current = self.lock();
        current.failure.as_ref().map_or(Ok(current.view.archived()), |failure| Err(failure.duplicate()))
    }

    /// The index once it has reached a committed block.
    ///
    /// # Errors
    /// `Behind` if that takes too long; the error that stopped the index.
    pub fn view_through(&self, height: u64) -> Result<View, Error> {
        let (mut current, deadline) = (self.lock(), Instant::now() + CATCH_UP_MAX);
        while current.view.blocks <= height {
            if let Some(failure) = &current.failure {
                return Err(failure.duplicate());
            }
            let left = deadline.checked_duration_since(Instant::now()).filter(|_| !current.is_closing);
            let left = left.ok_or(Error::Behind(height))?;
            current.waiting += 1;
            if !current.queue.is_empty() && current.waiting == 1 {
                self.0.changed.notify_all();
            }
            current = self.0.changed.wait_timeout(current, left).unwrap_or_else(PoisonError::into_inner).0;
            current.waiting -= 1;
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
