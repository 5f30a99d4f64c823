//! The handle that readers hold, and opening the index's directory.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_os::file::sync_dir;

use crate::chunk::ChunkCache;
use crate::listing::list;
use crate::progress::{OnProgress, Progress};
use crate::segment::{Segment, Tables};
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
    /// Opens the segments that cover the blocks from 0 on without a gap, as far as `is_committed` accepts their last
    /// height. Everything else is removed; `notes` says so where that was not routine.
    pub(crate) fn open(
        dir: &Path,
        owner: u64,
        is_committed: &mut dyn FnMut(&View) -> Result<bool, Error>,
        on_progress: OnProgress<'_>,
        notes: &mut Vec<String>,
    ) -> Result<Self, Error> {
        fs::create_dir_all(dir).map_err(Error::io("creating", dir))?;
        let tables = Arc::new(Tables::new(dir.to_owned(), owner));
        let span = |path: &Path| {
            let (first, last) = path.file_name()?.to_str()?.split_once('-')?;
            Some((first.parse::<u64>().ok()?, Reverse(last.parse::<u64>().ok()?)))
        };
        // A merged segment comes before its inputs, which are used only if it is unusable.
        let mut found: Vec<_> = list(dir)?.into_iter().filter_map(|path| Some((span(&path)?, path))).collect();
        found.sort();
        let mut segments: Vec<Arc<Segment>> = Vec::new();
        for ((first, Reverse(last)), path) in found {
            if first != segments.last().map_or(0, |before| before.span.last + 1) {
                continue;
            }
            let is_same = |segment: &Segment| {
                (segment.span.first, segment.span.last) == (first, last)
                    && segments.first().is_none_or(|other| other.span.salt == segment.span.salt)
            };
            let done = segments.len() as u64 + 1;
            on_progress(Progress::Reading { what: "index segments", done, total: None });
            match tables.open(&path, &segments) {
                Ok(segment) if is_same(&segment) => segments.push(Arc::new(segment)),
                Ok(_) => notes.push(format!("discarding {}: it is misnamed or from another index", path.display())),
                Err(error @ Error::Corrupt(_)) => notes.push(format!(
                    "rebuilt an index segment that was outdated, unfinished, or found corrupt before: {error}"
                )),
                Err(error) => return Err(error),
            }
        }
        let view = loop {
            let salt =
                segments.first().map_or_else(|| RandomState::new().hash_one(owner).max(1), |first| first.span.salt);
            let blocks = segments.last().map_or(0, |last| last.span.last + 1);
            let view = View {
                tables: Arc::clone(&tables),
                salt,
                segments: segments[..].into(),
                flushing: None,
                memtable: Arc::default(),
                chunks: ChunkCache::default(),
                zone: None,
                blocks,
            };
            if segments.is_empty() || is_committed(&view)? {
                break view;
            }
            segments.pop();
        };
        for path in list(dir)? {
            let is_used = segments.iter().any(|segment| segment.seal.dir == path)
                || view.group_filters().iter().any(|group| group.path == path)
                || Snapshot::named(path.clone()).is_some_and(|snapshot| snapshot.height < view.blocks);
            if !is_used {
                let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
                removed.map_err(Error::io("removing", &path))?;
            }
        }
        sync_dir(dir).map_err(Error::io("syncing", dir))?;
        let current = Current {
            view,
            queue: VecDeque::new(),
            queued_bytes: 0,
            due_since: None,
            waiting: 0,
            is_closing: false,
            failure: None,
        };
        Ok(Self(Arc::new(Shared { state: Mutex::new(current), changed: Condvar::new() })))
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
