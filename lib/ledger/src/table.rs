//! An insertion-ordered hash map for the duration of one block.
//!
//! Hashes never determine an order, so execution stays deterministic. They are seeded with the previous block's hash
//! and a secret of this process, so clients cannot choose colliding names.

use std::hash::{BuildHasher, Hash};

use foldhash::fast::FixedState;
use hashbrown::HashTable;

/// Holds at most 2^32 rows.
#[derive(Clone)]
pub(crate) struct Table<K, V> {
    rows: Vec<(K, V)>,
    positions: HashTable<u32>,
    hasher: FixedState,
}

impl<K: Hash + Eq, V> Table<K, V> {
    pub fn new(seed: u64, capacity: usize) -> Self {
        Self {
            rows: Vec::with_capacity(capacity),
            positions: HashTable::with_capacity(capacity),
            hasher: FixedState::with_seed(seed),
        }
    }

    /// Returns the position of the key's row.
    pub fn position(&self, key: &K) -> Option<usize> {
        self.positions
            .find(self.hasher.hash_one(key), |position| self.rows[*position as usize].0 == *key)
            .map(|p| *p as usize)
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.position(key).map(|position| &self.rows[position].1)
    }

    pub fn at(&self, position: usize) -> &V {
        &self.rows[position].1
    }

    pub fn at_mut(&mut self, position: usize) -> &mut V {
        &mut self.rows[position].1
    }

    /// Appends a row for a new key, and returns its position.
    pub fn push(&mut self, key: K, value: V) -> usize {
        let position = self.rows.len();
        let hash = self.hasher.hash_one(&key);
        let number = u32::try_from(position).expect("blocks are bounded");
        self.rows.push((key, value));
        let Self { rows, positions, hasher } = self;
        positions.insert_unique(hash, number, |position| hasher.hash_one(&rows[*position as usize].0));
        position
    }

    /// All rows in insertion order.
    pub fn rows(&self) -> &[(K, V)] {
        &self.rows
    }

    /// All rows in insertion order.
    pub fn into_rows(self) -> Vec<(K, V)> {
        self.rows
    }
}

impl<K: std::fmt::Debug, V: std::fmt::Debug> std::fmt::Debug for Table<K, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(&self.rows).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::Table;

    proptest! {
        #[test]
        fn matches_btree_map_for_any_seed(seed in any::<u64>(), keys in prop::collection::vec(0_u16..300, 0..400)) {
            let (mut table, mut map) = (Table::new(seed, 0), BTreeMap::new());
            for (number, key) in keys.iter().enumerate() {
                prop_assert_eq!(table.get(key), map.get(key));
                match table.position(key) {
                    Some(position) => *table.at_mut(position) = number,
                    None => {
                        let position = table.push(*key, number);
                        prop_assert_eq!((position, *table.at(position)), (table.rows().len() - 1, number));
                    }
                }
                map.insert(*key, number);
            }
            let mut first = Vec::new();
            keys.iter().for_each(|key| if !first.contains(key) { first.push(*key); });
            prop_assert_eq!(table.rows().iter().map(|row| row.0).collect::<Vec<_>>(), first);
            prop_assert_eq!(table.into_rows().into_iter().collect::<BTreeMap<_, _>>(), map);
        }
    }
}
