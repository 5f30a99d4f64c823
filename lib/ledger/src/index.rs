//! A hash index from keys to the numbers of rows that are stored elsewhere.
//!
//! The index is sharded and each shard grows separately, so no request waits for millions of rows to be rehashed.
//! Hashes never determine an order, so execution stays deterministic. A secret seed keeps clients from choosing
//! colliding names.

use std::hash::{BuildHasher, Hash as Key};

use foldhash::fast::FixedState;
use hashbrown::HashTable;

const SHARDS: usize = 256;

/// The stored 32 bits of a key's hash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShortHash(u32);

impl ShortHash {
    /// Widens the hash, because the table uses both its lowest and its highest bits.
    fn spread(self) -> u64 {
        u64::from(self.0).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    fn shard(self) -> usize {
        (self.spread() >> 40) as usize % SHARDS
    }
}

/// Row numbers with their hashes, so that growing and skipping mismatches load no rows.
#[derive(Clone)]
pub(crate) struct HashIndex {
    shards: Vec<HashTable<(u32, ShortHash)>>,
    hasher: FixedState,
    seed: u64,
}

impl Default for HashIndex {
    fn default() -> Self {
        Self::seeded(0)
    }
}

impl HashIndex {
    /// The hash of a row's key.
    pub fn hash<K: Key + ?Sized>(&self, key: &K) -> ShortHash {
        ShortHash((self.hasher.hash_one(key) >> 32) as u32)
    }

    /// Returns the number of the row with this hash for which `matches` is true.
    pub fn find(&self, hash: ShortHash, matches: impl Fn(u32) -> bool) -> Option<u32> {
        let found = self.shards[hash.shard()].find(hash.spread(), |(number, short)| *short == hash && matches(*number));
        found.map(|(number, _)| *number)
    }

    /// Adds a row that is not yet indexed.
    pub fn insert(&mut self, hash: ShortHash, number: u32) {
        self.shards[hash.shard()].insert_unique(hash.spread(), (number, hash), |(_, short)| short.spread());
    }

    /// Creates an empty index. The seed 0 is public.
    pub fn seeded(seed: u64) -> Self {
        Self { shards: vec![HashTable::new(); SHARDS], hasher: FixedState::with_seed(seed), seed }
    }

    pub fn seed(&self) -> u64 {
        self.seed
    }
}

impl std::fmt::Debug for HashIndex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} rows", self.shards.iter().map(HashTable::len).sum::<usize>())
    }
}
