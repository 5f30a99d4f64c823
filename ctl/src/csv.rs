//! Results as rows for a spreadsheet: what is a list in JSON becomes a row each, anything else one row.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use raftbank_client::text::{BOM, cell, text_cell, write_row};
use raftbank_client::when;
use serde_json::{Map, Value};

use crate::output::bytes;

/// What people look for first; other columns follow in alphabetical order.
const FIRST: [&str; 24] = [
    "line",
    "date",
    "time",
    "height",
    "index",
    "leg",
    "id",
    "verb",
    "account",
    "from",
    "to",
    "counterpart",
    "change",
    "amount",
    "balance",
    "asset",
    "held",
    "available",
    "memo",
    "by",
    "outcome",
    "reverses",
    "reversed_by",
    "returned",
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
type Cells = BTreeMap<String, String>;

/// The columns of the last row. Rows that follow with the same ones need no header.
static COLUMNS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// `--excel` was given.
static FOR_EXCEL: AtomicBool = AtomicBool::new(false);
/// Whether any CSV has been printed.
static HAS_BEGUN: AtomicBool = AtomicBool::new(false);

/// Makes all later CSV output suit a spreadsheet rather than a program.
pub fn for_excel() {
    FOR_EXCEL.store(true, Ordering::Relaxed);
}

/// Prints an object, with these columns or with all that it has.
pub fn print(columns: &[&str], object: &Value) {
    let rows = rows(object);
    let mut columns: Vec<String> = columns.iter().map(|name| (*name).to_owned()).collect();
    if !columns.is_empty() {
        return write(&columns, &rows, true);
    }
    for row in &rows {
        columns.extend(row.keys().filter(|name| !columns.contains(name)).cloned().collect::<Vec<_>>());
    }
    columns.sort_by_key(|name| (FIRST.iter().position(|first| first == name).unwrap_or(FIRST.len()), name.clone()));
    let mut last = COLUMNS.lock().unwrap_or_else(PoisonError::into_inner);
    write(&columns, &rows, *last != columns && !columns.is_empty());
    *last = columns;
}

fn write(columns: &[String], rows: &[Cells], has_header: bool) {
    let mut text = String::new();
    if FOR_EXCEL.load(Ordering::Relaxed) && !HAS_BEGUN.swap(true, Ordering::Relaxed) {
        text += BOM;
    }
    if has_header {
        write_row(&mut text, columns);
    }
    for row in rows {
        let cells: Vec<&str> = columns.iter().map(|name| row.get(name).map_or("", String::as_str)).collect();
        write_row(&mut text, &cells);
    }
    bytes(text.as_bytes());
}

/// Columns and cells of each row.
fn rows(object: &Value) -> Vec<Cells> {
    let Value::Object(fields) = object else { return Vec::new() };
    let lists = fields.values().filter_map(Value::as_array);
    let lists = lists.filter(|list| list.iter().all(Value::is_object));
    match lists.max_by_key(|list| list.len()) {
        Some(list) => list.iter().filter_map(Value::as_object).map(cells).collect(),
        None => vec![cells(fields)],
    }
}

fn cells(row: &Map<String, Value>) -> Cells {
    let column = |(name, value): (&String, &Value)| match (name.strip_suffix("_ms"), value) {
        _ if name == "schema" => None,
        (Some(name), Value::Number(ms)) if ms.as_u64().is_some_and(|ms| ms >= MOMENT_MS) => {
            Some((name.to_owned(), when::local(ms.as_u64()?)))
        }
        (_, Value::String(text)) if FOR_EXCEL.load(Ordering::Relaxed) && TEXTS.contains(&name.as_str()) => {
            Some((name.clone(), text_cell(text)))
        }
        (_, Value::String(text)) => Some((name.clone(), cell(text))),
        (_, Value::Null) => Some((name.clone(), String::new())),
        (_, other) => Some((name.clone(), cell(&other.to_string()))),
    };
    row.iter().filter_map(column).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::rows;

    #[test]
    fn a_list_is_a_row_each() {
        let found = rows(&json!({ "schema": 1, "sum": "0", "accounts": [{ "account": "a", "balance": "-5" }, {}] }));
        assert_eq!((found.len(), found[0]["balance"].as_str(), found[1].len()), (2, "-5", 0));
        let found = rows(&json!({ "schema": 1, "id": "r", "duplicate": false, "by": null, "waited_ms": 7 }));
        assert_eq!(found[0].values().collect::<Vec<_>>(), ["", "false", "r", "7"]);
    }
}
