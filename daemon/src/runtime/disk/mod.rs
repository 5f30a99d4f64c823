//! The store thread. It writes all queued batches, and makes them durable with one fsync.
//!
//! An fsync takes far longer than anything else in a commit, and about as long for many records as for one. While it
//! runs, the event loop goes on and queues further batches, which then share the next one. This *group commit* is why
//! throughput grows with the number of clients.
//!
//! Waking the thread may preempt the event loop, so batches stay staged until the loop [submits](Disk::submit) them.
//!
//! The first write or sync error is final. After a failed fsync the kernel may have dropped the data, and a second one
//! would succeed all the same. So nothing is written, synced or reported durable after it, and the event loop ends the
//! process. Groups complete in order, so the loop only needs the number of the last durable one.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raftbank_api::SyncFigures;
use raftbank_consensus::Write;
use raftbank_store::{Batch, Store, StoreError};
use tokio::sync::Notify;

use super::sync_times::SyncTimes;

/// The interval at which the watermark is synced while there are writes.
const WATERMARK_INTERVAL: Duration = Duration::from_secs(1);
/// A slower sync is logged as a warning.
const SLOW_SYNC: Duration = Duration::from_secs(1);
/// Above this backlog, the event loop stops taking input from peers and clients.
pub const BACKLOG_BYTES_MAX: usize = 64 << 20;
/// The most submissions per sync, so that a steady stream cannot postpone it.
const JOBS_PER_SYNC_MAX: usize = 256;
/// The approximate overhead of a record.
const ROW_BYTES: usize = 128;

struct Queued {
    group: Option<u64>,
    batch: Batch,
    bytes: usize,
}

enum Job {
    Persist(Vec<Queued>),
    Close,
}

/// A write or sync that takes longer counts as failed. No usable disk is that slow, and a node that waited forever
/// would look alive.
pub const STALL: Duration = Duration::from_secs(60);

/// The state shared with the event loop, which bounds the queue by checking `backlog_bytes`.
struct Shared {
    durable: AtomicU64,
    backlog_bytes: AtomicUsize,
    failed: Mutex<Option<StoreError>>,
    /// The start of the store call in progress.
    busy_since: Mutex<Option<Instant>>,
    sync_times: Mutex<SyncTimes>,
    wake: Notify,
}

impl Shared {
    /// Records that a store call begins.
    fn set_busy(&self) {
        *self.busy_since.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    /// Records that no store call is in progress.
    fn set_idle(&self) {
        *self.busy_since.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// The event loop's handle on the store thread.
pub struct Disk {
    staged: Vec<Queued>,
    jobs: Sender<Job>,
    shared: Arc<Shared>,
    thread: JoinHandle<Result<(), StoreError>>,
}

impl Disk {
    /// Starts the thread, which owns `store` from now on. It calls `on_probe` before it writes a leader's probe.
    pub fn start<S: Store + 'static>(store: S, on_probe: impl Fn() + Send + 'static) -> std::io::Result<Self> {
        let (jobs, queue) = mpsc::channel();
        let shared = Arc::new(Shared {
            durable: AtomicU64::new(0),
            backlog_bytes: AtomicUsize::new(0),
            failed: Mutex::new(None),
            busy_since: Mutex::new(None),
            sync_times: Mutex::default(),
            wake: Notify::new(),
        });
        let worker = Arc::clone(&shared);
        let thread = std::thread::Builder::new()
            .name("store".to_owned())
            .spawn(move || work(store, &queue, &worker, &on_probe))?;
        Ok(Self { staged: Vec::new(), jobs, shared, thread })
    }

    /// Stages a batch. With a `group`, [`Disk::durable`] reaches that number once it is submitted and synced.
    pub fn stage(&mut self, group: Option<u64>, batch: Batch) {
        let bytes = estimated_bytes(&batch);
        self.shared.backlog_bytes.fetch_add(bytes, Ordering::AcqRel);
        self.staged.push(Queued { group, batch, bytes });
    }

    /// Returns whether any batch is staged.
    pub fn has_staged(&self) -> bool {
        !self.staged.is_empty()
    }

    /// Returns whether a staged batch needs a sync.
    pub fn has_staged_group(&self) -> bool {
        self.staged.iter().any(|queued| queued.group.is_some())
    }

    /// Hands the staged batches to the thread. They share one sync.
    pub fn submit(&mut self) {
        if self.has_staged() {
            // The thread ends early only after an error, which the loop is about to see.
            let _ = self.jobs.send(Job::Persist(std::mem::take(&mut self.staged)));
        }
    }

    /// Waits until a sync has completed or failed since the last call.
    pub async fn changed(&self) {
        self.shared.wake.notified().await;
    }

    /// Returns the last durable group. All earlier ones are durable too.
    pub fn durable(&self) -> u64 {
        self.shared.durable.load(Ordering::Acquire)
    }

    /// Returns the error that ended the thread, or a timeout if a call has taken longer than `stall`.
    pub fn failure(&self, stall: Duration) -> Option<StoreError> {
        // Checked first: a finished thread has already stored its error.
        let has_ended = self.thread.is_finished();
        let failed = self.shared.failed.lock().unwrap_or_else(PoisonError::into_inner).take();
        let is_stalled = self.busy_for().is_some_and(|age| age > stall);
        match failed {
            Some(error) => Some(error),
            None if has_ended => Some(panicked()),
            None if is_stalled => Some(stalled(stall)),
            None => None,
        }
    }

    /// Returns the age of the write or sync in progress.
    pub fn busy_for(&self) -> Option<Duration> {
        self.shared.busy_since.lock().unwrap_or_else(PoisonError::into_inner).map(|since| since.elapsed())
    }

    /// Returns the latency of recent syncs.
    pub fn sync_figures(&self) -> SyncFigures {
        self.shared.sync_times.lock().unwrap_or_else(PoisonError::into_inner).figures()
    }

    /// Returns true while the backlog is over its limit.
    pub fn is_behind(&self) -> bool {
        self.shared.backlog_bytes.load(Ordering::Acquire) > BACKLOG_BYTES_MAX
    }

    /// Writes and syncs all batches, closes the store and ends the thread. Blocks.
    pub fn close(mut self) -> Result<(), StoreError> {
        self.submit();
        let _ = self.jobs.send(Job::Close);
        let result = self.thread.join().unwrap_or_else(|_| Err(panicked()));
        // An error before `Close` was stored for the event loop.
        let failed = self.shared.failed.lock().unwrap_or_else(PoisonError::into_inner).take();
        failed.map_or(result, Err)
    }
}

fn stalled(stall: Duration) -> StoreError {
    let source = std::io::Error::new(std::io::ErrorKind::TimedOut, format!("timed out after {} s", stall.as_secs()));
    StoreError::Io { what: "writing to the data directory".to_owned(), source }
}

fn panicked() -> StoreError {
    let source = std::io::Error::other("see standard error for the cause");
    StoreError::Io { what: "the store thread panicked".to_owned(), source }
}

fn work<S: Store>(mut store: S, queue: &Receiver<Job>, shared: &Shared, on_probe: &dyn Fn()) -> Result<(), StoreError> {
    let Err(error) = run(&mut store, queue, shared, on_probe) else { return store.close() };
    // Neither closed nor dropped: a failed sync must not be retried.
    std::mem::forget(store);
    *shared.failed.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
    shared.wake.notify_one();
    Ok(())
}

/// Runs until `Close` or the first error. Each round writes all queued batches, and then syncs once.
fn run<S: Store>(store: &mut S, queue: &Receiver<Job>, shared: &Shared, on_probe: &dyn Fn()) -> Result<(), StoreError> {
    let mut watermark = WatermarkTimer { synced_at: Instant::now(), is_stale: false };
    loop {
        let first = match wait_for_job(queue, &watermark) {
            Ok(job) => Some(job),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        };
        let mut is_closing = false;
        let mut newest_group = None;
        for job in first.into_iter().chain(queue.try_iter().take(JOBS_PER_SYNC_MAX)) {
            let Job::Persist(batches) = job else {
                is_closing = true;
                break;
            };
            for Queued { group, batch, bytes } in batches {
                shared.set_busy();
                if batch.is_probe {
                    on_probe();
                }
                store.write(&batch)?;
                newest_group = group.or(newest_group);
                watermark.is_stale = true;
                shared.backlog_bytes.fetch_sub(bytes, Ordering::AcqRel);
            }
        }
        if let Some(group) = newest_group {
            make_durable(store, shared, group)?;
        }
        if !is_closing && watermark.is_due() {
            shared.set_busy();
            store.sync_watermark()?;
            watermark = WatermarkTimer { synced_at: Instant::now(), is_stale: false };
        }
        shared.set_idle();
        if is_closing {
            return Ok(());
        }
    }
}

/// Decides when the store's watermark is synced.
struct WatermarkTimer {
    synced_at: Instant,
    /// Whether anything was written since. If not, no sync is due, so that an idle node does no I/O.
    is_stale: bool,
}

impl WatermarkTimer {
    fn is_due(&self) -> bool {
        self.is_stale && self.synced_at.elapsed() >= WATERMARK_INTERVAL
    }
}

/// Waits for the next job. Times out when the watermark is due.
fn wait_for_job(queue: &Receiver<Job>, watermark: &WatermarkTimer) -> Result<Job, RecvTimeoutError> {
    if watermark.is_stale {
        queue.recv_timeout(WATERMARK_INTERVAL.saturating_sub(watermark.synced_at.elapsed()))
    } else {
        queue.recv().map_err(|_| RecvTimeoutError::Disconnected)
    }
}

/// Syncs all writes, and only then tells the event loop that the groups up to `group` are durable.
fn make_durable<S: Store>(store: &mut S, shared: &Shared, group: u64) -> Result<(), StoreError> {
    let started = Instant::now();
    shared.set_busy();
    store.sync()?;
    let took = started.elapsed();
    shared.sync_times.lock().unwrap_or_else(PoisonError::into_inner).add(took);
    if took > SLOW_SYNC {
        tracing::warn!("slow disk: one sync took {} ms", took.as_millis());
    }
    shared.durable.store(group, Ordering::Release);
    shared.wake.notify_one();
    Ok(())
}

/// Estimates the size of a batch.
fn estimated_bytes(batch: &Batch) -> usize {
    let records: usize = batch
        .writes
        .iter()
        .map(|write| match write {
            Write::Hard(_) => ROW_BYTES,
            Write::Splice { records, .. } => {
                records.iter().map(|record| ROW_BYTES + record.entry.as_ref().map_or(0, |entry| entry.len())).sum()
            }
        })
        .sum();
    let changes = batch.state.iter().filter_map(|write| Some(write.delta.as_ref()?.changes.bytes()));
    ROW_BYTES + records + changes.sum::<usize>()
}

#[cfg(test)]
mod tests;
