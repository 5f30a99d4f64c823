//! The entries that were last found by id.
//!
//! A refund has its payment looked up three times within moments: to build it, to execute it and to index it. Entries
//! never change, so nothing is ever invalidated.

use std::sync::{Mutex, MutexGuard, PoisonError};

use raftbank_ledger::{Entry, RequestId};
use raftbank_query::Position;

/// With the limit on each entry, the cache takes at most 4 MiB.
const SLOTS: usize = 4_096;
const ENTRY_BYTES_MAX: usize = 1_024;

#[derive(Default)]
struct Slot {
    hash: u64,
    position: u64,
    time_ms: u64,
    /// Empty while the slot is unused.
    entry: Vec<u8>,
}

/// A direct-mapped cache, by the id's salted hash.
pub struct RecentFinds(Vec<Mutex<Slot>>);

impl RecentFinds {
    pub fn new() -> Self {
        Self((0..SLOTS).map(|_| Mutex::default()).collect())
    }

    /// The entry with its position and its block's time.
    pub fn get(&self, hash: u64, id: &RequestId) -> Option<(Position, u64, Entry)> {
        let slot = Some(self.slot(hash)).filter(|slot| slot.hash == hash)?;
        let entry = Entry::decode(&slot.entry).ok().filter(|entry| entry.ids().any(|own| own == id))?;
        Some((Position(slot.position), slot.time_ms, entry))
    }

    pub fn insert(&self, hash: u64, (position, time_ms, entry): &(Position, u64, Entry)) {
        let mut entry = entry.encode();
        if entry.len() <= ENTRY_BYTES_MAX {
            entry.shrink_to(ENTRY_BYTES_MAX);
            *self.slot(hash) = Slot { hash, position: position.0, time_ms: *time_ms, entry };
        }
    }

    fn slot(&self, hash: u64) -> MutexGuard<'_, Slot> {
        self.0[hash as usize % SLOTS].lock().unwrap_or_else(PoisonError::into_inner)
    }
}
