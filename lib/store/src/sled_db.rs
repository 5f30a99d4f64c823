//! sled, and everything its interface does not tell: panics, syncs, and which errors mean what.
//!
//! Rules of this file (each has a reason in docs/internals/storage.md):
//! - every call into sled is guarded: a panic on damaged data becomes [`StoreError::Corrupt`];
//! - `flush()` is not durable on Linux, so it is followed by `sync_data()` on a handle of our own, opened once before
//!   the first write, because a write-back error is reported once per open file description;
//! - no more than [`UNSYNCED_BYTES_MAX`] are written between two syncs: sled reuses a segment once its successor was
//!   *written*, and a power cut must not find the old copy overwritten while the new one is only in the page cache;
//! - recovery takes a failed read for the end of the log and zeroes the rest, so only copies are ever opened;
//! - a write that fails late wakes nobody in sled, so somebody looks after those who wait: see [`crate::io_watchdog`].

use crate::{counts, crashsafe, io_watchdog::IoWatchdog, quiet};
use raftbank_index::os_error;
use raftbank_log::StoreError;
use std::{
    fs::{File, OpenOptions},
    io::{self, ErrorKind},
    ops::RangeBounds,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

/// More written bytes than this force a sync in between; far below a segment.
pub(crate) const UNSYNCED_BYTES_MAX: usize = 4 << 20;

/// sled's page cache. Its default is 1 GiB per database.
const CACHE_BYTES: u64 = 8 << 20;
/// Size of a segment of sled's file, the largest that it allows. A leaf page above a quarter of it would go to `blobs/`,
/// which sled never syncs.
const SEGMENT_BYTES: usize = 16 << 20;

/// How often and how long a lock on the folder is waited for: a predecessor that was killed or closed just now may
/// still be letting go.
const LOCK_TRIES: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(50);

/// The readable side: cheap to clone, used from any thread.
#[derive(Clone)]
pub(crate) struct Tree {
    db: Db,
    config: sled::Config,
    dir: PathBuf,
}

/// Closing sled panics if its last sync fails. Nothing rests on that sync: all that was promised was synced before.
#[derive(Clone)]
struct Db(Option<sled::Db>);

impl Db {
    fn get(&self) -> &sled::Db {
        self.0.as_ref().expect("it is taken only when dropped")
    }
}

impl Drop for Db {
    fn drop(&mut self) {
        let _ = quiet::catch(|| self.0 = None);
    }
}

/// The writable side: one per folder.
pub(crate) struct SledDb {
    /// Dropped first: it lets go of sled while somebody still looks.
    _watchdog: IoWatchdog,
    tree: Tree,
    /// Our own handle on sled's file `db`, for the syncs that count.
    handle: File,
    handle_path: PathBuf,
    unsynced_bytes: usize,
    /// Written since the last sync.
    dirty: bool,
    is_durable: bool,
}

impl SledDb {
    /// Opens or makes sled's files in `sled_dir`. `data_dir` is only for messages.
    pub fn open(sled_dir: &Path, data_dir: &Path) -> Result<SledDb, StoreError> {
        Self::open_as(sled_dir, data_dir, true)
    }

    /// Opens a throwaway copy, which is never synced.
    pub fn open_scratch(sled_dir: &Path, data_dir: &Path) -> Result<SledDb, StoreError> {
        Self::open_as(sled_dir, data_dir, false)
    }

    /// Closes and opens it, which is the only way to empty sled's cache.
    pub fn reopen(self) -> Result<SledDb, StoreError> {
        let (sled_dir, data_dir, is_durable) =
            (self.handle_path.with_file_name(""), self.tree.dir.clone(), self.is_durable);
        drop(self);
        Self::open_as(&sled_dir, &data_dir, is_durable)
    }

    fn open_as(sled_dir: &Path, data_dir: &Path, is_durable: bool) -> Result<SledDb, StoreError> {
        let handle_path = sled_dir.join("db");
        let existing = handle_path.try_exists().map_err(|error| StoreError::io("reading", &handle_path, error))?;
        let handle = if existing {
            let handle = open_handle(&handle_path)?;
            // What a killed predecessor left in the page cache becomes durable before sled builds on it.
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
        // A fresh file: sled itself wrote its first page while opening; that write was not promised to anybody.
        let handle = match handle {
            Some(handle) => handle,
            None => open_handle(&handle_path)?,
        };
        let watchdog = IoWatchdog::start(db.get(), &config)
            .map_err(|error| StoreError::io("starting the maintenance thread for", sled_dir, error))?;
        let mut engine = SledDb {
            _watchdog: watchdog,
            tree: Tree { db, config, dir: data_dir.to_owned() },
            handle,
            handle_path,
            unsynced_bytes: 0,
            dirty: true,
            is_durable,
        };
        engine.sync()?;
        Ok(engine)
    }

    /// The readable side.
    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// Sets one row. After a crash sled has a beginning of all that it was told: no row is there without those before it.
    pub fn insert(&mut self, key: &[u8], value: Vec<u8>) -> Result<(), StoreError> {
        self.make_room(key.len() + value.len())?;
        self.tree.guard("writing to", |db| db.insert(key, value)).map(drop)
    }

    /// Removes one row.
    pub fn remove(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.make_room(key.len())?;
        self.tree.guard("writing to", |db| db.remove(key)).map(drop)
    }

    /// Syncs first if so many bytes more would be too many.
    fn make_room(&mut self, bytes: usize) -> Result<(), StoreError> {
        if self.unsynced_bytes > 0 && self.unsynced_bytes.saturating_add(bytes) > UNSYNCED_BYTES_MAX {
            self.sync()?;
        }
        self.dirty = true;
        self.unsynced_bytes = self.unsynced_bytes.saturating_add(bytes);
        counts::handed(bytes);
        Ok(())
    }

    /// Makes everything written so far durable. Does nothing when nothing was written.
    pub fn sync(&mut self) -> Result<(), StoreError> {
        if !self.dirty {
            return Ok(());
        }
        self.tree.guard("flushing", |db| db.flush())?;
        if self.is_durable && !planted!(SyncDoesNothing) {
            sync_handle(&self.handle, &self.handle_path)?;
        }
        self.dirty = false;
        self.unsynced_bytes = 0;
        Ok(())
    }
}

impl Tree {
    /// The value of a key.
    pub fn get(&self, key: &[u8]) -> Result<Option<sled::IVec>, StoreError> {
        self.guard("reading", |db| db.get(key))
    }

    /// Rows in key order.
    pub fn scan<K: AsRef<[u8]>, R: RangeBounds<K>>(&self, range: R) -> Result<Scan, StoreError> {
        let iter = self.guard("reading", |db| Ok(db.range(range)))?;
        Ok(Scan { tree: self.clone(), iter: Some(iter) })
    }

    /// Corruption found by the layers above, with the folder's name.
    pub fn corrupt(&self, what: impl std::fmt::Display) -> StoreError {
        StoreError::corrupt(format!("{what} (data directory {})", self.dir.display()))
    }

    fn guard<T>(&self, doing: &str, work: impl FnOnce(&sled::Db) -> sled::Result<T>) -> Result<T, StoreError> {
        match quiet::catch(|| work(self.db.get())) {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) => Err(classify(doing, &self.dir, &self.config, error)),
            Err(message) => Err(gave_up(doing, &self.dir, &self.config, &message)),
        }
    }
}

fn config(sled_dir: &Path) -> sled::Config {
    sled::Config::new()
        .path(sled_dir)
        .cache_capacity(CACHE_BYTES)
        .segment_size(SEGMENT_BYTES)
        // No thread in the background: it saves no space under the load of a ledger, and a node at rest must not sync.
        .flush_every_ms(None)
        .mode(sled::Mode::LowSpace)
}

/// Opens sled behind the store's back, for tests that damage it. As patient as the store: whoever has closed it just now
/// may still be letting go.
///
/// # Errors
/// `InUse`, `Corrupt`, `Io`.
#[cfg(feature = "testing")]
pub fn sled_for_tests(data_dir: &Path) -> Result<sled::Db, StoreError> {
    open_locked(&config(&data_dir.join("sled")), data_dir)
}

/// Rows of a range; ends after the first error.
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

/// Removes the snapshots that sled began to write and did not finish: a full disk or a power cut leaves them. sled itself
/// takes them for finished ones (it looks for another suffix than it writes) and reports corruption. The snapshot before
/// is kept until the new one has its name, so nothing is lost.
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

/// Reads sled's file in a directory, as sled does. This tells a lasting read error from corruption.
pub(crate) fn check_readable(sled_dir: &Path) -> Result<(), StoreError> {
    let path = sled_dir.join("db");
    let read = || {
        let (file, mut buffer, mut offset) = (File::open(&path)?, vec![0; 1 << 20], 0);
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
        match quiet::catch(|| config.open()) {
            Ok(Ok(db)) => return Ok(db),
            Ok(Err(error)) if is_lock_error(&error) => {
                if attempt < LOCK_TRIES {
                    thread::sleep(LOCK_PAUSE);
                }
            }
            Ok(Err(error)) => return Err(classify("opening", dir, config, error)),
            Err(message) => return Err(gave_up("opening", dir, config, &message)),
        }
    }
    Err(StoreError::InUse { dir: dir.to_owned() })
}

/// sled has no variant for it: it wraps the refused `flock` in an error of kind `Other` with these words. A file
/// system that cannot lock at all gives another cause.
fn is_lock_error(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(source)
        if source.to_string().starts_with("could not acquire lock") && source.to_string().contains("WouldBlock"))
}

fn classify(doing: &str, dir: &Path, config: &sled::Config, error: sled::Error) -> StoreError {
    match error {
        sled::Error::Io(source) if !means_damage(&source) => StoreError::io(doing, dir, os_error(source)),
        other => gave_up(doing, dir, config, &other.to_string()),
    }
}

/// A file shorter than its own index says, or with impossible contents, is damaged; the device itself is fine.
fn means_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
}

/// A panic, or an error that speaks of damage.
fn gave_up(doing: &str, dir: &Path, config: &sled::Config, why: &str) -> StoreError {
    // A failed write on one of sled's threads can surface as something else elsewhere: the first error is the true one.
    if let Err(sled::Error::Io(source)) = config.global_error()
        && !means_damage(&source)
    {
        return StoreError::io(doing, dir, os_error(source));
    }
    StoreError::corrupt(format!("sled failed while {doing} {}: {why}", dir.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_not_corruption_and_a_short_file_is() {
        let exit_code = |error| classify("using", Path::new("/d"), &sled::Config::new(), error).exit_code();
        assert_eq!(exit_code(sled::Error::Io(io::Error::from(ErrorKind::StorageFull))), 7);
        assert_eq!(exit_code(sled::Error::Io(io::Error::from(ErrorKind::UnexpectedEof))), 6);
        assert_eq!(exit_code(sled::Error::ReportableBug("x".to_owned())), 6);
        assert_eq!(exit_code(sled::Error::Unsupported("segment size".to_owned())), 6);
    }

    #[test]
    fn a_copy_of_an_error_says_what_the_first_one_said() {
        let first = sled::Error::Io(io::Error::from_raw_os_error(5));
        let copy = classify("using", Path::new("/d"), &sled::Config::new(), first.clone().clone());
        let StoreError::Io { source, .. } = &copy else { panic!("{copy}") };
        assert_eq!(source.raw_os_error(), Some(5));
    }

    #[test]
    fn rows_come_back_in_order_after_a_reopen() {
        let base = tempfile::tempdir().unwrap();
        let sled_dir = base.path().join("sled");
        {
            let mut engine = SledDb::open(&sled_dir, base.path()).unwrap();
            (0..100_u8).for_each(|number| engine.insert(&[b'k', number], vec![number]).unwrap());
            engine.remove(b"k\x07").unwrap();
            assert!(engine.dirty);
            engine.sync().unwrap();
            assert!(!engine.dirty);
        }
        let engine = SledDb::open(&sled_dir, base.path()).unwrap();
        let rows: Vec<u8> = engine.tree().scan(vec![b'k', 5]..).unwrap().map(|row| row.unwrap().1[0]).collect();
        assert_eq!(rows, [5, 6].into_iter().chain(8..100).collect::<Vec<u8>>());
        assert_eq!(engine.tree().get(&[b'k', 99]).unwrap().unwrap(), &[99]);
    }

    #[test]
    fn much_written_at_once_is_synced_on_the_way() {
        let base = tempfile::tempdir().unwrap();
        let mut engine = SledDb::open(&base.path().join("sled"), base.path()).unwrap();
        for number in 0..100_u8 {
            engine.insert(&[number], vec![number; 65536]).unwrap();
            assert!(engine.unsynced_bytes <= UNSYNCED_BYTES_MAX);
        }
    }

    #[test]
    fn opening_twice_says_in_use() {
        let base = tempfile::tempdir().unwrap();
        let sled_dir = base.path().join("sled");
        let _first = SledDb::open(&sled_dir, base.path()).unwrap();
        let Err(error) = SledDb::open(&sled_dir, base.path()) else { panic!("opened twice") };
        assert!(matches!(error, StoreError::InUse { .. }), "{error}");
    }
}
