//! Spans of heights, times or value dates.

use std::ops::Range;

use raftbank_api::When;
use raftbank_ledger::{Day, Header};

use crate::{Error, Source, check_height};

/// A span as the client requested it.
#[derive(Clone, Copy)]
pub struct Span {
    pub from: Option<When>,
    pub to: Option<When>,
}

/// A span resolved against the chain.
#[derive(Clone, Copy)]
pub struct Bounds {
    /// The blocks of the span, or those that were booked on its days. The end is exclusive.
    pub start: u64,
    pub end: u64,
    /// The first and last value date, if it is a span of days.
    pub days: Option<(Option<Day>, Option<Day>)>,
    /// The last block that counts. The source may have later ones.
    pub head: u64,
}

impl Bounds {
    /// The blocks whose requests count if they have a value date of their own.
    pub fn dated_heights(&self) -> Range<u64> {
        if self.days.is_some() { 0..self.head + 1 } else { self.start..self.end }
    }

    /// Whether a request in one of its blocks counts, which it does unless its value date lies outside.
    pub fn admits(&self, date: Option<Day>) -> bool {
        let (Some((first, last)), Some(date)) = (self.days, date) else { return true };
        first.is_none_or(|first| date >= first) && last.is_none_or(|last| date <= last)
    }
}

impl Span {
    pub fn bounds(self, source: &impl Source, head: u64) -> Result<Bounds, Error> {
        if ![self.from, self.to].iter().any(|when| matches!(when, Some(When::Day(_)))) {
            return heights(source, self.from, self.to, head).map(|(start, last)| Bounds {
                start,
                end: last + 1,
                days: None,
                head,
            });
        }
        let day = |when: Option<When>| match when {
            None => Ok(None),
            Some(When::Day(number)) => {
                Day::of_number(number).map(Some).ok_or_else(|| Error::bad_range(format!("{number} is not a date")))
            }
            Some(other) => {
                // A date without hyphens gets the better advice.
                height(source, other, false, head)?;
                Err(Error::bad_range("a date cannot be combined with a height or a time"))
            }
        };
        let first = day(self.from)?;
        let last = day(self.to)?;
        if let (Some(first), Some(last)) = (first, last)
            && last < first
        {
            return Err(Error::bad_range(format!("the range ends on {last}, before it begins on {first}")));
        }
        let start = first.map_or(Ok(0), |first| blocks_before(source, head, first.number()))?;
        let end = last.map_or(Ok(head + 1), |last| blocks_before(source, head, last.number() + 1))?;
        Ok(Bounds { start, end, days: Some((first, last)), head })
    }
}

/// The number of blocks that were booked before a day, given as `YYYYMMDD`. The number need not be a valid date.
pub fn blocks_before(source: &impl Source, head: u64, day: u32) -> Result<u64, Error> {
    count(source, head, |header| Day::of(header.time_ms).number() < day)
}

/// The first and last height of a span of heights or times. A span that reaches into the future ends with the head. If
/// no block lies between two times, the last height is one below the first.
pub fn heights(source: &impl Source, from: Option<When>, to: Option<When>, head: u64) -> Result<(u64, u64), Error> {
    let first = from.map_or(Ok(0), |when| height(source, when, true, head))?;
    let last = to.map_or(Ok(head), |when| height(source, when, false, head))?;
    let is_reversed = match (from, to) {
        (Some(When::Time(from)), Some(When::Time(to))) => to < from,
        (Some(When::Time(_)), None) => false,
        _ => last < first,
    };
    if let Some(When::Height(_)) = from
        && first > head
    {
        return Err(Error::bad_range(format!("block {first} does not exist yet: this node's head is block {head}")));
    }
    if is_reversed {
        return Err(Error::bad_range(format!("the range ends with block {last}, before it begins with block {first}")));
    }
    Ok((first, last.min(head)))
}

/// The first block at or after `when`, or the last one at or before it. For a time before block 0, that is block 0.
fn height(source: &impl Source, when: When, is_first: bool, head: u64) -> Result<u64, Error> {
    match when {
        When::Height(height) => {
            check_height(height, head).map(|()| height).map_err(|error| Error::bad_range(error.message))
        }
        When::Time(time_ms) if is_first => count(source, head, |header| header.time_ms < time_ms),
        When::Time(time_ms) => Ok(count(source, head, |header| header.time_ms <= time_ms)?.saturating_sub(1)),
        When::Day(_) => Err(Error::bad_range("blocks have no value dates: give a height or a time")),
    }
}

/// Counts the leading blocks that satisfy `is_early`, by binary search: block times never decrease.
pub fn count(source: &impl Source, head: u64, is_early: impl Fn(&Header) -> bool) -> Result<u64, Error> {
    let mut low = 0;
    let mut high = head + 1;
    while low < high {
        let middle = low + (high - low) / 2;
        if is_early(&source.header(middle)?) { low = middle + 1 } else { high = middle }
    }
    Ok(low)
}
