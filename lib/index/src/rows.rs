//! Turns a block and its changes into rows of the memtable.

pub mod metadata;
mod writers;

use std::collections::BTreeSet;

use raftbank_ledger::{
    Changes, Day, Entry, MemberChange, Operation, Outcome, Outline, PendingStatus, Refusal, Replay, Verb,
};
use raftbank_query::{Mention, Position};

use self::writers::Writers;
use crate::memtable::{Handle, Memtable};
use crate::{keys, mention, value_dates};

/// Ids or lines whose rows are prefetched together. Their cache lines must all fit the first-level cache.
const PREFETCHED: usize = 48;

/// The rows of the current memtable that later blocks append to.
pub struct OpenRows {
    salt: u64,
    buckets: Vec<Option<Handle>>,
    accounts: Writers,
    dates: value_dates::Writer,
}

impl OpenRows {
    pub fn new(salt: u64) -> Self {
        let (accounts, dates) = Default::default();
        Self { salt, buckets: vec![None; keys::BUCKETS], accounts, dates }
    }

    /// Forgets all rows, because the memtable was flushed.
    pub fn close(&mut self) {
        self.buckets.fill(None);
        self.accounts.clear();
        self.dates = value_dates::Writer::default();
    }

    /// `replay` has not adopted the changes yet.
    pub fn write(&mut self, memtable: &mut Memtable, block: &Outline<'_>, changes: &Changes, replay: &Replay) {
        let height = block.header.height;
        self.write_ids(memtable, block);
        self.write_postings(memtable, block, changes, replay);
        for (index, entry) in block.decoded.iter().filter(|(_, entry)| entry.outcome == Outcome::Committed) {
            write_refunds(memtable, entry, Position::new(height, *index));
            if matches!(entry.request.operation, Operation::Member(MemberChange::Signed { .. })) {
                memtable.insert(keys::with(&[keys::SIGNED], height), Vec::new());
            }
        }
        write_finished(memtable, block, changes);
        write_closed_period(memtable, block, changes.closed_through().unwrap_or(replay.state().closed_through()));
    }

    fn write_ids(&mut self, memtable: &mut Memtable, block: &Outline<'_>) {
        let mut ids = Vec::with_capacity(block.entries.len());
        let mut decoded = block.decoded.iter().peekable();
        for (index, entry) in (0..).zip(&block.entries) {
            ids.push((keys::hash(self.salt, entry.id), index));
            if let Some((_, entry)) = decoded.next_if(|(at, _)| *at == index) {
                ids.extend(entry.hold_ids().map(|id| (keys::hash(self.salt, id.as_str().as_bytes()), index)));
            }
        }
        for ids in ids.chunks(PREFETCHED) {
            // The processor overlaps cache misses only within short loops such as this.
            ids.iter().filter_map(|(hash, _)| self.buckets[keys::bucket_of(*hash)]).for_each(|row| memtable.touch(row));
            for (hash, index) in ids {
                self.write_id(memtable, *hash, Position::new(block.header.height, *index));
            }
        }
    }

    fn write_id(&mut self, memtable: &mut Memtable, hash: u64, position: Position) {
        if planted!(ForgottenId) && position.0 % 11 == 5 {
            return;
        }
        let bucket = keys::bucket_of(hash);
        let new = || memtable.insert(keys::with(&keys::bucket(bucket), position.0), Vec::new());
        let row = *self.buckets[bucket].get_or_insert_with(new);
        memtable.value_mut(row).extend_from_slice([hash.to_be_bytes(), position.0.to_be_bytes()].as_flattened());
    }

    fn write_postings(&mut self, memtable: &mut Memtable, block: &Outline<'_>, changes: &Changes, replay: &Replay) {
        let (height, day) = (block.header.height, Day::of(block.header.time_ms));
        let (writers, lines) = (self.accounts.resolve(changes, replay), changes.lines());
        let (mut next, mut prefetched) = (0, 0);
        for (index, entry) in (0..).zip(&block.entries) {
            if next >= prefetched {
                prefetched = lines.len().min(next + PREFETCHED);
                let slots = lines[next..prefetched].iter().flat_map(|line| [line.from, line.to]);
                slots.for_each(|slot| self.accounts.touch(writers[slot as usize], memtable));
            }
            let position = Position::new(height, index);
            let date = entry.date.filter(|date| *date != day);
            if let Some(date) = date.filter(|_| entry.outcome == Outcome::Committed) {
                self.dates.push(memtable, None, date, &Mention::bare(position, day));
            }
            let own = &lines[next..][..lines[next..].iter().take_while(|line| line.entry == index).count()];
            next += own.len();
            let sets_terms = matches!(entry.verb, Verb::Open | Verb::Overdraft | Verb::Close);
            let is_period_closed = entry.outcome == Outcome::Refused(Refusal::PeriodClosed);
            mention::of_lines(
                own,
                Mention { date, is_period_closed, ..Mention::bare(position, day) },
                |slot, mention| {
                    let account = || replay.named(changes, slot);
                    if let Some(date) = date {
                        self.dates.push(memtable, Some(account().name), date, mention);
                    }
                    let writer = self.accounts.get_mut(writers[slot as usize]);
                    let terms = if sets_terms || !writer.exists() { account().after } else { None };
                    writer.push(memtable, || account().name, mention, terms);
                },
            );
        }
    }
}

/// Lists a committed entry under each payment and hold that it refunds.
fn write_refunds(memtable: &mut Memtable, entry: &Entry, position: Position) {
    for id in BTreeSet::from_iter(entry.request.operation.refunded_ids()) {
        memtable.insert(keys::with(&keys::named(keys::REFUND, id.as_str()), position.0), Vec::new());
    }
}

/// Records the closed period after a block that may have changed it.
fn write_closed_period(memtable: &mut Memtable, block: &Outline<'_>, closed_through: Option<Day>) {
    let changes_period = |(_, entry): &(u32, Entry)| {
        matches!(entry.request.operation, Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. })
    };
    if block.decoded.iter().any(changes_period) {
        let day = closed_through.map_or(0, Day::number);
        memtable.insert(keys::with(&[keys::CLOSED], block.header.height), keys::with(&[], day.into()));
    }
}

/// The holds and refund totals that the ledger may evict.
fn write_finished(memtable: &mut Memtable, block: &Outline<'_>, changes: &Changes) {
    let (height, seed) = (block.header.height, block.blinding.map(|blinding| blinding.seed));
    for (id, hold) in changes.finished_holds() {
        memtable.insert(keys::with(&keys::named(keys::HOLD, id.as_str()), height), hold.encode());
        if hold.status == PendingStatus::Expired {
            memtable
                .insert([&keys::with(&[keys::EXPIRED], hold.expires_ms), id.as_str().as_bytes()].concat(), Vec::new());
        }
    }
    for (id, total) in changes.refunds() {
        memtable.insert(keys::with(&keys::named(keys::REFUNDED, id.as_str()), height), keys::refund_row(total, seed));
    }
}
