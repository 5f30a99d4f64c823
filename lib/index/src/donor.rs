//! Selects the files to adopt from a copy of another index, without changing anything there.
//!
//! The copy may have been made while the index was written. It can therefore end with an unfinished segment or snapshot,
//! and have a merged segment beside the inputs of that merge.

use std::path::{Path, PathBuf};

use crate::inventory::segment_dirs;
use crate::seal::{self, Seal};
use crate::segment::{SegmentInfo, VERSION};
use crate::snapshot::Snapshot;
use crate::{Error, group_filter};

/// The position of the owner among the fields of a segment's seal.
pub const OWNER_FIELD: usize = 1;

/// The usable files of an index.
#[derive(Debug, Default)]
pub struct Selection {
    /// The segments from block 0 on, without a gap.
    pub segments: Vec<Seal>,
    /// Their group filters and snapshots, which have no owner and carry their own checksums.
    pub files: Vec<PathBuf>,
    /// Whether further segments were left out because of the height.
    pub is_cut: bool,
}

/// Selects the segments that end no later than block `height_max`.
///
/// # Errors
/// `Corrupt` if a segment is missing or incomplete, or has another `owner`; `Io`.
pub fn select(dir: &Path, owner: u64, height_max: u64) -> Result<Selection, Error> {
    if !dir.is_dir() {
        return Err(Error::Corrupt(format!("{} is missing", dir.display())));
    }
    let mut selection = Selection::default();
    let mut next = 0;
    let mut unusable = None;
    for (blocks, path) in segment_dirs(dir)? {
        if *blocks.start() > next && !selection.is_cut {
            let gap = format!("{} has no complete segment that begins with block {next}", dir.display());
            return Err(unusable.unwrap_or(Error::Corrupt(gap)));
        }
        let seal = match Seal::read(&path) {
            Ok(seal) => seal,
            Err(error @ Error::Corrupt(_)) => {
                // A segment that was still being written has no seal, or an empty one.
                let has_seal = path.join(seal::NAME).metadata().is_ok_and(|file| file.len() > 0);
                let is_damaged = *blocks.start() == next && has_seal;
                unusable = unusable.or(is_damaged.then_some(error));
                continue;
            }
            Err(error) => return Err(error),
        };
        let refuse = |why: &str| Err(Error::Corrupt(format!("{} {why}", path.display())));
        if seal.fields.first() != Some(&VERSION) {
            return refuse("was written by another version of raftbank");
        }
        let Some((_, _, group)) = SegmentInfo::of_seal(&seal, owner) else {
            return refuse("comes from another member than the log ranges");
        };
        if *blocks.start() != next {
            continue;
        }
        unusable = None;
        selection.is_cut = *blocks.end() > height_max;
        if !selection.is_cut {
            next = blocks.end().saturating_add(1);
            selection.files.extend(group.map(|[id, _]| group_filter::path_of(dir, id)));
            selection.segments.push(seal);
        }
    }
    if let Some(error) = unusable {
        return Err(error);
    }
    // A snapshot that a crash has torn stays in a healthy member's directory until the next scrub.
    for snapshot in Snapshot::list(dir)? {
        if snapshot.height < next && snapshot.is_intact(&mut |_| true)? == Some(true) {
            selection.files.push(snapshot.path);
        }
    }
    selection.files.sort();
    selection.files.dedup();
    Ok(selection)
}

/// The last block of an index's sealed segments, going by their names.
///
/// # Errors
/// `Io`.
pub fn last_height(dir: &Path) -> Result<u64, Error> {
    let sealed = segment_dirs(dir)?.into_iter().filter(|(_, path)| path.join(seal::NAME).exists());
    Ok(sealed.map(|(blocks, _)| *blocks.end()).fold(0, u64::max))
}
