//! Runs the indexer and the merges on threads of their own, behind a bounded queue.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::PoisonError;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raftbank_ledger::Delta;

use crate::{Error, Index, Indexer, Limits, merge};

/// Beyond this the store's thread waits, which in turn slows the node down.
const QUEUED_BYTES_MAX: usize = 32 << 20;
/// Unless a reader waits, the indexer is woken only for this much: a wake-up for each small block would delay commits.
const WAKE_BYTES: usize = 128 << 10;
/// A full queue and a flush take seconds. The bound is generous, because giving up fails a whole restore.
const FLUSH_WAIT_MAX: Duration = Duration::from_secs(3_600);

type Bytes = Box<dyn AsRef<[u8]> + Send>;

pub(crate) enum Job {
    Block(Bytes, Delta, Option<Vec<u8>>),
    Flush,
}

impl Job {
    /// Its share of the queue's bound.
    fn bytes(&self) -> usize {
        match self {
            Self::Block(bytes, delta, _) => (**bytes).as_ref().len() + delta.changes.bytes(),
            Self::Flush => WAKE_BYTES,
        }
    }
}

/// How far the indexer is behind the committed blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lag {
    /// How long the block in progress has waited.
    pub delay: Duration,
    /// The number of blocks queued behind it.
    pub blocks: u64,
}

impl Index {
    /// `None` while the indexer sleeps. It lets small blocks accumulate on purpose, which is not lag.
    pub fn lag(&self) -> Option<Lag> {
        let current = self.lock();
        let delay = current.due_since?.elapsed();
        Some(Lag {
            delay,
            blocks: current.queue.iter().filter(|(job, _)| matches!(job, Job::Block(..))).count() as u64,
        })
    }

    /// Whether nothing is left to index or to merge.
    pub fn is_idle(&self, limits: Limits) -> bool {
        let current = self.lock();
        current.due_since.is_none() && current.queue.is_empty() && merge::due(&current.view, limits).is_none()
    }
}

/// Feeds an index in the background. Dropping it abandons the queue: a start indexes those blocks from the log.
pub struct Worker {
    index: Index,
    threads: Vec<JoinHandle<()>>,
    wake_bytes: usize,
}

impl Worker {
    /// Starts the threads.
    ///
    /// # Errors
    /// `Io`.
    pub fn start(mut indexer: Indexer) -> Result<Self, Error> {
        indexer.merges = false;
        let index = indexer.index.clone();
        let limits = indexer.limits;
        let wake_bytes = usize::try_from(limits.flush_requests).map_or(WAKE_BYTES, |limit| limit.min(WAKE_BYTES));
        let mut worker = Self { index: index.clone(), threads: Vec::new(), wake_bytes };
        worker.spawn("indexer", move || index_blocks(indexer))?;
        worker.spawn("index-merge", move || merge_segments(&index, limits))?;
        Ok(worker)
    }

    fn spawn(&mut self, name: &str, work: impl FnOnce() -> Result<(), Error> + Send + 'static) -> Result<(), Error> {
        let index = self.index.clone();
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            let panicked = |_| Err(Error::Corrupt("an index thread panicked; see standard error".to_owned()));
            if let Err(error) = catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(panicked) {
                index.fail(error);
            }
        });
        self.threads.push(thread.map_err(|source| Error::Io { what: format!("starting the thread {name}"), source })?);
        Ok(())
    }

    /// Queues the next committed block, with the result of its execution. Waits while the queue is full.
    ///
    /// # Errors
    /// The error that stopped the index.
    pub fn push(
        &self,
        block: impl AsRef<[u8]> + Send + 'static,
        delta: Delta,
        note: Option<Vec<u8>>,
    ) -> Result<(), Error> {
        self.queue(Job::Block(Box::new(block), delta, note))
    }

    /// Requests that the queued blocks be flushed to a segment.
    ///
    /// # Errors
    /// The error that stopped the index.
    pub fn flush(&self) -> Result<(), Error> {
        self.queue(Job::Flush)
    }

    /// [`Worker::flush`], and waits until a segment has this queued block.
    ///
    /// # Errors
    /// `Behind`, or the error that stopped the index.
    pub fn flush_through(&self, height: u64) -> Result<(), Error> {
        self.flush()?;
        let deadline = Instant::now() + FLUSH_WAIT_MAX;
        let mut current = self.index.lock();
        while current.view.archived() < Some(height) {
            self.index.check_running()?;
            let left = deadline.checked_duration_since(Instant::now()).ok_or(Error::Behind(height))?;
            current = self.index.0.changed.wait_timeout(current, left).unwrap_or_else(PoisonError::into_inner).0;
        }
        self.index.check_running()
    }

    fn queue(&self, job: Job) -> Result<(), Error> {
        let bytes = job.bytes();
        let mut current = self.index.lock();
        while current.queued_bytes > QUEUED_BYTES_MAX {
            self.index.check_running()?;
            current = self.index.wait(current);
        }
        self.index.check_running()?;
        current.queue.push_back((job, Instant::now()));
        current.queued_bytes += bytes;
        let is_due = current.waiting > 0 || current.queued_bytes >= self.wake_bytes;
        drop(current);
        if is_due {
            self.index.0.changed.notify_all();
        }
        Ok(())
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.index.lock().is_closing = true;
        self.index.0.changed.notify_all();
        // They catch their own panics.
        for thread in self.threads.drain(..) {
            _ = thread.join();
        }
    }
}

fn index_blocks(mut indexer: Indexer) -> Result<(), Error> {
    let index = indexer.index.clone();
    let mut current = index.lock();
    while !current.is_closing {
        let Some((job, queued)) = current.queue.pop_front() else {
            current.due_since = None;
            current = index.wait(current);
            continue;
        };
        current.due_since = Some(current.due_since.map_or_else(Instant::now, |woken| woken.max(queued)));
        let was_full = current.queued_bytes > QUEUED_BYTES_MAX;
        current.queued_bytes -= job.bytes();
        drop(current);
        if was_full {
            index.0.changed.notify_all();
        }
        match job {
            Job::Block(bytes, delta, note) => indexer.push_executed((*bytes).as_ref(), delta, note)?,
            Job::Flush => indexer.flush()?,
        }
        current = index.lock();
    }
    Ok(())
}

fn merge_segments(index: &Index, limits: Limits) -> Result<(), Error> {
    loop {
        let mut current = index.lock();
        while !current.is_closing && merge::due(&current.view, limits).is_none() {
            current = index.wait(current);
        }
        if current.is_closing {
            return Ok(());
        }
        drop(current);
        merge::next(index, limits, &mut drop)?;
    }
}
