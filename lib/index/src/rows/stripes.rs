//! The memtable's form of the metadata rows that have only a key.
//!
//! A request has two for each pair, and inserting them in random order would take a third of the indexer's time. So, as
//! with [ids](super::ids), they are appended to one row for each **stripe** of adjacent hashes, which the flush splits.

use std::collections::HashMap;
use std::ops::Bound;

use lsm_tree::Slice;

use crate::keys::{METADATA, MetadataPrefix};
use crate::memtable::{Handle, Memtable};
use crate::segment::Row;
use crate::{Error, keys};

/// A prefix and a position.
pub type Key = [u8; size_of::<MetadataPrefix>() + size_of::<u64>()];
type StripeKey = [u8; 5];

/// Begins the key of every stripe, and of no other row.
const STRIPES: [u8; 2] = [METADATA, 0];

/// Appends to the stripes of the current memtable.
#[derive(Default)]
pub struct Writer(HashMap<StripeKey, Handle>);

impl Writer {
    pub fn push(&mut self, memtable: &mut Memtable, key: &Key) {
        let stripe = stripe_of(key);
        let row = *self.0.entry(stripe).or_insert_with(|| memtable.open(stripe.to_vec(), Vec::new()));
        memtable.append(row, key);
    }
}

pub fn key(prefix: &MetadataPrefix, position: u64) -> Key {
    let mut key = Key::default();
    key[..prefix.len()].copy_from_slice(prefix);
    key[prefix.len()..].copy_from_slice(&position.to_be_bytes());
    key
}

/// Goes by the first three digits of the hash, so the stripes are in the order of their keys.
fn stripe_of(key: &Key) -> StripeKey {
    [STRIPES[0], STRIPES[1], key[1], key[2], key[3]]
}

pub fn is_stripe(key: &[u8]) -> bool {
    key.starts_with(&STRIPES)
}

/// The positions in the keys from `first` to `last`, which have the same prefix.
pub fn positions(memtable: &Memtable, first: &Key, last: &Key) -> Result<Vec<u64>, Error> {
    let stripe = memtable.get(&stripe_of(first))?.unwrap_or_else(Slice::empty);
    let wanted = stripe.as_chunks().0.iter().filter(|key| (first..=last).contains(key));
    Ok(wanted.map(|key| keys::suffix(key)).collect())
}

/// The rows that all stripes stand for, in key order.
pub fn rows(memtable: &Memtable) -> impl Iterator<Item = Result<Row, Error>> {
    memtable.range(Bound::Included(&STRIPES), Bound::Excluded(&[METADATA, 1])).flat_map(|stripe| match stripe {
        Ok((_, stripe)) => {
            let mut keys: Vec<Key> = stripe.as_chunks().0.to_vec();
            keys.sort_unstable();
            keys.iter().map(|key| Ok((Slice::new(key), Slice::empty()))).collect::<Vec<_>>()
        }
        Err(error) => vec![Err(error)],
    })
}
