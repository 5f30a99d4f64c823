//! Spans of heights, times or value dates.

use raftbank_api::When;
use raftbank_ledger::{Day, Header};

use crate::{Error, Source};

/// What lies between two moments.
#[derive(Clone, Copy)]
pub struct Span {
    pub from: Option<When>,
    pub to: Option<When>,
}

/// The same, to look things up in.
pub enum Bounds {
    /// First and last height.
    Blocks(u64, u64),
    /// First and last value date.
    Days(Option<Day>, Option<Day>),
}

/// Where something lies that has one place in time.
#[derive(PartialEq)]
pub enum Part {
    Before,
    Within,
    After,
}

impl Bounds {
    pub fn part(&self, height: u64, day: Day) -> Part {
        let (before, after) = match self {
            Self::Blocks(from, to) => (height < *from, height > *to),
            Self::Days(from, to) => (from.is_some_and(|from| day < from), to.is_some_and(|to| day > to)),
        };
        match (before, after) {
            (true, _) => Part::Before,
            (_, true) => Part::After,
            _ => Part::Within,
        }
    }

    pub fn are_days(&self) -> bool {
        matches!(self, Self::Days(..))
    }

    /// The last block that counts.
    pub fn last(&self, head: u64) -> u64 {
        if let Self::Blocks(_, to) = self { *to } else { head }
    }
}

impl Span {
    pub fn bounds(self, source: &impl Source, head: u64) -> Result<Bounds, Error> {
        let day = |when: Option<When>| match when {
            None => Ok(None),
            Some(When::Day(number)) => Day::of_number(number).map(Some).ok_or(()),
            Some(_) => Err(()),
        };
        if [self.from, self.to].iter().any(|when| matches!(when, Some(When::Day(_)))) {
            let (Ok(from), Ok(to)) = (day(self.from), day(self.to)) else {
                return Err(Error::bad_range("a date goes with another date, not with a height or a time"));
            };
            if let (Some(from), Some(to)) = (from, to)
                && to < from
            {
                return Err(Error::bad_range(format!("the span ends on {to}, before it begins on {from}")));
            }
            return Ok(Bounds::Days(from, to));
        }
        heights(source, self.from, self.to, head).map(|(from, to)| Bounds::Blocks(from, to))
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
        return Err(Error::bad_range(format!("block {first} is still to come: this node's head is block {head}")));
    }
    if is_reversed {
        return Err(Error::bad_range(format!("the span ends with block {last}, before it begins with block {first}")));
    }
    Ok((first, last.min(head)))
}

/// The first block from then on, or the last one until then. Block 0 counts as the last one until any time before it.
fn height(source: &impl Source, when: When, first: bool, head: u64) -> Result<u64, Error> {
    let wanted = match when {
        When::Height(height) => return Ok(height),
        When::Time(time_ms) => time_ms,
        When::Day(_) => return Err(Error::bad_range("blocks have no value dates: a height or a time is expected")),
    };
    // Times never fall along the chain.
    let (mut low, mut high) = (0, head + 1);
    while low < high {
        let middle = low + (high - low) / 2;
        let bytes = source.block(middle)?;
        let header = Header::of_block(&bytes).map_err(|error| Error::Corrupt(format!("block {middle}: {error}")))?;
        let is_before = if first { header.time_ms < wanted } else { header.time_ms <= wanted };
        if is_before { low = middle + 1 } else { high = middle }
    }
    Ok(if first { low } else { low.saturating_sub(1) })
}
