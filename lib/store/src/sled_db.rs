//! A wrapper around sled that handles its panics, its missing syncs and its ambiguous errors.
//!
//! These are the workarounds and their reasons:
//!
//! - Every call into sled is guarded, and a panic on corrupt data becomes [`StoreError::Corrupt`].
//! - `flush()` is not durable on Linux, so `sync_data()` follows it. Our handle is opened before the first write,
//!   because the kernel reports a writeback error once per open file description.
//! - At most [`UNSYNCED_BYTES_MAX`] are written between two syncs. sled reuses a segment once its successor is written,
//!   so a power cut could find the old copy overwritten and the new one only in the page cache.
//! - Recovery takes a failed read for the end of the log and zeroes the rest, so only copies are opened.
//! - A write that fails late wakes no waiter in sled, so [`crate::io_watchdog`] does.
//!
//! sled's batches are not used, because each costs an extra write and a wait.

use crate::{counts, crashsafe, io_watchdog::IoWatchdog, memory_file::MemoryFile, panics, zeros::Zeros};
use raftbank_index::os_error;
use raftbank_log::StoreError;
use std::{
    fs::{File, OpenOptions},
    io::{self, ErrorKind},
    ops::RangeBounds,
    os::unix::fs::{FileExt, symlink},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

/// Writing more than this forces an intermediate sync. Far below the size of a segment.
pub(crate) const UNSYNCED_BYTES_MAX: usize = 4 << 20;

/// sled's page cache. Its default is 1 GiB per database.
const CACHE_BYTES: u64 = 8 << 20;
/// Size of a segment of sled's file, the largest that it allows. A leaf page above a quarter of it would go to `blobs/`,
/// which sled never syncs.
pub(crate) const SEGMENT_BYTES: usize = 16 << 20;

/// Retries for sled's file lock, which a process that has just exited may still hold.
const LOCK_TRIES: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(50);

/// A read handle. It is cheap to clone and can be used from any thread.
#[derive(Clone)]
pub(crate) struct Tree {
    db: Db,
    config: sled::Config,
    dir: PathBuf,
}

/// Swallows the panic with which sled closes if its last sync fails. Everything acknowledged was synced earlier.
#[derive(Clone)]
struct Db(Option<sled::Db>);

impl Db {
    fn get(&self) -> &sled::Db {
        self.0.as_ref().expect("taken only on drop")
    }
}

impl Drop for Db {
    fn drop(&mut self) {
        let _ = panics::catch(|| self.0 = None);
    }
}

/// The write handle; one per database.
pub(crate) struct SledDb {
    zeros: Zeros,
    /// Dropped before the tree, so that sled is flushed while the watchdog still runs.
    _watchdog: IoWatchdog,
    tree: Tree,
    /// Our own handle on sled's file `db`, for fsync.
    handle: File,
    handle_path: PathBuf,
    unsynced_bytes: usize,
    /// Written since the last sync.
    dirty: bool,
    is_durable: bool,
    /// Takes the place of the file `db`.
    memory: Option<MemoryFile>,
}

impl SledDb {
    /// Opens or creates the database in `sled_dir`. `data_dir` is only used in messages.
    pub fn open(sled_dir: &Path, data_dir: &Path) -> Result<SledDb, StoreError> {
        Self::open_as(sled_dir, data_dir, true)
    }

    /// Opens a throwaway copy. The store never syncs it, but sled does when it opens and closes it.
    pub fn open_scratch(sled_dir: &Path, data_dir: &Path) -> Result<SledDb, StoreError> {
        Self::open_as(sled_dir, data_dir, false)
    }

    /// Opens a throwaway copy whose file `db` is in `memory`, so that sled's syncs of it reach no disk.
    pub fn open_in_memory(sled_dir: &Path, data_dir: &Path, memory: MemoryFile) -> Result<SledDb, StoreError> {
        // sled takes only a directory. The link must not outlive the descriptor that it names.
        let link = sled_dir.join("db");
        symlink(memory.path(), &link).map_err(|error| StoreError::io("creating", &link, error))?;
        let opened = Self::open_scratch(sled_dir, data_dir);
        std::fs::remove_file(&link).map_err(|error| StoreError::io("removing", &link, error))?;
        let mut database = opened?;
        database.memory = Some(memory);
        Ok(database)
    }

    /// Closes and reopens the database, which is the only way to empty sled's cache.
    pub fn reopen(mut self) -> Result<SledDb, StoreError> {
        let sled_dir = self.handle_path.with_file_name("");
        let data_dir = self.tree.dir.clone();
        let is_durable = self.is_durable;
        let memory = self.memory.take();
        drop(self);
        match memory {
            Some(memory) => Self::open_in_memory(&sled_dir, &data_dir, memory),
            None => Self::open_as(&sled_dir, &data_dir, is_durable),
        }
    }

    fn open_as(sled_dir: &Path, data_dir: &Path, is_durable: bool) -> Result<SledDb, StoreError> {
        let handle_path = sled_dir.join("db");
        let existing = handle_path.try_exists().map_err(|error| StoreError::io("reading", &handle_path, error))?;
        let handle = if existing {
            let handle = open_handle(&handle_path)?;
            // Sync whatever a killed process left in the page cache before sled builds on it.
            if is_durable {
                sync_handle(&handle, &handle_path)?;
            }
            remove_unfinished(sled_dir)?;
            Some(handle)
        } else {
            None
        };
        let config = config(sled_dir);
        let db = Db(Some(open_locked(&config, data_dir)?));
        // For a new file the handle misses sled's first write, on which no acknowledgement depends.
        let handle = match handle {
            Some(handle) => handle,
            None => open_handle(&handle_path)?,
        };
        let watchdog = IoWatchdog::start(db.get(), &config)
            .map_err(|error| StoreError::io("starting the maintenance thread for", sled_dir, error))?;
        let mut database = SledDb {
            zeros: Zeros::default(),
            _watchdog: watchdog,
            tree: Tree { db, config, dir: data_dir.to_owned() },
            handle,
            handle_path,
            unsynced_bytes: 0,
            dirty: true,
            is_durable,
            memory: None,
        };
        database.sync()?;
        Ok(database)
    }

    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// Sets one row. After a crash, sled holds a prefix of the rows written.
    pub fn insert(&mut self, key: &[u8], value: impl Into<sled::IVec>) -> Result<(), StoreError> {
        let value = value.into();
        self.reserve(key.len() + value.len())?;
        self.tree.guard("writing to", |db| db.insert(key, value)).map(drop)
    }

    /// Removes one row.
    pub fn remove(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.reserve(key.len())?;
        self.tree.guard("writing to", |db| db.remove(key)).map(drop)
    }

    /// Accounts for a write, and syncs first if it would exceed [`UNSYNCED_BYTES_MAX`].
    fn reserve(&mut self, bytes: usize) -> Result<(), StoreError> {
        if self.unsynced_bytes > 0 && self.unsynced_bytes.saturating_add(bytes) > UNSYNCED_BYTES_MAX {
            self.sync()?;
        }
        self.dirty = true;
        self.unsynced_bytes = self.unsynced_bytes.saturating_add(bytes);
        counts::wrote(bytes);
        Ok(())
    }

    /// Makes everything written so far durable. Does nothing when nothing was written.
    pub fn sync(&mut self) -> Result<(), StoreError> {
        if !self.dirty {
            return Ok(());
        }
        self.tree.guard("flushing", |db| db.flush())?;
        if self.is_durable {
            sync_handle(&self.handle, &self.handle_path)?;
        }
        self.dirty = false;
        self.unsynced_bytes = 0;
        Ok(())
    }

    /// Like [`SledDb::sync`], and prepares the file for further syncs unless the disk has less than `spare_bytes` left.
    pub fn sync_and_prepare(&mut self, spare_bytes: u64) -> Result<(), StoreError> {
        let bytes = self.unsynced_bytes;
        self.sync()?;
        if bytes > 0 && self.is_durable {
            self.zeros.synced(&self.handle_path, bytes, spare_bytes);
        }
        Ok(())
    }
}

impl Tree {
    pub fn get(&self, key: &[u8]) -> Result<Option<sled::IVec>, StoreError> {
        self.guard("reading", |db| db.get(key))
    }

    /// Iterates over the rows in key order.
    pub fn scan<K: AsRef<[u8]>, R: RangeBounds<K>>(&self, range: R) -> Result<Scan, StoreError> {
        let iter = self.guard("reading", |db| Ok(db.range(range)))?;
        Ok(Scan { tree: self.clone(), iter: Some(iter) })
    }

    /// Creates a corruption error that names the data directory.
    pub fn corrupt(&self, what: impl std::fmt::Display) -> StoreError {
        StoreError::corrupt(format!("{what} (data directory {})", self.dir.display()))
    }

    fn guard<T>(&self, operation: &str, work: impl FnOnce(&sled::Db) -> sled::Result<T>) -> Result<T, StoreError> {
        match panics::catch(|| work(self.db.get())) {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) => Err(classify(operation, &self.dir, &self.config, error)),
            Err(message) => Err(classify_corruption(operation, &self.dir, &self.config, &message)),
        }
    }
}

fn config(sled_dir: &Path) -> sled::Config {
    sled::Config::new()
        .path(sled_dir)
        .cache_capacity(CACHE_BYTES)
        .segment_size(SEGMENT_BYTES)
        // No background flush: it saves no space under a ledger's load, and an idle node must not sync.
        .flush_every_ms(None)
        .mode(sled::Mode::LowSpace)
}

/// Opens sled directly, for tests that corrupt it. Waits for the lock as the store does.
///
/// # Errors
/// `InUse`, `Corrupt`, `Io`.
#[cfg(feature = "testing")]
pub fn sled_for_tests(data_dir: &Path) -> Result<sled::Db, StoreError> {
    open_locked(&config(&data_dir.join("sled")), data_dir)
}

/// An iterator over rows, which ends after the first error.
pub(crate) struct Scan {
    /// Dropped first, so that `tree` closes sled.
    iter: Option<sled::Iter>,
    tree: Tree,
}

/// Key and value.
pub(crate) type Row = (sled::IVec, sled::IVec);

impl Iterator for Scan {
    type Item = Result<Row, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut iter = self.iter.take()?;
        let row = self.tree.guard("reading", |_| iter.next().transpose()).transpose()?;
        if row.is_ok() {
            self.iter = Some(iter);
        }
        Some(row)
    }
}

/// Removes unfinished snapshots, which a full disk or a power cut leaves. sled would take them for finished ones,
/// because it looks for another suffix than it writes, and report corruption. The previous snapshot is kept until the
/// new one is renamed, so nothing is lost.
fn remove_unfinished(sled_dir: &Path) -> Result<(), StoreError> {
    let listed = std::fs::read_dir(sled_dir).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let mut removed = false;
    for entry in listed.map_err(|error| StoreError::io("reading the directory", sled_dir, error))? {
        let file_name = entry.file_name();
        let file_name = file_name.to_string_lossy();
        if file_name.starts_with("snap.") && file_name.ends_with(".generating") {
            let path = entry.path();
            std::fs::remove_file(&path).map_err(|error| StoreError::io("removing", &path, error))?;
            removed = true;
        }
    }
    if removed { crashsafe::sync_dir(sled_dir) } else { Ok(()) }
}

/// Reads sled's whole file, to tell a persistent read error from corruption.
pub(crate) fn check_readable(sled_dir: &Path) -> Result<(), StoreError> {
    let path = sled_dir.join("db");
    let read = || {
        let file = File::open(&path)?;
        let mut buffer = vec![0; 1 << 20];
        let mut offset = 0;
        loop {
            match file.read_at(&mut buffer, offset) {
                Ok(0) => return Ok(()),
                Ok(count) => offset += count as u64,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    };
    read().map_err(|error| StoreError::io("reading", &path, error))
}

fn open_handle(path: &Path) -> Result<File, StoreError> {
    OpenOptions::new().read(true).write(true).open(path).map_err(|error| StoreError::io("opening", path, error))
}

fn sync_handle(handle: &File, path: &Path) -> Result<(), StoreError> {
    counts::synced();
    handle.sync_data().map_err(|error| StoreError::io("syncing", path, error))
}

fn open_locked(config: &sled::Config, dir: &Path) -> Result<sled::Db, StoreError> {
    for attempt in 1..=LOCK_TRIES {
        match panics::catch(|| config.open()) {
            Ok(Ok(db)) => return Ok(db),
            Ok(Err(error)) if is_lock_error(&error) => {
                if attempt < LOCK_TRIES {
                    thread::sleep(LOCK_PAUSE);
                }
            }
            Ok(Err(error)) => return Err(classify("opening", dir, config, error)),
            Err(message) => return Err(classify_corruption("opening", dir, config, &message)),
        }
    }
    Err(StoreError::InUse { dir: dir.to_owned() })
}

/// sled reports a contended `flock` only as an error of kind `Other` with this text. A file system without locks gives
/// another cause.
fn is_lock_error(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(source)
        if source.to_string().starts_with("could not acquire lock") && source.to_string().contains("WouldBlock"))
}

fn classify(operation: &str, dir: &Path, config: &sled::Config, error: sled::Error) -> StoreError {
    match error {
        sled::Error::Io(source) if !is_corruption(&source) => StoreError::io(operation, dir, os_error(source)),
        other => classify_corruption(operation, dir, config, &other.to_string()),
    }
}

/// A truncated file or invalid contents are corruption, not a fault of the device.
fn is_corruption(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
}

/// Classifies a panic, or an error that looks like corruption.
fn classify_corruption(operation: &str, dir: &Path, config: &sled::Config, why: &str) -> StoreError {
    // A failed write on one of sled's threads can surface as another error elsewhere, so prefer the first one.
    if let Err(sled::Error::Io(source)) = config.global_error()
        && !is_corruption(&source)
    {
        return StoreError::io(operation, dir, os_error(source));
    }
    StoreError::corrupt(format!("sled failed while {operation} {}: {why}", dir.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_is_an_io_error_and_short_file_is_corruption() {
        let exit_code = |error| classify("using", Path::new("/d"), &sled::Config::new(), error).exit_code();
        assert_eq!(exit_code(sled::Error::Io(io::Error::from(ErrorKind::StorageFull))), 7);
        assert_eq!(exit_code(sled::Error::Io(io::Error::from(ErrorKind::UnexpectedEof))), 6);
        assert_eq!(exit_code(sled::Error::ReportableBug("x".to_owned())), 6);
        assert_eq!(exit_code(sled::Error::Unsupported("segment size".to_owned())), 6);
    }

    #[test]
    fn cloned_error_keeps_its_errno() {
        let first = sled::Error::Io(io::Error::from_raw_os_error(5));
        let copy = classify("using", Path::new("/d"), &sled::Config::new(), first.clone().clone());
        let StoreError::Io { source, .. } = &copy else { panic!("{copy}") };
        assert_eq!(source.raw_os_error(), Some(5));
    }

    #[test]
    fn rows_stay_ordered_after_reopening() {
        let base = tempfile::tempdir().unwrap();
        let sled_dir = base.path().join("sled");
        {
            let mut database = SledDb::open(&sled_dir, base.path()).unwrap();
            for number in 0..100_u8 {
                database.insert(&[b'k', number], vec![number]).unwrap();
            }
            database.remove(b"k\x07").unwrap();
            assert!(database.dirty);
            database.sync().unwrap();
            assert!(!database.dirty);
        }
        let database = SledDb::open(&sled_dir, base.path()).unwrap();
        let rows: Vec<u8> = database.tree().scan(vec![b'k', 5]..).unwrap().map(|row| row.unwrap().1[0]).collect();
        assert_eq!(rows, [5, 6].into_iter().chain(8..100).collect::<Vec<u8>>());
        assert_eq!(database.tree().get(&[b'k', 99]).unwrap().unwrap(), &[99]);
    }

    #[test]
    fn database_in_memory_survives_reopening_and_leaves_no_link() {
        let base = tempfile::tempdir().unwrap();
        let mut database = SledDb::open_in_memory(base.path(), base.path(), MemoryFile::create().unwrap()).unwrap();
        database.insert(b"key", b"value").unwrap();
        database.sync().unwrap();
        let database = database.reopen().unwrap();
        assert_eq!(database.tree().get(b"key").unwrap().unwrap(), b"value");
        assert!(base.path().join("db").symlink_metadata().is_err());
    }

    #[test]
    fn large_writes_sync_in_between() {
        let base = tempfile::tempdir().unwrap();
        let mut database = SledDb::open(&base.path().join("sled"), base.path()).unwrap();
        for number in 0..100_u8 {
            database.insert(&[number], vec![number; 65536]).unwrap();
            assert!(database.unsynced_bytes <= UNSYNCED_BYTES_MAX);
        }
    }

    #[test]
    fn second_open_reports_in_use() {
        let base = tempfile::tempdir().unwrap();
        let sled_dir = base.path().join("sled");
        let _first = SledDb::open(&sled_dir, base.path()).unwrap();
        let Err(error) = SledDb::open(&sled_dir, base.path()) else { panic!("opened twice") };
        assert!(matches!(error, StoreError::InUse { .. }), "{error}");
    }
}
