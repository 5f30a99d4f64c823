//! The store on disk: a data directory with the files `meta` and `mark`, the active log range `sled/`, the sealed ones
//! in `ranges/`, and `index/`. `docs/internals/storage.md` states the guarantees.
//!
//! `writer` is the write and fsync path, `reader` serves reads, and `open` recovers and checks a directory at startup.

mod active;
mod adopt;
mod compress;
mod copy;
mod create;
mod derived;
mod evidence;
mod feed;
mod layout;
mod lock;
mod log;
mod open;
mod ranges;
mod raw;
mod reader;
mod repair;
mod rules;
mod salvage;
mod scrub;
mod seal;
#[cfg(test)]
mod tests;
mod view;
mod writer;

pub use adopt::{Adopted, AdoptionError, AdoptionStep, Donor, OnAdoption};
pub use copy::DataDirCopy;
pub use derived::{is_index_corrupt, of_index};
pub use evidence::Repairs;
pub use raw::RawRows;
pub use reader::SledReader;
pub use repair::Damage;
pub use salvage::Salvage;
pub use scrub::ScrubPosition;
pub use view::{DataDirView, ViewFiles};
pub use writer::{Limits, SledStore};

use std::fs::File;
use std::path::Path;

use raftbank_ledger::{Block, MemberNumber};
use raftbank_log::{Expected, Meta, Opened, StoreError};

use self::layout::{DirState, Layout, identify};
use crate::meta;
use crate::progress::Progress;

impl SledStore {
    /// Creates a data directory in `dir`, which must be missing or empty. On return it is durable, including its
    /// entries in its parents.
    ///
    /// # Errors
    /// `AlreadyThere` if `dir` is not empty, `Mismatch` if `meta` and `genesis` name different clusters, `Corrupt` if
    /// `genesis` does not execute, `Io`.
    pub fn create(dir: &Path, meta: &Meta, genesis: &Block) -> Result<(), StoreError> {
        create::create(dir, meta, genesis)
    }

    /// Like [`create`](SledStore::create), but with a donor's blocks. Returns `None`, and creates nothing, if the donor's
    /// first index segment reaches beyond its `height_max`.
    ///
    /// # Errors
    /// See [`AdoptionError`]. The directory is then unfinished.
    pub fn adopt(
        dir: &Path,
        meta: &Meta,
        donor: Donor<'_>,
        limits: Limits,
        on_progress: OnAdoption<'_>,
    ) -> Result<Option<Adopted>, AdoptionError> {
        adopt::adopt(dir, meta, donor, limits, on_progress)
    }

    /// Opens a data directory, and checks it for consistency and against its watermark.
    ///
    /// # Errors
    /// `Missing`, `Format`, `Mismatch`, `InUse`, `Corrupt`, `Io`.
    pub fn open(dir: &Path, expected: &Expected) -> Result<(SledStore, SledReader, Opened), StoreError> {
        Self::open_watched(dir, expected, Limits::default(), |_| ())
    }

    /// Like [`open`](SledStore::open), with limits and progress reports. Opening may take minutes.
    ///
    /// # Errors
    /// As `open`.
    pub fn open_watched(
        dir: &Path,
        expected: &Expected,
        limits: Limits,
        mut on_progress: impl FnMut(Progress),
    ) -> Result<(SledStore, SledReader, Opened), StoreError> {
        open::open(Layout::new(dir), Some(expected), limits, &mut on_progress)
    }

    /// Opens a copy of a stopped node's data directory in `TMPDIR`, because opening modifies sled's files.
    ///
    /// # Errors
    /// `Missing`, `InUse` while a node runs on it, `Corrupt`, `Io` (also for a full `TMPDIR`).
    pub fn open_copy(dir: &Path) -> Result<DataDirCopy, StoreError> {
        copy::open_copy(dir)
    }

    /// Opens a stopped node's data directory without changing it. Unlike [`open_copy`](SledStore::open_copy) it relies
    /// on the index, as a start does, so it does not read the whole log.
    ///
    /// # Errors
    /// As `open`; `Io` also for a full `TMPDIR`.
    pub fn open_view(
        dir: &Path,
        expected: &Expected,
        limits: Limits,
        mut on_progress: impl FnMut(Progress),
    ) -> Result<DataDirView, StoreError> {
        view::open_view(dir, expected, limits, &mut on_progress)
    }

    /// Keeps other processes out of a data directory until the file is closed. Returns `None` if there is no directory.
    ///
    /// # Errors
    /// `InUse`, `Io`.
    pub fn lock(dir: &Path) -> Result<Option<File>, StoreError> {
        lock::lock(&Layout::new(dir))
    }

    /// Reads the identity of a data directory without opening it. Works while a node is running.
    ///
    /// # Errors
    /// `Missing`, `Format`, `Corrupt`, `Io`.
    pub fn meta(dir: &Path) -> Result<Meta, StoreError> {
        identify(&Layout::new(dir), None).map(|(meta, _)| meta)
    }

    /// Changes the member number, for an imported chain whose membership has changed.
    ///
    /// # Errors
    /// As [`SledStore::meta`].
    pub fn renumber(dir: &Path, number: MemberNumber) -> Result<(), StoreError> {
        let layout = Layout::new(dir);
        let (meta, format) = identify(&layout, None)?;
        meta::write(&layout.meta(), &Meta { number, ..meta }, format)
    }

    /// Returns true if [`create`](SledStore::create) can use `dir`: it is missing, empty or unfinished.
    ///
    /// # Errors
    /// `Io`.
    pub fn is_vacant(dir: &Path) -> Result<bool, StoreError> {
        let state = Layout::new(dir).state()?;
        Ok(matches!(state, DirState::Empty | DirState::Unfinished))
    }
}
