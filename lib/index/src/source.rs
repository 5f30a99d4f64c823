//! The index as the source of queries.

use std::ops::RangeInclusive;

use raftbank_ledger::{
    Account, AccountState, Balance, Day, Entry, Fetched, Hash, Header, Metadata, Pending, RequestId, Returned, State,
};
use raftbank_query::{EachAccount, Error as QueryError, Mentions, Position, Seek, Source, TagClause};

use crate::postings::Reading;
use crate::rows::stripes;
use crate::view::{self, Part, Scan};
use crate::{Error, View, keys, tags};

impl From<Error> for QueryError {
    fn from(error: Error) -> Self {
        match error {
            Error::Behind(height) => Self::disk_slow(height),
            other => Self::Storage(Box::new(other)),
        }
    }
}

impl View {
    /// The positions of the requests that may have a metadata pair.
    fn metadata_positions(
        &self,
        (key, value): (&str, &str),
        span: RangeInclusive<Position>,
        is_reverse: bool,
    ) -> impl Iterator<Item = Result<Position, Error>> {
        let prefix = keys::metadata(self.salt, key, value);
        let [first, last] = [span.start(), span.end()].map(|position| stripes::key(&prefix, position.0));
        let scan =
            Scan { keys: &first[..]..=&last[..], heights: span.start().height()..=span.end().height(), is_reverse };
        self.parts(&scan).into_iter().flat_map(move |part| {
            let striped = match part {
                Part::Memtable(memtable) => stripes::positions(&view::read(memtable), &first, &last),
                Part::Segment(_) => Ok(Vec::new()),
            };
            let mut striped = striped.map_or_else(|error| vec![Err(error)], |all| all.into_iter().map(Ok).collect());
            if is_reverse {
                striped.reverse();
            }
            // The rows of one pair are either all in a stripe, or all whole.
            let whole = self.rows_of(part, &first, &last, is_reverse).map(|row| Ok(keys::suffix(&row?.0)));
            striped.into_iter().chain(whole).map(|position| position.map(Position))
        })
    }
}

impl Source for View {
    fn head(&self) -> u64 {
        self.height()
    }

    fn local_day(&self, time_ms: u64) -> Option<Day> {
        self.zone.as_ref().map(|offset_s| Day::local(time_ms, offset_s(time_ms)))
    }

    fn header(&self, height: u64) -> Result<Header, QueryError> {
        Ok(self.header(height)?)
    }

    fn block(&self, height: u64) -> Result<Vec<u8>, QueryError> {
        Ok(self.block(height)?)
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Hash, QueryError> {
        Ok(self.log_node(level, index)?)
    }

    fn entry(&self, position: Position) -> Result<(u64, Entry), QueryError> {
        let (time_ms, entry) = self.entry(position)?;
        self.expect_capture(position, time_ms, &entry);
        Ok((time_ms, entry))
    }

    fn find(&self, id: &RequestId) -> Result<Option<(Position, u64, Entry)>, QueryError> {
        Ok(self.find(id)?)
    }

    fn account_state(&self, account: &Account, through: Position) -> Result<Option<AccountState>, QueryError> {
        Ok(self.account_state(account, through)?)
    }

    fn names_after(&self, after: Option<&Account>, limit: usize) -> Result<Vec<Account>, QueryError> {
        Ok(self.names_after(after, limit)?)
    }

    fn fetch(&self, ids: Vec<RequestId>, as_of: u64) -> Result<Fetched, QueryError> {
        Ok(self.fetch_indexed(ids, as_of)?)
    }

    fn mentions(
        &self,
        account: &Account,
        span: RangeInclusive<Position>,
        is_reverse: bool,
    ) -> Result<Mentions<'_>, QueryError> {
        Ok(self.mentions(account, span.into_inner(), if is_reverse { Reading::Reverse } else { Reading::Forward })?)
    }

    fn summed_mentions(&self, account: &Account, span: RangeInclusive<Position>) -> Result<Mentions<'_>, QueryError> {
        Ok(self.mentions(account, span.into_inner(), Reading::Summed)?)
    }

    fn dated_mentions(
        &self,
        account: Option<&Account>,
        first: (u32, Position),
        last: u32,
        heights: RangeInclusive<u64>,
        may_sum: bool,
    ) -> Result<Mentions<'_>, QueryError> {
        Ok(self.dated_mentions(account, first, last, heights, may_sum)?)
    }

    fn mentions_of_all(
        &self,
        accounts: &[&Account],
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), QueryError> {
        self.mentions_of_all(accounts, heights, may_sum, each)
    }

    fn dated_mentions_of_all(
        &self,
        accounts: &[&Account],
        days: RangeInclusive<u32>,
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), QueryError> {
        self.dated_mentions_of_all(accounts, days, heights, may_sum, each)
    }

    fn lines_through(&self, account: &Account, position: Position) -> Result<u64, QueryError> {
        Ok(self.lines_through(account, position)?)
    }

    fn account_states(
        &self,
        accounts: &[&Account],
        through: Position,
    ) -> Result<Vec<Option<AccountState>>, QueryError> {
        Ok(self.account_states(accounts, through)?)
    }

    fn date_corrections(&self, accounts: &[&Account], day: Day) -> Result<Vec<Balance>, QueryError> {
        Ok(self.date_corrections(accounts, day)?)
    }

    fn refunds(
        &self,
        payment: &RequestId,
        each: &mut dyn FnMut(Position) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let prefix = keys::named(keys::REFUND, payment.as_str());
        let end = keys::with(&prefix, Position::end_of(self.height()).0);
        let scan = Scan { keys: &prefix[..]..=&end[..], heights: 0..=self.height(), is_reverse: false };
        self.scan(&scan, |(key, _)| each(Position(keys::suffix(&key))).map(|()| true))
    }

    fn refund_total(&self, payment: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Returned>, QueryError> {
        Ok(self.refund_total(payment, heights)?)
    }

    fn drawn(&self, payment: &RequestId, height: u64) -> Result<Option<Returned>, QueryError> {
        Ok(self.drawn(payment, height)?)
    }

    fn changed_hold(&self, hold: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Pending>, QueryError> {
        Ok(self.changed_hold(hold, heights)?)
    }

    fn hold_steps(&self, hold: &RequestId, before: Position, limit: usize) -> Result<Vec<Position>, QueryError> {
        Ok(self.hold_steps(hold, before, limit)?)
    }

    fn account_metadata(&self, account: &Account, height: u64) -> Result<Metadata, QueryError> {
        Ok(self.account_metadata(account, height)?)
    }

    fn closed_through(&self, height: u64) -> Result<Option<Day>, QueryError> {
        let row = self.last_row(&[keys::CLOSED], height, height)?;
        Ok(row.and_then(|(_, day)| Day::of_number(keys::suffix(&day).try_into().ok()?)))
    }

    fn has_metadata(&self) -> Result<bool, QueryError> {
        let first = [keys::METADATA];
        let last = [keys::METADATA, 0xff];
        let scan = Scan { keys: &first[..]..=&last[..], heights: 0..=self.height(), is_reverse: false };
        Ok(self.rows(&scan).next().transpose()?.is_some())
    }

    fn with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        each: &mut dyn FnMut(Position) -> Result<bool, QueryError>,
    ) -> Result<(), QueryError> {
        for position in self.metadata_positions((key, value), span, true) {
            if !each(position?)? {
                break;
            }
        }
        Ok(())
    }

    fn first_with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, QueryError> {
        Ok(self.metadata_positions((key, value), span, false).take(limit).collect::<Result<_, _>>()?)
    }

    fn tagged(&self, clauses: &[TagClause], span: RangeInclusive<Position>) -> Result<Seek<'_>, QueryError> {
        let mut reader = tags::Reader::new(self, clauses, span)?;
        Ok(Box::new(move |at, work| Ok(reader.seek(at, work)?)))
    }

    fn signed_blocks(&self) -> Result<Vec<u64>, QueryError> {
        let mut heights = Vec::new();
        self.scan_prefix(&[keys::SIGNED], self.height(), |(key, _)| {
            heights.extend(Some(keys::suffix(&key)).filter(|height| *height <= self.height()));
            Ok(())
        })?;
        Ok(heights)
    }

    fn expired(
        &self,
        after: &(u64, String),
        until_ms: u64,
        last: u64,
        limit: usize,
    ) -> Result<Vec<(RequestId, Pending)>, QueryError> {
        Ok(self.expired(after, until_ms, last, limit)?)
    }

    fn state_at(
        &self,
        height: u64,
        progress: &mut dyn FnMut(u64, u64) -> Result<(), QueryError>,
    ) -> Result<State, QueryError> {
        let restored = self.restore(height, progress)?;
        // Checksums have passed, so which part is wrong is unknown.
        self.finish(restored.replay, &mut drop).map_err(|error| match error {
            Error::Chain { .. } => self.corrupt(0, &format!("or of a later one gives a wrong state: {error}")).into(),
            other => other.into(),
        })
    }
}
