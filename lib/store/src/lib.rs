//! Durable state of a node: term and vote, the log, and whose they are.
//!
//! [`SledStore`] keeps them in a folder, [`MemoryDisk`] in memory for simulations; both keep the same promises, which
//! one suite of tests checks on both. The promises and their reasons are in `docs/internals/storage.md`.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

#[macro_use]
extern crate raftbank_planted;

mod chain;
pub mod counts;
mod crashsafe;
mod derive;
mod engine;
mod error;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod lookout;
mod mark;
mod memory;
mod meta;
mod progress;
#[cfg(test)]
mod properties;
mod quiet;
mod record;
mod rows;
mod shape;
mod sled_store;
mod types;

#[doc(hidden)]
pub use engine::sled_for_tests;
pub use error::StoreError;
pub use memory::{MemoryDisk, MemoryImage, MemoryReader, MemoryStore};
pub use meta::{FORMAT, FORMAT_MIN, Meta};
pub use progress::Progress;
pub use sled_store::{FolderCopy, Salvage, SledReader, SledStore};
pub use types::{Batch, Expected, Opened, Reader, StateWrite, Store, Walk};
