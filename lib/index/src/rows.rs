//! Turns a replayed block into rows of the memtable.

pub mod metadata;

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use raftbank_ledger::{
    Account, Block, Day, Entry, Fetched, MemberChange, Operation, Outcome, PendingStatus, Replay, RequestId, Touched,
};
use raftbank_query::{Mention, Position};

use crate::memtable::{Handle, Memtable};
use crate::{keys, mention, postings, value_dates};

/// Entries whose rows are prefetched together. Their cache lines must all fit the first-level cache.
const PREFETCH_ENTRIES: usize = 48;

/// The rows of the current memtable that later blocks append to.
pub struct OpenRows {
    salt: u64,
    buckets: Vec<Option<Handle>>,
    accounts: HashTable<(Account, postings::Writer)>,
    hasher: FixedState,
    dates: value_dates::Writer,
}

/// A block, and the ledger after it.
#[derive(Clone, Copy)]
pub struct Replayed<'a> {
    pub block: &'a Block,
    pub replay: &'a Replay,
    pub fetched: &'a Fetched,
    pub touched: &'a Touched,
}

impl OpenRows {
    pub fn new(salt: u64) -> Self {
        Self {
            salt,
            buckets: vec![None; keys::BUCKETS],
            accounts: HashTable::new(),
            hasher: FixedState::with_seed(salt),
            dates: value_dates::Writer::default(),
        }
    }

    pub fn write(&mut self, memtable: &mut Memtable, replayed: Replayed<'_>) {
        let Replayed { block, replay, fetched, touched } = replayed;
        let (height, day) = (block.header.height, Day::of(block.header.time_ms));
        // Needed only for accounts that this memtable has not seen yet.
        let hasher = self.hasher.clone();
        let before = LazyCell::new(|| {
            let mut before = HashMap::with_capacity_and_hasher(touched.accounts.len(), hasher.clone());
            before.extend(touched.accounts.iter().map(|(account, state)| (account, *state)));
            before
        });
        // A post that precedes its hold in the block refers to nothing.
        let may_hold = |(_, entry): &(u32, &Entry)| entry.request.operation.may_place_holds();
        let placing = (0..).zip(&block.entries).filter(may_hold);
        let placed: HashMap<&RequestId, u32> =
            placing.flat_map(|(index, entry)| entry.ids().map(move |id| (id, index))).collect();
        let mut named = Vec::new();
        for (index, entry) in (0..).zip(&block.entries) {
            let (position, request) = (Position::new(height, index), &entry.request);
            let is_committed = entry.outcome == Outcome::Committed;
            if (index as usize).is_multiple_of(PREFETCH_ENTRIES) {
                self.prefetch(memtable, &block.entries[index as usize..]);
            }
            self.write_id(memtable, &request.id, position);
            entry.hold_ids().for_each(|id| self.write_id(memtable, id, position));
            if is_committed {
                write_refunds(memtable, entry, position);
                if matches!(request.operation, Operation::Member(MemberChange::Signed { .. })) {
                    memtable.insert(keys::with(&[keys::SIGNED], height), Vec::new());
                }
            }
            let ended = request.operation.ended_hold_of_single_verb();
            let ended = ended.filter(|id| placed.get(id).is_none_or(|placed| *placed < index));
            let hold = ended.and_then(|id| replay.state().hold_with(fetched, id));
            let date = request.date.filter(|date| *date != day);
            if let Some(date) = date.filter(|_| is_committed) {
                self.dates.push(memtable, None, date, &Mention::bare(position, day));
            }
            let sets_terms = matches!(
                request.operation,
                Operation::Open { .. } | Operation::Overdraft { .. } | Operation::Close { .. }
            );
            mention::of_entry(entry, hold, Mention { date, ..Mention::bare(position, day) }, &mut named);
            for (account, mention) in named.drain(..) {
                if let Some(date) = date {
                    self.dates.push(memtable, Some(&account), date, &mention);
                }
                let unchanged = || replay.account(&account).filter(|_| height > 0);
                let new = || {
                    (account.clone(), postings::Writer::new(before.get(&account).copied().unwrap_or_else(unchanged)))
                };
                let (hash, rehash) = (hasher.hash_one(&account), |(name, _): &(Account, _)| hasher.hash_one(name));
                let found = self.accounts.entry(hash, |(name, _)| *name == account, rehash);
                let (_, writer) = found.or_insert_with(new).into_mut();
                let terms = if sets_terms || !writer.exists() { replay.account(&account) } else { None };
                writer.push(memtable, &account, &mention, terms);
            }
        }
        write_finished(memtable, replayed);
        write_closed_period(memtable, replayed);
    }

    /// Touches the rows that the next transfers append to. Each is three dependent cache misses away, and the processor
    /// overlaps misses only within short loops such as these.
    fn prefetch(&self, memtable: &Memtable, entries: &[Entry]) {
        let (mut hashes, mut rows) =
            (Vec::with_capacity(2 * PREFETCH_ENTRIES), Vec::with_capacity(3 * PREFETCH_ENTRIES));
        for Entry { request, .. } in entries.iter().take(PREFETCH_ENTRIES) {
            rows.push(self.buckets[keys::bucket_of(keys::hash(self.salt, request.id.as_str().as_bytes()))]);
            if let Operation::Transfer { from, to, .. } = &request.operation {
                hashes.extend([from, to].map(|account| self.hasher.hash_one(account)));
            }
        }
        let writers = Vec::from_iter(hashes.into_iter().filter_map(|hash| self.accounts.find(hash, |_| true)));
        rows.extend(writers.into_iter().map(|(name, writer)| {
            std::hint::black_box((name.as_str().len(), writer.exists()));
            writer.row()
        }));
        rows.into_iter().flatten().for_each(|row| memtable.touch(row));
    }

    fn write_id(&mut self, memtable: &mut Memtable, id: &RequestId, position: Position) {
        if planted!(ForgottenId) && position.0 % 11 == 5 {
            return;
        }
        let hash = keys::hash(self.salt, id.as_str().as_bytes());
        let bucket = keys::bucket_of(hash);
        let new = || memtable.insert(keys::with(&keys::bucket(bucket), position.0), Vec::new());
        let row = *self.buckets[bucket].get_or_insert_with(new);
        memtable.value_mut(row).extend_from_slice([hash.to_be_bytes(), position.0.to_be_bytes()].as_flattened());
    }
}

/// Lists a committed entry under each payment and hold that it refunds.
fn write_refunds(memtable: &mut Memtable, entry: &Entry, position: Position) {
    let refunded = entry.request.operation.refunded_ids();
    if !refunded.is_empty() {
        for id in BTreeSet::from_iter(refunded) {
            memtable.insert(keys::with(&keys::named(keys::REFUND, id.as_str()), position.0), Vec::new());
        }
    }
}

/// Records the closed period after a block that may have changed it.
fn write_closed_period(memtable: &mut Memtable, Replayed { block, replay, .. }: Replayed<'_>) {
    let changes_period = |entry: &Entry| {
        matches!(entry.request.operation, Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. })
    };
    if block.entries.iter().any(changes_period) {
        let day = replay.state().closed_through().map_or(0, Day::number);
        memtable.insert(keys::with(&[keys::CLOSED], block.header.height), keys::with(&[], day.into()));
    }
}

/// The holds and refund totals that the ledger may evict.
fn write_finished(memtable: &mut Memtable, Replayed { block, replay, touched, .. }: Replayed<'_>) {
    let (state, height) = (replay.state(), block.header.height);
    for (id, hold) in touched.finished_holds.iter().filter_map(|id| Some((id, state.pendings().get(id)?))) {
        memtable.insert(keys::with(&keys::named(keys::HOLD, id.as_str()), height), hold.encode());
        if hold.status == PendingStatus::Expired {
            memtable
                .insert([&keys::with(&[keys::EXPIRED], hold.expires_ms), id.as_str().as_bytes()].concat(), Vec::new());
        }
    }
    for (id, refund) in touched.refunded.iter().filter_map(|id| Some((id, state.returned(id)?))) {
        memtable.insert(
            keys::with(&keys::named(keys::REFUNDED, id.as_str()), height),
            keys::refund_row(refund, block.seed()),
        );
    }
}
