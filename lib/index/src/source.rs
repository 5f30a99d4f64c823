//! The index as the source of queries.

use std::ops::RangeInclusive;

use raftbank_ledger::{Account, Balance, Day, Entry, Hash, Header, Pending, RequestId, State};
use raftbank_query::{Error as QueryError, Mention, Position, Source};

use crate::view::Scan;
use crate::{Error, View, keys};

impl From<Error> for QueryError {
    fn from(error: Error) -> Self {
        match error {
            Error::Behind(height) => Self::disk_slow(height),
            other => Self::Storage(Box::new(other)),
        }
    }
}

impl View {
    fn suffixes(&self, prefix: &[u8]) -> Result<Vec<u64>, Error> {
        let mut all = Vec::new();
        self.scan_prefix(prefix, self.height(), |(key, _)| {
            all.push(keys::suffix(&key));
            Ok(())
        })?;
        Ok(all)
    }
}

impl Source for View {
    fn head(&self) -> u64 {
        self.height()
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
        Ok(self.entry(position)?)
    }

    fn find(&self, id: &RequestId) -> Result<Option<(Position, u64, Entry)>, QueryError> {
        Ok(self.find(id)?)
    }

    fn mentions(
        &self,
        account: &Account,
        span: RangeInclusive<Position>,
        is_reverse: bool,
        each: &mut dyn FnMut(&Mention) -> Result<bool, QueryError>,
    ) -> Result<(), QueryError> {
        self.mentions(account, span.into_inner(), is_reverse, each)
    }

    fn lines_through(&self, account: &Account, position: Position) -> Result<u64, QueryError> {
        Ok(self.lines_through(account, position)?)
    }

    fn dated(
        &self,
        account: Option<&Account>,
        first: Option<Day>,
        last: Option<Day>,
    ) -> Result<Vec<Position>, QueryError> {
        Ok(self.dated(account, first.map_or(0, Day::number), last.map_or(u32::MAX, Day::number))?)
    }

    fn date_correction(&self, account: &Account, day: Day) -> Result<Balance, QueryError> {
        Ok(self.date_correction(account, day)?)
    }

    fn refunds(&self, payment: &RequestId) -> Result<Vec<Position>, QueryError> {
        let all = self.suffixes(&keys::named(keys::REFUND, payment.as_str()))?.into_iter().map(Position);
        Ok(all.filter(|position| position.height() <= self.height()).collect())
    }

    fn with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        each: &mut dyn FnMut(Position) -> Result<bool, QueryError>,
    ) -> Result<(), QueryError> {
        let (prefix, (first, last)) = (keys::metadata(self.salt, key, value), span.into_inner());
        let (start, end) = (keys::with(&prefix, first.0), keys::with(&prefix, last.0));
        let scan = Scan { keys: &start[..]..=&end[..], heights: first.height()..=last.height(), is_reverse: true };
        self.scan(&scan, |(key, _)| each(Position(keys::suffix(&key))))
    }

    fn signed_blocks(&self) -> Result<Vec<u64>, QueryError> {
        Ok(self.suffixes(&[keys::SIGNED])?.into_iter().filter(|height| *height <= self.height()).collect())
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
