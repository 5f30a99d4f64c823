//! Ignored columns that contradict the payments: a currency, or a bank's debit and credit marks, under a heading that
//! the reader does not know. A column that `--columns` skips is not examined.

use raftbank_ledger::{Asset, Assets};

use super::ambiguities::Ambiguities;
use super::layout::Layout;
use super::records::CsvRecord;
use super::{at_line, currency, quoted};
use crate::failure::Failure;

const CURRENCY_HINT: &str = "if this is the currency of the amount, name the column currency; to ignore it: \
                             --columns NAMES, with skip in its place";
const MARKS_HINT: &str =
    "every row is paid from `from` to `to`; to ignore the marks: --columns NAMES, with skip in their place";

/// Debit and credit, as bank statements mark them.
const MARKS: [(&str, &str); 22] = [
    ("d", "c"),
    ("d", "h"),
    ("d", "k"),
    ("s", "h"),
    ("-", "+"),
    ("dr", "cr"),
    ("db", "cr"),
    ("dbit", "crdt"),
    ("dbt", "cdt"),
    ("debit", "credit"),
    ("débit", "crédit"),
    ("débito", "crédito"),
    ("debet", "credit"),
    ("debet", "kredit"),
    ("soll", "haben"),
    ("belastung", "gutschrift"),
    ("af", "bij"),
    ("debe", "haber"),
    ("dare", "avere"),
    ("out", "in"),
    ("outgoing", "incoming"),
    ("withdrawal", "deposit"),
];
/// Words by which a heading says that its currency is that of another amount.
const OTHER_AMOUNTS: [&str; 8] = ["orig", "fee", "invoice", "order", "foreign", "local", "source", "home"];
/// Headings under which any value names a currency, in whatever spelling.
const CURRENCY_TITLES: [&str; 11] =
    ["cur", "curr", "währung", "waehrung", "valuta", "waluta", "devise", "monnaie", "moneda", "divisa", "moeda"];
/// The most distinct values that are kept per column.
const VALUES_MAX: usize = 4;

/// A summary of the ignored columns over the whole file.
#[derive(Debug)]
pub struct Ignored(Vec<IgnoredColumn>);

#[derive(Debug, Default)]
struct IgnoredColumn {
    at: usize,
    heading: String,
    has_currency_title: bool,
    filled: usize,
    /// Counts of the cells that are well-known currencies, of those that are not also ordinary words, and of those that
    /// could be any asset.
    currencies: usize,
    unmistakable: usize,
    codes: usize,
    /// The first distinct values in lower case, with their lines.
    values: Vec<(String, u64)>,
}

/// A cell that may state the currency of its row.
#[derive(Clone, Debug)]
pub struct CurrencyCell {
    text: String,
    column: String,
    /// Most of its column are well-known currencies.
    is_currency: bool,
    has_currency_title: bool,
    /// The column may mean something other than the currency of the payment.
    is_ambiguous: bool,
}

impl Ignored {
    pub fn new(layout: &Layout) -> Self {
        let contents = |(at, heading): &(usize, String)| IgnoredColumn {
            at: *at,
            heading: heading.clone(),
            has_currency_title: CURRENCY_TITLES.contains(&heading.to_lowercase().trim_end_matches('.')),
            ..IgnoredColumn::default()
        };
        Self(layout.ignored.iter().map(contents).collect())
    }

    pub fn note(&mut self, record: &CsvRecord) {
        for column in self.0.iter_mut().take_while(|column| column.at < record.cells.len()) {
            let text = record.cells[column.at].value();
            if text.is_empty() {
                continue;
            }
            let is_currency = currency::is_currency(text);
            column.filled += 1;
            column.currencies += usize::from(is_currency);
            column.unmistakable += usize::from(is_currency && !currency::is_also_a_word(text));
            column.codes += usize::from(is_currency || Asset::new(text, 0).is_ok());
            if column.values.len() < VALUES_MAX {
                let value: String = text.trim_end_matches('.').to_lowercase().chars().take(20).collect();
                if column.values.iter().all(|(other, _)| *other != value) {
                    column.values.push((value, record.line));
                }
            }
        }
    }

    /// The number of the first column that has values but no heading.
    pub fn untitled(&self) -> Option<usize> {
        self.0.iter().find(|column| column.heading.is_empty() && column.filled > 0).map(|column| column.at + 1)
    }

    /// Refuses a file whose rows go in both directions, or against their columns.
    pub fn check_marks(&self, ambiguities: &mut Ambiguities) -> Result<(), Failure> {
        self.0.iter().try_for_each(|column| column.check_marks(ambiguities))
    }

    pub fn codes(&self, record: &CsvRecord) -> Vec<CurrencyCell> {
        let columns = self.0.iter().take_while(|column| column.at < record.cells.len());
        let columns = columns
            .filter(|column| column.has_currency_title || (column.codes > 0 && 2 * column.codes >= column.filled));
        let code = |column: &IgnoredColumn| {
            let (text, heading) = (record.cells[column.at].value(), column.heading.to_lowercase());
            CurrencyCell {
                text: text.to_owned(),
                column: column.name(),
                is_currency: currency::is_currency(text) && 2 * column.currencies >= column.filled,
                has_currency_title: column.has_currency_title,
                is_ambiguous: (currency::is_also_a_word(text) && column.unmistakable == 0)
                    || OTHER_AMOUNTS.iter().any(|word| heading.contains(word)),
            }
        };
        columns.map(code).collect()
    }
}

impl IgnoredColumn {
    fn name(&self) -> String {
        if self.heading.is_empty() { (self.at + 1).to_string() } else { quoted(&self.heading) }
    }

    fn check_marks(&self, ambiguities: &mut Ambiguities) -> Result<(), Failure> {
        let heading: String = self.heading.to_lowercase().chars().filter(|c| c.is_alphabetic()).collect();
        let is_titled = MARKS.iter().any(|(debit, credit)| {
            let orders = [format!("{debit}{credit}"), format!("{credit}{debit}")];
            orders.iter().any(|both| heading == *both || (both.len() > 4 && heading.contains(both)))
        });
        let line_of = |mark: &str| self.values.iter().find(|(value, _)| value == mark).map(|(_, line)| *line);
        // A single letter among others is a size or a grade.
        let fits = |(debit, credit): &&(&str, &str)| {
            is_titled || self.values.iter().all(|(value, _)| value == debit || value == credit)
        };
        for (debit, credit) in MARKS.iter().filter(fits) {
            if let Some(line) = line_of(credit).filter(|_| is_titled || line_of(debit).is_some()) {
                let message = format!(
                    "the ignored column {} has debit and credit marks, and marks this row as a credit",
                    self.name()
                );
                return Err(at_line(line, Failure::usage("bad_row", message).hint(MARKS_HINT)));
            }
        }
        // One mark on every row may be the payer's view or the payee's.
        if let [(value, line)] = &self.values[..]
            && MARKS.iter().any(|(debit, credit)| value == debit || value == credit)
            && (is_titled || value.len() > 1)
        {
            ambiguities.note(MARKS_HINT, *line, || {
                let (column, value) = (self.name(), quoted(value));
                format!(
                    "the row is read as a payment, but the mark {value} in the ignored column {column} may reverse it"
                )
            });
        }
        Ok(())
    }
}

impl CurrencyCell {
    /// Compares it with the asset that the row is paid in.
    pub fn check(
        &self,
        line: u64,
        asset: Asset,
        assets: &Assets,
        ambiguities: &mut Ambiguities,
    ) -> Result<(), Failure> {
        let Self { text, column, .. } = self;
        let is_code = self.is_currency || assets.get(text).is_some();
        // `Euro` agrees with EUR. Of `Dollar` or `840` we cannot tell.
        let is_name = self.has_currency_title && !text.is_empty() && !text.to_uppercase().starts_with(asset.code());
        // Whole units may stand for any currency.
        if asset.is_none() || currency::denotes(text, asset) || !(is_code || is_name) {
            return Ok(());
        }
        let message =
            || format!("the row would be paid in {asset}, but the ignored column {column} has {}", quoted(text));
        if is_code && !self.is_ambiguous {
            return Err(Failure::usage("asset_mismatch", message()).hint(CURRENCY_HINT));
        }
        ambiguities.note(CURRENCY_HINT, line, message);
        Ok(())
    }
}
