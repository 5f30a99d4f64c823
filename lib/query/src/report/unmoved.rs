//! The lines of an account that move no money and have no value date, in a span of days: holds, voids, declines and
//! changes of the account.
//!
//! They belong to their block's day in the ledger's zone, and the index knows only days in UTC. But block times never
//! decrease, so a local day is a range of blocks, and these lines are in order in the chain.

use std::cmp::Ordering;
use std::ops::{Range, RangeInclusive};

use raftbank_ledger::{Account, Day};

use super::walk::{Lookahead, SortKey};
use crate::day::{block_day, blocks_before_local, local_heights};
use crate::source::visit;
use crate::span::Bounds;
use crate::{Error, Mention, Mentions, Position, Source};

/// The sums between two marks of a [`Tally`].
const MARK_EVERY: u64 = 256;

/// The number of lines in a span.
#[derive(Default)]
pub struct Tally {
    pub lines: u64,
    /// The lines before some positions, in order. Counting up to a key resumes at the nearest.
    marks: Vec<(Position, u64)>,
}

/// Those of one account and span.
pub struct Unmoved<'a, S> {
    source: &'a S,
    account: &'a Account,
    head: u64,
    positions: Range<Position>,
}

impl<'a, S: Source> Unmoved<'a, S> {
    pub fn new(source: &'a S, account: &'a Account, bounds: Bounds) -> Result<Self, Error> {
        let heights = local_heights(source, bounds)?;
        let positions = Position::new(heights.start, 0)..Position::new(heights.end, 0);
        Ok(Self { source, account, head: bounds.head, positions })
    }

    /// The position that divides the lines before a key from the others.
    fn position_of(&self, key: SortKey) -> Result<Position, Error> {
        let Range { start, end } = self.positions;
        if key.day == 0 {
            return Ok(start);
        }
        // A search for a day's first block reads many headers, and most keys are of their block's day.
        let day_start = |day| Ok::<_, Error>(Position::new(blocks_before_local(self.source, self.head, day)?, 0));
        let header = self.source.header(key.position.height().min(self.head))?;
        let position = match block_day(self.source, header.time_ms).number().cmp(&key.day) {
            Ordering::Less => day_start(key.day)?,
            Ordering::Equal => key.position,
            Ordering::Greater => day_start(key.day + 1)?,
        };
        Ok(position.max(start).min(end))
    }

    /// Counts the lines in one pass over the sums.
    pub fn tally(&self) -> Result<Tally, Error> {
        let mut tally = Tally::default();
        let mut sums = 0_u64;
        self.visit_sums(self.positions.clone(), |position, lines| {
            if sums.is_multiple_of(MARK_EVERY) {
                tally.marks.push((position, tally.lines));
            }
            sums += 1;
            tally.lines += lines;
        })?;
        Ok(tally)
    }

    /// The number of lines before a key.
    pub fn count_before(&self, key: SortKey, Tally { marks, .. }: &Tally) -> Result<u64, Error> {
        let end = self.position_of(key)?;
        let earlier = &marks[..marks.partition_point(|(position, _)| *position < end)];
        let Some(&(start, mut count)) = earlier.last() else { return Ok(0) };
        self.visit_sums(start..end, |_, lines| count += lines)?;
        Ok(count)
    }

    /// Calls `each` with the position of every sum, and its number of these lines.
    fn visit_sums(&self, span: Range<Position>, mut each: impl FnMut(Position, u64)) -> Result<(), Error> {
        if span.is_empty() {
            return Ok(());
        }
        visit(self.source.summed_mentions(self.account, span.start..=Position(span.end.0 - 1))?, |sum| {
            each(sum.position, u64::from(sum.lines - sum.dated_lines()));
            Ok(true)
        })
    }

    /// The requests from a key on, each reduced to these lines and under its local day. Every batch ends with the
    /// last request that was read, even if that has no such line, so that a page can end among millions of payments.
    pub fn from(&self, first: SortKey) -> Result<Mentions<'a>, Error> {
        let source = self.source;
        let start = self.position_of(first)?;
        if start >= self.positions.end {
            return Ok(Box::new(|_| Ok(false)));
        }
        let mut mentions = skipping_payments(source, self.account, start..=Position(self.positions.end.0 - 1))?;
        Ok(Box::new(move |batch| {
            let has_more = mentions(batch)?;
            let last = batch.last().map(|mention| mention.position);
            batch.retain(|mention| mention.lines > mention.dated_lines() || Some(mention.position) == last);
            for mention in batch.iter_mut() {
                let lines = mention.lines - mention.dated_lines();
                *mention = Mention { lines, ..Mention::bare(mention.position, mention.day) };
            }
            if source.local_day(0).is_some() {
                set_local_days(source, batch)?;
            }
            Ok(has_more)
        }))
    }
}

/// The account's mentions. Where their sums show none of these lines, the sums stand in for them.
fn skipping_payments<'a>(
    source: &'a impl Source,
    account: &'a Account,
    span: RangeInclusive<Position>,
) -> Result<Mentions<'a>, Error> {
    let last = *span.end();
    let mut sums = Lookahead::new(source.summed_mentions(account, span)?);
    let mut singles: Option<Mentions<'a>> = None;
    Ok(Box::new(move |batch| {
        if let Some(mentions) = &mut singles {
            if !mentions(batch)? {
                singles = None;
            }
            return Ok(true);
        }
        batch.extend_from_slice(sums.peek()?);
        sums.consumed += batch.len();
        let Some(start) = batch.first().map(|sum| sum.position) else { return Ok(false) };
        if batch.iter().any(|sum| sum.lines > sum.dated_lines()) {
            let end = sums.peek()?.first().map_or(last, |next| Position(next.position.0 - 1));
            singles = Some(source.mentions(account, start..=end, false)?);
            batch.clear();
        }
        Ok(true)
    }))
}

/// Reads few headers: what lies between two blocks of one day is of that day too.
fn set_local_days(source: &impl Source, mentions: &mut [Mention]) -> Result<(), Error> {
    let day_of = |mention: &Mention| -> Result<Day, Error> {
        Ok(block_day(source, source.header(mention.position.height())?.time_ms))
    };
    let (Some(first), Some(last)) = (mentions.first(), mentions.last()) else { return Ok(()) };
    let day = day_of(first)?;
    if first.position.height() == last.position.height() || day == day_of(last)? {
        for mention in mentions.iter_mut() {
            mention.day = day;
        }
        return Ok(());
    }
    let (earlier, later) = mentions.split_at_mut(mentions.len() / 2);
    set_local_days(source, earlier)?;
    set_local_days(source, later)
}
