//! Compares the two readings of a row such as `bob,900,30` with the rows that have only one.

use super::amount::{is_digits, is_number, split_unit};
use super::records::CsvRecord;

/// What the unambiguous rows have in the amount's column and to its right.
#[derive(Debug, Default)]
pub struct Shapes {
    /// The number of cells of the first row, and whether any row has another.
    width: Option<usize>,
    is_ragged: bool,
    /// For each column after the amount, the [`traits`] that occur in it.
    columns: [[bool; 5]; COLUMNS_MAX],
    /// By how many the numbers outnumber other text in the first of them.
    numbers_lead: i64,
    /// Some amount has thousands without a separator.
    has_ungrouped_amount: bool,
    /// Some amount has a comma, and so is quoted.
    has_quoted_comma: bool,
    /// Some round amount has its decimals, so one without them stands out.
    keeps_zeros: bool,
    /// The most digits before a decimal point.
    digits_max: usize,
}

/// The most columns that are compared.
const COLUMNS_MAX: usize = 8;
/// How much each of the [`traits`] counts in a column that lacks it. Text in a column of numbers outweighs the rest.
const WEIGHTS: [usize; 5] = [3, 2, 1, 1, 1];

impl Shapes {
    /// `at` is the position after the amount.
    pub fn note(&mut self, record: &CsvRecord, at: usize, is_ambiguous: bool) {
        let amount = split_unit(record.value(at - 1)).0;
        // Such a row gets an error of its own.
        if amount.is_empty() {
            return;
        }
        self.is_ragged |= *self.width.get_or_insert(record.cells.len()) != record.cells.len();
        if is_ambiguous || self.is_ragged {
            return;
        }
        self.has_ungrouped_amount |= amount.get(..4).is_some_and(is_digits);
        self.has_quoted_comma |= amount.contains(',');
        self.keeps_zeros |= amount.ends_with(".00") || amount.ends_with(",00");
        self.digits_max =
            self.digits_max.max(amount.bytes().take_while(|c| *c != b'.').filter(u8::is_ascii_digit).count());
        for (position, seen) in (at..record.cells.len()).zip(&mut self.columns) {
            let traits @ [is_text, is_number, ..] = traits(record.value(position));
            self.numbers_lead += if position == at { i64::from(is_number) - i64::from(is_text) } else { 0 };
            for (seen, has) in seen.iter_mut().zip(traits) {
                *seen |= has;
            }
        }
    }

    /// All rows have the same number of cells, and omit no column. A split would have made its row wider.
    pub fn is_table(&self, columns: usize) -> bool {
        !self.is_ragged && self.width >= Some(columns)
    }

    /// An unquoted comma after this many digits would be unlike the other amounts: they are quoted or ungrouped, or a
    /// hundred times smaller. `1,250` is too common to rule out.
    pub fn excludes_comma(&self, digits: usize, is_grouping: bool) -> bool {
        let is_written_otherwise = self.has_quoted_comma || (is_grouping && self.has_ungrouped_amount);
        digits > 1 && ((is_written_otherwise && !self.keeps_zeros) || (is_grouping && digits >= self.digits_max))
    }

    /// The other rows have numbers at `at`, and the row differs less from them as written than with that cell joined
    /// to its amount. `is_odd_amount`: they write no amount like the joined one.
    pub fn favour_two_cells(&self, record: &CsvRecord, at: usize, is_odd_amount: bool) -> bool {
        let misfit = |first: usize| -> usize {
            let cells = (first..).map(|position| traits(record.value(position))).zip(self.columns);
            let new = cells.flat_map(|(has, seen)| (0..WEIGHTS.len()).filter(move |at| has[*at] && !seen[*at]));
            new.map(|at| WEIGHTS[at]).sum()
        };
        self.numbers_lead > 0 && misfit(at) < misfit(at + 1) + 2 * usize::from(is_odd_amount)
    }
}

/// Whether a cell is text or a number, and whether it looks like the end of an amount: `250.75`, `050`, `2.00`.
fn traits(text: &str) -> [bool; 5] {
    let unsigned = text.trim_start_matches('-');
    if !is_number(unsigned) {
        return [!unsigned.is_empty(), false, false, false, false];
    }
    let is_padded = text.starts_with('0') && text.get(..2).is_some_and(is_digits);
    [false, true, text.find('.') >= Some(3), is_padded, text.ends_with(".00") || text == "000"]
}
