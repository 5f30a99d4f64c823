//! Lists a donor's files, and checks that they are complete and all come from one member.

use raftbank_consensus::Index;
use raftbank_index::donor::{self, Selection};

use super::{AdoptionError, Donor};
use crate::crashsafe;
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
        let ranges = list_ranges(&layout)?;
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
        let mut next = 0;
        for range in &ranges {
            if range.first != next {
                return Err(AdoptionError::Damaged(format!("{} is missing", ranges::path(&layout, next).display())));
            }
            next = range.last;
        }
        let index = donor::select(&layout.index(), owner, donor.height_max)?;
        if index.segments.is_empty() && !index.is_cut {
            return Err(AdoptionError::Damaged(format!("{} has no complete segment", layout.index().display())));
        }
        Ok(Self { ranges, index })
    }
}

fn list_ranges(layout: &Layout) -> Result<Vec<Range>, AdoptionError> {
    if file_type(&layout.ranges())?.is_none() {
        return Ok(Vec::new());
    }
    let entries = crashsafe::list(&layout.ranges())?;
    let mut firsts: Vec<Index> =
        entries.iter().filter_map(|(dir, _)| dir.file_name()?.to_str()?.parse().ok()).collect();
    firsts.sort_unstable();
    firsts.into_iter().map(|first| Ok(Range::read(&ranges::path(layout, first))?)).collect()
}
