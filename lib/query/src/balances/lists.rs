//! Lists and totals of accounts at a past height, time or value date.

use std::ops::Range;

use raftbank_api::{NodeReply, When};
use raftbank_ledger::{Account, AccountSnapshot, AccountState, Day, Totals, accounts_named};

use super::booked;
use crate::blocks::decoded;
use crate::day::local_heights;
use crate::sink::step;
use crate::source::visit;
use crate::span::{Bounds, Span};
use crate::{Error, Position, ReportPrefix, Sink, Source, listing};

/// A point in the chain.
#[derive(Clone, Copy)]
struct Point {
    bounds: Bounds,
    /// The number of blocks whose new accounts exist by then. On a day, that is up to midnight in the ledger's zone.
    local_end: u64,
}

/// Resolves a point in the chain. Also returns the height of the last block that counts.
fn resolve(source: &impl Source, at: When) -> Result<(Point, u64), Error> {
    let head = source.head();
    if let When::Height(height) = at
        && height > head
    {
        return Err(Error::unknown_block(height, head));
    }
    let bounds = Span { from: None, to: Some(at) }.bounds(source, head)?;
    let point = Point { bounds, local_end: local_heights(source, bounds)?.end };
    Ok((point, if bounds.days.is_some() { head } else { bounds.end - 1 }))
}

/// An account at a point in the chain. On a day it includes every payment dated up to then, whenever it was booked.
fn state(source: &impl Source, account: &Account, point: Point) -> Result<Option<AccountState>, Error> {
    let Point { bounds, local_end } = point;
    let in_utc = booked(source, account, bounds.end)?;
    let Some((_, Some(day))) = bounds.days else { return Ok(in_utc) };
    let balance = in_utc.map_or(0, |state| state.balance) + source.date_correction(account, day)?;
    let mut state = if local_end == bounds.end { in_utc } else { booked(source, account, local_end)? };
    // A backdated payment can precede the account, and a `world` is never opened.
    if state.is_none()
        && (account.is_world()
            || has_payment_dated_through(source, account, day)?
            || has_undated_payment(source, account, local_end..bounds.end)?)
    {
        state = booked(source, account, source.head() + 1)?;
    }
    // Overdrafts and closures have no value date.
    Ok(state.map(|state| state.with_overdraft(0).with_balance(balance)))
}

/// Whether a payment in these blocks counts on its block's day in UTC, as those before the ledger had a zone do.
fn has_undated_payment(source: &impl Source, account: &Account, heights: Range<u64>) -> Result<bool, Error> {
    let mut is_found = false;
    if !heights.is_empty() {
        let span = Position::new(heights.start, 0)..=Position::end_of(heights.end - 1);
        visit(source.summed_mentions(account, span)?, |mention| {
            is_found = mention.movements > 0 && mention.date.is_none();
            Ok(!is_found)
        })?;
    }
    Ok(is_found)
}

/// Whether a payment that was booked on another day counts on this one or earlier.
fn has_payment_dated_through(source: &impl Source, account: &Account, day: Day) -> Result<bool, Error> {
    let mut is_found = false;
    visit(source.dated_mentions(Some(account), (0, Position(0)), day.number(), 0..=source.head(), true)?, |mention| {
        is_found = mention.movements > 0;
        Ok(!is_found)
    })?;
    Ok(is_found)
}

fn row(source: &impl Source, account: &Account, point: Point) -> Result<Option<(String, Vec<u8>)>, Error> {
    Ok(state(source, account, point)?.map(|state| (account.as_str().to_owned(), state.encode())))
}

/// Streams one account at a past point, or none if it did not exist.
///
/// # Errors
/// See [`Error`].
pub fn account_at(source: &impl Source, account: &str, at: When, sink: &impl Sink) -> Result<NodeReply, Error> {
    let (point, height) = resolve(source, at)?;
    listing::stream(height, row(source, &Account::parse(account)?, point).transpose().into_iter(), sink)
}

/// Streams all accounts at a point in the chain, in name order. `known` supplies the names.
///
/// # Errors
/// See [`Error`].
pub fn accounts_at(
    source: &impl Source,
    known: &AccountSnapshot,
    at: When,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (point, height) = resolve(source, at)?;
    let newer = newer_names(source, known, height)?;
    let names = sorted(known, &newer, &ReportPrefix::default());
    let rows = (0..)
        .zip(&names)
        .map(|(done, account)| step(sink, done, names.len() as u64).and_then(|()| row(source, account, point)));
    listing::stream(height, rows.filter_map(Result::transpose), sink)
}

/// The sums under a prefix at a point in the chain. `known` supplies the names.
///
/// # Errors
/// See [`Error`].
pub fn totals_at(
    source: &impl Source,
    known: &AccountSnapshot,
    prefix: &str,
    at: When,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (point, height) = resolve(source, at)?;
    let newer = newer_names(source, known, height)?;
    let mut totals = Totals::default();
    let names = sorted(known, &newer, &ReportPrefix::parse(prefix)?);
    for (done, account) in (0..).zip(&names) {
        step(sink, done, names.len() as u64)?;
        if let Some(state) = state(source, account, point)? {
            totals.add(state);
        }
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
    // A capture does not name its accounts, and may be the first use of a `world`.
    newer.extend(known.unused_worlds.iter().map(|(world, _)| world.clone()));
    Ok(newer)
}

fn sorted<'a>(known: &'a AccountSnapshot, newer: &'a [Account], prefix: &ReportPrefix) -> Vec<&'a Account> {
    let all = known.rows().map(|(account, _)| account).chain(newer);
    let mut names: Vec<&Account> = all.filter(|account| prefix.matches(account)).collect();
    names.sort_unstable();
    names.dedup();
    names
}
