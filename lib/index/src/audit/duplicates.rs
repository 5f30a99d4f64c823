//! Finds a request id that the chain has twice.

use std::ops::Range;

use raftbank_ledger::Violation;
use raftbank_query::Position;

use crate::keys::{BUCKETS, STRIPE_BUCKETS};
use crate::view::Scan;
use crate::{Error, View, keys};

/// The ids of one slice are sorted in memory.
const IDS_PER_SLICE: u64 = 1 << 18;

/// Divides the buckets into slices of whole stripes.
pub fn slices(view: &View) -> impl Iterator<Item = Range<usize>> {
    let count = (view.archived_requests() / IDS_PER_SLICE).next_power_of_two() as usize;
    let length = STRIPE_BUCKETS.max(BUCKETS / count);
    (0..BUCKETS).step_by(length).map(move |first| first..first + length)
}

pub fn check(view: &View, buckets: Range<usize>) -> Result<(), Error> {
    let start = keys::bucket(buckets.start);
    let end = keys::bucket(buckets.end);
    let mut ids = Vec::new();
    for row in view.rows(&Scan { keys: &start[..]..=&end[..], heights: 0..=view.height(), is_reverse: false }) {
        ids.extend(keys::ids_in(&row?.1).filter(|(_, position)| Position(*position).height() < view.blocks));
    }
    ids.sort_unstable();
    let mut collisions = ids.chunk_by(|one, other| one.0 == other.0).filter(|same| same.len() > 1);
    collisions.try_for_each(|same_hash| check_distinct(view, same_hash))
}

fn check_distinct(view: &View, same_hash: &[(u64, u64)]) -> Result<(), Error> {
    let mut seen = Vec::new();
    for same_entry in same_hash.chunk_by(|one, other| one == other) {
        let hash = same_entry[0].0;
        let position = Position(same_entry[0].1);
        for id in view.entry(position)?.1.ids().filter(|id| view.hash(id) == hash) {
            if seen.contains(id) {
                return Err(Error::Chain { height: position.height(), violation: Violation::IdTwice(id.to_string()) });
            }
            seen.push(id.clone());
        }
    }
    Ok(())
}
