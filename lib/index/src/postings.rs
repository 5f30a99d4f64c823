//! An account's postings: one for each request that names it.
//!
//! A row starts with the account's state before its first posting, the position at which this memtable first met the
//! account, and the history lines since then. Each posting has its distance from the previous one, its change, its lines,
//! its value date if that is not its block's day, and the account's terms if they changed. All numbers are varints.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, AccountState, Balance, Day};
use raftbank_query::{Mention, Position};

use crate::memtable::{Handle, Memtable};
use crate::segment::Row;
use crate::view::Scan;
use crate::{Error, View, keys, varint};

/// A longer row is continued in a new one, so that a busy account's newest postings are read alone.
pub const ROW_BYTES: usize = 2_048;

/// Appends the postings of one account to the memtable.
#[derive(Debug)]
pub struct Writer {
    state: Option<AccountState>,
    row: Option<Handle>,
    first: Option<Position>,
    last: Position,
    lines: u64,
}

/// What a request does to one account.
#[derive(Clone, Copy)]
pub struct Posting {
    pub position: Position,
    pub change: Balance,
    pub lines: u32,
    pub date: Option<Day>,
    /// The account's asset, overdraft and closure after the block, if they may have changed.
    pub terms: Option<AccountState>,
}

impl Writer {
    pub fn new(state: Option<AccountState>) -> Self {
        Self { state, row: None, first: None, last: Position(0), lines: 0 }
    }

    pub fn exists(&self) -> bool {
        self.state.is_some()
    }

    /// The row that it appends to.
    pub fn row(&self) -> Option<Handle> {
        self.row
    }

    pub fn push(&mut self, memtable: &mut Memtable, account: &Account, posting: Posting) {
        let Posting { position, change, lines, date, terms } = posting;
        let first = *self.first.get_or_insert(position);
        let row = match self.row.filter(|row| memtable.value_mut(*row).len() < ROW_BYTES) {
            Some(row) => row,
            None => {
                let mut head = Vec::with_capacity(64);
                put_state(&mut head, self.state);
                varint::put(&mut head, (position.0 - first.0).into());
                varint::put(&mut head, self.lines.into());
                self.last = position;
                *self.row.insert(
                    memtable.insert(keys::with(&keys::named(keys::POSTINGS, account.as_str()), position.0), head),
                )
            }
        };
        self.state = after(self.state, change, terms);
        if planted!(DroppedPosting) && position.0 % 7 == 3 {
            return;
        }
        let out = memtable.value_mut(row);
        varint::put(out, (position.0 - self.last.0).into());
        varint::put_signed(out, change);
        varint::put(out, u128::from(lines) << 2 | u128::from(date.is_some()) << 1 | u128::from(terms.is_some()));
        if let Some(date) = date {
            varint::put(out, date.number().into());
        }
        if terms.is_some() {
            put_state(out, terms);
        }
        self.last = position;
        self.lines += u64::from(lines);
    }
}

fn after(state: Option<AccountState>, change: Balance, terms: Option<AccountState>) -> Option<AccountState> {
    let balance = state.map_or(0, |state| state.balance).wrapping_add(change);
    terms.or(state).map(|state| state.with_balance(balance))
}

fn put_state(out: &mut Vec<u8>, state: Option<AccountState>) {
    let bytes = state.map(|state| state.encode()).unwrap_or_default();
    varint::put(out, bytes.len() as u128);
    out.extend_from_slice(&bytes);
}

fn take_state(input: &mut &[u8]) -> Option<Option<AccountState>> {
    match varint::take(input)? {
        0 => Some(None),
        length => AccountState::decode(input.split_off(..length)?).ok().map(Some),
    }
}

/// A decoded row.
struct Run {
    opening: Option<AccountState>,
    /// Where its memtable first met the account, and the lines from there to this row.
    first: Position,
    lines_before: u64,
    mentions: Vec<Mention>,
}

fn decode((key, row): &Row) -> Result<Run, Error> {
    let read = || {
        let (mut input, mut position) = (&row[..], keys::suffix(key));
        let opening = take_state(&mut input)?;
        let first = Position(position.checked_sub(varint::take(&mut input)?)?);
        let mut run = Run { opening, first, lines_before: varint::take(&mut input)?, mentions: Vec::new() };
        let mut state = opening;
        while !input.is_empty() {
            position = position.checked_add(varint::take(&mut input)?)?;
            let (change, flags) = (varint::take_signed(&mut input)?, varint::take::<u32>(&mut input)?);
            let date = if flags & 2 == 0 { None } else { Some(Day::of_number(varint::take(&mut input)?)?) };
            let terms = if flags & 1 == 0 { None } else { take_state(&mut input)? };
            state = after(state, change, terms);
            run.mentions.push(Mention { position: Position(position), change, lines: flags >> 2, date, state });
        }
        Some(run)
    };
    read().ok_or_else(|| Error::malformed("row of postings"))
}

pub fn put_correction(out: &mut Vec<u8>, height: u64, day: u32, change: Balance) {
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
    /// Visits the account's postings from `from` to `to`, until `each` returns false.
    pub(crate) fn mentions<E: From<Error>>(
        &self,
        account: &Account,
        (from, to): (Position, Position),
        is_reverse: bool,
        each: &mut dyn FnMut(&Mention) -> Result<bool, E>,
    ) -> Result<(), E> {
        let (prefix, to) = (keys::named(keys::POSTINGS, account.as_str()), to.min(Position::end_of(self.height())));
        if from > to {
            return Ok(());
        }
        // The row that holds `from` starts at or before it.
        let start = if is_reverse { None } else { self.last_row(&prefix, from.0, from.height())? };
        let (start, end) = (start.as_ref().map_or(&prefix[..], |(key, _)| key), keys::with(&prefix, to.0));
        let mut expected = None;
        self.scan(&Scan { keys: start..=&end[..], heights: from.height()..=to.height(), is_reverse }, |row| {
            let Run { opening, mut mentions, .. } = decode(&row)?;
            let closing = mentions.last().map_or(opening, |last| last.state);
            let (near, far) = if is_reverse { (closing, opening) } else { (opening, closing) };
            if expected.replace(far).is_some_and(|expected| expected != near) {
                return Err(self
                    .corrupt(Position(keys::suffix(&row.0)).height(), "has a gap in an account's postings")
                    .into());
            }
            if is_reverse {
                mentions.reverse();
            }
            for mention in mentions.iter().filter(|mention| (from..=to).contains(&mention.position)) {
                if !each(mention)? {
                    return Ok(false);
                }
            }
            Ok(!is_reverse || keys::suffix(&row.0) > from.0)
        })
    }

    /// The lines of the account's history up to and including a position. Reads one row for each flush.
    pub(crate) fn lines_through(&self, account: &Account, position: Position) -> Result<u64, Error> {
        let (prefix, mut lines, mut through) = (keys::named(keys::POSTINGS, account.as_str()), 0, Some(position));
        while let Some(end) = through
            && let Some(row) = self.last_row(&prefix, end.0, end.height())?
        {
            let run = decode(&row)?;
            let counted = run.mentions.iter().filter(|mention| mention.position <= end);
            lines += run.lines_before + counted.map(|mention| u64::from(mention.lines)).sum::<u64>();
            through = run.first.0.checked_sub(1).map(Position);
        }
        Ok(lines)
    }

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

    /// The requests with a value date in a span that were booked on another day, in the order of the chain.
    pub(crate) fn dated(&self, account: Option<&Account>, first: u32, last: u32) -> Result<Vec<Position>, Error> {
        let prefix = keys::named(keys::DATED, account.map_or("", Account::as_str));
        let [start, end] = [first.into(), u64::from(last) + 1].map(|day| keys::with(&prefix, day));
        let mut positions = Vec::new();
        self.scan(&Scan { keys: &start[..]..=&end[..], heights: 0..=self.height(), is_reverse: false }, |(_, row)| {
            positions.extend(row.as_chunks::<8>().0.iter().map(|bytes| Position(u64::from_be_bytes(*bytes))));
            Ok::<_, Error>(true)
        })?;
        positions.retain(|position| position.height() <= self.height());
        positions.sort_unstable();
        Ok(positions)
    }
}
