//! Lists a donor's files, and checks that they are complete and all come from one member.

use std::path::Path;

use raftbank_consensus::Index;
use raftbank_index::donor::{self, Selection};
use raftbank_index::seal;
use raftbank_log::StoreError;

use super::{AdoptionError, Donor};
use crate::sled_store::layout::{Layout, file_type};
use crate::sled_store::ranges::{self, Range};

pub(super) struct Source {
    /// From record 0 on, without a gap.
    pub ranges: Vec<Range>,
    pub index: Selection,
}

impl Source {
    pub fn list(donor: Donor<'_>) -> Result<Self, AdoptionError> {
        let layout = Layout::new(donor.dir);
        let unsuitable = |why: &str| Err(AdoptionError::Unsuitable(why.to_owned()));
        if !file_type(donor.dir)?.is_some_and(|kind| kind.is_dir()) {
            return unsuitable("there is no such directory");
        }
        if !donor.is_own && file_type(&layout.meta())?.is_some() {
            return unsuitable("it is a node's data directory. Copy only its ranges/ and index/ to a new directory");
        }
        if file_type(&layout.ranges())?.is_none() && file_type(&layout.index())?.is_none() {
            return unsuitable("it has neither ranges/ nor index/. Name the directory that contains both");
        }
        let ranges = chain(&layout)?;
        let next = ranges.last().map_or(0, |range| range.last);
        // The node's own start has shown that its ranges reach the active one.
        if !donor.is_own && has_range_after(&layout, next)? {
            return Err(AdoptionError::Damaged(format!("{} is missing", ranges::path(&layout, next).display())));
        }
        let Some(oldest) = ranges.first() else {
            return unsuitable(
                "it has no sealed log range in ranges/. If the member has none either, the ledger is small enough to \
                 go without --from",
            );
        };
        let owner = oldest.seal.fields[0];
        if let Some(other) = ranges.iter().find(|range| range.seal.fields[0] != owner) {
            let why =
                format!("{} and {} come from different members", oldest.seal.dir.display(), other.seal.dir.display());
            return Err(AdoptionError::Damaged(why));
        }
        let index_dir = donor.index.map_or_else(|| layout.index(), Path::to_owned);
        let index = donor::select(&index_dir, owner, donor.height_max)?;
        if index.segments.is_empty() && !index.is_cut {
            return Err(AdoptionError::Damaged(format!("{} has no complete segment", index_dir.display())));
        }
        Ok(Self { ranges, index })
    }
}

/// Follows the ranges from record 0 on, as a start does. That skips any other directory, such as a piece that an
/// interrupted repair has left.
fn chain(layout: &Layout) -> Result<Vec<Range>, AdoptionError> {
    let mut ranges = Vec::new();
    let mut next = 0;
    while file_type(&ranges::path(layout, next))?.is_some() {
        let range = Range::read(&ranges::path(layout, next))?;
        if range.first != next {
            return Err(AdoptionError::Damaged(format!("{} has another range's files", range.seal.dir.display())));
        }
        next = range.last;
        ranges.push(range);
    }
    Ok(ranges)
}

/// Whether a sealed range begins after record `end`, so that there is a gap before it.
fn has_range_after(layout: &Layout, end: Index) -> Result<bool, StoreError> {
    for first in ranges::directories(layout)? {
        if first > end && file_type(&ranges::path(layout, first).join(seal::NAME))?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
