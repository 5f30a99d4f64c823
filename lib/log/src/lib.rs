//! The replicated log as a node sees it: what is written ([`Batch`]), the traits that a store implements, and the rules
//! that every store enforces. No I/O: `raftbank-store` implements the traits on sled.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod chain;
pub mod derive;
mod error;
#[cfg(feature = "testing")]
mod memory;
mod meta;
pub mod shape;
mod types;

pub use chain::Chain;
pub use error::StoreError;
#[cfg(feature = "testing")]
pub use memory::{MemoryDisk, MemoryImage, MemoryReader, MemoryStore};
pub use meta::{FORMAT, FORMAT_MIN, FORMAT_UNBLINDED, Meta};
pub use types::{Batch, Expected, Opened, Reader, StateWrite, Store, Walk};
