//! Ignored columns that contradict the payments: a currency, or a bank's debit and credit marks, under a heading that
//! the reader does not know. A column that `--columns` skips is not examined.

use raftbank_ledger::{Asset, Assets};

use super::ambiguities::Ambiguities;
use super::amount::{is_digits, is_number, same_value, split_unit};
use super::heading::{self, is_among, mentions};
use super::layout::Layout;
use super::lookup::Parties;
use super::options::Column;
use super::records::CsvRecord;
use super::{at_line, currency, quoted};
use crate::failure::Failure;

const DOUBT_HINT: &str = "to ignore the column: --columns NAMES, with skip in its place";

/// Debit and credit, as bank statements mark them.
const MARKS: &str = "d/c d/h d/k s/h -/+ dr/cr db/cr dbit/crdt dbt/cdt debit/credit débit/crédit débito/crédito \
                     debet/credit debet/kredit soll/haben belastung/gutschrift af/bij debe/haber dare/avere out/in \
                     outgoing/incoming withdrawal/deposit";
/// Words by which a heading says that its currency may be that of another amount.
const QUALIFIERS: [&str; 8] = ["fee", "orig", "invoice", "order", "foreign", "local", "source", "home"];
const AMOUNTS: [&str; 9] = ["amount", "amt", "total", "value", "price", "gross", "net", "sum", "betrag"];
/// The last words of headings under which any value names a currency, in whatever spelling.
const CURRENCY_TITLES: &str = "currency|ccy|cur|curr|whg|waehrung|valuta|waluta|devise|monnaie|moneda|divisa|moeda";
const PLACEHOLDERS: &str = "n/a|na|\\n|none|null|n|no|false|default";
/// The most distinct values that are kept per column.
const VALUES_MAX: usize = 4;

/// A summary of the ignored columns over the whole file.
#[derive(Debug, Default)]
pub struct Ignored(Vec<IgnoredColumn>);

#[derive(Debug, Default)]
struct IgnoredColumn {
    at: usize,
    heading: String,
    has_currency_title: bool,
    has_amount_title: bool,
    qualifier: Option<&'static str>,
    /// The currency in a heading such as `Amount (USD)`.
    unit: Option<String>,
    filled: usize,
    /// Counts of the cells that are well-known currencies, of those that are not also ordinary words, and of those that
    /// could be any asset.
    currencies: usize,
    unmistakable: usize,
    codes: usize,
    /// The first distinct values in lower case, with their lines.
    values: Vec<(String, u64)>,
}

/// A currency in an ignored cell that may differ from the asset of the row.
struct OtherCurrency<'a> {
    text: &'a str,
    /// The whole cell is a currency or an asset, like most of its column.
    is_code: bool,
    /// It is known to differ from the asset, and is not just an ordinary word that looks like a currency.
    is_certain: bool,
}

impl Ignored {
    pub fn new(layout: &Layout) -> Self {
        Self(layout.ignored.iter().map(|(at, heading)| IgnoredColumn::new(*at, heading)).collect())
    }

    pub fn note(&mut self, record: &CsvRecord) {
        for column in self.0.iter_mut().take_while(|column| column.at < record.cells.len()) {
            let text = record.cells[column.at].value();
            if text.is_empty() {
                continue;
            }
            let is_currency = names_currency(text);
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
    pub fn check_marks(&self, layout: &Layout, ambiguities: &mut Ambiguities) -> Result<(), Failure> {
        for column in &self.0 {
            column.check_marks(layout, ambiguities)?;
        }
        Ok(())
    }

    /// Refuses a row that names a currency other than its asset. If that may be no currency, or may belong to another
    /// amount, the row is only noted as ambiguous.
    pub fn check_currencies(
        &self,
        record: &CsvRecord,
        layout: &Layout,
        parties: Parties<'_>,
        ambiguities: &mut Ambiguities,
    ) -> Result<(), Failure> {
        let asset = parties.asset;
        // Whole units may stand for any currency.
        if asset.is_none() {
            return Ok(());
        }
        let amount = layout.value(record, Column::Amount);
        for column in self.0.iter().take_while(|column| column.at < record.cells.len()) {
            let Some(other) = column.other_currency(record.value(column.at), amount, parties) else { continue };
            let message = || {
                let name = layout.column_name(column.at);
                let text = quoted(other.text);
                format!("the row would be paid in {asset}, but the ignored column {name} has {text}")
            };
            if other.is_certain && !self.is_of_other_amount(column, &other, record, layout) {
                let hint = format!("if the amounts are in {asset}: {}", layout.flag_with(column.at, Column::Skip));
                return Err(Failure::usage("asset_mismatch", message()).hint(hint));
            }
            ambiguities.note(DOUBT_HINT, record.line, message);
        }
        Ok(())
    }

    /// Whether the currency in `column` may belong to something other than the payment, such as a fee or an invoice.
    fn is_of_other_amount(
        &self,
        column: &IgnoredColumn,
        currency: &OtherCurrency<'_>,
        record: &CsvRecord,
        layout: &Layout,
    ) -> bool {
        let states_own_currency = layout.stated_currencies(record).next().is_some();
        match column.qualifier {
            None => states_own_currency && !currency.is_code,
            Some("fee") => true,
            Some(qualifier) => {
                states_own_currency || self.has_other_amount(qualifier, record, layout.value(record, Column::Amount))
            }
        }
    }

    /// Whether a column such as `Invoice amount`, for the qualifier `invoice`, has a number other than `amount`.
    fn has_other_amount(&self, qualifier: &str, record: &CsvRecord, amount: &str) -> bool {
        self.0.iter().filter(|column| column.has_amount_title && column.qualifier == Some(qualifier)).any(|column| {
            let number = record.value(column.at).trim_start_matches('-');
            is_number(number) && !same_value(number, amount)
        })
    }
}

impl IgnoredColumn {
    fn new(at: usize, heading: &str) -> Self {
        let words = heading::words(heading);
        let noun = words.rsplit(' ').find(|word| !is_among(word, "code|iso|name|symbol")).unwrap_or_default();
        let has_amount_title = AMOUNTS.iter().any(|word| words.contains(word));
        let unit = heading
            .split([' ', '_', '(', ')'])
            .find(|word| currency::is_currency(word) && !currency::is_also_a_word(word));
        Self {
            at,
            heading: heading.to_owned(),
            has_currency_title: is_among(noun, CURRENCY_TITLES)
                || noun.ends_with("währung")
                || mentions(&words, "currency of"),
            has_amount_title,
            qualifier: QUALIFIERS.into_iter().find(|word| words.contains(word)),
            unit: unit.map(str::to_owned),
            ..Self::default()
        }
    }

    /// The currency that a cell of this column names, unless that is the asset of the row.
    fn other_currency<'a>(&'a self, cell: &'a str, amount: &str, parties: Parties<'_>) -> Option<OtherCurrency<'a>> {
        let Parties { assets, asset, .. } = parties;
        let is_code = self.is_code(cell, assets);
        let text = if is_code { cell } else { self.currency(cell, amount)? };
        if currency::denotes(text, asset) {
            return None;
        }
        if assets.get(text).is_some() {
            return Some(OtherCurrency { text, is_code, is_certain: true });
        }
        let may_be_word = currency::is_also_a_word(text) && self.unmistakable == 0 && !self.has_currency_title;
        match currency::agrees(text, asset) {
            Some(true) => None,
            Some(false) => Some(OtherCurrency { text, is_code, is_certain: !may_be_word }),
            None => Some(OtherCurrency { text, is_code, is_certain: false }),
        }
    }

    /// The cell is a currency or an asset, like most of its column.
    fn is_code(&self, cell: &str, assets: &Assets) -> bool {
        (2 * self.currencies >= self.filled && names_currency(cell))
            || (2 * self.codes >= self.filled && assets.get(cell).is_some())
    }

    /// The currency that any other cell gives: by its heading, by repeating the amount with a unit, or in words.
    fn currency<'a>(&'a self, cell: &'a str, amount: &str) -> Option<&'a str> {
        if self.has_currency_title && self.may_name_currency(cell) {
            return Some(cell);
        }
        let (_, own_unit) = split_unit(cell);
        let unit = if currency::is_currency(own_unit) { Some(own_unit) } else { self.unit.as_deref() };
        if unit.is_some() && same_value(cell, amount) { unit } else { currency::declared(cell) }
    }

    /// Whether a cell under a currency heading is a name, a symbol or a numeric ISO code. It may be a date instead,
    /// because `Valuta` is also German for the value date.
    fn may_name_currency(&self, cell: &str) -> bool {
        if cell.contains(|c: char| c.is_ascii_digit()) {
            return cell.len() == 3 && is_digits(cell) && !self.has_amount_title;
        }
        (cell.contains(char::is_alphabetic) || currency::is_unit(cell)) && !is_among(&cell.to_lowercase(), PLACEHOLDERS)
    }

    fn check_marks(&self, layout: &Layout, ambiguities: &mut Ambiguities) -> Result<(), Failure> {
        let marks = || MARKS.split(' ').filter_map(|pair| pair.split_once('/'));
        let name = || layout.column_name(self.at);
        let heading: String = self.heading.to_lowercase().chars().filter(|c| c.is_alphabetic()).collect();
        let is_titled = marks().any(|(debit, credit)| {
            let orders = [format!("{debit}{credit}"), format!("{credit}{debit}")];
            orders.iter().any(|both| heading == *both || (both.len() > 4 && heading.contains(both)))
        });
        let line_of = |mark: &str| self.values.iter().find(|(value, _)| value == mark).map(|(_, line)| *line);
        // A single letter among others is a size or a grade.
        let fits = |(debit, credit): &(&str, &str)| {
            is_titled || self.values.iter().all(|(value, _)| value == debit || value == credit)
        };
        for (debit, credit) in marks().filter(fits) {
            if let Some(line) = line_of(credit)
                && (is_titled || line_of(debit).is_some())
            {
                let message =
                    format!("the ignored column {} has debit and credit marks, and marks this row as a credit", name());
                let hint = format!("to pay every row from `from` to `to`: {}", layout.flag_with(self.at, Column::Skip));
                return Err(at_line(line, Failure::usage("bad_row", message).hint(hint)));
            }
        }
        // One mark on every row may be the payer's view or the payee's.
        if let [(value, line)] = &self.values[..]
            && marks().any(|(debit, credit)| value == debit || value == credit)
            && (is_titled || value.len() > 1)
        {
            ambiguities.note(DOUBT_HINT, *line, || {
                let column = name();
                let value = quoted(value);
                format!(
                    "the row is read as a payment, but the mark {value} in the ignored column {column} may reverse it"
                )
            });
        }
        Ok(())
    }
}

/// A currency whatever the heading is. Short names are also languages and people: `fr`, `Yen`.
fn names_currency(text: &str) -> bool {
    currency::is_currency(text) || (((5..=10).contains(&text.len()) || text == "US$") && currency::is_unit(text))
}
