//! A node's data directory: term, vote and the log, stored in sled.
//!
//! [`SledStore`] implements the traits of [`raftbank_log`]. `docs/internals/storage.md` states the guarantees.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod counts;
mod crashsafe;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod io_watchdog;
mod memory_file;
mod meta;
mod panics;
mod progress;
#[cfg(test)]
mod properties;
mod record;
mod rows;
mod sled_db;
mod sled_store;
mod watermark;
mod zeros;

pub use progress::Progress;
pub use raftbank_log::{
    Batch, Expected, FORMAT, FORMAT_MIN, FORMAT_UNBLINDED, Meta, Opened, Reader, StateWrite, Store, StoreError, Walk,
};
#[cfg(feature = "testing")]
pub use raftbank_log::{MemoryDisk, MemoryImage, MemoryReader, MemoryStore};
#[cfg(feature = "testing")]
pub use sled_db::sled_for_tests;
pub use sled_store::{
    Adopted, AdoptionError, AdoptionStep, Damage, DataDirCopy, DataDirView, Donor, Limits, OnAdoption, RawRows,
    Repairs, Salvage, ScrubPosition, SledReader, SledStore, ViewFiles, is_index_corrupt, of_index,
};
#[cfg(feature = "testing")]
pub use zeros::writes_zeros;
