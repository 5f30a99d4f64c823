//! A hash index from keys to the numbers of rows that are stored elsewhere.
//!
//! The index is sharded and each shard grows separately, so no request waits for millions of rows to be rehashed.
//! Hashes never determine an order, so execution stays deterministic. A secret seed keeps clients from choosing
//! colliding names.

use std::hash::{BuildHasher, Hasher};

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use super::prefetch;

pub(super) const SHARDS: usize = 256;

/// Hashes keys with this seed. The seed 0 is public.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct KeyHasher(pub u64);

impl KeyHasher {
    #[inline]
    pub fn hash(self, key: &[u8]) -> ShortHash {
        let mut hasher = FixedState::with_seed(self.0).build_hasher();
        hasher.write(key);
        ShortHash((hasher.finish() >> 32) as u32)
    }
}

impl std::fmt::Debug for KeyHasher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KeyHasher(..)")
    }
}

/// A key's hash in a state that is not salted, so that a test can find two keys that collide.
#[cfg(feature = "testing")]
pub fn unsalted_hash(key: &[u8]) -> u64 {
    KeyHasher(0).hash(key).spread()
}

/// The stored 32 bits of a key's hash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShortHash(u32);

impl ShortHash {
    /// Widens the hash, because the table uses both its lowest and its highest bits.
    #[inline]
    pub fn spread(self) -> u64 {
        u64::from(self.0).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    #[inline]
    pub(super) fn shard(self) -> usize {
        (self.spread() >> 40) as usize % SHARDS
    }
}

/// Row numbers with their hashes, so that growing and skipping mismatches load no rows.
#[derive(Clone)]
pub(crate) struct HashIndex {
    shards: Vec<HashTable<(u32, ShortHash)>>,
    hasher: KeyHasher,
}

impl Default for HashIndex {
    fn default() -> Self {
        Self::seeded(0)
    }
}

impl HashIndex {
    #[inline]
    pub fn hasher(&self) -> KeyHasher {
        self.hasher
    }

    /// Returns the number of the row with this hash for which `matches` is true.
    #[inline]
    pub fn find(&self, hash: ShortHash, matches: impl Fn(u32) -> bool) -> Option<u32> {
        let found = self.shards[hash.shard()].find(hash.spread(), |(number, short)| *short == hash && matches(*number));
        found.map(|(number, _)| *number)
    }

    /// [Prefetches](prefetch) the control bytes that lookups of these hashes start at. A lookup itself would not do: it
    /// branches on what it loads.
    #[inline]
    pub fn prefetch(&self, hashes: impl Iterator<Item = ShortHash>) {
        prefetch::load(hashes.map(|hash| {
            let shard = &self.shards[hash.shard()];
            shard.get_bucket(hash.spread() as usize & (shard.num_buckets() - 1)).is_some().into()
        }));
    }

    /// Adds a row that is not yet indexed.
    pub fn insert(&mut self, hash: ShortHash, number: u32) {
        self.shards[hash.shard()].insert_unique(hash.spread(), (number, hash), |(_, short)| short.spread());
    }

    /// Adds a row and returns true, unless `matches` is true for a row with this hash.
    #[inline]
    pub fn try_insert(&mut self, hash: ShortHash, number: u32, matches: impl Fn(u32) -> bool) -> bool {
        let is_same = |(other, short): &(u32, ShortHash)| *short == hash && matches(*other);
        match self.shards[hash.shard()].entry(hash.spread(), is_same, |(_, short)| short.spread()) {
            Entry::Occupied(_) => false,
            Entry::Vacant(vacant) => {
                vacant.insert((number, hash));
                true
            }
        }
    }

    /// Removes all rows, and keeps room for as many again.
    pub fn clear(&mut self) {
        for shard in &mut self.shards {
            let rows = shard.len();
            shard.clear();
            // Twice, so that a size near a power of two does not shrink and grow in turn.
            shard.shrink_to(2 * rows, |(_, short)| short.spread());
        }
    }

    /// Creates an empty index.
    pub fn seeded(seed: u64) -> Self {
        Self { shards: vec![HashTable::new(); SHARDS], hasher: KeyHasher(seed) }
    }
}

impl std::fmt::Debug for HashIndex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} rows", self.shards.iter().map(HashTable::len).sum::<usize>())
    }
}
