//! The scrub: a throttled, periodic read of all sealed files, whose contents a start does not check. Between two scrubs,
//! its thread compresses sealed ranges at the same rate.
//!
//! The last result is kept in the file `scrub` (finish time in Unix milliseconds, bytes, corrupt snapshots), so a
//! restart does not repeat it.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::{Scrub, StorageReply};
use raftbank_store::{SledReader, StoreError, of_index};

use super::WorkerEvent;
use crate::config::Storage;

/// The wall clock can jump and a range can be sealed, so a wait is never longer than this.
const RECHECK_EVERY: Duration = Duration::from_secs(2);
/// The pause after a range could not be compressed.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// Scrubs until the last clone is dropped.
#[derive(Clone)]
pub struct Scrubber {
    reader: SledReader,
    data_dir: PathBuf,
    status: Arc<Mutex<StorageReply>>,
    _stop: Sender<()>,
}

struct Worker {
    reader: SledReader,
    status: Arc<Mutex<StorageReply>>,
    stop: Receiver<()>,
    file: PathBuf,
    settings: Storage,
}

impl Scrubber {
    /// Starts the thread. Corruption goes to the event loop.
    pub fn start(
        reader: SledReader,
        data_dir: &Path,
        settings: Storage,
        to_loop: tokio::sync::mpsc::Sender<WorkerEvent>,
    ) -> std::io::Result<Self> {
        let file = data_dir.join("scrub");
        let scrub_interval_ms = settings.scrub_interval_s.saturating_mul(1_000);
        let status = Arc::new(Mutex::new(StorageReply {
            last_scrub: read(&file),
            scrub_interval_ms,
            ..StorageReply::default()
        }));
        let (_stop, stop) = mpsc::channel();
        let worker = Worker { reader: reader.clone(), status: Arc::clone(&status), stop, file, settings };
        std::thread::Builder::new().name("scrub".to_owned()).spawn(move || {
            if let Err(error) = worker.run() {
                // The receiver is gone once the node has stopped.
                let _ = to_loop.blocking_send(WorkerEvent::ReadFailed(error));
            }
        })?;
        Ok(Self { reader, data_dir: data_dir.to_owned(), status, _stop })
    }

    /// The directory that is scrubbed.
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// Returns the usage of the data directory. Reads the disk.
    pub fn status(&self) -> Result<StorageReply, StoreError> {
        let ((ranges, log_bytes), index) = (self.reader.log_usage(), self.reader.index().usage().map_err(of_index)?);
        Ok(StorageReply {
            ranges,
            log_bytes,
            segments: index.segments,
            index_bytes: index.bytes,
            snapshot_height: index.snapshot,
            last_backup: super::last_backup::read(&self.data_dir),
            ..lock(&self.status).clone()
        })
    }
}

impl Worker {
    fn run(&self) -> Result<(), StoreError> {
        let mut compress_at = Instant::now();
        loop {
            if self.time_until_due().is_zero() {
                self.scrub()?;
            }
            let mut pause = self.time_until_due().min(RECHECK_EVERY);
            if Instant::now() >= compress_at {
                match self.reader.compress_next(&mut self.throttle(drop)) {
                    Ok(true) => {
                        tracing::info!("compressed a sealed log range; {} are left", self.reader.uncompressed_ranges());
                        pause = Duration::ZERO;
                    }
                    Ok(false) => {}
                    // The range is intact, and the node does not need the space yet.
                    Err(error @ StoreError::Io { .. }) => {
                        tracing::warn!("a sealed log range stays uncompressed for now: {error}");
                        compress_at = Instant::now() + RETRY_AFTER;
                    }
                    Err(error) => return Err(error),
                }
            }
            if !self.sleep(pause) {
                return Ok(());
            }
        }
    }

    fn scrub(&self) -> Result<(), StoreError> {
        lock(&self.status).scrubbing_bytes = Some(0);
        let result = self.reader.scrub(&mut self.throttle(|bytes| lock(&self.status).scrubbing_bytes = Some(bytes)))?;
        let Some(corrupt_snapshots) = result else { return Ok(()) };
        let bytes = lock(&self.status).scrubbing_bytes.unwrap_or(0);
        let finished_ms = super::clock::now(Instant::now()).wall_ms;
        let scrub = Scrub { finished_ms, bytes, corrupt_snapshots };
        // Losing this only makes the next start scrub again.
        if let Err(error) = std::fs::write(&self.file, format!("{finished_ms} {bytes} {corrupt_snapshots}\n")) {
            tracing::warn!("cannot record the scrub in {}: {error}", self.file.display());
        }
        if bytes > 0 {
            tracing::info!("scrub finished: {} MiB read, {}", bytes.div_ceil(1 << 20), scrub.verdict());
        }
        let mut status = lock(&self.status);
        status.last_scrub = Some(scrub);
        status.scrubbing_bytes = None;
        Ok(())
    }

    /// A callback for each read, which keeps their rate, and returns false when the node stops. `report` gets their sum.
    fn throttle(&self, report: impl Fn(u64)) -> impl FnMut(u64) -> bool {
        let started = Instant::now();
        let mut bytes = 0;
        move |read| {
            bytes += read;
            report(bytes);
            let due = Duration::from_secs_f64(bytes as f64 / (self.settings.scrub_mib_per_s << 20) as f64);
            self.sleep(due.saturating_sub(started.elapsed()))
        }
    }

    fn time_until_due(&self) -> Duration {
        let StorageReply { last_scrub, scrub_interval_ms, .. } = *lock(&self.status);
        let now_ms = super::clock::now(Instant::now()).wall_ms;
        let age_ms = last_scrub.and_then(|last| now_ms.checked_sub(last.finished_ms));
        Duration::from_millis(age_ms.map_or(0, |age_ms| scrub_interval_ms.saturating_sub(age_ms)))
    }

    /// Returns false when the node stops.
    fn sleep(&self, duration: Duration) -> bool {
        self.stop.recv_timeout(duration) == Err(RecvTimeoutError::Timeout)
    }
}

fn lock(status: &Mutex<StorageReply>) -> MutexGuard<'_, StorageReply> {
    status.lock().unwrap_or_else(PoisonError::into_inner)
}

fn read(file: &Path) -> Option<Scrub> {
    let text = std::fs::read_to_string(file).ok()?;
    let mut numbers = text.strip_suffix('\n')?.split(' ').map(|number| number.parse().ok());
    Some(Scrub { finished_ms: numbers.next()??, bytes: numbers.next()??, corrupt_snapshots: numbers.next()?? })
}
