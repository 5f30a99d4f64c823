//! State snapshots, in the files `snapshot-HEIGHT-WORK`: the hash of the block, the ledger's snapshot, and a CRC-32.
//!
//! WORK is the cost of replaying the chain up to that block. It spaces the snapshots that are kept.

use std::fs::{self, File};
use std::io::{BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};

use raftbank_ledger::{Block, Changes, Fetched, Header, Replay, State, Violation};
use raftbank_os::file::sync_dir;

use crate::progress::{OnProgress, Progress};
use crate::{Error, View, seal};

const PREFIX: &str = "snapshot-";
/// The newest ones are always kept, so that losing one costs little.
const NEWEST_KEPT: usize = 2;
/// An older one is kept if it takes at most this many bytes for each step since the previous one that is kept. A step
/// takes at least ten times as much in the log and the segments.
pub const KEPT_BYTES_PER_STEP: u64 = if cfg!(test) { 2 } else { 8 };
/// A replay evicts after this much work, which bounds the finished holds and refund totals in memory. In tests it is
/// small, so that short chains evict too.
pub const WORK_PER_EVICTION: u64 = if cfg!(test) { 16 } else { 65_536 };

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Snapshot {
    pub height: u64,
    pub work: u64,
    pub path: PathBuf,
}

/// The cost of replaying a block, in steps: its lines, or its requests if those are more.
pub fn work_of(header: &Header, changes: &Changes) -> u64 {
    4 + u64::from(header.request_count).max(changes.lines().len() as u64)
}

impl Snapshot {
    pub fn named(path: PathBuf) -> Option<Self> {
        let (height, work) = path.file_name()?.to_str()?.strip_prefix(PREFIX)?.split_once('-')?;
        Some(Self { height: height.parse().ok()?, work: work.parse().ok()?, path })
    }

    /// The snapshots in a directory, the oldest first.
    pub fn list(dir: &Path) -> Result<Vec<Self>, Error> {
        let mut all: Vec<Self> = crate::listing::list(dir)?.into_iter().filter_map(Self::named).collect();
        all.sort();
        Ok(all)
    }

    /// Writes a snapshot, and removes those that it makes unnecessary. `meter` receives the bytes written.
    pub fn write(dir: &Path, replay: &Replay, work: u64, meter: &mut dyn FnMut(u64)) -> Result<(), Error> {
        let tip = replay.state().tip();
        let path = dir.join(format!("{PREFIX}{:012}-{work}", tip.height));
        // Written in place: a torn file fails its checksum like a corrupt one, and the previous snapshot is still there.
        let mut write = || {
            let mut file = BufWriter::with_capacity(1 << 18, File::create(&path)?);
            let mut crc = crc32fast::Hasher::new();
            let mut put = |bytes: &[u8]| {
                meter(bytes.len() as u64);
                crc.update(bytes);
                file.write_all(bytes)
            };
            put(&tip.hash.0)?;
            replay.write_snapshot(put)?;
            file.write_all(&crc.finalize().to_be_bytes())?;
            file.into_inner()?.sync_all()?;
            sync_dir(dir)
        };
        // A torn file would take up space, and count as one of the newest.
        write().inspect_err(|_| _ = fs::remove_file(&path)).map_err(Error::io("writing", &path))?;
        let all = Self::list(dir)?;
        let mut kept = 0;
        for old in &all[..all.len().saturating_sub(NEWEST_KEPT)] {
            // The scrub may have removed it.
            let bytes = fs::metadata(&old.path).map_or(u64::MAX, |file| file.len());
            if old.work.saturating_sub(kept) >= bytes / KEPT_BYTES_PER_STEP {
                kept = old.work;
            } else {
                old.remove()?;
            }
        }
        Ok(())
    }

    pub fn remove(&self) -> Result<(), Error> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(Error::io("removing", &self.path)(error)),
            _ => Ok(()),
        }
    }

    /// `None` if it is gone, torn, corrupt, or not that of the block at its height.
    pub fn load(&self, view: &View, genesis: &Block) -> Result<Option<Replay>, Error> {
        let bytes = match fs::read(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.map_err(Error::io("reading", &self.path))?,
        };
        let header = view.header(self.height)?;
        let checked = bytes.split_last_chunk().filter(|(body, crc)| crc32fast::hash(body).to_be_bytes() == **crc);
        let body = checked.and_then(|(body, _)| body.split_first_chunk::<32>());
        let body = body.filter(|(hash, _)| **hash == header.hash().0);
        Ok(body.and_then(|(_, body)| Replay::from_snapshot(genesis, &header, body, view.salt).ok()))
    }

    /// Reads the file and compares its checksum. `None`: `pace` aborted, or the file was removed meanwhile.
    pub fn is_intact(&self, pace: &mut dyn FnMut(u64) -> bool) -> Result<Option<bool>, Error> {
        match seal::ends_with_checksum(&self.path, pace) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map_err(Error::io("reading", &self.path)),
        }
    }
}

/// The ledger at some height, without its state tree.
pub struct Restored {
    pub replay: Replay,
    pub work: u64,
    /// The work of the snapshot that it started from.
    pub snapshot_work: u64,
}

pub fn broken(height: u64) -> impl FnOnce(Violation) -> Error {
    move |violation| Error::Chain { height, violation }
}

impl View {
    /// Loads the newest usable snapshot up to `height`, and replays the blocks after it. `progress` is called for each.
    pub(crate) fn restore<E: From<Error>>(
        &self,
        height: u64,
        progress: &mut dyn FnMut(u64, u64) -> Result<(), E>,
    ) -> Result<Restored, E> {
        let genesis = self.decoded_block(0)?;
        let mut found = None;
        for snapshot in Snapshot::list(&self.tables.dir)?.iter().rev() {
            if snapshot.height <= height
                && Some(snapshot.height) <= self.archived()
                && let Some(replay) = snapshot.load(self, &genesis)?
            {
                found = Some((replay, snapshot.work));
                break;
            }
        }
        let (mut replay, snapshot_work) = match found {
            Some(found) => found,
            None => {
                let (replay, delta) = Replay::new(&genesis, self.salt).map_err(broken(0))?;
                (replay, work_of(&genesis.header, &delta.changes))
            }
        };
        let first = replay.state().tip().height + 1;
        let mut work = snapshot_work;
        let mut evicted_work = work;
        for next in first..=height {
            progress(next - first, height + 1 - first)?;
            let block = self.decoded_block(next)?;
            let delta = replay.apply(&block, &self.references(&replay, &block)?).map_err(broken(next))?;
            work += work_of(&block.header, &delta.changes);
            // Only what a segment holds can be fetched again.
            if work - evicted_work >= WORK_PER_EVICTION && Some(next) <= self.archived() {
                replay.evict();
                evicted_work = work;
            }
        }
        Ok(Restored { replay, work, snapshot_work })
    }

    /// The state after the last block, which must be in a segment.
    ///
    /// # Errors
    /// `Chain` if it lacks that block's state root; `Corrupt`, `Io`.
    pub fn checked_state(&self) -> Result<State, Error> {
        self.finish(self.restore(self.height(), &mut |_, _| Ok::<_, Error>(()))?.replay, &mut drop)
    }

    /// Fetches the evicted holds and payments that a block refers to.
    pub(crate) fn references(&self, replay: &Replay, block: &Block) -> Result<Fetched, Error> {
        let ids = replay.state().references(block.entries.iter().map(|entry| &entry.request));
        match replay.state().archived().filter(|_| !ids.is_empty()) {
            Some(as_of) if Some(as_of) > self.archived() => self.fetch_indexed(ids, as_of),
            Some(as_of) => self.fetch(ids, as_of),
            None => Ok(Fetched::default()),
        }
    }

    /// Builds the state tree, and compares its root with the block's.
    pub(crate) fn finish(&self, replay: Replay, on_progress: OnProgress<'_>) -> Result<State, Error> {
        let evicted = self.evicted_leaves(&replay, on_progress)?;
        let height = replay.state().tip().height;
        on_progress(Progress::Hashing { leaves: replay.leaves() + evicted.len() as u64 });
        replay.finish_with(evicted).map_err(broken(height))
    }
}
