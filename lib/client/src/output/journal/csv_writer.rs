//! Postings and payments as CSV, row by row. Each row has the values of the JSON body of the same thing.
//!
//! `forced` is the exception: it prefixes the verb, because a column of its own would change the shape of every file.

use std::borrow::Cow;
use std::collections::BTreeMap;

use raftbank_api::When;
use raftbank_ledger::{Asset, Balance, Day};

use super::csv::{Audience, PAYMENT_COLUMNS, POSTING_COLUMNS, is_text_column, metadata_cell, time_cell};
use crate::bodies::{PaymentBody, PostingBody};
use crate::text::{cell, text_cell, write_row};
use crate::{Calendar, Payment, Posting, Span};

/// Appends CSV rows to a string.
#[derive(Clone, Debug)]
pub struct CsvWriter {
    audience: Audience,
    has_metadata: bool,
    /// The last posting's time in Unix seconds, and as text. Consecutive postings usually share it.
    time: Option<(u64, String)>,
    /// Its zone is that of the times, instead of this machine's.
    calendar: Option<Calendar>,
}

impl CsvWriter {
    /// `has_metadata`: whether any row has some. Only then is there a last column `metadata`, so that the importers of
    /// a ledger without metadata see no change.
    pub fn new(audience: Audience, has_metadata: bool) -> Self {
        Self { audience, has_metadata, time: None, calendar: None }
    }

    /// Writes times in the ledger's zone. Not promised.
    #[doc(hidden)]
    #[must_use]
    pub fn in_zone_of(self, calendar: Calendar) -> Self {
        Self { calendar: Some(calendar), ..self }
    }

    /// Writes the header of postings.
    pub fn posting_header(&self, out: &mut String) {
        self.header(out, &POSTING_COLUMNS);
    }

    /// Writes the header of payments.
    pub fn payment_header(&self, out: &mut String) {
        self.header(out, &PAYMENT_COLUMNS);
    }

    /// Writes the first row of a statement.
    pub fn opening(&self, out: &mut String, span: Span, asset: Asset, balance: Balance) {
        self.balance(out, "opening", span.bounds().0, asset, balance);
    }

    /// Writes the last row of a statement.
    pub fn closing(&self, out: &mut String, span: Span, asset: Asset, balance: Balance) {
        self.closing_at(out, span.bounds().1, asset, balance);
    }

    /// The same on a ledger that may have a time zone. `end` is from [`Calendar::bounds`](crate::Calendar::bounds).
    pub fn closing_at(&self, out: &mut String, end: Option<When>, asset: Asset, balance: Balance) {
        self.balance(out, "closing", end, asset, balance);
    }

    /// Writes a posting of an account in this asset.
    pub fn posting(&mut self, out: &mut String, posting: &Posting, asset: Asset) {
        let second = posting.time_ms / 1_000;
        let time = match self.time.take() {
            Some((known, time)) if known == second => time,
            _ => match &self.calendar {
                Some(calendar) => calendar.time_with_offset(posting.time_ms),
                None => time_cell(posting.time_ms).unwrap_or_default(),
            },
        };
        let body = PostingBody::new(posting, asset);
        let cells: [&str; _] = [
            &body.date,
            &body.height.to_string(),
            &body.id,
            &verb(&body.verb, posting.is_forced),
            or_empty(&body.counterpart),
            &body.change,
            &body.balance,
            asset.code(),
            &body.memo,
            &body.by,
            &body.outcome,
            or_empty(&body.pending),
            or_empty(&body.holds),
            or_empty(&body.reverses),
            or_empty(&body.returned),
            // Redaction leaves an empty id.
            or_empty(&body.reversed_by),
            &time,
        ];
        self.row(out, POSTING_COLUMNS, cells, body.metadata.as_ref());
        self.time = Some((second, time));
    }

    /// Writes a row for each part of a payment.
    pub fn payment(&self, out: &mut String, payment: &Payment) {
        for body in payment.parts.iter().map(|part| PaymentBody::new(payment, part)) {
            let cells: [&str; _] = [
                &body.date,
                &body.height.to_string(),
                &body.id,
                &verb(&body.verb, body.forced.is_some()),
                &body.from,
                &body.to,
                &body.amount,
                or_empty(&body.asset),
                &body.memo,
                &body.by,
                or_empty(&body.reverses),
                or_empty(&body.pending),
                or_empty(&body.held_by),
            ];
            self.row(out, PAYMENT_COLUMNS, cells, body.metadata.as_ref());
        }
    }

    fn header(&self, out: &mut String, columns: &[&str]) {
        let mut columns = columns.to_vec();
        if self.has_metadata {
            columns.push("metadata");
        }
        write_row(out, &columns);
    }

    fn balance(&self, out: &mut String, verb: &str, end: Option<When>, asset: Asset, balance: Balance) {
        let date = match end {
            Some(When::Day(number)) => Day::of_number(number).map(|day| day.to_string()).unwrap_or_default(),
            _ => String::new(),
        };
        let balance = asset.show(balance);
        let cells = POSTING_COLUMNS.map(|column| match column {
            "date" => &date,
            "verb" => verb,
            "balance" => &balance,
            "asset" => asset.code(),
            _ => "",
        });
        self.row(out, POSTING_COLUMNS, cells, None);
    }

    fn row<const N: usize>(
        &self,
        out: &mut String,
        columns: [&str; N],
        cells: [&str; N],
        metadata: Option<&BTreeMap<String, String>>,
    ) {
        for (column, text) in columns.into_iter().zip(cells) {
            if self.audience == Audience::Spreadsheet && !text.is_empty() && is_text_column(column) {
                push_cell(out, &text_cell(text));
            } else if is_plain(text) {
                out.push_str(text);
                out.push(',');
            } else {
                push_cell(out, &cell(text));
            }
        }
        if self.has_metadata {
            push_cell(out, &metadata.map(metadata_cell).unwrap_or_default());
        }
        out.pop();
        out.push('\n');
    }
}

fn verb(verb: &str, is_forced: bool) -> Cow<'_, str> {
    if is_forced { format!("forced_{verb}").into() } else { verb.into() }
}

fn or_empty(text: &Option<String>) -> &str {
    text.as_deref().unwrap_or_default()
}

/// Whether text certainly needs neither an escape nor quotes.
fn is_plain(text: &str) -> bool {
    !text.starts_with(['-', '+', ' '])
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'+' | b'.' | b':' | b'_' | b' '))
}

/// Appends a cell and a comma.
fn push_cell(out: &mut String, cell: &str) {
    if !cell.is_empty() {
        write_row(out, &[cell]);
        out.pop();
    }
    out.push(',');
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::super::csv::{cells, write_rows};
    use super::{Audience, BTreeMap, CsvWriter};

    proptest! {
            #[test]
            fn rows_are_escaped_like_those_made_from_json(text in "[-+=@ ;,\"\n.:_a0e1\u{202e}]{0,6}") {
                let metadata = BTreeMap::from([("key".to_owned(), text.clone())]);
                let object = json!({ "memo": text, "change": text, "metadata": metadata });
                for audience in [Audience::Program, Audience::Spreadsheet] {
                    let mut found = String::new();
    let mut expected = String::new();
                    CsvWriter::new(audience, true).row(&mut found, ["memo", "change"], [&text, &text], Some(&metadata));
                    let row = cells(object.as_object().expect("an object"), audience);
                    write_rows(&mut expected, &["memo", "change", "metadata"], &[row]);
                    prop_assert_eq!(found, expected);
                }
            }
        }
}
