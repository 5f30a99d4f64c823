//! CSV output: a JSON result with a list becomes one row per item, any other result a single row.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use raftbank_client::journal::Audience;
use raftbank_client::journal::csv::{Cells, cells, table, write_rows};
use raftbank_client::text::{BOM, write_row};
use serde_json::Value;

/// The leading columns; the others follow in alphabetical order.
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
/// Lists that describe a result and are never its rows.
const DETAILS: [&str; 4] = ["effects", "originals", "other_requests", "refundable"];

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

/// Whether the CSV is for a spreadsheet or a program.
pub fn audience() -> Audience {
    if FOR_EXCEL.load(Ordering::Relaxed) { Audience::Spreadsheet } else { Audience::Program }
}

/// Whether the caller must print a byte order mark: true once, for a spreadsheet.
pub fn take_bom() -> bool {
    audience() == Audience::Spreadsheet && !HAS_BEGUN.swap(true, Ordering::Relaxed)
}

/// The next piece of output: an object, with these columns or with all that it has.
pub fn render(columns: &[&str], object: &Value) -> String {
    let mut text = if take_bom() { BOM.to_owned() } else { String::new() };
    let rows = rows(object);
    if !columns.is_empty() {
        return text + &table(columns, &rows);
    }
    let mut columns: Vec<String> = Vec::new();
    for row in &rows {
        columns.extend(row.keys().filter(|name| !columns.contains(name)).cloned().collect::<Vec<_>>());
    }
    columns.sort_by_key(|name| (FIRST.iter().position(|first| first == name).unwrap_or(FIRST.len()), name.clone()));
    let mut last = COLUMNS.lock().unwrap_or_else(PoisonError::into_inner);
    if *last != columns && !columns.is_empty() {
        write_row(&mut text, &columns);
    }
    write_rows(&mut text, &columns, &rows);
    *last = columns;
    text
}

/// Columns and cells of each row.
fn rows(object: &Value) -> Vec<Cells> {
    let Value::Object(fields) = object else { return Vec::new() };
    let lists =
        fields.iter().filter(|(name, _)| !DETAILS.contains(&name.as_str())).filter_map(|(_, list)| list.as_array());
    let lists = lists.filter(|list| list.iter().all(Value::is_object));
    match lists.max_by_key(|list| list.len()) {
        Some(list) => list.iter().filter_map(Value::as_object).map(|row| cells(row, audience())).collect(),
        None => vec![cells(fields, audience())],
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::rows;

    #[test]
    fn list_becomes_one_row_per_item() {
        let found = rows(&json!({ "schema": 1, "sum": "0", "accounts": [{ "account": "a", "balance": "-5" }, {}] }));
        assert_eq!((found.len(), found[0]["balance"].as_str(), found[1].len()), (2, "-5", 0));
        let found = rows(&json!({ "schema": 1, "id": "r", "duplicate": false, "by": null, "waited_ms": 7 }));
        assert_eq!(found[0].values().collect::<Vec<_>>(), ["", "false", "r", "7"]);
    }
}
