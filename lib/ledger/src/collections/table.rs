//! An insertion-ordered hash map for the duration of one block.
//!
//! The caller supplies the hashes, from the ledger's [index](super::index) of the same keys. A key is thus hashed once
//! for the block, its uncommitted parents and the ledger.

use hashbrown::HashTable;

use super::index::ShortHash;

/// Holds at most 2^32 rows.
#[derive(Clone)]
pub(crate) struct Table<K, V> {
    rows: Vec<(K, V)>,
    /// The hash of each row's key.
    hashes: Vec<ShortHash>,
    /// With the hashes again, so that skipping a mismatch loads no row.
    positions: HashTable<(u32, ShortHash)>,
}

impl<K: Eq, V> Table<K, V> {
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            rows: Vec::with_capacity(capacity),
            hashes: Vec::with_capacity(capacity),
            positions: HashTable::with_capacity(capacity),
        }
    }

    /// Returns the position of the key's row.
    #[inline]
    pub fn position(&self, hash: ShortHash, key: &K) -> Option<usize> {
        let matches = |(position, other): &(u32, ShortHash)| *other == hash && self.rows[*position as usize].0 == *key;
        self.positions.find(hash.spread(), matches).map(|(position, _)| *position as usize)
    }

    #[inline]
    pub fn get(&self, hash: ShortHash, key: &K) -> Option<&V> {
        self.position(hash, key).map(|position| &self.rows[position].1)
    }

    /// Some row with this hash. It is not loaded.
    #[inline]
    pub fn candidate(&self, hash: ShortHash) -> Option<&(K, V)> {
        let (position, _) = self.positions.find(hash.spread(), |(_, other)| *other == hash)?;
        Some(&self.rows[*position as usize])
    }

    #[inline]
    pub fn at(&self, position: usize) -> &V {
        &self.rows[position].1
    }

    #[inline]
    pub fn at_mut(&mut self, position: usize) -> &mut V {
        &mut self.rows[position].1
    }

    /// Appends a row for a new key, and returns its position.
    #[inline]
    pub fn push(&mut self, hash: ShortHash, key: K, value: V) -> usize {
        let Self { rows, hashes, positions } = self;
        let position = rows.len();
        rows.push((key, value));
        hashes.push(hash);
        let number = u32::try_from(position).expect("blocks are bounded");
        positions.insert_unique(hash.spread(), (number, hash), |(_, hash)| hash.spread());
        position
    }

    /// All rows in insertion order.
    #[inline]
    pub fn rows(&self) -> &[(K, V)] {
        &self.rows
    }

    /// The hashes of [`Table::rows`].
    #[inline]
    pub fn hashes(&self) -> &[ShortHash] {
        &self.hashes
    }

    /// The rows from the position `first` on, with their hashes.
    #[inline]
    pub fn rows_mut(&mut self, first: usize) -> impl Iterator<Item = (ShortHash, &K, &mut V)> {
        self.hashes[first..].iter().zip(&mut self.rows[first..]).map(|(hash, (key, value))| (*hash, &*key, value))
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
    use crate::collections::index::KeyHasher;

    proptest! {
            #[test]
            fn matches_btree_map_for_any_seed(seed in any::<u64>(), keys in prop::collection::vec(0_u16..300, 0..400)) {
                let mut table = Table::with_capacity(0);
                let mut map = BTreeMap::new();
                for (number, key) in keys.iter().enumerate() {
                    // Pairs of keys collide.
                    let hash = KeyHasher(seed).hash(&(key / 2).to_be_bytes());
                    prop_assert_eq!(table.get(hash, key), map.get(key));
                    match table.position(hash, key) {
                        Some(position) => *table.at_mut(position) = number,
                        None => {
                            let position = table.push(hash, *key, number);
                            prop_assert_eq!((position, *table.at(position)), (table.rows().len() - 1, number));
                        }
                    }
                    map.insert(*key, number);
                }
                let mut first = Vec::new();
                for key in &keys {
    if !first.contains(key) { first.push(*key); }
    }
                prop_assert_eq!(table.rows().iter().map(|row| row.0).collect::<Vec<_>>(), first);
                prop_assert_eq!(table.rows().iter().copied().collect::<BTreeMap<_, _>>(), map);
            }
        }
}
