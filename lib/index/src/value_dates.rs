//! The requests whose value date is not their block's day: listed by value date, and summed up as corrections of the
//! booked balances.

use std::collections::{BTreeMap, HashMap};

use raftbank_ledger::{Account, Balance, Day};
use raftbank_query::{Mention, Mentions, Position};

use crate::memtable::{Handle, Memtable};
use crate::postings::ROW_BYTES;
use crate::view::Scan;
use crate::{Error, View, keys, mention, merge, varint};

/// Appends to the rows of value dates in the current memtable.
#[derive(Default)]
pub struct Writer {
    /// The open rows by prefix, each with its last position.
    rows: HashMap<Vec<u8>, (Handle, Position)>,
}

impl Writer {
    /// Lists a request under its value date: for an account, or without one among all requests.
    pub fn push(&mut self, memtable: &mut Memtable, account: Option<&Account>, date: Day, next: &Mention) {
        let prefix = keys::with(&dated_prefix(account), date.number().into());
        let (row, previous) = self.open_row(memtable, prefix, next.position, ROW_BYTES);
        // The key has the date.
        mention::put(row, previous, &Mention { date: None, ..*next }, None);
        if let Some(account) = account {
            let prefix = keys::named(keys::CORRECTIONS, account.as_str());
            let (row, _) = self.open_row(memtable, prefix, next.position, usize::MAX);
            put_correction(row, next.position.height(), date.number(), next.change);
            put_correction(row, next.position.height(), next.day.number(), -next.change);
        }
    }

    /// The row to append the request at `position` to, and the previous position in it.
    fn open_row<'a>(
        &mut self,
        memtable: &'a mut Memtable,
        prefix: Vec<u8>,
        position: Position,
        bytes_max: usize,
    ) -> (&'a mut Vec<u8>, Position) {
        if let Some((row, last)) = self.rows.get_mut(&prefix)
            && memtable.value_mut(*row).len() < bytes_max
        {
            return (memtable.value_mut(*row), std::mem::replace(last, position));
        }
        let row = memtable.insert(keys::with(&prefix, position.0), Vec::new());
        self.rows.insert(prefix, (row, position));
        (memtable.value_mut(row), position)
    }
}

fn dated_prefix(account: Option<&Account>) -> Vec<u8> {
    keys::named(keys::DATED, account.map_or("", Account::as_str))
}

fn put_correction(out: &mut Vec<u8>, height: u64, day: u32, change: Balance) {
    varint::put(out, height.into());
    varint::put(out, day.into());
    varint::put_signed(out, change);
}

fn corrections(mut row: &[u8], mut each: impl FnMut(u64, u32, Balance)) -> Result<(), Error> {
    while !row.is_empty() {
        let mut read = || Some((varint::take(&mut row)?, varint::take(&mut row)?, varint::take_signed(&mut row)?));
        let (height, day, change) = read().ok_or_else(|| Error::malformed("value date"))?;
        each(height, day, change);
    }
    Ok(())
}

/// Adds up a row of corrections by day. A view sees all blocks of a segment, so their heights no longer matter.
pub fn fold_corrections(row: &[u8]) -> Result<Vec<u8>, Error> {
    let (mut days, mut folded) = (BTreeMap::<u32, Balance>::new(), Vec::new());
    corrections(row, |_, day, change| *days.entry(day).or_default() += change)?;
    days.into_iter().for_each(|(day, change)| put_correction(&mut folded, 0, day, change));
    Ok(folded)
}

impl View {
    /// The balance by value date at the end of a day, minus the booked balance then.
    pub(crate) fn date_correction(&self, account: &Account, day: Day) -> Result<Balance, Error> {
        let mut sum = 0;
        self.scan_prefix(&keys::named(keys::CORRECTIONS, account.as_str()), self.height(), |(_, row)| {
            corrections(&row, |height, other, change| {
                if height <= self.height() && other <= day.number() {
                    sum += change;
                }
            })
        })?;
        Ok(sum)
    }

    /// See [`raftbank_query::Source::dated_mentions`].
    pub(crate) fn dated_mentions(
        &self,
        account: Option<&Account>,
        first @ (first_day, from): (u32, Position),
        last_day: u32,
        heights: std::ops::RangeInclusive<u64>,
    ) -> Result<Mentions<'_>, Error> {
        let prefix = dated_prefix(account);
        let [start, end] = [first_day.into(), u64::from(last_day) + 1].map(|day| keys::with(&prefix, day));
        // The row that holds `from` starts at or before it.
        let row = if from.0 == 0 { None } else { self.last_row(&start, from.0, from.height())? };
        let start = row.map_or(start, |(key, _)| key.to_vec());
        // Every segment can have rows of every day.
        let parts = self.parts(&Scan { keys: &start[..]..=&end[..], heights, is_reverse: false });
        let mut rows = merge::union(parts.into_iter().map(|part| self.rows_of(part, &start, &end, false)).collect())?;
        Ok(Box::new(move |batch| {
            let Some((key, row)) = rows.next().transpose()? else { return Ok(false) };
            let mut read = || {
                let day = Day::of_number(keys::suffix(key.get(..key.len().checked_sub(8)?)?).try_into().ok()?)?;
                mention::read_all(&row, Position(keys::suffix(&key)), day, |mention, _| {
                    if (day.number(), mention.position) >= first && mention.position.height() <= self.height() {
                        batch.push(Mention { date: Some(day), ..mention });
                    }
                })
            };
            read().ok_or_else(|| Error::malformed("value date"))?;
            Ok(true)
        }))
    }
}
