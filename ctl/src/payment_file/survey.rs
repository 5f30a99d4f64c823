//! The first pass over the rows: finds the decimal mark and the order of dates, which the whole file must share.

use super::date::{self, ORDERS};
use super::layout::Layout;
use super::options::{Allow, Column, DateOrder, DecimalMark, FileArgs, name};
use super::records::CsvRecord;
use super::text::{Text, too_many};
use super::{Schema, amount, at_line, bad_row, quoted};
use crate::failure::Failure;

#[derive(Debug, Default)]
pub struct Conventions {
    pub rows: usize,
    pub lines: u64,
    /// `None`: no amount shows it.
    pub mark: Option<DecimalMark>,
    /// See [`amount::settle`].
    pub has_groups: bool,
    /// The orders that fit every date.
    pub orders: Vec<DateOrder>,
    /// Some date has a time in UTC, so its day depends on the ledger's zone.
    pub has_utc_time: bool,
    /// The lines that settled the mark and the order, for the error if another line contradicts them.
    mark_line: u64,
    order_line: u64,
}

pub fn run(text: &mut Text, layout: &Layout, schema: &Schema, args: &FileArgs) -> Result<Conventions, Failure> {
    let orders = args.date_order.map_or(ORDERS.to_vec(), |order| vec![order]);
    let mut found = Conventions { mark: args.decimal_mark, orders, ..Conventions::default() };
    let mut records = layout.records(text)?;
    for record in &mut records {
        let record = record?;
        if found.rows == schema.rows_max {
            return Err(too_many(schema.rows_max as u64, schema.too_many));
        }
        found.note(&record, layout, args).map_err(|failure| at_line(record.line, failure))?;
    }
    found.lines = records.lines.number;
    Ok(found)
}

impl Conventions {
    fn note(&mut self, record: &CsvRecord, layout: &Layout, args: &FileArgs) -> Result<(), Failure> {
        self.rows += 1;
        // Two stray quotes make valid CSV, in which the rows between them are one cell.
        let lines = || record.source.split(['\r', '\n']).filter(|line| !line.is_empty());
        if lines().nth(1).is_some()
            && !args.allows(Allow::RowsInQuotes)
            && lines().filter(|line| layout.looks_like_payment(line)).nth(1).is_some()
        {
            let message = "a quote opens here and encloses another line that looks like a payment";
            let hint = "close the quote on its own line; if that line is part of the text: --allow rows-in-quotes";
            return Err(bad_row(message, hint));
        }
        if args.decimal_mark.is_none() {
            self.note_amount(layout.value(record, Column::Amount), layout.syntax.delimiter, record.line)?;
        }
        self.has_utc_time |= date::is_in_utc(layout.value(record, Column::Date));
        if args.date_order.is_none() {
            self.note_date(layout.value(record, Column::Date), record.line)?;
        }
        Ok(())
    }

    fn note_amount(&mut self, text: &str, delimiter: char, line: u64) -> Result<(), Failure> {
        match (self.mark, amount::proves(text)) {
            (None, Some(mark)) => {
                self.mark = Some(mark);
                self.mark_line = line;
            }
            (Some(known), Some(mark)) if known != mark => {
                let [mark, known] = [mark, known].map(name);
                let other = self.mark_line;
                let message = format!("{} needs a decimal {mark}, but line {other} a decimal {known}", quoted(text));
                return Err(Failure::usage("bad_amount", message).hint("write all amounts in the same way"));
            }
            (None, None) if amount::is_ambiguous(text) => {
                self.has_groups |= amount::is_usual_grouping(text, delimiter) && !text.contains("000");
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
