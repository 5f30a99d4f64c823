//! Amounts that an unquoted comma has split: `alice,bob,1,250.00` is not a payment of 1 with the id `250.00`.
//!
//! `alice,bob,12,50` can be either. It is taken as two cells only if the file shows that numbers belong in that column.

use raftbank_ledger::{Account, RequestId};

use super::amount::{is_digits, plain, split_unit};
use super::layout::Layout;
use super::options::{Column, Mark};
use super::records::{Cell, Record};
use super::{Reading, currency, quoted};
use crate::failure::Failure;

/// So many ascending numbers are a counter even with gaps: by chance, one file in 40,320 has them.
const ASCENDING_MIN: usize = 8;

/// An amount and the next cell, which also read as one number.
#[derive(Clone, Debug)]
pub struct Suspect {
    joined: String,
    /// The asset needs this many decimals for that reading; 0 if it is plausible for any asset.
    pub decimals_min: usize,
}

impl Suspect {
    pub fn find(record: &Record, layout: &Layout) -> Option<Self> {
        let [head, tail] = neighbours(record, layout)?;
        if layout.syntax.delimiter != ',' || head.is_quoted || tail.is_quoted {
            return None;
        }
        let (digits, unit) = split_unit(tail.value());
        if !tail.value().starts_with(|c: char| c.is_ascii_digit()) || !(unit.is_empty() || currency::is_currency(unit))
        {
            return None;
        }
        // A split moves the later cells one to the right, so the accounts among them must be found there.
        let amount_at = layout.position(Column::Amount)?;
        let accounts = [Column::From, Column::To].into_iter().filter_map(|column| layout.position(column));
        for at in accounts.filter(|at| *at > amount_at) {
            Account::parse(record.cells.get(at + 1)?.value()).ok()?;
        }
        let joined = format!("{},{}", head.value(), tail.value());
        let (number, _) = split_unit(&joined);
        let decimals_min = match (plain(number, Mark::Point), plain(number, Mark::Comma)) {
            (None, None) => return None,
            (None, Some(_)) if digits.len() > 2 => digits.len(),
            _ => 0,
        };
        Some(Self { joined, decimals_min })
    }

    pub fn doubt(&self) -> Failure {
        let message = format!("{} looks like one amount that is split at its comma", quoted(&self.joined));
        let hint = "put the amount in quotes; if these are two cells: --allow number-after-amount";
        Failure::usage("bad_amount", message).hint(hint)
    }
}

/// What the cells after the amounts look like, over the whole file.
#[derive(Debug, Default)]
pub struct NextColumn {
    rows: usize,
    /// Cells that are whole numbers: how many, the first and the last.
    numbers: usize,
    first: u128,
    last: u128,
    has_gaps: bool,
    is_unordered: bool,
    has_blank: bool,
    /// The amount before the first number, and whether a later one differs from it.
    first_amount: String,
    amounts_differ: bool,
    /// Some number follows an amount that it cannot be a part of, as in `12.50,17`.
    has_proof: bool,
    /// The widest row in which the cell is other text; 0 if there is none.
    text_width: usize,
}

impl NextColumn {
    pub fn note(&mut self, record: &Record, layout: &Layout) {
        self.rows += 1;
        let (amount, text) = neighbours(record, layout).map_or(("", ""), |[head, tail]| (head.value(), tail.value()));
        match text.parse::<u128>() {
            Ok(number) if is_digits(text) => {
                if self.numbers == 0 {
                    (self.first, self.first_amount) = (number, amount.to_owned());
                } else {
                    self.amounts_differ |= amount != self.first_amount;
                    self.is_unordered |= number <= self.last;
                    self.has_gaps |= number.saturating_sub(self.last) > 1;
                }
                (self.numbers, self.last) = (self.numbers + 1, number);
                self.has_proof = self.has_proof || Suspect::find(record, layout).is_none();
            }
            _ if text.is_empty() => self.has_blank = true,
            _ => self.text_width = self.text_width.max(record.cells.len()),
        }
    }

    /// The number after this record's amount is a cell of its own.
    pub(super) fn vouches_for(&self, record: &Record, reading: &Reading) -> bool {
        let layout = &reading.layout;
        let at = layout.position(Column::Amount).map_or(0, |at| at + 1);
        let value = |at: usize| record.cells.get(at).map_or("", Cell::value);
        if !is_digits(value(at)) || (layout.is_named && record.cells.len() > layout.columns.len()) {
            return false;
        }
        // `1,100`, `1,250`, `1,300` ascend as well: a list that is sorted by amount.
        let is_sorted_list = self.has_gaps && !self.amounts_differ && !self.has_proof;
        let numbers_min = if self.has_gaps { ASCENDING_MIN } else { 2 };
        let is_counter = self.text_width == 0 && !self.is_unordered && !is_sorted_list && self.numbers >= numbers_min;
        if layout.columns.get(at) != Some(&Column::Id) {
            return is_counter && self.first == 1;
        }
        if layout.is_named {
            // With a prefix, ids are optional. If some rows have none, those with a number may be the split ones.
            let is_sporadic = reading.id_prefix.is_some() && self.has_blank && !self.has_proof;
            if !is_counter && (is_sporadic || matches!(value(at), "00" | "000")) {
                return false;
            }
            // Unless the other rows have ids such as `inv-1`, and this one has such an id one cell further right.
            let next = value(at + 1);
            let is_id = RequestId::parse(next).is_ok() && next.contains(|c: char| c.is_ascii_digit());
            return !(is_id && !self.has_proof && (1..record.cells.len()).contains(&self.text_width));
        }
        // Without a prefix the only row needs an id, and a counter starts at 1.
        let is_first = self.rows == 1 && value(at) == "1" && reading.id_prefix.is_none();
        is_counter || is_first
    }
}

/// The amount and the cell after it.
fn neighbours<'a>(record: &'a Record, layout: &Layout) -> Option<&'a [Cell; 2]> {
    record.cells.get(layout.position(Column::Amount)?..)?.first_chunk()
}
