//! An account's past balances, by height or by value date.

mod lists;

use raftbank_ledger::{Account, AccountState, Balance, Day};

pub use self::lists::{account_at, accounts_at, page_at, totals_at};
use crate::span::{Bounds, blocks_before};
use crate::{Error, Position, Source};

/// An account after the first `blocks` blocks.
pub fn booked(source: &impl Source, account: &Account, blocks: u64) -> Result<Option<AccountState>, Error> {
    blocks.checked_sub(1).map_or(Ok(None), |last| source.account_state(account, Position::end_of(last)))
}

/// [`booked`] for many accounts, which are sorted.
pub fn all_booked(
    source: &impl Source,
    accounts: &[&Account],
    blocks: u64,
) -> Result<Vec<Option<AccountState>>, Error> {
    match blocks.checked_sub(1) {
        Some(last) => source.account_states(accounts, Position::end_of(last)),
        None => Ok(vec![None; accounts.len()]),
    }
}

/// The booked balance before the request at a position.
pub fn balance_before(source: &impl Source, account: &Account, position: Position) -> Result<Balance, Error> {
    let Some(previous) = position.0.checked_sub(1) else { return Ok(0) };
    Ok(source.account_state(account, Position(previous))?.map_or(0, |state| state.balance))
}

/// [`Source::date_corrections`] as of block `head`. The index sums corrections per segment and cannot leave out the
/// later blocks, so their share is subtracted.
fn date_corrections(source: &impl Source, accounts: &[&Account], day: Day, head: u64) -> Result<Vec<Balance>, Error> {
    let mut corrections = source.date_corrections(accounts, day)?;
    if head < source.head() {
        let next_day = blocks_before(source, source.head(), day.number() + 1)?;
        source.dated_mentions_of_all(accounts, 0..=u32::MAX, head + 1..=source.head(), false, &mut |at, later| {
            for mention in later {
                let is_booked = mention.position.height() < next_day;
                corrections[at] -= mention.change * (Balance::from(mention.day <= day) - Balance::from(is_booked));
            }
            Ok(())
        })?;
    }
    Ok(corrections)
}

/// The balances of these sorted accounts before a span.
pub fn opening_balances(source: &impl Source, accounts: &[&Account], bounds: Bounds) -> Result<Vec<Balance>, Error> {
    let mut balances = match bounds.days.and_then(|(first, _)| first?.previous()) {
        Some(day_before) => date_corrections(source, accounts, day_before, bounds.head)?,
        None => vec![0; accounts.len()],
    };
    for (balance, booked) in balances.iter_mut().zip(all_booked(source, accounts, bounds.start.min(bounds.end))?) {
        *balance += booked.map_or(0, |state| state.balance);
    }
    Ok(balances)
}

/// An account's balances at both ends of a span.
pub struct SpanBalances {
    /// The heights that count. For a span of days, that is the whole chain.
    pub from: u64,
    pub to: u64,
    pub opening: Balance,
    pub closing: Balance,
    /// The net change with value dates after a span of days.
    pub later: Balance,
    /// The account after block `to`.
    pub state: Option<AccountState>,
}

impl SpanBalances {
    pub fn of(source: &impl Source, account: &Account, bounds: Bounds) -> Result<Self, Error> {
        let heights = bounds.dated_heights();
        let state = booked(source, account, heights.end)?;
        let current = state.map_or(0, |state| state.balance);
        let closing = match bounds.days {
            Some((_, Some(last))) => {
                balance_before(source, account, Position::new(bounds.end, 0))?
                    + date_corrections(source, &[account], last, bounds.head)?[0]
            }
            _ => current,
        };
        let opening = opening_balances(source, &[account], bounds)?[0];
        Ok(Self { from: heights.start, to: heights.end - 1, opening, closing, later: current - closing, state })
    }
}
