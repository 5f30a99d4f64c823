//! Lookups by request id: the request itself, its hold and its refunds.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use raftbank_ledger::{
    Archived, Day, Entry, Fetched, IdRecord, Leaf, LineKind, LocalDate, Pending, Replay, RequestId, Returned,
};
use raftbank_query::Position;

use crate::progress::{OnProgress, Progress};
use crate::segment::Segment;
use crate::view::Scan;
use crate::{Error, View, keys};

impl View {
    /// False if the segments certainly hold none of these ids. Reads only memory.
    pub fn may_contain(&self, ids: &[RequestId]) -> bool {
        ids.iter().any(|id| self.segments_with(self.hash(id)).next().is_some())
    }

    /// The segments whose filters pass this hash, the oldest first.
    fn segments_with(&self, hash: u64) -> impl DoubleEndedIterator<Item = &Arc<Segment>> {
        let groups = self.groups().filter(move |(group, _)| group.is_none_or(|group| group.contains(hash)));
        groups.flat_map(|(_, members)| members).filter(move |segment| segment.filter.contains_hash(hash))
    }

    pub(crate) fn hash(&self, id: &RequestId) -> u64 {
        keys::hash(self.salt, id.as_str().as_bytes())
    }

    /// Fetches the archived records of these ids as of block `as_of`.
    ///
    /// # Errors
    /// `Behind` if no segment has that block, because the result would lack ids; `Io`, `Corrupt`.
    pub fn fetch(&self, ids: Vec<RequestId>, as_of: u64) -> Result<Fetched, Error> {
        if as_of > self.archived().unwrap_or(0) {
            return Err(Error::Behind(as_of));
        }
        let hashes: Vec<u64> = ids.iter().map(|id| self.hash(id)).collect();
        let mut found = BTreeMap::new();
        let asked = LazyCell::new(|| BTreeSet::from_iter(&ids));
        for (group, members) in self.groups() {
            let passed = group.map_or_else(|| vec![true; ids.len()], |group| group.contains_each(&hashes));
            let passed: Vec<_> = (0..ids.len()).filter(|at| passed[*at]).collect();
            for segment in members.iter().take_while(|segment| segment.span.first <= as_of) {
                let hits = segment.filter_each(passed.iter().map(|at| hashes[*at]));
                for id in passed.iter().zip(hits).filter(|(_, is_hit)| *is_hit).map(|(at, _)| &ids[*at]) {
                    if found.contains_key(id) {
                        continue;
                    }
                    let request = self.find_between(id, segment.span.first, segment.span.last.min(as_of))?;
                    let Some((position, time_ms, entry)) = request else { continue };
                    // A transaction is decoded once for all its holds.
                    for id in entry.ids().filter(|own| *own == id || asked.contains(own)) {
                        found.insert(id.clone(), self.archived_row(id, position, time_ms, &entry, as_of)?);
                    }
                }
            }
        }
        drop(asked);
        Ok(Fetched { as_of, asked: ids, found })
    }

    /// Like [`View::fetch`], but for any indexed block, including those that are not in a segment yet.
    pub(crate) fn fetch_indexed(&self, ids: Vec<RequestId>, as_of: u64) -> Result<Fetched, Error> {
        let mut found = BTreeMap::new();
        for id in &ids {
            if let Some((position, time_ms, entry)) = self.find(id)?.filter(|(position, ..)| position.height() <= as_of)
            {
                found.insert(id.clone(), self.archived_row(id, position, time_ms, &entry, as_of)?);
            }
        }
        Ok(Fetched { as_of, asked: ids, found })
    }

    fn archived_row(
        &self,
        id: &RequestId,
        position: Position,
        time_ms: u64,
        Entry { request, outcome }: &Entry,
        as_of: u64,
    ) -> Result<Archived, Error> {
        let height = position.height();
        let index = position.index();
        let is_hold_step = request.id != *id;
        let hold = if request.places_hold(id) {
            self.last_row(&keys::named(keys::HOLD, id.as_str()), as_of, as_of)?
        } else {
            None
        };
        let has_draws = !is_hold_step
            && request.operation.steps().any(|step| matches!(step.kind, LineKind::Draw | LineKind::PartialCapture));
        let refund = match self.refund_total(id, height..=as_of)? {
            None if has_draws => self.drawn(id, height)?,
            total => total,
        };
        Ok(Archived {
            record: match is_hold_step {
                true => IdRecord::of_hold_step(height, index),
                false => {
                    // The parent matters only for an earlier date, so most lookups are spared its header.
                    let is_earlier = request.date.is_some_and(|date| date < Day::of(time_ms));
                    let parent_ms = if is_earlier && height > 0 { self.header(height - 1)?.time_ms } else { 0 };
                    let local_date = LocalDate::after(request.date, time_ms, parent_ms);
                    IdRecord { height, index, digest: request.digest(), outcome: *outcome, local_date }
                }
            },
            hold: hold.map(|(_, row)| Pending::decode(&row)).transpose().map_err(|_| Error::malformed("hold"))?,
            refund,
        })
    }

    /// See [`raftbank_query::Source::drawn`].
    pub(crate) fn drawn(&self, id: &RequestId, height: u64) -> Result<Option<Returned>, Error> {
        let row = self.last_row_in(&keys::named(keys::DRAWN, id.as_str()), height, height..=height)?;
        row.map(|(_, row)| Returned::decode(&row).map_err(|_| Error::malformed("draw"))).transpose()
    }

    /// See [`raftbank_query::Source::refund_total`].
    pub(crate) fn refund_total(&self, id: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Returned>, Error> {
        let row = self.last_row_in(&keys::named(keys::REFUNDED, id.as_str()), *heights.end(), heights)?;
        let total = row.map(|(_, row)| keys::refund_in(&row).ok_or_else(|| Error::malformed("refund")));
        Ok(total.transpose()?.map(|(total, _)| total))
    }

    /// A request with its position and its block's time.
    pub(crate) fn find(&self, id: &RequestId) -> Result<Option<(Position, u64, Entry)>, Error> {
        // Holds tend to be captured in the order in which they were placed, so the next one lies beside the last.
        if let Some(position) = self.chunks.position_of(id)
            && let (time_ms, entry) = self.entry(position)?
            && entry.request.id == *id
        {
            return Ok(Some((position, time_ms, entry)));
        }
        for segment in self.segments_with(self.hash(id)).rev() {
            if let Some(found) = self.find_between(id, segment.span.first, segment.span.last)? {
                return Ok(Some(found));
            }
        }
        self.find_between(id, self.archived().map_or(0, |last| last + 1), self.height())
    }

    /// Caches a hold that a scan has read, because it is likely to come across the capture soon.
    pub(crate) fn expect_capture(&self, position: Position, time_ms: u64, entry: &Entry) {
        if entry.request.operation.single_kind() == Some(LineKind::Hold) {
            self.tables.recent_finds.insert(self.hash(&entry.request.id), position, time_ms, entry);
        }
    }

    /// The blocks must be those of one segment, or of the memtable.
    fn find_between(&self, id: &RequestId, first: u64, last: u64) -> Result<Option<(Position, u64, Entry)>, Error> {
        let hash = self.hash(id);
        if let Some(found) = self.tables.recent_finds.get(hash, id) {
            return Ok((first..=last).contains(&found.0.height()).then_some(found));
        }
        let bucket = if Some(first) > self.archived() { keys::stripe_of(hash) } else { keys::bucket_of(hash) };
        let bucket = keys::bucket(bucket);
        let mut found = None;
        let end = keys::with(&bucket, u64::MAX);
        self.scan(&Scan { keys: &bucket[..]..=&end[..], heights: first..=last, is_reverse: false }, |(_, row)| {
            for position in
                keys::ids_in(&row).filter(|(other, _)| *other == hash).map(|(_, position)| Position(position))
            {
                // The hash only narrows the search: the entry decides.
                if position.height() <= last
                    && let (time_ms, entry) = self.entry(position)?
                    && entry.ids().any(|own| own == id)
                {
                    found = Some((position, time_ms, entry));
                }
            }
            Ok::<_, Error>(found.is_none())
        })?;
        if let Some((position, time_ms, entry)) = &found {
            self.tables.recent_finds.insert(hash, *position, *time_ms, entry);
        }
        Ok(found)
    }

    /// The state tree's leaves for the holds and refund totals that `replay` has evicted, with older versions before
    /// newer ones.
    pub(crate) fn evicted_leaves(&self, replay: &Replay, on_progress: OnProgress<'_>) -> Result<Vec<Leaf>, Error> {
        let mut leaves = Vec::new();
        let Some(as_of) = replay.state().archived() else { return Ok(leaves) };
        let mut done = 0_u64;
        let mut count = || {
            done += 1;
            if done.is_multiple_of(4_096) {
                on_progress(Progress::Reading { what: "finished holds and refunds", done, total: None });
            }
        };
        if let Some(last) = replay.finished_holds_until() {
            self.each_version(keys::HOLD, last.min(as_of), |id, _, row| {
                leaves.extend(replay.hold_leaf(&id, &Pending::decode(row).map_err(|_| Error::malformed("hold"))?));
                count();
                Ok(())
            })?;
        }
        // Each block that refunds a payment writes its total. Within a segment those rows are adjacent, the newest last.
        let leaf = |id: &RequestId, row: &[u8]| {
            let (total, seed) = keys::refund_in(row).ok_or_else(|| Error::malformed("refund"))?;
            Ok::<_, Error>(replay.refund_leaf(id, &total, seed))
        };
        let mut payment = None;
        let mut newest = Vec::new();
        self.each_version(keys::REFUNDED, as_of, |id, _, row| {
            if let Some(previous) = payment.replace(id.clone()).filter(|previous| *previous != id) {
                leaves.push(leaf(&previous, &newest)?);
            }
            row.clone_into(&mut newest);
            count();
            Ok(())
        })?;
        leaves.extend(payment.map(|id| leaf(&id, &newest)).transpose()?);
        Ok(leaves)
    }

    /// Visits id, height and value of the rows of holds, refund totals or draws that the blocks up to `last` wrote.
    pub(crate) fn each_version(
        &self,
        kind: u8,
        last: u64,
        mut each: impl FnMut(RequestId, u64, &[u8]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.scan_prefix(&[kind], last, |(key, row)| match keys::suffix(&key) {
            height if height <= last => each(id_in(key.get(1..key.len().saturating_sub(9)))?, height, &row),
            _ => Ok(()),
        })
    }

    /// Up to `limit` holds that expired in the blocks up to `last`, in order of expiry: after the cursor `after`, and no
    /// later than `until_ms`.
    pub(crate) fn expired(
        &self,
        (after_ms, after_id): &(u64, String),
        until_ms: u64,
        last: u64,
        limit: usize,
    ) -> Result<Vec<(RequestId, Pending)>, Error> {
        // Without an id, the cursor is after that whole millisecond.
        let id: &[u8] = if after_id.is_empty() { &[0xff] } else { after_id.as_bytes() };
        let start = [&keys::with(&[keys::EXPIRED], *after_ms), id, &[0]].concat();
        let end = [keys::with(&[keys::EXPIRED], until_ms), vec![0xff]].concat();
        let mut holds = Vec::new();
        if start > end {
            return Ok(holds);
        }
        // Holds expire in this order, so later segments hold later keys.
        self.scan(&Scan { keys: &start[..]..=&end[..], heights: 0..=last, is_reverse: false }, |(key, _)| {
            let id = id_in(key.get(9..))?;
            if let Some((_, row)) = self.last_row(&keys::named(keys::HOLD, id.as_str()), last, last)? {
                holds.push((id, Pending::decode(&row).map_err(|_| Error::malformed("hold"))?));
            }
            Ok::<_, Error>(holds.len() < limit)
        })?;
        Ok(holds)
    }
}

fn id_in(bytes: Option<&[u8]>) -> Result<RequestId, Error> {
    let text = bytes.and_then(|bytes| std::str::from_utf8(bytes).ok());
    text.and_then(|text| RequestId::parse(text).ok()).ok_or_else(|| Error::malformed("id"))
}
