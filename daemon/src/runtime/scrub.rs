//! The scrub: a throttled, periodic read of all sealed files, whose contents a start does not check. Its thread also
//! repairs and compresses sealed ranges at the same rate, and watches the free space.
//!
//! The last result is kept in the file `scrub` (finish time in Unix milliseconds, bytes, corrupt snapshots), so a
//! restart does not repeat it. An unfinished scrub keeps its place in `scrub-position` (record, height, bytes).

use std::cell::Cell;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::{Finding, Scrub, StorageReply};
use raftbank_store::{ScrubPosition, SledReader, StoreError, of_index};

use super::repair::{self, Obstacle, Repairer};
use super::space::SpaceMonitor;
use super::{WorkerEvent, last_backup, space};
use crate::config::Storage;

/// The wall clock can jump and a range can be sealed, so a wait is never longer than this.
const RECHECK_EVERY: Duration = Duration::from_secs(2);
const RESULT_FILE: &str = "scrub";
const POSITION_FILE: &str = "scrub-position";
/// The pause after a range could not be compressed.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// Scrubs until the last clone is dropped.
#[derive(Clone)]
pub struct Scrubber {
    reader: SledReader,
    data_dir: PathBuf,
    status: Arc<Mutex<StorageReply>>,
    health: Arc<Mutex<Health>>,
    range_bytes: u64,
    _stop: Sender<()>,
}

/// What the thread has last seen, so that the event loop need not read the disk.
#[derive(Default)]
struct Health {
    damage: Vec<Finding>,
    obstacle: Option<Obstacle>,
    verification: Option<Finding>,
}

struct Worker {
    reader: SledReader,
    status: Arc<Mutex<StorageReply>>,
    health: Arc<Mutex<Health>>,
    stop: Receiver<()>,
    data_dir: PathBuf,
    space: SpaceMonitor,
    /// When `health` was last updated.
    inspected: Cell<Instant>,
    settings: Storage,
}

impl Scrubber {
    /// Starts the thread. Corruption goes to the event loop.
    pub fn start(
        reader: SledReader,
        data_dir: &Path,
        settings: Storage,
        space: SpaceMonitor,
        to_loop: tokio::sync::mpsc::Sender<WorkerEvent>,
    ) -> std::io::Result<Self> {
        let last = read_numbers(&data_dir.join(RESULT_FILE));
        let scrub_interval_ms = settings.scrub_interval_s.saturating_mul(1_000);
        let status = Arc::new(Mutex::new(StorageReply {
            last_scrub: last.map(|[finished_ms, bytes, corrupt_snapshots]| Scrub {
                finished_ms,
                bytes,
                corrupt_snapshots,
            }),
            scrubbing_bytes: read_numbers(&data_dir.join(POSITION_FILE)).map(|[.., bytes]| bytes),
            scrub_interval_ms,
            ..StorageReply::default()
        }));
        let (_stop, stop) = mpsc::channel();
        let health = Arc::default();
        let worker = Worker {
            reader: reader.clone(),
            status: Arc::clone(&status),
            health: Arc::clone(&health),
            stop,
            data_dir: data_dir.to_owned(),
            space,
            inspected: Cell::new(Instant::now()),
            settings,
        };
        worker.inspect();
        std::thread::Builder::new().name("scrub".to_owned()).spawn(move || {
            if let Err(error) = worker.run() {
                // The receiver is gone once the node has stopped.
                let _ = to_loop.blocking_send(WorkerEvent::ReadFailed(error));
            }
        })?;
        Ok(Self { reader, data_dir: data_dir.to_owned(), status, health, range_bytes: settings.range_bytes, _stop })
    }

    /// The findings about damaged, repaired and unverified history.
    pub fn history_findings(&self) -> Vec<Finding> {
        let health = lock(&self.health);
        health.damage.iter().chain(&health.verification).cloned().collect()
    }

    /// Replaces the finding about unverified history.
    pub(super) fn set_verification(&self, finding: Option<Finding>) {
        lock(&self.health).verification = finding;
    }

    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        lock(&self.health).obstacle.clone()
    }

    /// The directory that is scrubbed.
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// Returns the usage of the data directory. Reads the disk.
    pub fn status(&self) -> Result<StorageReply, StoreError> {
        let dir = &self.data_dir;
        let (ranges, log_bytes) = self.reader.log_usage();
        let index = self.reader.index().usage().map_err(of_index)?;
        Ok(StorageReply {
            ranges,
            log_bytes,
            segments: index.segments,
            index_bytes: index.bytes,
            snapshot_height: index.snapshot,
            last_backup: last_backup::read(dir),
            backup_interval_ms: last_backup::interval_ms(dir),
            backup_verification: last_backup::read_verification(dir),
            repairs: self.reader.repairs().map_or(0, |repairs| repairs.count),
            device: dir.metadata().map_err(|error| StoreError::io("reading", dir, error))?.dev(),
            reserve_bytes: space::reserve_bytes(dir, self.range_bytes),
            ..lock(&self.status).clone()
        })
    }
}

impl Worker {
    fn run(&self) -> Result<(), StoreError> {
        let mut compress_at = Instant::now();
        let mut repairer = Repairer::default();
        let saved = read_numbers(&self.data_dir.join(POSITION_FILE));
        let mut position = saved.map(|[record, height, _]| ScrubPosition { record, height }).unwrap_or_default();
        loop {
            while repairer.is_due(&self.reader) && self.sleep(Duration::ZERO) {
                let repaired = repairer.repair(&self.reader, self.settings.range_bytes, &mut self.throttle(drop));
                lock(&self.health).obstacle.clone_from(&repairer.obstacle);
                self.inspect();
                repaired?;
            }
            if self.time_until_due().is_zero() {
                self.scrub(&mut position, &repairer)?;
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
                    Err(_) if !self.reader.damage().is_empty() => {}
                    Err(error) => return Err(error),
                }
            }
            if !self.sleep(pause) {
                return Ok(());
            }
        }
    }

    /// Continues the scrub until it ends, the node stops, or there is something to repair.
    fn scrub(&self, position: &mut ScrubPosition, repairer: &Repairer) -> Result<(), StoreError> {
        let before = *lock(&self.status).scrubbing_bytes.get_or_insert(0);
        let from = *position;
        let mut save = |reached: ScrubPosition| {
            *position = reached;
            let bytes = lock(&self.status).scrubbing_bytes.unwrap_or(0);
            self.write_numbers(POSITION_FILE, [reached.record, reached.height, bytes]);
        };
        let mut throttle =
            self.throttle(|bytes| lock(&self.status).scrubbing_bytes = Some(before.saturating_add(bytes)));
        let mut pace = |bytes| throttle(bytes) && !repairer.is_due(&self.reader);
        let result = match self.reader.scrub_from(from, &mut save, &mut pace) {
            Ok(Some(count)) => Ok(count),
            // The range is marked for its repair.
            Ok(None) | Err(StoreError::Corrupt { .. }) => return Ok(()),
            Err(error) => Err(error),
        };
        // After an error too: resuming at an unreadable sector would stop the node again as soon as it has started.
        *position = ScrubPosition::default();
        // If the file stays, the next start repeats the end of this scrub.
        let _ = std::fs::remove_file(self.data_dir.join(POSITION_FILE));
        let corrupt_snapshots = result?;
        let bytes = lock(&self.status).scrubbing_bytes.unwrap_or(0);
        let finished_ms = super::clock::now(Instant::now()).wall_ms;
        let scrub = Scrub { finished_ms, bytes, corrupt_snapshots };
        self.write_numbers(RESULT_FILE, [finished_ms, bytes, corrupt_snapshots]);
        if bytes > 0 {
            tracing::info!("scrub finished: {} MiB read", bytes.div_ceil(1 << 20));
        }
        let mut status = lock(&self.status);
        status.last_scrub = Some(scrub);
        status.scrubbing_bytes = None;
        Ok(())
    }

    /// Losing such a file only makes the next start scrub again.
    fn write_numbers(&self, name: &str, [first, second, third]: [u64; 3]) {
        let file = self.data_dir.join(name);
        if let Err(error) = std::fs::write(&file, format!("{first} {second} {third}\n")) {
            tracing::warn!("cannot record the scrub in {}: {error}", file.display());
        }
    }

    /// Updates the findings. It holds no lock while it reads the disk, which may hang.
    fn inspect(&self) {
        self.inspected.set(Instant::now());
        let obstacle = lock(&self.health).obstacle.clone();
        let damage = repair::findings(&self.reader, obstacle.as_ref(), &self.data_dir);
        lock(&self.health).damage = damage;
        self.space.measure();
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
        let StorageReply { last_scrub, scrub_interval_ms, scrubbing_bytes, .. } = *lock(&self.status);
        if scrubbing_bytes.is_some() {
            return Duration::ZERO;
        }
        let now_ms = super::clock::now(Instant::now()).wall_ms;
        let age_ms = last_scrub.and_then(|last| now_ms.checked_sub(last.finished_ms));
        Duration::from_millis(age_ms.map_or(0, |age_ms| scrub_interval_ms.saturating_sub(age_ms)))
    }

    /// Returns false when the node stops.
    fn sleep(&self, duration: Duration) -> bool {
        if self.inspected.get().elapsed() >= RECHECK_EVERY / 2 {
            self.inspect();
        }
        self.stop.recv_timeout(duration) == Err(RecvTimeoutError::Timeout)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn read_numbers(file: &Path) -> Option<[u64; 3]> {
    let text = std::fs::read_to_string(file).ok()?;
    let mut numbers = text.strip_suffix('\n')?.split(' ').map(|number| number.parse().ok());
    Some([numbers.next()??, numbers.next()??, numbers.next()??])
}
