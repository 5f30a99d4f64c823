//! Sealed ranges of the log: full sled databases in `ranges/FIRST`, whose records never change again.
//!
//! A range's last record is also the first of the next one. Only verification and rebuilds read a sealed range, and
//! they read a copy, because sled writes when it opens.
//!
//! The log is split because one sled database cannot hold it. Each start of sled rereads everything written since the
//! previous start, and its cache keeps up to 16,384 pages of any size, whatever its limit.

use std::path::{Path, PathBuf};

use raftbank_consensus::{Index, Record};
use raftbank_index::os_error;
use raftbank_index::seal::Seal;
use raftbank_log::StoreError;
use tempfile::TempDir;

use super::layout::{Layout, file_type};
use super::log;
use crate::crashsafe;
use crate::memory_file::MemoryFile;
use crate::sled_db::SledDb;

/// A larger range is copied to the disk. That takes a `range_bytes` far above the default, or a log of format 7.
const COPY_IN_MEMORY_BYTES_MAX: u64 = 512 << 20;

#[derive(Clone, Debug)]
pub(super) struct Range {
    pub first: Index,
    /// It may hold later records, which were not committed when it was sealed.
    pub last: Index,
    pub seal: Seal,
    /// Why it waits for a [repair](super::repair).
    pub damage: Option<String>,
}

/// A corrupt range is corruption of the log, unlike a corrupt index.
///
/// A corruption flag stores the text of this file's errors. `raftbank_api::stored_flags` lists the phrases that must stay.
pub(super) fn of_seal(error: raftbank_index::Error) -> StoreError {
    match error {
        raftbank_index::Error::Io { what, source } => StoreError::Io { what, source },
        other => StoreError::corrupt(format!("a sealed log range is corrupt: {other}")),
    }
}

pub(super) fn path(layout: &Layout, first: Index) -> PathBuf {
    layout.ranges().join(format!("{first:012}"))
}

/// Lists the ranges from record 0 up to `active`, the first record of the active range. In place of a missing or
/// unusable range, the list has a damaged one that extends to the next directory.
pub(super) fn list(layout: &Layout, incarnation: u64, active: Index) -> Result<Vec<Range>, StoreError> {
    let mut ranges = Vec::new();
    let mut first = 0;
    while first < active {
        let dir = path(layout, first);
        let found = Range::read(&dir).and_then(|range| {
            let is_own = range.seal.fields[0] == incarnation && range.first == first && range.last <= active;
            is_own
                .then_some(range)
                .ok_or_else(|| StoreError::corrupt(format!("{} belongs to another log", dir.display())))
        });
        let range = match found {
            Ok(range) => range,
            Err(error) => {
                let damage = Some(damage_of(&dir, error)?);
                let next = directories(layout)?.into_iter().filter(|other| *other > first).min();
                let last = next.map_or(active, |next| next.min(active));
                Range { first, last, seal: Seal::lost(dir, vec![incarnation, first, last]), damage }
            }
        };
        if !layout.is_copy() {
            range.remove_uncompressed()?;
        }
        first = range.last;
        ranges.push(range);
    }
    if file_type(&path(layout, active))?.is_some() {
        return Err(StoreError::corrupt(format!(
            "the active log range is an old copy: {} exists",
            path(layout, active).display()
        )));
    }
    Ok(ranges)
}

/// The first records of all that is named like a range, in no order.
pub(super) fn directories(layout: &Layout) -> Result<Vec<Index>, StoreError> {
    if file_type(&layout.ranges())?.is_none() {
        return Ok(Vec::new());
    }
    let names = crashsafe::list(&layout.ranges())?;
    Ok(names.iter().filter_map(|(dir, _)| dir.file_name()?.to_str()?.parse().ok()).collect())
}

/// Describes the damage that an error shows in the range at `dir`, or returns the error if it shows none.
pub(super) fn damage_of(dir: &Path, error: StoreError) -> Result<String, StoreError> {
    let StoreError::Corrupt { what, .. } = error else { return Err(error) };
    // The files behind a dangling link are probably intact, on a disk that is not mounted.
    let files = crashsafe::list(dir).unwrap_or_default().into_iter().map(|(path, _)| path);
    for path in dir.ancestors().take(2).map(Path::to_owned).chain(files).filter(|path| path.is_symlink()) {
        std::fs::metadata(&path)
            .map_err(|error| StoreError::io("a disk may not be mounted: cannot follow the link", &path, error))?;
    }
    Ok(what)
}

impl Range {
    /// Converts an error of reading this range for a caller that cannot take the records from the index instead.
    pub fn indispensable(&self, layout: &Layout, error: StoreError) -> StoreError {
        let what = match damage_of(&self.seal.dir, error) {
            Ok(what) => what,
            Err(error) => return error,
        };
        if !layout.is_copy() {
            return StoreError::corrupt(format!("{what}, and the index cannot replace it"));
        }
        let advice = "`raftbankd --repair` rewrites it from the index. Only if that fails, re-add this node with `bankctl \
                      cluster add` or restore a backup";
        StoreError::Corrupt { what, advice: advice.to_owned() }
    }

    pub fn read(dir: &Path) -> Result<Self, StoreError> {
        let seal = Seal::read(dir).map_err(of_seal)?;
        match seal.fields[..] {
            [_, first, last] if first < last => Ok(Self { first, last, seal, damage: None }),
            _ => Err(StoreError::corrupt(format!("{} is not a log range", dir.display()))),
        }
    }

    /// The range as it is on disk now. It may have been compressed.
    pub fn reread(&self) -> Result<Self, StoreError> {
        let range = Self::read(&self.seal.dir)?;
        if range.seal.fields != self.seal.fields {
            return Err(StoreError::corrupt(format!("{} was replaced by another range", self.seal.dir.display())));
        }
        Ok(range)
    }

    /// Seals the closed range that [`super::active::begin`] has set aside.
    pub fn seal(layout: &Layout, incarnation: u64, first: Index, last: Index) -> Result<Self, StoreError> {
        let mut seal = Seal::write(&layout.previous(), vec![incarnation, first, last], &mut drop).map_err(of_seal)?;
        seal.dir = path(layout, first);
        Ok(Self { first, last, seal, damage: None })
    }

    /// Opens a copy, which is removed when the second value is dropped.
    pub fn open_copy(&self, layout: &Layout) -> Result<(SledDb, TempDir), StoreError> {
        let scratch = layout.scratch();
        let copy = std::fs::create_dir_all(&scratch).and_then(|()| tempfile::tempdir_in(&scratch));
        let copy = copy.map_err(|error| StoreError::io("creating a directory in", &scratch, os_error(error)))?;
        let dir = copy.path().join("sled");
        let memory = if self.bytes_to_open() <= COPY_IN_MEMORY_BYTES_MAX { MemoryFile::create() } else { None };
        let sled = match memory {
            Some(memory) => {
                self.unpack(&dir, &memory.path())?;
                SledDb::open_in_memory(&dir, &layout.shown, memory)?
            }
            None => {
                self.unpack(&dir, &dir.join("db"))?;
                SledDb::open_scratch(&dir, &layout.shown)?
            }
        };
        Ok((sled, copy))
    }

    /// [`Range::open_copy`] of files that match their checksums.
    fn open_checked(&self, layout: &Layout) -> Result<(SledDb, TempDir), StoreError> {
        let open = |range: &Self| {
            range
                .seal
                .files()
                .try_for_each(|(name, _)| range.seal.check(name, &mut |_| true).map(drop))
                .map_err(of_seal)?;
            range.open_copy(layout)
        };
        open(self).or_else(|error| match self.reread() {
            Ok(range) if range.is_compressed() != self.is_compressed() => open(&range),
            _ => Err(error),
        })
    }

    /// Visits the records from `from` up to, but excluding, the last. Returns false as soon as `each` does.
    pub fn each<E: From<StoreError>>(
        &self,
        layout: &Layout,
        from: Index,
        each: &mut dyn FnMut(Record) -> Result<bool, E>,
    ) -> Result<bool, E> {
        if let Some(damage) = &self.damage {
            return Err(StoreError::corrupt(damage).into());
        }
        let mut next = from;
        let mut has_failed = false;
        loop {
            let mut verdict = Ok(true);
            let read = self.open_checked(layout).and_then(|(sled, _copy)| {
                log::scan::<StoreError>(sled, next, |index, stored| {
                    let record = stored?.record;
                    next = index + 1;
                    verdict = each(record);
                    Ok(next < self.last && matches!(verdict, Ok(true)))
                })
                .map(drop)
            });
            if !verdict? {
                return Ok(false);
            }
            let error = match read {
                Ok(()) if next == self.last => return Ok(true),
                Ok(()) => StoreError::corrupt(format!("record {next} is missing from {}", self.seal.dir.display())),
                Err(error) => error,
            };
            // To sled a read error looks like corruption. Real corruption is still there on a second copy.
            if has_failed || !matches!(error, StoreError::Corrupt { .. }) {
                return Err(error.into());
            }
            has_failed = true;
        }
    }
}
