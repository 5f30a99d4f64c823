//! Amounts that an unquoted comma has split: `alice,bob,1,250.00` is not a payment of 1 with the id `250.00`.
//!
//! One rule holds under any header: a whole amount followed by a cell that could continue it is ambiguous. If anything
//! else in the file indicates a split, the file is refused. Otherwise it is read as written, after a confirmation or a
//! warning.

use raftbank_client::money;
use raftbank_ledger::{Account, Assets, Money, RequestId};

use super::ambiguities::Ambiguities;
use super::amount::{is_digits, plain, split_unit};
use super::layout::Layout;
use super::options::{Column, DecimalMark};
use super::records::{Cell, CsvRecord};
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

/// An amount and the next cell, which also read as one number.
#[derive(Clone, Debug)]
pub struct Split {
    joined: String,
    /// The values that `joined` can have, in plain form.
    readings: Vec<String>,
    /// The next cell, and its column.
    cell: String,
    column: Column,
    /// The text after the digits, which may be one of the ledger's own assets.
    suffix: String,
    /// In an asset with fewer decimals, the cell cannot continue the amount.
    decimals_min: usize,
    /// The amount is like `1.250`, in a file with decimal points.
    has_decimal_point: bool,
    evidence: Option<Evidence>,
}

/// Evidence of a split.
#[derive(Clone, Copy, Debug)]
struct Evidence {
    reason: &'static str,
    /// It counts for assets with at least this many decimals.
    decimals_min: usize,
}

impl Split {
    pub(super) fn find(
        record: &CsvRecord,
        format: &RowFormat,
        others: &NextColumn,
        mark: Option<DecimalMark>,
    ) -> Option<Self> {
        let layout = &format.layout;
        let pair = Pair::of(record, layout)?;
        let Pair { tail, at, .. } = &pair;
        let column = layout.columns.get(*at).copied().unwrap_or(Column::Skip);
        let is_group = pair.value(DecimalMark::Point).is_some();
        let (written, significant) = (tail.number.len(), tail.number.trim_end_matches('0').len());
        // `12,50` and `1,250` look like amounts whatever the asset; `1,2345` only if it has four decimals.
        let looks_min = if is_group || written <= 2 { 0 } else { written };
        let fits_min = if is_group { 0 } else { looks_min.max(significant) };
        let further = pair.with_further_groups(record, layout);

        // The evidence that 0.3.0 knew counts even if the asset cannot hold the joined amount: it refused these files.
        let by_looks = match tail.suffix {
            "" if is_digits(tail.number) => others.lacks_numbers(record, format, *at),
            "" => Some("its second part has decimals"),
            suffix => currency::is_currency(suffix).then_some(HAS_UNIT),
        };
        let by_value = pair.own_evidence(mark).or_else(|| others.contradicts(&pair, record, layout));
        let by_groups = further.as_ref().filter(|_| written == 3 || !others.has_short_ids()).map(|_| HAS_GROUP);
        let all_evidence = [(by_groups, 0), (by_value, fits_min), (by_looks, looks_min)];
        let all_evidence = all_evidence
            .into_iter()
            .filter_map(|(reason, decimals_min)| Some(Evidence { reason: reason?, decimals_min }));

        let mut readings: Vec<String> =
            [DecimalMark::Point, DecimalMark::Comma].iter().filter_map(|m| pair.value(*m)).collect();
        readings.dedup();
        Some(Self {
            joined: further.unwrap_or_else(|| pair.text()),
            readings,
            cell: tail.text.to_owned(),
            column,
            suffix: tail.suffix.to_owned(),
            // `12,5000` may be padded with zeros, but among ids it is just a round number.
            decimals_min: if column == Column::Id && significant > 0 { fits_min } else { fits_min.min(significant) },
            has_decimal_point: mark == Some(DecimalMark::Point) && pair.head.contains('.'),
            evidence: all_evidence.min_by_key(|evidence| evidence.decimals_min),
        })
    }

    /// Returns the refusal, if there is evidence of a split for an asset with this many decimals.
    pub fn refusal(&self, decimals: usize) -> Option<Failure> {
        self.evidence.filter(|evidence| evidence.decimals_min <= decimals).map(|evidence| self.refused(evidence.reason))
    }

    /// The cell could continue an amount of a usual currency.
    pub fn is_short(&self) -> bool {
        self.decimals_min <= 2
    }

    /// The id of the row could be cents or thousands.
    pub fn is_in_id(&self) -> bool {
        self.column == Column::Id && self.is_short()
    }

    pub fn refused(&self, reason: &str) -> Failure {
        let message = format!("{} looks like one amount that is split at its comma: {reason}", quoted(&self.joined));
        Failure::usage("bad_amount", message).hint(HINT)
    }

    /// Records the ambiguity of a row that pays `amount` as written.
    pub fn note_ambiguity(
        &self,
        line: u64,
        amount: Money,
        assets: &Assets,
        ambiguities: &mut Ambiguities,
    ) -> Result<(), Failure> {
        let decimals = usize::from(amount.asset.decimals());
        if decimals < self.decimals_min || (self.has_decimal_point && decimals >= 3) {
            return Ok(());
        }
        if assets.get(&self.suffix).is_some() {
            return Err(self.refused(HAS_UNIT));
        }
        ambiguities.note(HINT, line, || {
            let readings = self.readings.iter().filter_map(|number| money::read(number, amount.asset).ok());
            let readings: Vec<String> = readings.map(|joined| joined.to_string()).collect();
            let (joined, cell) = (quoted(&self.joined), quoted(&self.cell));
            let other = if readings.is_empty() { "one amount".to_owned() } else { readings.join(" or ") };
            let role = if self.column == Column::Skip { "ignored cell".to_owned() } else { self.column.name() };
            format!("{joined} is read as {amount} with the {role} {cell}, but may be {other}, split at its comma")
        });
        Ok(())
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

/// An unquoted amount, and the cell that could continue it.
struct Pair<'a> {
    /// The amount as written, and its digits.
    written: &'a str,
    head: &'a str,
    delimiter: char,
    tail: Tail<'a>,
    /// The position of the tail.
    at: usize,
}

impl<'a> Pair<'a> {
    fn of(record: &'a CsvRecord, layout: &Layout) -> Option<Self> {
        let at = layout.position(Column::Amount)? + 1;
        let (amount, tail) = (record.cells.get(at - 1)?, Tail::of(record.cells.get(at)?)?);
        let (written, delimiter) = (amount.value(), layout.syntax.delimiter);
        let pair = Self { written, head: split_unit(written).0, delimiter, tail, at };
        let is_number = || pair.value(DecimalMark::Point).or_else(|| pair.value(DecimalMark::Comma)).is_some();
        (!amount.is_quoted && written.ends_with(pair.head) && is_number() && pair.can_shift(record, layout, 1))
            .then_some(pair)
    }

    fn text(&self) -> String {
        format!("{}{}{}", self.written, self.delimiter, self.tail.text)
    }

    fn number(&self) -> String {
        format!("{}{}{}", self.head, self.delimiter, self.tail.number)
    }

    fn value(&self, mark: DecimalMark) -> Option<String> {
        plain(&self.number(), mark)
    }

    /// A split moves the later cells to the right, so the accounts among them must be found there.
    fn can_shift(&self, record: &CsvRecord, layout: &Layout, cells: usize) -> bool {
        let accounts = [Column::From, Column::To].into_iter().filter_map(|column| layout.position(column));
        accounts
            .filter(|at| *at >= self.at)
            .all(|at| record.cells.get(at + cells).is_some_and(|cell| Account::parse(cell.value()).is_ok()))
    }

    /// The text with the cells after the tail that continue it too, as in `1,250,000`.
    fn with_further_groups(&self, record: &CsvRecord, layout: &Layout) -> Option<String> {
        let (mut text, mut number, mut longest) = (self.text(), self.number(), None);
        let tails = record.cells[self.at + 1..].iter().map_while(Tail::of).take(8);
        for (count, tail) in (2..).zip(tails).filter(|_| self.tail.suffix.is_empty()) {
            text.extend([self.delimiter].into_iter().chain(tail.text.chars()));
            number.extend([self.delimiter].into_iter().chain(tail.number.chars()));
            let is_part = tail.suffix.is_empty() || tail.has_unit;
            if is_part && plain(&number, DecimalMark::Point).is_some() && self.can_shift(record, layout, count) {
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
            self.head.bytes().all(|byte| byte == b'0').then_some("0 alone is no amount")
        }
    }
}

/// Statistics on the cells after the amounts, over the whole file.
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
    pub fn note(&mut self, record: &CsvRecord, layout: &Layout) {
        self.rows += 1;
        let amount = layout.value(record, Column::Amount);
        let text = layout.position(Column::Amount).map_or("", |at| value(record, at + 1));
        let number = match text.parse::<u128>() {
            Ok(number) if is_digits(text) => number,
            _ if text.is_empty() => return self.has_blank = true,
            _ => return self.text_width = self.text_width.max(record.cells.len()),
        };
        if self.numbers == 0 {
            (self.first, self.first_amount) = (number, amount.to_owned());
        } else {
            self.amounts_differ |= amount != self.first_amount;
            self.is_unordered |= number <= self.last;
            self.has_gaps |= number.saturating_sub(self.last) > 1;
        }
        (self.numbers, self.last) = (self.numbers + 1, number);
        let is_apart = Pair::of(record, layout).is_none();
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
    pub fn has_short_ids(&self) -> bool {
        self.has_short_proof || (self.is_counter() && self.first == 1)
    }

    fn is_counter(&self) -> bool {
        // `1,100`, `1,250`, `1,300` ascend as well: a list that is sorted by amount.
        let is_sorted_list = self.has_gaps && !self.amounts_differ && !self.has_proof;
        let numbers_min = if self.has_gaps { ASCENDING_MIN } else { 2 };
        self.text_width == 0 && !self.is_unordered && !is_sorted_list && self.numbers >= numbers_min
    }

    /// Returns why a bare number is out of place at `at`. Only an `id` column or a counter may hold one.
    fn lacks_numbers(&self, record: &CsvRecord, format: &RowFormat, at: usize) -> Option<&'static str> {
        let layout = &format.layout;
        let (number, next) = (value(record, at), value(record, at + 1));
        let is_id = layout.columns.get(at) == Some(&Column::Id);
        // Without a prefix the only row needs an id, and a counter starts at 1.
        let starts_counter = is_id && self.rows == 1 && number == "1" && format.id_prefix.is_none();
        if layout.is_named && record.cells.len() > layout.columns.len() {
            Some("the row has more cells than there are columns")
        } else if starts_counter || (self.is_counter() && (is_id || self.first == 1)) {
            None
        } else if !is_id || !layout.is_named || matches!(number, "00" | "000") {
            Some("nothing shows that such a number belongs in the next column")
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
    fn contradicts(&self, pair: &Pair<'_>, record: &CsvRecord, layout: &Layout) -> Option<&'static str> {
        if layout.columns.get(pair.at) != Some(&Column::Id) || !is_digits(pair.tail.text) {
            return None;
        }
        let next = value(record, pair.at + 1);
        let is_next_free = layout.columns.get(pair.at + 1) == Some(&Column::Memo);
        // 999 and 1000 have one shape; so have numbers of many lengths.
        let stands_out = |long: &LongNumbers| {
            let is_usual = 2 * long.count >= self.numbers || (is_digits(next) && long.digits == Some(next.len()));
            long.digits.is_some() && long.least / 2 > self.short_max && is_usual
        };
        if self.text_width > 0 {
            Some(OTHER_IDS)
        } else if self.has_short_ids() || pair.tail.text.len() > 3 {
            None
        } else if self.long.as_ref().is_some_and(stands_out) {
            Some(OTHER_IDS)
        } else if is_next_free && currency::is_currency(next) {
            Some(HAS_UNIT)
        } else {
            // `1,250,00`
            let has_cents = pair.tail.text.len() == 3 && next.len() == 2 && is_digits(next);
            (is_next_free && has_cents && !self.is_counter()).then_some(HAS_GROUP)
        }
    }
}

fn value(record: &CsvRecord, at: usize) -> &str {
    record.cells.get(at).map_or("", Cell::value)
}
