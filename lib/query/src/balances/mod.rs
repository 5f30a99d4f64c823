//! An account's past balances, by height or by value date.

mod lists;

use raftbank_ledger::{Account, AccountState, Balance, Day};

pub use self::lists::{account_at, accounts_at, page_at, totals_at};
use crate::source::visit;
use crate::span::Bounds;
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
fn date_correction(source: &impl Source, account: &Account, day: Day, head: u64) -> Result<Balance, Error> {
    let mut correction = source.date_corrections(&[account], day)?[0];
    let later = Position::new(head + 1, 0)..=Position::end_of(source.head());
    visit(source.mentions(account, later, false)?, |mention| {
        let value_date = mention.date.unwrap_or(mention.day);
        correction -= mention.change * (Balance::from(value_date <= day) - Balance::from(mention.day <= day));
        Ok(true)
    })?;
    Ok(correction)
}

/// The balance before a span.
pub fn opening_balance(source: &impl Source, account: &Account, bounds: Bounds) -> Result<Balance, Error> {
    let booked = balance_before(source, account, Position::new(bounds.start.min(bounds.end), 0))?;
    let day_before = bounds.days.and_then(|(first, _)| first?.previous());
    Ok(booked + day_before.map_or(Ok(0), |day| date_correction(source, account, day, bounds.head))?)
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
                    + date_correction(source, account, last, bounds.head)?
            }
            _ => current,
        };
        let opening = opening_balance(source, account, bounds)?;
        Ok(Self { from: heights.start, to: heights.end - 1, opening, closing, later: current - closing, state })
    }
}
