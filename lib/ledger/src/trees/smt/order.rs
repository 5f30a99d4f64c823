//! Sorts changes by key without moving them.

use std::cmp::Reverse;

use super::{Leaf, bit};

/// The first 32 bits of a change's key, then its position. Keys are hashes, so those bits nearly always decide.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ChangeRef(u64);

impl ChangeRef {
    const PREFIX_BITS: usize = 32;

    fn new(position: usize, change: &Leaf) -> Self {
        let [a, b, c, d, ..] = change.key.0;
        let position = u32::try_from(position).expect("fewer than 2^32 leaves fit in memory");
        Self(u64::from(u32::from_be_bytes([a, b, c, d])) << Self::PREFIX_BITS | u64::from(position))
    }

    #[inline]
    pub fn position(self) -> usize {
        self.0 as u32 as usize
    }

    fn prefix(self) -> u64 {
        self.0 >> Self::PREFIX_BITS
    }
}

/// Returns the last change to each key, in key order.
pub(super) fn sorted_unique(changes: &[Leaf]) -> Vec<ChangeRef> {
    let mut order: Vec<_> = changes.iter().enumerate().map(|(at, change)| ChangeRef::new(at, change)).collect();
    order.sort_unstable();
    let key = |change: &ChangeRef| &changes[change.position()].key;
    for tied in order.chunk_by_mut(|one, next| one.prefix() == next.prefix()).filter(|tied| tied.len() > 1) {
        tied.sort_unstable_by_key(|change| (key(change), Reverse(*change)));
    }
    order.dedup_by(|next, one| one.prefix() == next.prefix() && key(one) == key(next));
    order
}

/// Of sorted changes whose keys agree above `depth`, returns how many go to the left there.
#[inline]
pub(super) fn count_left(order: &[ChangeRef], changes: &[Leaf], depth: usize) -> usize {
    if depth < ChangeRef::PREFIX_BITS {
        order.partition_point(|change| change.0 << depth >> 63 == 0)
    } else {
        order.partition_point(|change| !bit(&changes[change.position()].key, depth))
    }
}
