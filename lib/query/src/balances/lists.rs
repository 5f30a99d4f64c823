//! Lists and totals of accounts at a past height, time or value date.

use std::iter;
use std::ops::Range;

use raftbank_api::{AccountPageReply, AccountQuery, NodeReply, Patterns, When};
use raftbank_ledger::{Account, AccountSnapshot, AccountState, Day, Totals, accounts_named};

use super::all_booked;
use crate::blocks::decoded;
use crate::day::local_heights;
use crate::sink::step;
use crate::source::visit;
use crate::span::{Bounds, Span};
use crate::{Directory, Error, Position, ReportPrefix, Sink, Source, listing};

/// The accounts that are read from the index in one pass.
const BATCH_ACCOUNTS: usize = 1_024;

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

/// Some accounts, which are sorted, at a point in the chain. On a day they include every payment dated up to then,
/// whenever it was booked.
fn states(source: &impl Source, accounts: &[&Account], point: Point) -> Result<Vec<Option<AccountState>>, Error> {
    let Point { bounds, local_end } = point;
    let in_utc = all_booked(source, accounts, bounds.end)?;
    let Some((_, Some(day))) = bounds.days else { return Ok(in_utc) };
    let mut balances = source.date_corrections(accounts, day)?;
    for (balance, booked) in balances.iter_mut().zip(&in_utc) {
        *balance += booked.map_or(0, |state| state.balance);
    }
    let mut states = if local_end == bounds.end { in_utc } else { all_booked(source, accounts, local_end)? };
    let names = |positions: &[usize]| positions.iter().map(|at| accounts[*at]).collect::<Vec<_>>();

    // A backdated payment can precede the account, and a `world` is never opened.
    let absent = (0..accounts.len()).filter(|at| states[*at].is_none());
    let (mut early, unknown): (Vec<_>, Vec<_>) = absent.partition(|at| balances[*at] != 0 || accounts[*at].is_world());
    let is_dated = have_payment_dated_through(source, &names(&unknown), day)?;
    for (at, is_dated) in unknown.into_iter().zip(is_dated) {
        if is_dated || has_undated_payment(source, accounts[at], local_end..bounds.end)? {
            early.push(at);
        }
    }
    early.sort_unstable();
    for (at, state) in early.iter().zip(all_booked(source, &names(&early), source.head() + 1)?) {
        states[*at] = state;
    }
    // Overdrafts and closures have no value date.
    let dated = |(state, balance): (Option<AccountState>, _)| Some(state?.with_overdraft(0).with_balance(balance));
    Ok(states.into_iter().zip(balances).map(dated).collect())
}

/// Each of these sorted names with its state at a point, which is read for `batch` names at a time.
fn with_states<'a>(
    source: &impl Source,
    mut names: impl Iterator<Item = Result<&'a Account, Error>>,
    point: Point,
    batch: usize,
) -> impl Iterator<Item = Result<(&'a Account, Option<AccountState>), Error>> {
    let mut read = move || -> Result<Vec<_>, Error> {
        let accounts: Vec<_> = names.by_ref().take(batch).collect::<Result<_, _>>()?;
        let states = states(source, &accounts, point)?;
        Ok(accounts.into_iter().zip(states).map(Ok).collect())
    };
    iter::repeat_with(move || read().unwrap_or_else(|error| vec![Err(error)]))
        .take_while(|rows| !rows.is_empty())
        .flatten()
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

/// For each account, whether a payment that was booked on another day counts on this one or earlier.
fn have_payment_dated_through(source: &impl Source, accounts: &[&Account], day: Day) -> Result<Vec<bool>, Error> {
    let mut found = vec![false; accounts.len()];
    source.dated_mentions_of_all(accounts, 0..=day.number(), 0..=source.head(), true, &mut |at, mentions| {
        found[at] |= mentions.iter().any(|mention| mention.movements > 0);
        Ok(())
    })?;
    Ok(found)
}

/// Streams those of these sorted names that were accounts at a point.
fn stream<'a>(
    source: &impl Source,
    names: impl Iterator<Item = Result<&'a Account, Error>>,
    (point, height): (Point, u64),
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let encoded = |(account, state): (&Account, Option<AccountState>)| Some((account.to_string(), state?.encode()));
    let rows = with_states(source, names, point, BATCH_ACCOUNTS).filter_map(|row| row.map(encoded).transpose());
    listing::stream(height, rows, sink)
}

/// Streams one account at a past point, or none if it did not exist.
///
/// # Errors
/// See [`Error`].
pub fn account_at(source: &impl Source, account: &str, at: When, sink: &impl Sink) -> Result<NodeReply, Error> {
    let resolved = resolve(source, at)?;
    stream(source, iter::once(Ok(&Account::parse(account)?)), resolved, sink)
}

/// Streams the accounts under a prefix at a point in the chain, in name order.
///
/// # Errors
/// See [`Error`].
pub fn accounts_at(
    source: &impl Source,
    known: &Directory<'_>,
    prefix: &str,
    at: When,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (point, height) = resolve(source, at)?;
    let newer = newer_names(source, known.snapshot, height)?;
    stream(source, names(known, &newer, &ReportPrefix::parse(prefix)?.patterns(), "", sink), (point, height), sink)
}

/// One page of the accounts at a point in the chain. Like a page of the current balances, it has every `world`.
///
/// # Errors
/// See [`Error`].
pub fn page_at(
    source: &impl Source,
    known: &Directory<'_>,
    query: &AccountQuery,
    at: When,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (point, height) = resolve(source, at)?;
    let newer = newer_names(source, known.snapshot, height)?;
    // Every payment adds up to zero, so the sums of the snapshot are those of any point.
    let assets = known.snapshot.sums.keys().chain(known.snapshot.unused_worlds.iter().map(|(_, state)| &state.asset));
    let unused = |account: &Account| assets.clone().find(|asset| Account::world(**asset) == *account).copied();
    let mut rows = Vec::new();
    let mut more = 0;
    let names = names(known, &newer, &query.patterns, &query.after, sink);
    // A filter may pass few of them, so a small page does not mean small batches.
    for row in with_states(source, names, point, (query.rows_max() + 1).clamp(BATCH_ACCOUNTS / 8, BATCH_ACCOUNTS)) {
        let (account, state) = row?;
        let state = state.or_else(|| Some(AccountState::new(unused(account)?, 0)));
        let Some(state) = state.filter(|state| listing::is_wanted(query, account, *state)) else { continue };
        if rows.len() == query.rows_max() {
            more = 1;
            break;
        }
        rows.push((account.as_str(), state));
    }
    Ok(NodeReply::AccountPage(AccountPageReply { height, ..listing::page_of(known.snapshot, rows, more) }))
}

/// The sums under a prefix at a point in the chain.
///
/// # Errors
/// See [`Error`].
pub fn totals_at(
    source: &impl Source,
    known: &Directory<'_>,
    prefix: &str,
    at: When,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (point, height) = resolve(source, at)?;
    let newer = newer_names(source, known.snapshot, height)?;
    let mut totals = Totals::default();
    let names = names(known, &newer, &ReportPrefix::parse(prefix)?.patterns(), "", sink);
    for row in with_states(source, names, point, BATCH_ACCOUNTS) {
        if let (_, Some(state)) = row? {
            totals.add(state);
        }
    }
    Ok(NodeReply::Totals { height, totals: totals.encode() })
}

/// The names that may be accounts at this height without being in the snapshot, in order.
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
    newer.sort_unstable();
    newer.dedup();
    Ok(newer)
}

/// The known and the `newer` names that match, after a name and in order. It reports its progress.
fn names<'a, K: Sink>(
    known: &'a Directory<'_>,
    newer: &'a [Account],
    patterns: &[String],
    after: &str,
    sink: &'a K,
) -> impl Iterator<Item = Result<&'a Account, Error>> + use<'a, K> {
    let selection = known.select(patterns, after);
    let patterns = Patterns::new(patterns);
    let newer: Vec<_> = newer.iter().filter(|name| name.as_str() > after && patterns.allow(name.as_str())).collect();
    let total = selection.count() + newer.len() as u64;
    let mut known = selection.rows().map(|(account, _)| account).peekable();
    let mut newer = newer.into_iter().peekable();
    let merged = iter::from_fn(move || {
        let next = *known.peek().into_iter().chain(newer.peek()).min()?;
        known.next_if_eq(&next);
        newer.next_if_eq(&next);
        Some(next)
    });
    (0..).zip(merged).map(move |(done, account)| step(sink, done, total).map(|()| account))
}
