//! Compares the files of the index with their checksums.

use crate::snapshot::Snapshot;
use crate::{Error, Index};

impl Index {
    /// Compares every file with its checksum. `pace` receives the bytes read, and returns false to abort; the
    /// result is then `None`. Otherwise it is the number of corrupt snapshots, which are removed: older ones serve instead.
    /// It skips the segments that end before block `from`, and tells `on_advance` where a later call could continue.
    ///
    /// # Errors
    /// `Corrupt` if a segment or a filter is; the next start rebuilds it. `Io`.
    pub fn scrub(
        &self,
        from: u64,
        on_advance: &mut dyn FnMut(u64),
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<Option<u64>, Error> {
        let mut next = from;
        let mut removed = 0;
        // One segment at a time, so that a slow scrub does not keep merged ones on the disk.
        let segment_at = |height| self.view().segments.iter().find(|segment| segment.span.last >= height).cloned();
        while let Some(segment) = segment_at(next) {
            if !segment.seal.scrub(pace).map_err(|error| segment.condemn(error))? {
                return Ok(None);
            }
            next = segment.span.last + 1;
            on_advance(next);
        }
        let groups = self.view().group_filters();
        for group in groups {
            if !group.scrub(pace)? {
                return Ok(None);
            }
        }
        let dir = self.view().tables.dir.clone();
        // The newest one may be being written.
        for snapshot in Snapshot::list(&dir)?.iter().rev().skip(1) {
            if snapshot.is_intact(pace)? == Some(false) {
                tracing::warn!("removing the corrupt snapshot {}", snapshot.path.display());
                snapshot.remove()?;
                removed += 1;
            }
        }
        Ok(pace(0).then_some(removed))
    }
}
