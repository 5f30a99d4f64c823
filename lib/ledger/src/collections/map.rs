//! A hash map for the tables whose rows come and go: holds, held amounts, refund totals and their seeds.
//!
//! Ids are often random, and a B-tree would then wait for memory on each of its levels. Like the
//! [index](super::index), the map is sharded and seeded, and its hashes determine no order.

use std::collections::BTreeMap;
use std::fmt;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use super::index::{KeyHasher, SHARDS, ShortHash};

/// A row is boxed, so that an empty slot stays small.
type Shard<K, V> = HashTable<(ShortHash, Box<(K, V)>)>;

#[derive(Clone)]
pub(crate) struct Map<K, V> {
    /// Empty before the first insert: many ledgers have no holds.
    shards: Vec<Shard<K, V>>,
    hasher: KeyHasher,
    count: usize,
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self { shards: Vec::new(), hasher: KeyHasher(0), count: 0 }
    }
}

impl<K: AsRef<[u8]> + Ord, V> Map<K, V> {
    /// Hashes the keys with another seed.
    pub fn salt(&mut self, seed: u64) {
        let before = std::mem::replace(self, Self { hasher: KeyHasher(seed), ..Self::default() });
        for (_, row) in before.shards.into_iter().flatten() {
            self.insert(row.0, row.1);
        }
    }

    pub fn len(&self) -> usize {
        self.count
    }

    fn hash(&self, key: &K) -> ShortHash {
        self.hasher.hash(key.as_ref())
    }

    #[inline]
    pub fn get(&self, key: &K) -> Option<&V> {
        // Every transfer asks what its payer has on hold.
        if self.count == 0 { None } else { self.get_key_value(key).map(|(_, value)| value) }
    }

    pub fn get_key_value(&self, key: &K) -> Option<(&K, &V)> {
        let hash = self.hash(key);
        let (_, row) = self.shards.get(hash.shard())?.find(hash.spread(), is_row(hash, key))?;
        Some((&row.0, &row.1))
    }

    /// Returns the value that it replaces.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.shards.resize_with(SHARDS, HashTable::new);
        let hash = self.hash(&key);
        match self.shards[hash.shard()].entry(hash.spread(), is_row(hash, &key), |(hash, _)| hash.spread()) {
            Entry::Occupied(mut slot) => Some(std::mem::replace(&mut slot.get_mut().1.1, value)),
            Entry::Vacant(slot) => {
                slot.insert((hash, Box::new((key, value))));
                self.count += 1;
                None
            }
        }
    }

    pub fn remove(&mut self, key: &K) -> Option<V> {
        let hash = self.hash(key);
        let shard = self.shards.get_mut(hash.shard())?;
        let ((_, row), _) = shard.find_entry(hash.spread(), is_row(hash, key)).ok()?.remove();
        self.count -= 1;
        Some(row.1)
    }

    /// All rows, in an order that differs between nodes.
    pub fn unordered(&self) -> impl Iterator<Item = (&K, &V)> {
        self.shards.iter().flatten().map(|(_, row)| (&row.0, &row.1))
    }

    /// Sorts all rows by key.
    pub fn sorted(&self) -> BTreeMap<&K, &V> {
        self.unordered().collect()
    }
}

fn is_row<K: Eq, V>(hash: ShortHash, key: &K) -> impl Fn(&(ShortHash, Box<(K, V)>)) -> bool {
    move |(other, row)| *other == hash && row.0 == *key
}

impl<K: AsRef<[u8]> + Ord, V: PartialEq> PartialEq for Map<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.count == other.count && self.unordered().all(|(key, value)| other.get(key) == Some(value))
    }
}

impl<K: AsRef<[u8]> + Ord, V: Eq> Eq for Map<K, V> {}

impl<K: AsRef<[u8]> + Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for Map<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sorted().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_a_sorted_map_whatever_the_seed() {
        let mut map = Map::default();
        let mut model = BTreeMap::new();
        assert_eq!(map.remove(&"absent".to_owned()), None);
        for step in 0..20_000_u64 {
            let key = (step * 7_919 % 3_001).to_string();
            assert_eq!(map.get(&key), model.get(&key));
            if step % 3 == 0 {
                assert_eq!(map.remove(&key), model.remove(&key));
            } else {
                assert_eq!(map.insert(key.clone(), step), model.insert(key, step));
            }
            if step % 5_000 == 4_000 {
                let before = map.clone();
                map.salt(step);
                assert_eq!(map, before);
                assert!(map.unordered().ne(before.unordered()), "the seed is in use");
            }
        }
        assert_eq!((map.len(), map.sorted()), (model.len(), model.iter().collect()));
    }

    #[test]
    fn maps_differ_by_a_key_a_value_or_a_row() {
        let of = |rows: &[(&'static str, u8)]| {
            let mut map = Map::default();
            for (key, value) in rows {
                map.insert(*key, *value);
            }
            map
        };
        for other in [&[("b", 1)][..], &[("a", 2)], &[("a", 1), ("b", 1)]] {
            assert_ne!(of(&[("a", 1)]), of(other));
        }
    }

    #[test]
    fn keys_with_the_same_hash_stay_apart() {
        let mut seen = BTreeMap::new();
        let mut keys = (0_u32..).map(|number| number.to_string());
        let colliding = keys.find_map(|key| {
            seen.insert(KeyHasher(0).hash(key.as_bytes()).spread(), key.clone()).map(|earlier| (earlier, key))
        });
        let (one, other) = colliding.expect("the hash has 32 bits");
        let mut map = Map::default();
        map.insert(one.clone(), 1);
        assert_eq!((map.get(&other).copied(), map.insert(other.clone(), 2)), (None, None));
        assert_eq!((map.remove(&one), map.get(&other)), (Some(1), Some(&2)));
    }
}
