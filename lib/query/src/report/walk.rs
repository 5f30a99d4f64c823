//! Walks over the requests of a span, in chain order or by value date, from any point and in constant memory.
//!
//! Value-date order merges two sorted sequences. Block times never decrease, so the requests without a value date of
//! their own are in that order in the chain. The index lists the others by value date.

use std::ops::RangeInclusive;

use raftbank_api::RowCursor;
use raftbank_ledger::{Account, Day};

use crate::span::{Bounds, blocks_before};
use crate::{Error, Mention, Mentions, Position, Source};

/// Rows of the metadata index that are read at a time.
const METADATA_BATCH: usize = 256;
/// A metadata pair with fewer requests has their value dates read from the entries, at one random read each. That saves
/// passing over all dated requests of the ledger.
const FEW_REQUESTS: usize = 100;

/// A request's place in the order of a walk. The day is 0 in chain order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey {
    pub day: u32,
    pub position: Position,
}

impl SortKey {
    pub fn of(cursor: RowCursor) -> Self {
        Self { day: cursor.day, position: Position(cursor.position) }
    }

    pub fn cursor(self, skip: u32) -> RowCursor {
        RowCursor { day: self.day, position: self.position.0, skip }
    }
}

/// The index that supplies the requests.
#[derive(Clone, Copy)]
pub enum Candidates<'a> {
    /// Those that name an account.
    Account(&'a Account),
    /// The same, with runs of them added up: see [`Source::summed_mentions`].
    AccountSums(&'a Account),
    /// Those that may have a metadata pair. Unless they are few, value-date order adds every dated request.
    Metadata(&'a (String, String)),
    /// Every request.
    All,
}

#[derive(Clone, Copy)]
pub struct Walk<'a, S> {
    pub source: &'a S,
    pub candidates: Candidates<'a>,
    pub bounds: Bounds,
    pub by_date: bool,
}

impl<'a, S: Source> Walk<'a, S> {
    /// Calls `each` for every key from `first` on, until it returns false.
    ///
    /// A key comes without a mention if its request is listed under another day or lies outside the span, or if its
    /// block is empty. Yielding such keys lets a page end among millions of them, and keeps either sequence from being
    /// read ahead of the other. Only an account's mentions know their value date: otherwise the caller compares the
    /// entry's with the key's.
    #[inline]
    pub fn run(
        &self,
        first: SortKey,
        mut each: impl FnMut(SortKey, Option<&Mention>) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let key_of = |mention: &Mention| SortKey {
            day: if self.by_date { mention.day.number() } else { 0 },
            position: mention.position,
        };
        let heights = self.bounds.dated_heights();
        let mut booked = Lookahead::new(self.booked(first)?);
        let mut dated = Lookahead::new(self.dated(first)?);
        loop {
            let left = booked.peek()?;
            let right = dated.peek()?;
            let left_key = left.first().map(key_of);
            let right_key = right.first().map(key_of);
            let is_left = match (left_key, right_key) {
                (None, None) => return Ok(()),
                (Some(left), Some(right)) => left < right,
                (left, _) => left.is_some(),
            };
            let (batch, end) = if is_left { (left, right_key) } else { (right, left_key) };
            // At least one, so that the walk advances whatever the index holds.
            let count = end.map_or(batch.len(), |end| batch.partition_point(|mention| key_of(mention) < end).max(1));
            for mention in &batch[..count] {
                let is_listed = match is_left {
                    true => mention.lines > 0 && !(self.by_date && mention.date.is_some()),
                    false => heights.contains(&mention.position.height()),
                };
                if !each(key_of(mention), is_listed.then_some(mention))? {
                    return Ok(());
                }
            }
            if is_left { booked.consumed += count } else { dated.consumed += count }
        }
    }

    /// The requests in the span's blocks, from `first` on.
    fn booked(&self, first: SortKey) -> Result<Mentions<'a>, Error> {
        let source = self.source;
        let Bounds { start, end, head, .. } = self.bounds;
        let mut position = first.position;
        if self.by_date && first.day == 0 {
            position = Position(0);
        } else if self.by_date {
            let day_start = Position::new(blocks_before(source, head, first.day)?, 0);
            let day_end = Position::new(blocks_before(source, head, first.day.saturating_add(1))?, 0);
            position = position.max(day_start).min(day_end);
        }
        let position = position.max(Position::new(start, 0));
        if position.height() >= end {
            return Ok(nothing());
        }
        let span = position..=Position::end_of(end - 1);
        match self.candidates {
            Candidates::Account(account) => source.mentions(account, span, false),
            Candidates::AccountSums(account) => source.summed_mentions(account, span),
            Candidates::Metadata(pair) => Ok(with_metadata(source, pair, span)),
            Candidates::All => Ok(all_requests(source, span)),
        }
    }

    /// The requests that were booked on another day than their value date, from `first` on.
    fn dated(&self, first: SortKey) -> Result<Mentions<'a>, Error> {
        let heights = self.bounds.dated_heights();
        if !self.by_date || heights.is_empty() {
            return Ok(nothing());
        }
        let (first_day, last_day) = self.bounds.days.unwrap_or_default();
        let first = first.max(SortKey { day: first_day.map_or(0, Day::number), position: Position(0) });
        let last_day = last_day.map_or(u32::MAX, Day::number);
        let (account, may_sum) = match self.candidates {
            Candidates::Account(account) => (Some(account), false),
            Candidates::AccountSums(account) => (Some(account), true),
            Candidates::Metadata((key, value)) => {
                let span = Position::new(heights.start, 0)..=Position::end_of(heights.end - 1);
                let positions = self.source.first_with_metadata(key, value, span, FEW_REQUESTS)?;
                if positions.len() < FEW_REQUESTS {
                    return dated_among(self.source, &positions, first, last_day);
                }
                (None, false)
            }
            Candidates::All => (None, false),
        };
        let heights = heights.start..=heights.end - 1;
        self.source.dated_mentions(account, (first.day, first.position), last_day, heights, may_sum)
    }
}

fn nothing<'a>() -> Mentions<'a> {
    Box::new(|_| Ok(false))
}

/// Those of these requests that [`Source::dated_mentions`] would list, and declined ones.
fn dated_among<'a>(
    source: &impl Source,
    positions: &[Position],
    first: SortKey,
    last_day: u32,
) -> Result<Mentions<'a>, Error> {
    let mut dated = Vec::new();
    for &position in positions {
        let (time_ms, entry) = source.entry(position)?;
        let Some(date) = entry.request.date.filter(|date| *date != Day::of(time_ms)) else { continue };
        let key = SortKey { day: date.number(), position };
        if key >= first && key.day <= last_day {
            dated.push(Mention { date: Some(date), ..Mention::bare(position, date) });
        }
    }
    dated.sort_by_key(|mention| (mention.day, mention.position));
    Ok(Box::new(move |batch| {
        batch.append(&mut dated);
        Ok(!batch.is_empty())
    }))
}

fn all_requests(source: &impl Source, span: RangeInclusive<Position>) -> Mentions<'_> {
    let (mut next, last) = span.into_inner();
    Box::new(move |batch| {
        if next > last {
            return Ok(false);
        }
        let height = next.height();
        let header = source.header(next.height())?;
        let day = Day::of(header.time_ms);
        batch
            .extend((next.index()..header.request_count).map(|index| Mention::bare(Position::new(height, index), day)));
        if batch.is_empty() {
            // A page must be able to end within a long run of empty blocks.
            batch.push(Mention { lines: 0, ..Mention::bare(next, day) });
        }
        next = Position::new(height + 1, 0);
        Ok(true)
    })
}

fn with_metadata<'a>(
    source: &'a impl Source,
    (key, value): &'a (String, String),
    span: RangeInclusive<Position>,
) -> Mentions<'a> {
    let (mut next, last) = span.into_inner();
    Box::new(move |batch| {
        if next > last {
            return Ok(false);
        }
        let positions = source.first_with_metadata(key, value, next..=last, METADATA_BATCH)?;
        for block in positions.chunk_by(|one, other| one.height() == other.height()) {
            let day = Day::of(source.header(block[0].height())?.time_ms);
            batch.extend(block.iter().map(|position| Mention::bare(*position, day)));
        }
        next = Position(positions.get(METADATA_BATCH - 1).unwrap_or(&last).0 + 1);
        Ok(true)
    })
}

/// A sequence of mentions whose next ones can be looked at.
pub struct Lookahead<'a> {
    /// `None` once it is exhausted.
    mentions: Option<Mentions<'a>>,
    batch: Vec<Mention>,
    /// The number of mentions of the batch that the reader is done with.
    pub consumed: usize,
}

impl<'a> Lookahead<'a> {
    pub fn new(mentions: Mentions<'a>) -> Self {
        Self { mentions: Some(mentions), batch: Vec::new(), consumed: 0 }
    }

    /// The next mentions; empty only at the end.
    pub fn peek(&mut self) -> Result<&[Mention], Error> {
        while self.consumed == self.batch.len()
            && let Some(mentions) = &mut self.mentions
        {
            self.batch.clear();
            self.consumed = 0;
            if !mentions(&mut self.batch)? {
                self.mentions = None;
            }
        }
        Ok(&self.batch[self.consumed..])
    }
}
