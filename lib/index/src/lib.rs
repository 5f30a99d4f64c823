//! Everything that is derived from the chain and lives on disk: request ids, postings, a compressed copy of the blocks,
//! finished holds, refunds and state snapshots. All of it can be deleted and rebuilt from the log.
//!
//! An [`Indexer`] replays committed blocks into a memtable, which is flushed as an immutable segment: an `lsm-tree`
//! written by one sorted ingestion, a Bloom filter, and a seal with checksums. Small segments are merged into larger
//! ones. Readers take a [`View`] from the [`Index`]. `docs/internals/index.md` has the design.
#![forbid(unsafe_code)]

mod account_metadata;
mod audit;
mod blocks;
mod chunk;
mod digest;
pub mod donor;
mod error;
mod flush;
mod group_filter;
mod hold_steps;
mod ids;
mod indexer;
mod inventory;
mod keys;
mod listing;
mod memtable;
mod mention;
mod merge;
pub mod parallel;
mod postings;
pub mod progress;
mod read_ahead;
mod recent_finds;
mod rows;
mod scrub;
pub mod seal;
mod segment;
mod shared;
mod snapshot;
mod source;
mod tags;
#[cfg(test)]
mod tests;
mod value_dates;
mod varint;
mod view;
mod worker;

pub use self::error::{Error, os_error};
pub use self::indexer::Indexer;
pub use self::inventory::Inventory;
pub use self::shared::{Index, Usage};
pub use self::view::{View, Zone};
pub use self::worker::{Lag, Worker};

/// Thresholds for flushes, merges and snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The memtable is flushed at this many requests, an eighth as many blocks, or 128 times as many bytes. This
    /// bounds both memory and the work of a start.
    pub flush_requests: u64,
    /// The number of segments of one level that are merged into one.
    pub merge_segments: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { flush_requests: 1 << 18, merge_segments: 16 }
    }
}

impl Limits {
    /// Merging stops at this size: it would rewrite much and save few filter probes.
    fn merged_requests_max(self) -> u64 {
        48 * self.flush_requests
    }
}
