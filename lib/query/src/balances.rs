//! Past balances, by height, time or value date.

use raftbank_api::{AccountsReply, NodeReply, When};
use raftbank_ledger::{Account, AccountSnapshot, AccountState, Balance, Day, Prefix, Totals, accounts_named};

use crate::blocks::decoded;
use crate::sink::step;
use crate::source::visit;
use crate::span::{Bounds, Span};
use crate::{Error, Position, Sink, Source, listing};

/// An account after the first `blocks` blocks.
pub fn booked(source: &impl Source, account: &Account, blocks: u64) -> Result<Option<AccountState>, Error> {
    blocks.checked_sub(1).map_or(Ok(None), |last| source.account_state(account, Position::end_of(last)))
}

/// The booked balance before the request at a position.
pub fn balance_before(source: &impl Source, account: &Account, position: Position) -> Result<Balance, Error> {
    let Some(previous) = position.0.checked_sub(1) else { return Ok(0) };
    Ok(source.account_state(account, Position(previous))?.map_or(0, |state| state.balance))
}

/// [`Source::date_correction`] as of block `head`. The index sums corrections per segment and cannot leave out the
/// later blocks, so their share is subtracted.
fn date_correction(source: &impl Source, account: &Account, day: Day, head: u64) -> Result<Balance, Error> {
    let mut correction = source.date_correction(account, day)?;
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

/// A moment resolved against the chain, and the height of the last block that matters for it.
fn resolve(source: &impl Source, at: When) -> Result<(Bounds, u64), Error> {
    let head = source.head();
    if let When::Height(height) = at
        && height > head
    {
        return Err(Error::unknown_block(height, head));
    }
    let bounds = Span { from: None, to: Some(at) }.bounds(source, head)?;
    Ok((bounds, if bounds.days.is_some() { head } else { bounds.end - 1 }))
}

/// An account at a moment. On a day it includes every payment with that value date or an earlier one, whenever booked.
fn state(source: &impl Source, account: &Account, bounds: Bounds) -> Result<Option<AccountState>, Error> {
    let mut state = booked(source, account, bounds.end)?;
    if let Some((_, Some(day))) = bounds.days {
        let balance = state.map_or(0, |state| state.balance) + source.date_correction(account, day)?;
        // A backdated payment can precede the account, and a `world` is never opened.
        if state.is_none() && (balance != 0 || account.is_world()) {
            state = booked(source, account, source.head() + 1)?;
        }
        // Overdrafts and closures have no value date.
        state = state.map(|state| state.with_overdraft(0).with_balance(balance));
    }
    Ok(state)
}

fn row(source: &impl Source, account: &Account, bounds: Bounds) -> Result<Option<(String, Vec<u8>)>, Error> {
    Ok(state(source, account, bounds)?.map(|state| (account.as_str().to_owned(), state.encode())))
}

pub fn account_at(source: &impl Source, account: &Account, at: When) -> Result<NodeReply, Error> {
    let (bounds, height) = resolve(source, at)?;
    Ok(NodeReply::Accounts(AccountsReply { height, accounts: row(source, account, bounds)?.into_iter().collect() }))
}

/// All accounts at a moment, in name order: as a stream, or else in one reply. `known` supplies the names.
///
/// # Errors
/// See [`Error`].
pub fn accounts_at(
    source: &impl Source,
    known: &AccountSnapshot,
    at: When,
    is_stream: bool,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (bounds, height) = resolve(source, at)?;
    let newer = newer_names(source, known, height)?;
    let names = sorted(known, &newer, &Prefix::default());
    let rows = (0..)
        .zip(&names)
        .map(|(done, account)| step(sink, done, names.len() as u64).and_then(|()| row(source, account, bounds)));
    let rows = rows.filter_map(Result::transpose);
    if is_stream {
        return listing::stream(height, rows, sink);
    }
    Ok(NodeReply::Accounts(AccountsReply { height, accounts: rows.collect::<Result<_, _>>()? }))
}

/// The sums under a prefix at a moment. `known` supplies the names.
///
/// # Errors
/// See [`Error`].
pub fn totals_at(
    source: &impl Source,
    known: &AccountSnapshot,
    prefix: &Prefix,
    at: When,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (bounds, height) = resolve(source, at)?;
    let (newer, mut totals) = (newer_names(source, known, height)?, Totals::default());
    let names = sorted(known, &newer, prefix);
    for (done, account) in (0..).zip(&names) {
        step(sink, done, names.len() as u64)?;
        state(source, account, bounds)?.into_iter().for_each(|state| totals.add(state));
    }
    Ok(NodeReply::Totals { height, totals: totals.encode() })
}

/// The names that may be accounts at this height without being in the snapshot.
fn newer_names(source: &impl Source, known: &AccountSnapshot, height: u64) -> Result<Vec<Account>, Error> {
    let mut newer = Vec::new();
    for height in known.height + 1..=height {
        for entry in decoded(source, height)?.entries {
            accounts_named(&entry.request.operation, None, |account| newer.push(account.clone()));
        }
        newer.sort_unstable();
        newer.dedup();
    }
    // A post does not name its accounts, and may be the first use of a `world`.
    newer.extend(known.unused_worlds.iter().map(|(world, _)| world.clone()));
    Ok(newer)
}

fn sorted<'a>(known: &'a AccountSnapshot, newer: &'a [Account], prefix: &Prefix) -> Vec<&'a Account> {
    let all = known.rows().map(|(account, _)| account).chain(newer);
    let mut names: Vec<&Account> = all.filter(|account| prefix.matches(account)).collect();
    names.sort_unstable();
    names.dedup();
    names
}
