//! The first pass over the rows: infers the conventions of the whole file, which determine how each row is read.

use super::amount::{self, Ambiguous};
use super::date::{self, ORDERS};
use super::ignored::Ignored;
use super::options::{Allow, Column, DateOrder, DecimalMark};
use super::parties::OtherParties;
use super::records::CsvRecord;
use super::split::{FileEvidence, NextColumn};
use super::text::Text;
use super::{RowFormat, at_line, currency, quoted};
use crate::failure::Failure;

#[derive(Debug, Default)]
pub struct Conventions {
    pub rows: usize,
    pub lines: u64,
    /// `None`: no amount shows it.
    pub mark: Option<DecimalMark>,
    /// Some amount depends on the mark.
    pub has_ambiguous_amount: bool,
    /// The orders that fit every date.
    pub orders: Vec<DateOrder>,
    /// Some date has a time in UTC, so its day depends on the ledger's zone.
    pub has_utc_time: bool,
    pub next_column: NextColumn,
    pub ignored: Ignored,
    pub other_parties: OtherParties,
    /// The currencies that titles give, with their lines.
    pub declared: Vec<(u64, String)>,
    /// The marks that ignored cells imply, and whether one of them shows the group separator too.
    other_marks: Vec<DecimalMark>,
    has_grouped_cell: bool,
    /// The lines that settled the mark and the order, for the error if another line contradicts them.
    mark_line: u64,
    order_line: u64,
}

pub(super) fn run(text: &mut Text, format: &RowFormat, warnings: &mut Vec<String>) -> Result<Conventions, Failure> {
    let RowFormat { schema, args, layout, .. } = format;
    let declared = layout
        .titles
        .iter()
        .flat_map(|(line, title)| currency::mentioned(title).take(4).map(|code| (*line, code.to_owned())));
    let mut found = Conventions {
        mark: args.decimal_mark,
        orders: args.date_order.map_or(ORDERS.to_vec(), |order| vec![order]),
        ignored: Ignored::new(layout),
        declared: declared.collect(),
        ..Conventions::default()
    };
    let mut records = format.records(text)?;
    for record in &mut records {
        let record = record?;
        if found.rows == schema.rows_max {
            let message = format!("at most {} {} (nothing was executed)", schema.rows_max, schema.too_many);
            return Err(Failure::usage("too_many_rows", message));
        }
        found.note(&record, format).map_err(|failure| at_line(record.line, failure))?;
    }
    // In a comma-separated file, 1.250 may be the ledger's own notation.
    if let [mark] = found.other_marks[..]
        && found.has_grouped_cell
        && found.has_ambiguous_amount
        && (mark == DecimalMark::Point || layout.syntax.delimiter != ',')
    {
        found.mark.get_or_insert(mark);
    }
    found.lines = records.lines.number;
    warnings.extend(found.ignored.untitled().map(|number| format!("column {number} has no heading and is ignored")));
    if found.rows == 0 {
        warnings.push("the file contains no payments".to_owned());
    }
    Ok(found)
}

impl Conventions {
    pub(super) fn split_evidence(&self) -> FileEvidence<'_> {
        FileEvidence { next_column: &self.next_column, mark: self.mark }
    }

    fn note(&mut self, record: &CsvRecord, format: &RowFormat) -> Result<(), Failure> {
        let RowFormat { args, layout, .. } = format;
        self.rows += 1;
        self.next_column.note(record, format);
        self.other_parties.note(record, layout);
        self.ignored.note(record);
        // Two stray quotes make valid CSV, in which the rows between them are one cell.
        let lines = || record.source.split(['\r', '\n']).filter(|line| !line.is_empty());
        if lines().nth(1).is_some()
            && !args.allows(Allow::RowsInQuotes)
            && lines().filter(|line| layout.looks_like_payment(line)).nth(1).is_some()
        {
            let message = "a quote opens here and encloses another line that looks like a payment";
            let hint = "close the quote on its own line; if that line is part of the text: --allow rows-in-quotes";
            return Err(Failure::usage("bad_row", message).hint(hint));
        }
        if args.decimal_mark.is_none() {
            let text = layout.value(record, Column::Amount);
            self.note_amount(text, record.line)?;
            self.has_ambiguous_amount |= self.mark.is_none() && Ambiguous::of(text, layout.syntax.delimiter).is_some();
        }
        for (at, _) in layout.ignored.iter().take_while(|(at, _)| self.mark.is_none() && *at < record.cells.len()) {
            let text = record.value(*at);
            let Some(mark) = amount::proves(text) else { continue };
            self.has_grouped_cell |= text.contains('.') && text.contains(',');
            if !self.other_marks.contains(&mark) {
                self.other_marks.push(mark);
            }
        }
        self.has_utc_time |= date::is_in_utc(layout.value(record, Column::Date));
        if args.date_order.is_none() {
            self.note_date(layout.value(record, Column::Date), record.line)?;
        }
        Ok(())
    }

    fn note_amount(&mut self, text: &str, line: u64) -> Result<(), Failure> {
        match (self.mark, amount::proves(text)) {
            (None, Some(mark)) => {
                self.mark = Some(mark);
                self.mark_line = line;
            }
            (Some(known), Some(mark)) if known != mark => {
                let text = quoted(text);
                let mark = mark.name();
                let known = known.name();
                let other = self.mark_line;
                let message = format!("{text} needs a decimal {mark}, but line {other} a decimal {known}");
                return Err(Failure::usage("bad_amount", message).hint("write all amounts in the same way"));
            }
            _ => {}
        }
        Ok(())
    }

    fn note_date(&mut self, text: &str, line: u64) -> Result<(), Failure> {
        let fits = |order: &DateOrder| date::fits(text, *order);
        // An invalid date is reported later, with its row.
        if self.orders.iter().all(fits) || !ORDERS.iter().any(fits) {
            return Ok(());
        }
        self.orders.retain(fits);
        if self.orders.is_empty() {
            let message = format!("{} orders day and month differently from line {}", quoted(text), self.order_line);
            return Err(Failure::usage("bad_date", message).hint("write all dates in the same way, such as 2026-11-30"));
        }
        self.order_line = line;
        Ok(())
    }
}
