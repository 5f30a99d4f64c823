//! The requests that are dated into a span of days from blocks of other days, in chain order and in bounded memory.

use std::ops::RangeInclusive;

use raftbank_ledger::{Account, Day};

use crate::source::visit;
use crate::span::Bounds;
use crate::{Error, Mentions, Position, Source};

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
