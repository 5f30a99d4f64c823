//! An account's postings: one [`Mention`] for each request that names it, in chain order.
//!
//! A row starts with its [`digest`], the account's state before its first mention, the position at which this memtable first saw the
//! account, the history lines since then, and the day on which all of the row's blocks were booked.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use raftbank_ledger::{Account, AccountState, Balance, Day};
use raftbank_query::{EachAccount, Error as QueryError, Mention, Mentions, Position};

use crate::digest::Digest;
use crate::memtable::{Handle, Memtable};
use crate::segment::Row;
use crate::view::Scan;
use crate::{Error, View, digest, keys, mention, varint};

/// A longer row is continued in a new one, so that a busy account's newest postings are read alone.
pub const ROW_BYTES: usize = 2_048;

/// Appends the postings of one account to the memtable. It fills one cache line.
#[derive(Debug)]
#[repr(align(64))]
pub struct Writer {
    balance: Balance,
    /// The account's state apart from its balance, which only a new row needs.
    terms: Option<Box<AccountState>>,
    /// The open row, and its day.
    row: Option<(Handle, Day)>,
    first: Position,
    last: Position,
    lines: u64,
}

impl Writer {
    pub fn new(state: Option<AccountState>) -> Self {
        let balance = state.map_or(0, |state| state.balance);
        let terms = state.map(Box::new);
        Self { balance, terms, row: None, first: Position(0), last: Position(0), lines: 0 }
    }

    #[inline]
    pub fn exists(&self) -> bool {
        self.terms.is_some()
    }

    /// The open row.
    #[inline]
    pub fn row(&self) -> Option<Handle> {
        self.row.map(|(row, _)| row)
    }

    /// For `terms`, see [`mention::put`]. Only a new row needs the account's `name`.
    #[inline]
    pub fn push<'a>(
        &mut self,
        memtable: &mut Memtable,
        name: impl FnOnce() -> &'a Account,
        next: &Mention,
        terms: Option<AccountState>,
        scratch: &mut Vec<u8>,
    ) {
        let row = match self.row {
            Some((row, day)) if day == next.day && memtable.length(row) < ROW_BYTES => row,
            _ => self.open_row(memtable, name(), next),
        };
        self.balance = self.balance.wrapping_add(next.change);
        if let Some(terms) = terms {
            self.terms = Some(Box::new(terms));
        }
        scratch.clear();
        mention::put(scratch, self.last, next, terms);
        memtable.append(row, scratch);
        self.last = next.position;
        self.lines += u64::from(next.lines);
    }

    #[cold]
    fn open_row(&mut self, memtable: &mut Memtable, account: &Account, next: &Mention) -> Handle {
        let position = next.position;
        if self.row.is_none() {
            self.first = position;
        }
        let mut head = Vec::with_capacity(48);
        head.push(digest::NONE);
        mention::put_state(&mut head, self.terms.as_ref().map(|terms| terms.with_balance(self.balance)));
        varint::put(&mut head, (position.0 - self.first.0).into());
        varint::put(&mut head, self.lines.into());
        varint::put(&mut head, next.day.number().into());
        let row = memtable.open(keys::with(&keys::named(keys::POSTINGS, account.as_str()), position.0), head);
        self.row = Some((row, next.day));
        self.last = position;
        row
    }
}

/// A row whose mentions are still encoded.
pub struct Parsed<'a> {
    digest: Option<Digest<'a>>,
    pub opening: Option<AccountState>,
    /// The position at which its memtable first saw the account.
    pub first: Position,
    /// The lines from `first` up to this row.
    pub lines: u64,
    pub day: Day,
    pub mentions: &'a [u8],
}

pub fn parse(position: Position, mut row: &[u8]) -> Option<Parsed<'_>> {
    let digest = digest::take(&mut row)?;
    let opening = mention::take_state(&mut row)?;
    let first = Position(position.0.checked_sub(varint::take(&mut row)?)?);
    let lines = varint::take(&mut row)?;
    let day = Day::of_number(varint::take(&mut row)?)?;
    Some(Parsed { digest, opening, first, lines, day, mentions: row })
}

/// See [`digest::add`].
pub fn with_digest(position: Position, row: &[u8]) -> Option<Vec<u8>> {
    digest::add(row, parse(position, row)?.mentions, position)
}

/// A row, decoded up to a position.
struct DecodedRow {
    opening: Option<AccountState>,
    closing: Option<AccountState>,
    first: Position,
    /// The lines from `first` on.
    lines: u64,
}

/// Calls `each` with the mentions of a row up to and including `through`. With `may_sum`, it uses the digest if that
/// ends no later.
#[inline]
fn decode(
    (key, row): &Row,
    through: Position,
    may_sum: bool,
    mut each: impl FnMut(Mention),
) -> Result<DecodedRow, Error> {
    let mut read = || {
        let position = Position(keys::suffix(key));
        let Parsed { digest, opening, first, mut lines, day, mentions } = parse(position, row)?;
        let mentions = digest.filter(|digest| may_sum && digest.last <= through).map_or(mentions, |digest| digest.runs);
        let mut balance = opening.map_or(0, |state| state.balance);
        let mut last_terms = opening;
        mention::read_all(mentions, position, day, |mention, terms| {
            if mention.position <= through {
                balance = balance.wrapping_add(mention.change);
                lines += u64::from(mention.lines);
                if terms.is_some() {
                    last_terms = terms;
                }
                each(mention);
            }
        })?;
        Some(DecodedRow { opening, closing: last_terms.map(|state| state.with_balance(balance)), first, lines })
    };
    read().ok_or_else(|| Error::malformed("row of postings"))
}

/// The order and the detail in which postings are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    Forward,
    Reverse,
    /// Forward, from the digests where possible.
    Summed,
}

impl View {
    /// The account's postings from `from` to `to`, a row at a time.
    pub(crate) fn mentions(
        &self,
        account: &Account,
        (from, to): (Position, Position),
        reading: Reading,
    ) -> Result<Mentions<'_>, Error> {
        let is_reverse = reading == Reading::Reverse;
        let to = to.min(Position::end_of(self.height()));
        if from > to {
            return Ok(Box::new(|_| Ok(false)));
        }
        let prefix = keys::named(keys::POSTINGS, account.as_str());
        // The row that holds `from` starts at or before it.
        let start = if is_reverse || from.0 == 0 { None } else { self.last_row(&prefix, from.0, from.height())? };
        let start = start.as_ref().map_or(&prefix[..], |(key, _)| key);
        let end = keys::with(&prefix, to.0);
        let mut rows = self.rows(&Scan { keys: start..=&end[..], heights: from.height()..=to.height(), is_reverse });
        let mut expected = None;
        let mut is_done = false;
        Ok(Box::new(move |batch| {
            let Some(row) = (if is_done { None } else { rows.next().transpose()? }) else { return Ok(false) };
            let position = Position(keys::suffix(&row.0));
            let length = batch.len();
            let DecodedRow { opening, closing, .. } =
                decode(&row, to, reading == Reading::Summed && position >= from, |mention| {
                    if mention.position >= from {
                        batch.push(mention);
                    }
                })?;
            let (near, far) = if is_reverse { (closing, opening) } else { (opening, closing) };
            if expected.replace(far).is_some_and(|expected| expected != near) {
                return Err(self.corrupt(position.height(), "has a gap in an account's postings").into());
            }
            if is_reverse {
                batch[length..].reverse();
                is_done = position <= from;
            }
            Ok(true)
        }))
    }

    /// See [`raftbank_query::Source::mentions_of_all`].
    pub(crate) fn mentions_of_all(
        &self,
        accounts: &[&Account],
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), QueryError> {
        let through = Position::end_of(*heights.end());
        let mut mentions = Vec::new();
        // No row spans two days, so one that starts before the first block also ends before it.
        let positions = Position::new(*heights.start(), 0).0..=through.0;
        self.scan_accounts(keys::POSTINGS, accounts, positions, heights, |at, row| {
            mentions.clear();
            decode(row, through, may_sum, |mention| mentions.push(mention))?;
            each(at, &mentions)
        })
    }

    /// The row that holds the account's last posting up to and including a position, decoded up to there.
    fn decoded_through(&self, account: &Account, position: Position) -> Result<Option<DecodedRow>, Error> {
        let position = position.min(Position::end_of(self.height()));
        let row = self.last_row(&keys::named(keys::POSTINGS, account.as_str()), position.0, position.height())?;
        row.map(|row| decode(&row, position, true, drop)).transpose()
    }

    /// The account after the request at a position.
    pub(crate) fn account_state(&self, account: &Account, position: Position) -> Result<Option<AccountState>, Error> {
        Ok(self.decoded_through(account, position)?.and_then(|row| row.closing))
    }

    /// [`View::account_state`] for each of these accounts, which are sorted.
    pub(crate) fn account_states(
        &self,
        accounts: &[&Account],
        position: Position,
    ) -> Result<Vec<Option<AccountState>>, Error> {
        let position = position.min(Position::end_of(self.height()));
        let rows = self.last_rows(keys::POSTINGS, accounts, position.0, position.height())?;
        rows.iter()
            .map(|row| row.as_ref().map_or(Ok(None), |row| Ok(decode(row, position, true, drop)?.closing)))
            .collect()
    }

    /// The lines of the account's history up to and including a position. Reads one row for each flush.
    pub(crate) fn lines_through(&self, account: &Account, position: Position) -> Result<u64, Error> {
        let mut lines = 0;
        let mut through = Some(position);
        while let Some(end) = through
            && let Some(row) = self.decoded_through(account, end)?
        {
            lines += row.lines;
            through = row.first.0.checked_sub(1).map(Position);
        }
        Ok(lines)
    }

    /// Up to `limit` names after `after` that have postings, in name order.
    pub(crate) fn names_after(&self, after: Option<&Account>, limit: usize) -> Result<Vec<Account>, Error> {
        // A name ends with a zero byte, so this key follows all of its rows.
        let past = |name: &[u8]| [&[keys::POSTINGS], name, &[1]].concat();
        let first = past(after.map_or("", Account::as_str).as_bytes());
        let end = [keys::POSTINGS, 0xff];
        let mut names = BTreeSet::<Vec<u8>>::new();
        for part in self.parts(&Scan { keys: &first[..]..=&end[..], heights: 0..=self.height(), is_reverse: false }) {
            let mut rows = self.rows_of(part, &first, &end, false);
            let mut previous = Vec::new();
            while let Some((key, _)) = rows.next().transpose()? {
                let name = key.get(1..key.len().saturating_sub(9)).unwrap_or_default();
                if name == previous {
                    // A busy account has thousands of rows.
                    rows = self.rows_of(part, &past(name), &end, false);
                    continue;
                }
                if names.len() >= limit && names.last().is_none_or(|last| name >= &last[..]) {
                    break;
                }
                name.clone_into(&mut previous);
                if !names.contains(name) && names.insert(name.to_vec()) && names.len() > limit {
                    names.pop_last();
                }
            }
        }
        let parse = |name: Vec<u8>| Account::parse(std::str::from_utf8(&name).ok()?).ok();
        names.into_iter().map(|name| parse(name).ok_or_else(|| Error::malformed("account name"))).collect()
    }
}
