//! The entries that were last found by id.
//!
//! A refund has its payment looked up three times within moments: to build it, to execute it and to index it. Entries
//! never change, so nothing is ever invalidated. A slot can live for months, and a refund pays what it says, so each
//! has a checksum.

use std::sync::{Mutex, MutexGuard, PoisonError};

use raftbank_ledger::{Entry, RequestId};
use raftbank_query::Position;
use xxhash_rust::xxh3::xxh3_64_with_seed;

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
    checksum: u64,
}

impl Slot {
    fn compute_checksum(&self) -> u64 {
        xxh3_64_with_seed(&self.entry, self.position ^ self.time_ms.rotate_left(32))
    }
}

/// A direct-mapped cache, by the id's salted hash.
pub struct RecentFinds(Vec<Mutex<Slot>>);

impl RecentFinds {
    pub fn new() -> Self {
        Self((0..SLOTS).map(|_| Mutex::default()).collect())
    }

    /// The entry with its position and its block's time.
    pub fn get(&self, hash: u64, id: &RequestId) -> Option<(Position, u64, Entry)> {
        let mut slot = Some(self.slot(hash)).filter(|slot| slot.hash == hash && !slot.entry.is_empty())?;
        if slot.compute_checksum() != slot.checksum {
            tracing::error!("a cached entry is corrupt and is read again; test this machine's memory");
            *slot = Slot::default();
            return None;
        }
        let entry = Entry::decode(&slot.entry).ok().filter(|entry| entry.ids().any(|own| own == id))?;
        Some((Position(slot.position), slot.time_ms, entry))
    }

    pub fn insert(&self, hash: u64, position: Position, time_ms: u64, entry: &Entry) {
        let mut entry = entry.encode();
        if entry.len() <= ENTRY_BYTES_MAX {
            entry.shrink_to(ENTRY_BYTES_MAX);
            let slot = Slot { hash, position: position.0, time_ms, entry, checksum: 0 };
            *self.slot(hash) = Slot { checksum: slot.compute_checksum(), ..slot };
        }
    }

    fn slot(&self, hash: u64) -> MutexGuard<'_, Slot> {
        self.0[hash as usize % SLOTS].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::Outcome;

    use super::{Entry, Position, RecentFinds, Slot};
    use crate::tests::{credit, request};

    #[test]
    fn any_flipped_bit_is_a_miss() {
        let entry = Entry { request: request("paid", credit("alice", 19_088_743)), outcome: Outcome::Committed };
        let cache = RecentFinds::new();
        let check = |flip: &dyn Fn(&mut Slot)| {
            cache.insert(7, Position::new(3, 1), 1_000, &entry);
            assert!(cache.get(7, &entry.request.id).is_some());
            flip(&mut cache.slot(7));
            assert!(cache.get(7, &entry.request.id).is_none());
        };
        for bit in 0..8 * entry.encode().len() {
            check(&|slot| slot.entry[bit / 8] ^= 1 << (bit % 8));
        }
        for bit in 0..64 {
            check(&|slot| slot.position ^= 1 << bit);
            check(&|slot| slot.time_ms ^= 1 << bit);
        }
    }
}
