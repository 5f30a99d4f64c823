//! The columns and escapes of CSV, and short tables that are made from JSON objects. `csv_writer.rs` writes long ones.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Map, Value};

use crate::text::{cell, text_cell, visible_json, write_row};
use crate::when;

/// The columns of payments in a spreadsheet.
pub const PAYMENT_COLUMNS: [&str; 13] =
    ["date", "height", "id", "verb", "from", "to", "amount", "asset", "memo", "by", "reverses", "pending", "held_by"];

/// The columns of postings in a spreadsheet.
pub const POSTING_COLUMNS: [&str; 17] = [
    "date",
    "height",
    "id",
    "verb",
    "counterpart",
    "change",
    "balance",
    "asset",
    "memo",
    "by",
    "outcome",
    "pending",
    "holds",
    "reverses",
    "returned",
    "reversed_by",
    "time",
];

/// Columns with names, ids and memos: text, even if it looks like a number.
const TEXTS: [&str; 13] = [
    "id",
    "account",
    "from",
    "to",
    "counterpart",
    "memo",
    "by",
    "held_by",
    "not_by",
    "pending",
    "reverses",
    "reversed_by",
    "key",
];
/// Times before this one are lengths of time: it is in the year 2001.
const MOMENT_MS: u64 = 1_000_000_000_000;

/// The cells of a row, by their columns.
pub type Cells = BTreeMap<String, String>;

/// The reader of a CSV file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// A program, which gets ids and names as they are.
    Program,
    /// A spreadsheet, from which ids such as `0017` must be protected. The caller adds [`BOM`](crate::text::BOM).
    Spreadsheet,
}

/// A header and the rows. A last column `metadata`, in JSON, is added only if a row has any, so that the importers of a
/// ledger without metadata see no change.
pub fn table(columns: &[&str], rows: &[Cells]) -> String {
    let mut columns = columns.to_vec();
    if rows.iter().any(|row| row.contains_key("metadata")) {
        columns.push("metadata");
    }
    let mut text = String::new();
    write_row(&mut text, &columns);
    write_rows(&mut text, &columns, rows);
    text
}

/// Appends rows without a header.
pub fn write_rows(text: &mut String, columns: &[impl AsRef<str>], rows: &[Cells]) {
    for row in rows {
        let cells: Vec<&str> = columns.iter().map(|name| row.get(name.as_ref()).map_or("", String::as_str)).collect();
        write_row(text, &cells);
    }
}

/// Whether a column has names, ids or memos.
pub(super) fn is_text_column(name: &str) -> bool {
    TEXTS.contains(&name)
}

/// Milliseconds as a local time; `None` if they are a duration.
pub(super) fn time_cell(ms: u64) -> Option<String> {
    (ms >= MOMENT_MS).then(|| when::local(ms))
}

/// Metadata as JSON. An apostrophe after a semicolon would alter it, so JSON's own escape hides the semicolon.
pub(super) fn metadata_cell(metadata: &impl Serialize) -> String {
    visible_json(&serde_json::to_string(metadata).unwrap_or_default()).replace(';', "\\u003b")
}

/// The cells of a JSON object, escaped so that no spreadsheet executes them.
pub fn cells(row: &Map<String, Value>, audience: Audience) -> Cells {
    let column = |(name, value): (&String, &Value)| match (name.strip_suffix("_ms"), value) {
        _ if name == "schema" => None,
        (Some(name), Value::Number(ms)) if ms.as_u64().is_some_and(|ms| ms >= MOMENT_MS) => {
            Some((name.to_owned(), time_cell(ms.as_u64()?)?))
        }
        (_, Value::String(text)) if audience == Audience::Spreadsheet && is_text_column(name) => {
            Some((name.clone(), text_cell(text)))
        }
        (_, Value::String(text)) => Some((name.clone(), cell(text))),
        (_, Value::Null) => Some((name.clone(), String::new())),
        (_, Value::Object(_)) if name == "metadata" => Some((name.clone(), metadata_cell(value))),
        (_, other) => Some((name.clone(), cell(&other.to_string()))),
    };
    row.iter().filter_map(column).collect()
}
