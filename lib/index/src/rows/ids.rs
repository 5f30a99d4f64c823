//! Writes the rows of request ids.
//!
//! Appending to thousands of buckets would cost a cache miss for each id. So the memtable has one row for each
//! **stripe** of adjacent buckets, under the key of the first, and the flush splits it.

use raftbank_ledger::Outline;
use raftbank_query::Position;

use crate::keys::{self, BUCKETS, STRIPE_BUCKETS};
use crate::memtable::{Handle, Memtable};
use crate::segment::Row;

/// Appends to the rows of ids in the current memtable.
pub struct Writer {
    salt: u64,
    stripes: [Option<Handle>; BUCKETS / STRIPE_BUCKETS],
}

impl Writer {
    pub fn new(salt: u64) -> Self {
        Self { salt, stripes: [None; BUCKETS / STRIPE_BUCKETS] }
    }

    pub fn write(&mut self, memtable: &mut Memtable, block: &Outline<'_>) {
        let mut decoded = block.decoded.iter().peekable();
        for (index, entry) in (0..).zip(&block.entries) {
            let position = Position::new(block.header.height, index);
            self.push(memtable, entry.id, position);
            if let Some((_, entry)) = decoded.next_if(|(at, _)| *at == index) {
                for id in entry.other_ids() {
                    self.push(memtable, id.as_str().as_bytes(), position);
                }
            }
        }
    }

    #[inline]
    fn push(&mut self, memtable: &mut Memtable, id: &[u8], position: Position) {
        let hash = keys::hash(self.salt, id);
        let stripe = keys::stripe_of(hash);
        let new = || memtable.open(keys::with(&keys::bucket(stripe), position.0), Vec::new());
        let row = *self.stripes[stripe / STRIPE_BUCKETS].get_or_insert_with(new);
        memtable.append(row, [hash.to_be_bytes(), position.0.to_be_bytes()].as_flattened());
    }
}

/// Splits the row of a stripe into those of its buckets, in key order.
pub fn split(stripe: &[u8]) -> Vec<Row> {
    let mut buckets = [const { Vec::new() }; STRIPE_BUCKETS];
    for (hash, position) in keys::ids_in(stripe) {
        let bucket = &mut buckets[keys::bucket_of(hash) % STRIPE_BUCKETS];
        if bucket.is_empty() {
            bucket.reserve(2 * stripe.len() / STRIPE_BUCKETS);
        }
        bucket.extend_from_slice([hash.to_be_bytes(), position.to_be_bytes()].as_flattened());
    }
    let row = |bucket: Vec<u8>| {
        let (hash, position) = keys::ids_in(&bucket).next()?;
        Some((keys::with(&keys::bucket(keys::bucket_of(hash)), position).into(), bucket.into()))
    };
    buckets.into_iter().filter_map(row).collect()
}
