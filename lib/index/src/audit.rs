//! Checks of the whole index: the scrub compares checksums, and the audit compares the ids, finished holds and draws
//! with the blocks.

use raftbank_ledger::{Replay, RequestId, Violation};
use raftbank_query::Position;

use crate::snapshot::{Snapshot, broken};
use crate::view::Scan;
use crate::{Error, Index, View, keys};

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
        let (mut next, mut removed) = (from, 0);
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

impl View {
    /// Checks that the index finds every request id of its blocks, that none occurs twice, and that its finished holds
    /// and draws are those of the blocks. `should_continue` is called periodically. Returns false if that aborted the
    /// audit.
    ///
    /// # Errors
    /// `Chain` if an id occurs twice; `Corrupt`, `Io`.
    pub fn audit(&self, should_continue: &mut dyn FnMut() -> bool) -> Result<bool, Error> {
        // Looking up each id would take a random read. Equal sums of salted hashes show that the sets are equal.
        let fingerprint = |hash: u64, position: u64| {
            keys::hash(self.salt, [hash.to_be_bytes(), position.to_be_bytes()].as_flattened())
        };
        let part_of = |height| self.segments.partition_point(|segment| segment.span.last < height);
        let mut sums = vec![0_u64; self.segments.len() + 1];
        // From feature level 3 on, no state root covers finished holds, or draws without refunds.
        let row_print = |kind: u8, id: &RequestId, height: u64, row: &[u8]| {
            keys::hash(self.salt, &[&keys::with(&keys::named(kind, id.as_str()), height), row].concat())
        };
        let (mut holds, mut draws) = (sums.clone(), sums.clone());
        let (mut replay, _) = Replay::new(&self.decoded_block(0)?, self.salt).map_err(broken(0))?;
        for height in 0..self.blocks {
            if !should_continue() {
                return Ok(false);
            }
            let part = part_of(height);
            let block = self.decoded_block(height)?;
            if height > 0 {
                let delta = replay.apply(&block, &self.references(&replay, &block)?).map_err(broken(height))?;
                for (id, hold) in delta.changes.finished_holds() {
                    holds[part] = holds[part].wrapping_add(row_print(keys::HOLD, id, height, &hold.encode()));
                }
                for (id, total) in delta.changes.refunds().filter(|(_, total)| !total.is_refunded()) {
                    draws[part] = draws[part].wrapping_add(row_print(keys::DRAWN, id, height, &total.encode()));
                }
            }
            if part_of(height + 1) > part {
                replay.evict();
            }
            for (index, id) in
                (0..).zip(&block.entries).flat_map(|(index, entry)| entry.ids().map(move |id| (index, id)))
            {
                let hash = self.hash(id);
                if self.segments.get(part).is_some_and(|segment| !segment.may_contain(hash)) {
                    return Err(self.corrupt(height, "has a filter that lacks a request id"));
                }
                sums[part] = sums[part].wrapping_add(fingerprint(hash, Position::new(height, index).0));
            }
        }
        for (kind, sums) in [(keys::HOLD, &mut holds), (keys::DRAWN, &mut draws)] {
            self.each_version(kind, self.height(), |id, height, row| {
                sums[part_of(height)] = sums[part_of(height)].wrapping_sub(row_print(kind, &id, height, row));
                Ok(())
            })?;
        }
        // In slices of the buckets, so that memory stays small however many ids there are.
        let step = keys::STRIPE_BUCKETS;
        for first in (0..keys::BUCKETS).step_by(step) {
            if !should_continue() {
                return Ok(false);
            }
            let (start, end, mut ids) = (keys::bucket(first), keys::bucket(first + step), Vec::new());
            self.scan(
                &Scan { keys: &start[..]..=&end[..], heights: 0..=self.height(), is_reverse: false },
                |(_, row)| {
                    ids.extend(keys::ids_in(&row).filter(|(_, position)| Position(*position).height() < self.blocks));
                    Ok::<_, Error>(true)
                },
            )?;
            for (hash, position) in &ids {
                let part = part_of(Position(*position).height());
                sums[part] = sums[part].wrapping_sub(fingerprint(*hash, *position));
            }
            ids.sort_unstable();
            ids.chunk_by(|one, other| one.0 == other.0)
                .filter(|same| same.len() > 1)
                .try_for_each(|same| self.check_distinct(same))?;
        }
        for (sums, what) in [
            (sums, "lacks a request id"),
            (holds, "has other finished holds than the blocks"),
            (draws, "has other draws than the blocks"),
        ] {
            if let Some(part) = sums.iter().position(|sum| *sum != 0) {
                let first = self.segments.get(part).map_or(self.height(), |segment| segment.span.first);
                return Err(self.corrupt(first, &format!("or of a later one {what}")));
            }
        }
        Ok(true)
    }

    fn check_distinct(&self, same_hash: &[(u64, u64)]) -> Result<(), Error> {
        let mut seen = Vec::new();
        for same_entry in same_hash.chunk_by(|one, other| one == other) {
            let (hash, position) = (same_entry[0].0, Position(same_entry[0].1));
            for id in self.entry(position)?.1.ids().filter(|id| self.hash(id) == hash) {
                if seen.contains(id) {
                    return Err(Error::Chain {
                        height: position.height(),
                        violation: Violation::IdTwice(id.to_string()),
                    });
                }
                seen.push(id.clone());
            }
        }
        Ok(())
    }
}
