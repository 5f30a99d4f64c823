//! The requests whose value date is not their block's day: listed by value date, and summed up as corrections of the
//! booked balances.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;

use raftbank_ledger::{Account, Balance, Day};
use raftbank_query::{EachAccount, Error as QueryError, Mention, Mentions, Position};

use crate::memtable::{Handle, Memtable};
use crate::postings::ROW_BYTES;
use crate::view::Scan;
use crate::{Error, View, digest, keys, mention, merge, varint};

/// Appends to the rows of value dates in the current memtable.
#[derive(Default)]
pub struct Writer {
    /// The open rows of requests, by prefix.
    lists: HashMap<Vec<u8>, OpenList>,
    /// The open rows of corrections, by prefix.
    corrections: HashMap<Vec<u8>, Handle>,
    scratch: Vec<u8>,
}

struct OpenList {
    row: Handle,
    last: Position,
    /// Its requests were booked before their value date. The others sort after that day's own blocks, so a digest must
    /// not add up both.
    is_ahead: bool,
    is_full: bool,
}

impl Writer {
    /// Lists a request under its value date: for an account, or without one among all requests.
    pub fn push(&mut self, memtable: &mut Memtable, account: Option<&Account>, date: Day, next: &Mention) {
        let position = next.position;
        let is_ahead = date > next.day;
        let mut open = |prefix: &[u8]| {
            let row = memtable.open(keys::with(prefix, position.0), vec![digest::NONE]);
            OpenList { row, last: position, is_ahead, is_full: false }
        };
        let prefix = keys::with(&dated_prefix(account), date.number().into());
        let list = match self.lists.entry(prefix) {
            Entry::Occupied(mut list) if list.get().is_ahead != is_ahead || list.get().is_full => {
                list.insert(open(list.key()));
                list.into_mut()
            }
            list => list.or_insert_with_key(|prefix| open(prefix)),
        };
        let bytes = &mut self.scratch;
        bytes.clear();
        // The key has the date.
        mention::put(bytes, list.last, &Mention { date: None, ..*next }, None);
        memtable.append(list.row, bytes);
        list.last = position;
        list.is_full = memtable.length(list.row) >= ROW_BYTES;
        if let Some(account) = account {
            let row = self.corrections.entry(keys::named(keys::CORRECTIONS, account.as_str()));
            let row = *row.or_insert_with_key(|prefix| memtable.open(keys::with(prefix, position.0), Vec::new()));
            bytes.clear();
            put_correction(bytes, position.height(), date.number(), next.change);
            put_correction(bytes, position.height(), next.day.number(), -next.change);
            memtable.append(row, bytes);
        }
    }
}

/// See [`digest::add`].
pub fn with_digest(position: Position, row: &[u8]) -> Option<Vec<u8>> {
    digest::add(row, row.strip_prefix(&[digest::NONE])?, position)
}

fn dated_prefix(account: Option<&Account>) -> Vec<u8> {
    keys::named(keys::DATED, account.map_or("", Account::as_str))
}

fn put_correction(out: &mut Vec<u8>, height: u64, day: u32, change: Balance) {
    varint::put(out, height.into());
    varint::put(out, day.into());
    varint::put_signed(out, change);
}

pub fn corrections(mut row: &[u8], mut each: impl FnMut(u64, u32, Balance)) -> Result<(), Error> {
    while !row.is_empty() {
        let mut read = || Some((varint::take(&mut row)?, varint::take(&mut row)?, varint::take_signed(&mut row)?));
        let (height, day, change) = read().ok_or_else(|| Error::malformed("value date"))?;
        each(height, day, change);
    }
    Ok(())
}

/// Adds up a row of corrections by day. A view sees all blocks of a segment, so their heights no longer matter.
pub fn fold_corrections(row: &[u8]) -> Result<Vec<u8>, Error> {
    let mut days = BTreeMap::<u32, Balance>::new();
    let mut folded = Vec::new();
    corrections(row, |_, day, change| *days.entry(day).or_default() += change)?;
    for (day, change) in days {
        put_correction(&mut folded, 0, day, change);
    }
    Ok(folded)
}

impl View {
    /// See [`raftbank_query::Source::date_corrections`].
    pub(crate) fn date_corrections(&self, accounts: &[&Account], day: Day) -> Result<Vec<Balance>, Error> {
        let mut sums = vec![0; accounts.len()];
        self.scan_accounts(keys::CORRECTIONS, accounts, 0..=u64::MAX, 0..=self.height(), |at, (_, row)| {
            corrections(row, |height, other, change| {
                if height <= self.height() && other <= day.number() {
                    sums[at] += change;
                }
            })
        })?;
        Ok(sums)
    }

    /// See [`raftbank_query::Source::dated_mentions`].
    pub(crate) fn dated_mentions(
        &self,
        account: Option<&Account>,
        first @ (first_day, from): (u32, Position),
        last_day: u32,
        heights: RangeInclusive<u64>,
        may_sum: bool,
    ) -> Result<Mentions<'_>, Error> {
        let prefix = dated_prefix(account);
        let [start, end] = [first_day.into(), u64::from(last_day) + 1].map(|day| keys::with(&prefix, day));
        // The row that holds `from` starts at or before it.
        let row = if from.0 == 0 { None } else { self.last_row(&start, from.0, from.height())? };
        let start = row.map_or(start, |(key, _)| key.to_vec());
        // Every segment can have rows of every day.
        let parts = self.parts(&Scan { keys: &start[..]..=&end[..], heights: heights.clone(), is_reverse: false });
        let mut rows = merge::union(parts.into_iter().map(|part| self.rows_of(part, &start, &end, false)).collect())?;
        Ok(Box::new(move |batch| {
            let Some((key, row)) = rows.next().transpose()? else { return Ok(false) };
            let (day, position) = day_and_position(&key)?;
            let is_inside = |last: Position| {
                (day.number(), position) >= first && [position, last].iter().all(|end| heights.contains(&end.height()))
            };
            read_row(
                &row,
                day,
                position,
                |last| may_sum && is_inside(last),
                |mention| {
                    if (day.number(), mention.position) >= first && mention.position.height() <= self.height() {
                        batch.push(mention);
                    }
                },
            )?;
            Ok(true)
        }))
    }

    /// See [`raftbank_query::Source::dated_mentions_of_all`].
    pub(crate) fn dated_mentions_of_all(
        &self,
        accounts: &[&Account],
        days: RangeInclusive<u32>,
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), QueryError> {
        let days = u64::from(*days.start())..=u64::from(*days.end());
        let mut mentions = Vec::new();
        self.scan_accounts(keys::DATED, accounts, days, heights.clone(), |at, (key, row)| {
            let (day, position) = day_and_position(key)?;
            let is_inside = |position: Position| heights.contains(&position.height());
            mentions.clear();
            read_row(
                row,
                day,
                position,
                |last| may_sum && is_inside(position) && is_inside(last),
                |mention| mentions.extend(is_inside(mention.position).then_some(mention)),
            )?;
            each(at, &mentions)
        })
    }
}

/// The value date in the key of a list, and the position of its first request.
fn day_and_position(key: &[u8]) -> Result<(Day, Position), Error> {
    let day = || Day::of_number(keys::suffix(key.get(..key.len().checked_sub(8)?)?).try_into().ok()?);
    Ok((day().ok_or_else(|| Error::malformed("value date"))?, Position(keys::suffix(key))))
}

/// Visits the requests of a list, or their sums if it has a digest and `may_sum` accepts its last position.
fn read_row(
    mut row: &[u8],
    day: Day,
    position: Position,
    may_sum: impl FnOnce(Position) -> bool,
    mut each: impl FnMut(Mention),
) -> Result<(), Error> {
    let malformed = || Error::malformed("value date");
    let digest = digest::take(&mut row).ok_or_else(malformed)?.filter(|digest| may_sum(digest.last));
    let mentions = digest.map_or(row, |digest| digest.runs);
    mention::read_all(mentions, position, day, |mention, _| each(Mention { date: Some(day), ..mention }))
        .ok_or_else(malformed)
}
