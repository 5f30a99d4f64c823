//! The cost of a start and of a page of history does not grow with the chain.

use std::cell::Cell;
use std::ops::RangeInclusive;

use raftbank_ledger::{
    Account, AccountState, Balance, Day, Entry, Hash, Header, Metadata, Pending, RequestId, Returned, State,
};
use raftbank_query::{EachAccount, Error, Mentions, Position, Seek, Source, TagClause};

use super::chain::{IndexedChain, OWNER, directory, files, genesis};
use super::{credit, request};
use crate::snapshot::{KEPT_BYTES_PER_STEP, Snapshot};
use crate::{Indexer, Limits, View};

/// Counts each call and each visited posting, and refuses whatever reads whole blocks.
pub struct Counting(pub View, pub Cell<u64>);

impl Counting {
    fn count(&self) -> &impl Source {
        self.1.set(self.1.get() + 1);
        &self.0
    }

    /// Hands the mentions out one at a time, to count those that the query takes.
    fn count_each<'a>(&'a self, mut mentions: Mentions<'a>) -> Mentions<'a> {
        let mut buffer = Vec::new();
        Box::new(move |batch| {
            if buffer.is_empty() && !mentions(&mut buffer)? {
                return Ok(false);
            }
            if !buffer.is_empty() {
                self.count();
                batch.push(buffer.remove(0));
            }
            Ok(true)
        })
    }
}

impl Source for Counting {
    fn head(&self) -> u64 {
        self.0.head()
    }

    fn local_day(&self, time_ms: u64) -> Option<Day> {
        self.0.local_day(time_ms)
    }

    fn header(&self, height: u64) -> Result<Header, Error> {
        self.count().header(height)
    }

    fn block(&self, height: u64) -> Result<Vec<u8>, Error> {
        panic!("block {height} was read whole")
    }

    fn with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        each: &mut dyn FnMut(Position) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        self.count().with_metadata(key, value, span, &mut |position| {
            self.count();
            each(position)
        })
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Hash, Error> {
        self.count().log_node(level, index)
    }

    fn entry(&self, position: Position) -> Result<(u64, Entry), Error> {
        self.count().entry(position)
    }

    fn find(&self, id: &RequestId) -> Result<Option<(Position, u64, Entry)>, Error> {
        self.count().find(id)
    }

    fn account_state(&self, account: &Account, through: Position) -> Result<Option<AccountState>, Error> {
        self.count().account_state(account, through)
    }

    fn names_after(&self, after: Option<&Account>, limit: usize) -> Result<Vec<Account>, Error> {
        self.count().names_after(after, limit)
    }

    fn fetch(&self, ids: Vec<RequestId>, as_of: u64) -> Result<raftbank_ledger::Fetched, Error> {
        Source::fetch(self.count(), ids, as_of)
    }

    fn mentions(
        &self,
        account: &Account,
        span: RangeInclusive<Position>,
        is_reverse: bool,
    ) -> Result<Mentions<'_>, Error> {
        Ok(self.count_each(self.count().mentions(account, span, is_reverse)?))
    }

    fn summed_mentions(&self, account: &Account, span: RangeInclusive<Position>) -> Result<Mentions<'_>, Error> {
        Ok(self.count_each(self.count().summed_mentions(account, span)?))
    }

    fn dated_mentions(
        &self,
        account: Option<&Account>,
        first: (u32, Position),
        last: u32,
        heights: RangeInclusive<u64>,
        may_sum: bool,
    ) -> Result<Mentions<'_>, Error> {
        Ok(self.count_each(self.count().dated_mentions(account, first, last, heights, may_sum)?))
    }

    fn mentions_of_all(
        &self,
        accounts: &[&Account],
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), Error> {
        self.count().mentions_of_all(accounts, heights, may_sum, each)
    }

    fn dated_mentions_of_all(
        &self,
        accounts: &[&Account],
        days: RangeInclusive<u32>,
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), Error> {
        self.count().dated_mentions_of_all(accounts, days, heights, may_sum, &mut |at, mentions| {
            self.1.set(self.1.get() + mentions.len() as u64);
            each(at, mentions)
        })
    }

    fn lines_through(&self, account: &Account, position: Position) -> Result<u64, Error> {
        self.count().lines_through(account, position)
    }

    fn account_states(&self, accounts: &[&Account], through: Position) -> Result<Vec<Option<AccountState>>, Error> {
        self.1.set(self.1.get() + accounts.len() as u64);
        self.count().account_states(accounts, through)
    }

    fn date_corrections(&self, accounts: &[&Account], day: Day) -> Result<Vec<Balance>, Error> {
        self.count().date_corrections(accounts, day)
    }

    fn refunds(&self, payment: &RequestId, each: &mut dyn FnMut(Position) -> Result<(), Error>) -> Result<(), Error> {
        self.count().refunds(payment, each)
    }

    fn refund_total(&self, payment: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Returned>, Error> {
        self.count().refund_total(payment, heights)
    }

    fn drawn(&self, payment: &RequestId, height: u64) -> Result<Option<Returned>, Error> {
        self.count().drawn(payment, height)
    }

    fn changed_hold(&self, hold: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Pending>, Error> {
        self.count().changed_hold(hold, heights)
    }

    fn hold_steps(&self, hold: &RequestId, before: Position, limit: usize) -> Result<Vec<Position>, Error> {
        self.count().hold_steps(hold, before, limit)
    }

    fn account_metadata(&self, account: &Account, height: u64) -> Result<Metadata, Error> {
        self.count().account_metadata(account, height)
    }

    fn closed_through(&self, height: u64) -> Result<Option<Day>, Error> {
        self.count().closed_through(height)
    }

    fn has_metadata(&self) -> Result<bool, Error> {
        self.count().has_metadata()
    }

    fn first_with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, Error> {
        self.count().first_with_metadata(key, value, span, limit)
    }

    fn tagged(&self, clauses: &[TagClause], span: RangeInclusive<Position>) -> Result<Seek<'_>, Error> {
        self.count().tagged(clauses, span)
    }

    fn signed_blocks(&self) -> Result<Vec<u64>, Error> {
        self.count().signed_blocks()
    }

    fn expired(
        &self,
        after: &(u64, String),
        until_ms: u64,
        last: u64,
        limit: usize,
    ) -> Result<Vec<(RequestId, Pending)>, Error> {
        self.count().expired(after, until_ms, last, limit)
    }

    fn state_at(&self, height: u64, _: &mut dyn FnMut(u64, u64) -> Result<(), Error>) -> Result<State, Error> {
        panic!("the chain was replayed up to block {height}")
    }
}

fn grow(chain: &mut IndexedChain, blocks: u64, requests: u64) {
    for _ in 0..blocks {
        let height = chain.head();
        chain.push(2, (0..requests).map(|index| request(&format!("{height}-{index}"), credit("alice", 1))).collect());
    }
}

#[test]
fn start_replays_only_the_blocks_after_the_newest_usable_snapshot() {
    let mut chain = IndexedChain::begun();
    grow(&mut chain, 41, 2);
    let dir = directory(&files(chain.dir.path()));
    let archived = chain.view().archived().unwrap();
    let replayed = || {
        let mut count = 0;
        let mut on_progress = |progress| {
            if let crate::progress::Progress::Reading { what: "blocks since the snapshot", .. } = progress {
                count += 1;
            }
        };
        crate::Inventory::of(dir.path(), OWNER, &mut |_| Ok(true), &mut on_progress, &mut Vec::new())
            .and_then(|inventory| Indexer::open(inventory, chain.limits, &mut on_progress))
            .unwrap();
        count
    };
    let snapshots = Snapshot::list(dir.path()).unwrap();
    assert!(snapshots.len() >= 2, "{snapshots:?}");
    assert!(archived - snapshots[snapshots.len() - 1].height <= 2, "{snapshots:?}");
    for snapshot in snapshots.iter().rev() {
        assert_eq!(replayed(), archived - snapshot.height);
        snapshot.remove().unwrap();
    }
    assert_eq!(replayed(), archived);
}

#[test]
fn old_snapshots_are_thinned_in_proportion_to_their_size() {
    let mut chain = IndexedChain::begun();
    grow(&mut chain, 100, 7);
    let snapshots = Snapshot::list(chain.dir.path()).unwrap();
    let flush = 2 * 11;
    let [old @ .., previous, newest] = &snapshots[..] else { panic!("{snapshots:?}") };
    assert!(old.len() >= 2, "{snapshots:?}");
    assert!(newest.work - previous.work == flush, "{snapshots:?}");
    for (earlier, later) in [0].into_iter().chain(old.iter().map(|snapshot| snapshot.work)).zip(old) {
        let spacing = std::fs::metadata(&later.path).unwrap().len() / KEPT_BYTES_PER_STEP;
        assert!(spacing > flush, "{snapshots:?}");
        assert!((spacing..spacing + 2 * flush).contains(&(later.work - earlier)), "{snapshots:?}");
    }
}

#[test]
fn consecutive_blocks_are_read_with_few_seeks_in_either_direction() {
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 1_600, merge_segments: 16 });
    grow(&mut chain, 200, 1);
    let last = chain.view().archived().unwrap();
    let forward: Vec<_> = (1..=last).collect();
    let read = |view: &View, height| view.entry(Position::new(height, 0)).unwrap();
    let expected: Vec<_> = forward.iter().map(|height| read(&chain.view(), *height)).collect();
    for heights in [forward.clone(), forward.into_iter().rev().collect()] {
        let view = chain.view();
        for (step, height) in heights.into_iter().enumerate() {
            assert_eq!(read(&view, height), expected[height as usize - 1]);
            // As for the hold of a capture.
            if step % 50 == 25 {
                read(&view, (height + 100) % last);
            }
        }
        let seeks = view.chunks.read_ahead().seeks;
        assert_eq!(last, 200, "{seeks} seeks for {last} blocks");
        assert!(seeks < 16, "{seeks} seeks for {last} blocks");
    }
}
