//! Turns a block and its changes into rows of the memtable.

pub mod ids;
pub mod metadata;
pub mod stripes;
mod writers;

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{
    Account, Changes, Day, Entry, MemberChange, Operation, Outcome, Outline, PendingStatus, Refusal, Replay,
    SOURCES_LEVEL, Verb,
};
use raftbank_query::{Mention, Position, lineless_steps, opened_accounts};

use self::writers::Writers;
use crate::memtable::Memtable;
use crate::{hold_steps, keys, mention, value_dates};

/// A row that is ready for the memtable.
pub type KeyValue = (Vec<u8>, Vec<u8>);

/// The rows of the current memtable that later blocks append to.
pub struct OpenRows {
    ids: ids::Writer,
    accounts: Writers,
    dates: value_dates::Writer,
    pub stripes: stripes::Writer,
}

impl OpenRows {
    pub fn new(salt: u64) -> Self {
        Self {
            ids: ids::Writer::new(salt),
            accounts: Writers::default(),
            dates: value_dates::Writer::default(),
            stripes: stripes::Writer::default(),
        }
    }

    /// Finds the writers of the next block's accounts. `replay` has not adopted its changes yet.
    pub fn prepare(&mut self, changes: &Changes, replay: &Replay) {
        self.accounts.resolve(changes, replay);
    }

    /// Writes the block that was prepared. `replay` has adopted its changes now.
    pub fn write(&mut self, memtable: &mut Memtable, block: &Outline<'_>, changes: &Changes, replay: &Replay) {
        let height = block.header.height;
        self.ids.write(memtable, block);
        self.write_postings(memtable, block, changes, replay);
        for (index, entry) in block.decoded.iter().filter(|(_, entry)| entry.outcome == Outcome::Committed) {
            write_refunds(memtable, entry, Position::new(height, *index));
            hold_steps::write(memtable, entry, Position::new(height, *index), replay.state().pendings());
            if matches!(entry.request.operation, Operation::Member(MemberChange::Signed { .. })) {
                memtable.insert(keys::with(&[keys::SIGNED], height), Vec::new());
            }
        }
        write_finished(memtable, block, changes);
        write_closed_period(memtable, block, replay.state().closed_through());
    }

    fn write_postings(&mut self, memtable: &mut Memtable, block: &Outline<'_>, changes: &Changes, replay: &Replay) {
        let height = block.header.height;
        let day = Day::of(block.header.time_ms);
        // The rows of older blocks must stay as they are, or an upgrade would rebuild the index.
        let lists_declines = replay.state().level() >= SOURCES_LEVEL;
        let lines = changes.lines();
        let mut scratch = Vec::new();
        let mut next = 0;
        let mut prefetched = 0;
        for (index, entry) in (0..).zip(&block.entries) {
            if next >= prefetched {
                prefetched = next + self.accounts.prefetch(&lines[next..], memtable);
            }
            let position = Position::new(height, index);
            let date = entry.date.filter(|date| *date != day);
            if let Some(date) = date.filter(|_| lists_declines || entry.outcome == Outcome::Committed) {
                self.dates.push(memtable, None, date, &Mention::bare(position, day));
            }
            let own = &lines[next..][..lines[next..].iter().take_while(|line| line.entry == index).count()];
            next += own.len();
            let transaction = (entry.verb == Verb::Transaction).then(|| decoded_operation(block, index));
            let sets_terms = matches!(entry.verb, Verb::Open | Verb::Overdraft | Verb::Close)
                || transaction.is_some_and(|operation| opened_accounts(operation).next().is_some());
            let repeats = transaction.filter(|_| entry.outcome != Outcome::Committed).map(repeated_lines);
            let is_period_closed = entry.outcome == Outcome::Refused(Refusal::PeriodClosed);
            mention::of_lines(
                own,
                Mention { date, is_period_closed, ..Mention::bare(position, day) },
                |slot, mention| {
                    let account = || replay.named(changes, slot);
                    let repeated = repeats.as_ref().and_then(|repeats| repeats.get(account().name));
                    let corrected = repeated.map(|count| Mention { lines: mention.lines - count, ..*mention });
                    let mention = corrected.as_ref().unwrap_or(mention);
                    if let Some(date) = date {
                        self.dates.push(memtable, Some(account().name), date, mention);
                    }
                    let writer = self.accounts.get_mut(slot);
                    let terms = if sets_terms || !writer.exists() { account().after } else { None };
                    writer.push(memtable, || account().name, mention, terms, &mut scratch);
                },
            );
        }
    }
}

/// The operation of an entry that is not plain.
fn decoded_operation<'a>(block: &'a Outline<'_>, index: u32) -> &'a Operation {
    let at = block.decoded.binary_search_by_key(&index, |(index, _)| *index).expect("the entry was decoded");
    &block.decoded[at].1.request.operation
}

/// How many of each account's booked lines its history leaves out. A refused draw names its last source and its payee
/// twice: in its line, and as managed accounts.
fn repeated_lines(operation: &Operation) -> BTreeMap<&Account, u32> {
    let mut counts = BTreeMap::new();
    for account in operation.managed_accounts() {
        *counts.entry(account).or_insert(0) += 1;
    }
    for (.., account) in lineless_steps(operation) {
        _ = counts.entry(account).and_modify(|count| *count -= 1);
    }
    counts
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

/// The holds, refund totals and drawn amounts that the ledger may evict.
fn write_finished(memtable: &mut Memtable, block: &Outline<'_>, changes: &Changes) {
    let height = block.header.height;
    let seed = block.blinding.map(|blinding| blinding.seed);
    for (id, hold) in changes.finished_holds() {
        memtable.insert(keys::with(&keys::named(keys::HOLD, id.as_str()), height), hold.encode());
        if hold.status == PendingStatus::Expired {
            memtable
                .insert([&keys::with(&[keys::EXPIRED], hold.expires_ms), id.as_str().as_bytes()].concat(), Vec::new());
        }
    }
    for (id, total) in changes.refunds() {
        let (kind, row) = if total.is_refunded() {
            (keys::REFUNDED, keys::refund_row(total, seed))
        } else {
            (keys::DRAWN, total.encode())
        };
        memtable.insert(keys::with(&keys::named(kind, id.as_str()), height), row);
    }
}
