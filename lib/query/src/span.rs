//! Spans of heights, times or value dates.

use raftbank_api::When;
use raftbank_ledger::{Day, Header};

use crate::{Error, Source, check_height};

/// A span as a client gives it.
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
}

impl Bounds {
    /// For a request in one of its blocks: true unless its value date lies outside.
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
        let (first, last) = (day(self.from)?, day(self.to)?);
        if let (Some(first), Some(last)) = (first, last)
            && last < first
        {
            return Err(Error::bad_range(format!("the span ends on {last}, before it begins on {first}")));
        }
        let start = first.map_or(Ok(0), |first| count(source, head, |header| Day::of(header.time_ms) < first))?;
        let end = last.map_or(Ok(head + 1), |last| count(source, head, |header| Day::of(header.time_ms) <= last))?;
        Ok(Bounds { start, end, days: Some((first, last)) })
    }
}

/// First and last height of a span that is not one of days. What is still to come ends with the head. If there was no block
/// between two times, the last one is the one before the first.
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
        return Err(Error::bad_range(format!("the span ends with block {last}, before it begins with block {first}")));
    }
    Ok((first, last.min(head)))
}

/// The first block from then on, or the last one until then. Block 0 counts as the last one until any time before it.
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

/// How many blocks are early enough. Block times never decrease.
fn count(source: &impl Source, head: u64, is_early: impl Fn(&Header) -> bool) -> Result<u64, Error> {
    let (mut low, mut high) = (0, head + 1);
    while low < high {
        let middle = low + (high - low) / 2;
        if is_early(&source.header(middle)?) { low = middle + 1 } else { high = middle }
    }
    Ok(low)
}
