//! Amounts that an unquoted comma has split: `alice,bob,1,250.00` is not a payment of 1 with the id `250.00`.
//!
//! A whole amount followed by a cell that could continue it has two readings. If the other rows prove the layout, the
//! row is paid as written. Otherwise any sign of a split refuses the file, and without one the row is doubtful.

use raftbank_client::money;
use raftbank_ledger::{Account, Assets, Money, RequestId};

use super::ambiguities::Ambiguities;
use super::amount::{is_digits, is_number, plain, split_unit};
use super::options::{Allow, Column, DecimalMark};
use super::records::{Cell, CsvRecord};
use super::shapes::Shapes;
use super::{RowFormat, currency, quoted};
use crate::failure::Failure;

const HINT: &str = "put the amount in quotes; if these are two cells: --allow number-after-amount";
const HAS_UNIT: &str = "it has a currency sign or unit";
const HAS_GROUP: &str = "it has a further group of digits";
const OTHER_IDS: &str = "the other ids have another shape";

/// This many ascending numbers count as a counter even with gaps. By chance, one file in 40,320 has them.
const ASCENDING_MIN: usize = 8;
/// The characters that follow the digits of an amount in `250.-`, `250/-` and `50-`.
const MARKS: [char; 8] = ['.', '-', '\u{2013}', '\u{2014}', '\u{2212}', '/', '=', ':'];

/// What the whole file shows about whether a row is split.
#[derive(Clone, Copy)]
pub(super) struct FileEvidence<'a> {
    pub next_column: &'a NextColumn,
    /// The decimal mark, if the file or a flag settles it.
    pub mark: Option<DecimalMark>,
}

/// An unquoted amount and the next cell, which also read as one number.
pub(super) struct Split<'a> {
    record: &'a CsvRecord,
    format: &'a RowFormat,
    /// The amount as written, and its digits.
    written: &'a str,
    head: &'a str,
    tail: Tail<'a>,
    /// The position of the tail, and its column.
    at: usize,
    column: Column,
}

impl<'a> Split<'a> {
    pub fn of(record: &'a CsvRecord, format: &'a RowFormat) -> Option<Self> {
        if format.args.allows(Allow::NumberAfterAmount) {
            return None;
        }
        let at = format.layout.amount_at() + 1;
        let amount = record.cells.get(at - 1)?;
        let written = amount.value();
        let tail = Tail::of(record.cells.get(at)?)?;
        let column = format.layout.columns.get(at).copied().unwrap_or(Column::Skip);
        let split = Self { record, format, written, head: split_unit(written).0, tail, at, column };
        let reads_as_one_number = !amount.is_quoted && written.ends_with(split.head) && is_number(&split.number());
        (reads_as_one_number && split.can_shift(1)).then_some(split)
    }

    /// Refuses the row if there is evidence of a split for an asset with this many decimals.
    pub fn check(&self, file: FileEvidence<'_>, decimals: usize) -> Result<(), Failure> {
        match self.evidence(file, decimals) {
            Some(reason) => Err(self.refused(reason)),
            None => Ok(()),
        }
    }

    /// Returns the strongest evidence of a split, worded as the reason for a refusal.
    fn evidence(&self, file: FileEvidence<'_>, decimals: usize) -> Option<&'static str> {
        let others = file.next_column;
        let tail = &self.tail;
        let looks_like_amount = self.looks_like_amount(decimals);
        let fits = self.fits(decimals);
        let from_other_ids = if looks_like_amount && fits { others.contradicts(self) } else { None };
        if from_other_ids.is_none() && self.is_two_cells(file) {
            return None;
        }
        if self.with_further_groups().is_some() && (tail.number.len() == 3 || !others.has_short_ids()) {
            return Some(HAS_GROUP);
        }
        if !looks_like_amount {
            return None;
        }
        if fits && let Some(reason) = self.own_evidence(file.mark).or(from_other_ids) {
            return Some(reason);
        }
        // This counts even if the asset cannot hold the joined amount: 0.3.0 refused these files.
        if is_digits(tail.text) {
            others.lacks_numbers(self)
        } else {
            currency::is_currency(tail.suffix).then_some(HAS_UNIT)
        }
    }

    /// The joined amount is possible in an asset with this many decimals.
    pub fn fits(&self, decimals: usize) -> bool {
        let significant = self.tail.number.trim_end_matches('0').len();
        // `12,5000` may be padded with zeros, but among ids it is just a round number.
        let is_round_id = self.column == Column::Id && significant > 0 && !self.looks_like_amount(decimals);
        self.value(DecimalMark::Point).is_some() || (significant <= decimals && !is_round_id)
    }

    /// The second cell is the row's id, but could be cents or thousands, and no other row shows that ids are so short.
    pub fn id_may_be_cents(&self, file: FileEvidence<'_>) -> bool {
        self.column == Column::Id && is_digits(self.tail.text) && self.fits(2) && !file.next_column.has_short_ids()
    }

    pub fn refused(&self, reason: &str) -> Failure {
        let joined = quoted(&self.with_further_groups().unwrap_or_else(|| self.text()));
        let hint = if self.format.layout.check_width(self.record).is_ok() { HINT } else { "put the amount in quotes" };
        Failure::usage("bad_amount", format!("{joined} looks like one amount that is split at its comma: {reason}"))
            .hint(hint)
    }

    /// Records the ambiguity of a row that pays `amount` as written.
    pub fn note_ambiguity(
        &self,
        file: FileEvidence<'_>,
        amount: Money,
        assets: &Assets,
        ambiguities: &mut Ambiguities,
    ) -> Result<(), Failure> {
        let decimals = usize::from(amount.asset.decimals());
        let is_complete = file.mark == Some(DecimalMark::Point) && self.head.contains('.') && decimals >= 3;
        // A row may leave out its id, so the width proves less there.
        let is_proven = self.column != Column::Id && self.is_two_cells(file);
        if !self.fits(decimals) || is_complete || is_proven {
            return Ok(());
        }
        if !self.tail.suffix.is_empty() && assets.get(self.tail.suffix).is_some() {
            return Err(self.refused(HAS_UNIT));
        }
        ambiguities.note(HINT, self.record.line, || {
            let read = |mark| Some(money::read(&self.value(mark)?, amount.asset).ok()?.to_string());
            let readings: Vec<String> = [DecimalMark::Point, DecimalMark::Comma].into_iter().filter_map(read).collect();
            let joined = quoted(&self.text());
            let cell = quoted(self.tail.text);
            let other = if readings.is_empty() { "one amount".to_owned() } else { readings.join(" or ") };
            let role = if self.column == Column::Skip { "ignored cell".to_owned() } else { self.column.name() };
            format!("{joined} is read as {amount} with the {role} {cell}, but may be {other}, split at its comma")
        });
        Ok(())
    }

    /// The file proves its layout, and the row fits it better as written than joined.
    fn is_two_cells(&self, file: FileEvidence<'_>) -> bool {
        let RowFormat { layout, args, .. } = self.format;
        let shapes = &file.next_column.shapes;
        if !layout.is_named || !shapes.is_table(layout.columns.len()) || !self.tail.suffix.is_empty() {
            return false;
        }
        let has_other_mark =
            file.mark.is_some_and(|mark| self.value(mark).is_none()) && self.with_further_groups().is_none();
        let is_odd = has_other_mark || shapes.excludes_comma(self.head.len(), file.mark == Some(DecimalMark::Point));
        (has_other_mark && args.decimal_mark == Some(DecimalMark::Point))
            || shapes.favour_two_cells(self.record, self.at, is_odd)
    }

    /// `12,50` and `1,250` look like amounts whatever the asset; `1,2345` only if it has four decimals.
    fn looks_like_amount(&self, decimals: usize) -> bool {
        self.tail.number.len() <= decimals.max(2) || self.value(DecimalMark::Point).is_some()
    }

    fn text(&self) -> String {
        format!("{}{}{}", self.written, self.format.layout.syntax.delimiter, self.tail.text)
    }

    fn number(&self) -> String {
        format!("{}{}{}", self.head, self.format.layout.syntax.delimiter, self.tail.number)
    }

    fn value(&self, mark: DecimalMark) -> Option<String> {
        plain(&self.number(), mark)
    }

    /// A split moves the later cells to the right, so the accounts among them must be found there.
    fn can_shift(&self, cells: usize) -> bool {
        let accounts = [Column::From, Column::To].into_iter().filter_map(|column| self.format.layout.position(column));
        accounts.filter(|at| *at >= self.at).all(|at| Account::parse(self.record.value(at + cells)).is_ok())
    }

    /// The text with the cells after the tail that continue it too, as in `1,250,000`.
    fn with_further_groups(&self) -> Option<String> {
        if !self.tail.suffix.is_empty() {
            return None;
        }
        let mut text = self.text();
        let mut number = self.number();
        let mut longest = None;
        let tails = self.record.cells[self.at + 1..].iter().map_while(Tail::of).take(8);
        for (count, tail) in (2..).zip(tails) {
            text.extend([self.format.layout.syntax.delimiter].into_iter().chain(tail.text.chars()));
            number.extend([self.format.layout.syntax.delimiter].into_iter().chain(tail.number.chars()));
            let is_part = tail.suffix.is_empty() || tail.has_unit;
            if is_part && plain(&number, DecimalMark::Point).is_some() && self.can_shift(count) {
                longest = Some(text.clone());
            }
            if !tail.suffix.is_empty() {
                break;
            }
        }
        longest
    }

    /// Returns the evidence of a split in the two cells themselves.
    fn own_evidence(&self, mark: Option<DecimalMark>) -> Option<&'static str> {
        // Unless the file has decimal commas, `1.250` may be complete.
        let is_grouped = !is_digits(self.head) && (!self.head.contains('.') || mark == Some(DecimalMark::Comma));
        if self.tail.has_unit || self.written != self.head {
            Some(HAS_UNIT)
        } else if is_grouped || !is_digits(self.tail.number) {
            Some(HAS_GROUP)
        } else {
            self.head.bytes().all(|byte| byte == b'0').then_some("0 alone is not a valid amount")
        }
    }
}

/// A cell that starts like the rest of an amount.
struct Tail<'a> {
    text: &'a str,
    /// Digits, perhaps with a decimal point.
    number: &'a str,
    suffix: &'a str,
    /// The suffix is a currency or a mark. Any other may be a unit too, or make the cell a memo such as `2 cups`.
    has_unit: bool,
}

impl<'a> Tail<'a> {
    fn of(cell: &'a Cell) -> Option<Self> {
        let text = cell.value();
        let end = text.rfind(|c: char| c.is_ascii_digit())? + 1;
        let (number, rest) = text.split_at(end);
        let mut chars = rest.chars();
        let is_compound_id =
            chars.next().is_some_and(|c| MARKS.contains(&c)) && chars.next().is_some_and(char::is_alphabetic);
        if cell.is_quoted || is_compound_id || !number.splitn(2, '.').all(is_digits) {
            return None;
        }
        let words = rest.trim_matches(|c: char| c.is_whitespace() || MARKS.contains(&c));
        let has_unit = !rest.is_empty() && (words.is_empty() || currency::is_unit(words));
        let may_be_unit = match words.split_once(char::is_whitespace) {
            // `per item`, but not an address or a date.
            Some((first, _)) => currency::is_unit(first) || first.starts_with(char::is_lowercase),
            // Not the end of a hexadecimal id.
            None => rest.contains(char::is_whitespace) || !rest.is_ascii() || rest.len() <= 3,
        };
        (has_unit || may_be_unit).then_some(Self { text, number, suffix: rest.trim(), has_unit })
    }
}

/// Statistics on the cells after the amounts, over the whole file.
#[derive(Debug, Default)]
pub struct NextColumn {
    shapes: Shapes,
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
    /// Some number follows an amount that it cannot be a part of, as in `12.50,17`; and a short one does.
    has_proof: bool,
    has_short_proof: bool,
    /// The greatest number of up to three digits.
    short_max: u128,
    long: Option<LongNumbers>,
    /// The widest row in which the cell is other text; 0 if there is none.
    text_width: usize,
}

/// The numbers of more than three digits.
#[derive(Debug)]
struct LongNumbers {
    count: usize,
    least: u128,
    /// `None` if they differ in length.
    digits: Option<usize>,
}

impl NextColumn {
    pub(super) fn note(&mut self, record: &CsvRecord, format: &RowFormat) {
        self.rows += 1;
        let at = format.layout.amount_at() + 1;
        let is_apart = Split::of(record, format).is_none();
        self.shapes.note(record, at, !is_apart);
        let amount = record.value(at - 1);
        let text = record.value(at);
        let number = match text.parse::<u128>() {
            Ok(number) if is_digits(text) => number,
            _ if text.is_empty() => {
                self.has_blank = true;
                return;
            }
            _ => {
                self.text_width = self.text_width.max(record.cells.len());
                return;
            }
        };
        if self.numbers == 0 {
            self.first = number;
            self.first_amount = amount.to_owned();
        } else {
            self.amounts_differ |= amount != self.first_amount;
            self.is_unordered |= number <= self.last;
            self.has_gaps |= number.saturating_sub(self.last) > 1;
        }
        self.numbers += 1;
        self.last = number;
        self.has_proof |= is_apart;
        if text.len() <= 3 {
            self.has_short_proof |= is_apart;
            self.short_max = self.short_max.max(number);
        } else {
            let long = self.long.get_or_insert(LongNumbers { count: 0, least: u128::MAX, digits: Some(text.len()) });
            long.count += 1;
            // A counter that is padded to this length would have padded its short numbers too.
            long.least = long.least.min(if text.starts_with('0') { u128::MAX } else { number });
            long.digits = long.digits.filter(|digits| *digits == text.len());
        }
    }

    /// Whether short numbers clearly belong in this column.
    fn has_short_ids(&self) -> bool {
        self.has_short_proof || (self.is_counter() && self.first == 1)
    }

    fn is_counter(&self) -> bool {
        // `1,100`, `1,250`, `1,300` ascend as well: a list that is sorted by amount.
        let is_sorted_list = self.has_gaps && !self.amounts_differ && !self.has_proof;
        let numbers_min = if self.has_gaps { ASCENDING_MIN } else { 2 };
        self.text_width == 0 && !self.is_unordered && !is_sorted_list && self.numbers >= numbers_min
    }

    /// Returns why a bare number is out of place in an unproven layout. Only an `id` column or a counter may hold one.
    fn lacks_numbers(&self, &Split { record, format, at, column, .. }: &Split<'_>) -> Option<&'static str> {
        let layout = &format.layout;
        let is_id = column == Column::Id;
        let number = record.value(at);
        let next = record.value(at + 1);
        // Without a prefix the only row needs an id, and a counter starts at 1.
        let starts_counter = is_id && self.rows == 1 && number == "1" && format.id_prefix.is_none();
        if layout.is_named && record.cells.len() > layout.columns.len() {
            Some("the row has more cells than there are columns")
        } else if starts_counter || (self.is_counter() && (is_id || self.first == 1)) {
            None
        } else if !is_id || !layout.is_named || matches!(number, "00" | "000") {
            Some("the other rows do not prove that such a number belongs in the next column")
        } else if self.has_proof {
            None
        } else if self.has_blank && format.id_prefix.is_some() {
            Some("other rows have no id")
        } else {
            let is_shifted = RequestId::parse(next).is_ok() && next.contains(|c: char| c.is_ascii_digit());
            (is_shifted && (1..record.cells.len()).contains(&self.text_width)).then_some(OTHER_IDS)
        }
    }

    /// Returns the evidence, from the other ids and the rest of the row, that a number in the id column is not an id.
    fn contradicts(&self, split: &Split<'_>) -> Option<&'static str> {
        if split.column != Column::Id || !is_digits(split.tail.text) {
            return None;
        }
        let next = split.record.value(split.at + 1);
        let is_next_free = split.format.layout.columns.get(split.at + 1) == Some(&Column::Memo);
        // 999 and 1000 have one shape; so have numbers of many lengths.
        let stands_out = |long: &LongNumbers| {
            let is_usual = 2 * long.count >= self.numbers || (is_digits(next) && long.digits == Some(next.len()));
            long.digits.is_some() && long.least / 2 > self.short_max && is_usual
        };
        if self.text_width > 0 {
            Some(OTHER_IDS)
        } else if self.has_short_ids() || split.tail.text.len() > 3 {
            None
        } else if self.long.as_ref().is_some_and(stands_out) {
            Some(OTHER_IDS)
        } else if is_next_free && currency::is_currency(next) {
            Some(HAS_UNIT)
        } else {
            // `1,250,00`
            let has_cents = split.tail.text.len() == 3 && next.len() == 2 && is_digits(next);
            (is_next_free && has_cents && !self.is_counter()).then_some(HAS_GROUP)
        }
    }
}
