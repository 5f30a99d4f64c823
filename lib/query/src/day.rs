//! The day under which a request is listed.
//!
//! A request that states a value date is listed on it, even if it was declined. The date is in the chain and never
//! changes. Everything else, such as a hold, a void or a new account, happens when its block does, on that day in the
//! ledger's current zone. So does a payment that was declined for a closed period, whose statements must not change.

use std::ops::Range;

use raftbank_ledger::{Day, Entry, Outcome, Refusal};

use crate::span::{Bounds, count};
use crate::{Error, Source};

/// The day of an entry in a block of this time. `block_day` is that time's date in the ledger's zone.
pub fn listed_day(entry: &Entry, time_ms: u64, block_day: Day) -> Day {
    match entry.outcome == Outcome::Committed && entry.request.operation.moves_money() {
        // A payment without a date was made on a ledger without a zone.
        true => entry.request.date.unwrap_or_else(|| Day::of(time_ms)),
        false => other_day(entry, time_ms).unwrap_or(block_day),
    }
}

/// The value date under which even the lines that move no money are listed. The index knows a date only if it is not
/// the block's day in UTC.
pub(crate) fn other_day(entry: &Entry, time_ms: u64) -> Option<Day> {
    let is_open = entry.outcome != Outcome::Refused(Refusal::PeriodClosed);
    entry.request.date.filter(|date| is_open && *date != Day::of(time_ms))
}

/// The date at a block's time in the ledger's zone, or else in UTC.
pub(crate) fn block_day(source: &impl Source, time_ms: u64) -> Day {
    source.local_day(time_ms).unwrap_or_else(|| Day::of(time_ms))
}

/// The number of blocks before a day of the ledger's zone, given as `YYYYMMDD`. The number need not be a valid date.
pub(crate) fn blocks_before_local(source: &impl Source, head: u64, day: u32) -> Result<u64, Error> {
    count(source, head, |header| block_day(source, header.time_ms).number() < day)
}

/// The blocks of a span in which requests that move no money count.
pub(crate) fn local_heights(source: &impl Source, bounds: Bounds) -> Result<Range<u64>, Error> {
    let Some((first, last)) = bounds.days.filter(|_| source.local_day(0).is_some()) else {
        return Ok(bounds.start..bounds.end);
    };
    let before = |day: u32| blocks_before_local(source, bounds.head, day);
    let start = first.map_or(Ok(0), |first| before(first.number()))?;
    let end = last.map_or(Ok(bounds.head + 1), |last| before(last.number() + 1))?;
    Ok(start..end)
}
