//! Compares all sealed files with their checksums, in steps after which it can resume.

use raftbank_consensus::Index;
use raftbank_log::StoreError;

use super::derived::of_index;
use super::ranges::of_seal;
use super::reader::SledReader;

/// How far a scrub has come. Positions stay valid when ranges are repaired and segments are merged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScrubPosition {
    /// The sealed ranges up to this record are done.
    pub record: Index,
    /// The index segments before this block are done.
    pub height: u64,
}

impl SledReader {
    /// [`SledReader::scrub_from`] the beginning.
    ///
    /// # Errors
    /// As `scrub_from`.
    pub fn scrub(&self, pace: &mut dyn FnMut(u64) -> bool) -> Result<Option<u64>, StoreError> {
        self.scrub_from(ScrubPosition::default(), &mut drop, pace)
    }

    /// Checks the sealed files of the log and the index, except for ranges that already wait for a repair. `pace`
    /// receives the size of each read, and returns false to stop; the result is then `None`. Otherwise it is the number
    /// of corrupt snapshots removed.
    ///
    /// # Errors
    /// `Corrupt` if a range is, which then waits for a repair; `Io`, also for a corrupt index.
    pub fn scrub_from(
        &self,
        mut position: ScrubPosition,
        on_advance: &mut dyn FnMut(ScrubPosition),
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<Option<u64>, StoreError> {
        let mut ranges = self.contents().ranges.clone();
        ranges.retain(|range| range.last > position.record && range.damage.is_none());
        for range in ranges {
            // The next start needs the seal itself.
            let checked = range.reread().and_then(|found| found.seal.scrub(pace).map_err(of_seal));
            if !checked.map_err(|error| self.note_damage(&range, error))? {
                return Ok(None);
            }
            position.record = range.last;
            on_advance(position);
        }
        let mut on_segment = |height| on_advance(ScrubPosition { height, ..position });
        self.index.scrub(position.height, &mut on_segment, pace).map_err(of_index)
    }
}
