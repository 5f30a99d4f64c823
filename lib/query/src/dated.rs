//! The requests that are dated into a span of days from blocks of other days, in chain order and in bounded memory.

use std::ops::RangeInclusive;

use raftbank_ledger::{Account, Day};

use crate::source::visit;
use crate::span::Bounds;
use crate::{Error, Mentions, Position, Source};

/// The index sorts these requests by day, so each batch in chain order costs a pass over all of them.
const BATCH_POSITIONS: usize = 1 << 18;

fn mentions<'a>(
    source: &'a impl Source,
    account: Option<&Account>,
    bounds: Bounds,
    heights: RangeInclusive<u64>,
) -> Result<Mentions<'a>, Error> {
    let Some((first, last)) = bounds.days else { return Ok(Box::new(|_| Ok(false))) };
    source.dated_mentions(
        account,
        (first.map_or(0, Day::number), Position(0)),
        last.map_or(u32::MAX, Day::number),
        heights,
        false,
    )
}

/// The first and the last of them.
pub fn extent(
    source: &impl Source,
    account: Option<&Account>,
    bounds: Bounds,
) -> Result<Option<(Position, Position)>, Error> {
    let mut extent = None;
    visit(mentions(source, account, bounds, 0..=bounds.head)?, |mention| {
        let (first, last) = extent.unwrap_or((mention.position, mention.position));
        extent = Some((first.min(mention.position), last.max(mention.position)));
        Ok(true)
    })?;
    Ok(extent)
}

/// Visits those from position `first` up to, but not including, block `end`.
pub fn for_each(
    source: &impl Source,
    account: Option<&Account>,
    bounds: Bounds,
    (mut first, end): (Position, u64),
    mut each: impl FnMut(Position) -> Result<(), Error>,
) -> Result<(), Error> {
    let end = Position::new(end, 0);
    while first < end {
        let mut batch = Vec::new();
        let mut batch_end = end;
        visit(mentions(source, account, bounds, first.height()..=end.height() - 1)?, |mention| {
            batch.extend(Some(mention.position).filter(|position| (first..batch_end).contains(position)));
            if batch.len() == 2 * BATCH_POSITIONS {
                batch_end = *batch.select_nth_unstable(BATCH_POSITIONS).1;
                batch.truncate(BATCH_POSITIONS);
            }
            Ok(true)
        })?;
        batch.sort_unstable();
        batch.into_iter().try_for_each(&mut each)?;
        first = batch_end;
    }
    Ok(())
}
