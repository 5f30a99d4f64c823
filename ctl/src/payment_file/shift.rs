//! Amounts that an unquoted comma in an earlier cell has pushed to the right. Under `memo,amount,id`, the row
//! `Invoices 17,18,40.00` is not a payment of 18. It is no wider than its header if it omits its last cell.

use super::amount::{is_number, plain};
use super::layout::Layout;
use super::options::{Column, DecimalMark};
use super::quoted;
use super::records::CsvRecord;

pub const HINT: &str = "put cells with a comma in quotes; if the row is right: --allow number-after-amount";

/// The other reading of a row whose real amount may be in the next cell.
pub fn other_reading(record: &CsvRecord, layout: &Layout) -> Option<String> {
    if layout.syntax.delimiter != ',' {
        return None;
    }
    let at = layout.position(Column::Amount)?;
    let [before, amount, next] = record.cells.get(at.checked_sub(1)?..at + 2)? else { return None };
    let is_free_text = |column: &Column| matches!(column, Column::Memo | Column::Skip);
    let may_hold_comma =
        layout.columns[..at].iter().zip(&record.cells).any(|(column, cell)| is_free_text(column) && !cell.is_quoted);
    let column = layout.columns.get(at + 1)?;
    if !may_hold_comma || matches!(column, Column::From | Column::To) || !is_number(next.value()) {
        return None;
    }
    let joined = format!("{},{}", before.value(), amount.value());
    let is_one_number = is_free_text(&layout.columns[at - 1])
        && !before.is_quoted
        && !amount.is_quoted
        && [DecimalMark::Point, DecimalMark::Comma].into_iter().any(|mark| plain(&joined, mark).is_some());
    // An ignored column may well hold a second amount, such as a fee.
    let is_misplaced = matches!(column, Column::Id | Column::Memo) && next.value().contains('.');
    (is_one_number || is_misplaced).then(|| {
        let amount = quoted(amount.value());
        let next = quoted(next.value());
        format!("the amount is read as {amount}, but may be {next}, moved by a comma in an earlier cell")
    })
}
