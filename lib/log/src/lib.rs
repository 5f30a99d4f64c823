//! The storage interface of a node: the [`Batch`] that it writes, the traits that a store implements, and the [`rules`]
//! and invariants that every store enforces. This crate does no I/O; `raftbank-store` implements the traits on sled.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod block_map;
mod error;
mod format;
#[cfg(feature = "testing")]
mod memory;
mod meta;
#[cfg(feature = "testing")]
mod replay;
pub mod rules;
pub mod summary;
mod types;

pub use block_map::BlockMap;
pub use error::StoreError;
pub use format::{FORMAT, FORMAT_COMPRESSED, FORMAT_MIN, FORMAT_UNBLINDED, format_for};
#[cfg(feature = "testing")]
pub use memory::{MemoryDisk, MemoryImage, MemoryReader, MemoryStore};
pub use meta::Meta;
pub use types::{Batch, Expected, Opened, Reader, StateWrite, Store, Walk};
