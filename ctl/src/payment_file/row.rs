//! Parses one record as a payment.

use raftbank_api::codes;
use raftbank_client::{account, money, request_id};
use raftbank_ledger::{Account, Asset, Day, MEMO_BYTES_MAX, RequestId};

use super::heading::{self, is_among};
use super::layout::Layout;
use super::options::{Column, DecimalMark, name};
use super::records::{Cell, CsvRecord};
use super::text::ENCODING_HINT;
use super::{Format, amount, at_line, bad_row, currency, date, doubts, quoted};
use crate::failure::Failure;

/// A payment whose asset is not known yet.
#[derive(Clone, Debug)]
pub struct Row {
    pub line: u64,
    pub from: Account,
    pub to: Account,
    /// With a decimal point and without grouping.
    pub number: String,
    /// `None` if the whole file is one request.
    pub id: Option<RequestId>,
    /// The id comes from a cell, not from the prefix.
    pub has_own_id: bool,
    pub memo: String,
    pub date: Option<Day>,
}

impl Row {
    pub fn has_numeric_id(&self) -> bool {
        self.id.as_ref().is_some_and(|id| amount::is_digits(id.as_str()))
    }
}

pub(super) fn read(record: &CsvRecord, format: &Format) -> Result<Row, Failure> {
    parse(record, format).map_err(|failure| at_line(record.line, explained(failure, record, format)))
}

fn parse(record: &CsvRecord, format: &Format) -> Result<Row, Failure> {
    let Format { layout, conventions, .. } = format;
    let value = |column| layout.value(record, column);
    layout.check_width(record)?;
    let from = payer(value(Column::From), layout)?;
    let to = party(value(Column::To))?;
    let text = value(Column::Amount);
    let number = amount::plain(amount::split_unit(text).0, conventions.mark.unwrap_or(DecimalMark::Point));
    let number = number.ok_or_else(|| amount::malformed(text, conventions.mark))?;
    money::check(&number)?;
    let id = match (value(Column::Id), &format.id_prefix) {
        _ if !format.has_ids => None,
        ("", Some(prefix)) => Some(request_id(&format!("{prefix}:{}", record.line))?),
        ("", None) => return Err(Failure::usage("no_id", "the row has no id; give ids or --id-prefix PREFIX")),
        (id, _) if !layout.is_named && currency::is_currency(id) => return Err(misplaced(id, Column::Id, layout)),
        (id, _) => Some(request_id(id).map_err(|error| doubts::rounded("id", id, error.into()))?),
    };
    let date = match value(Column::Date) {
        "" => None,
        text => Some(date::read(text, &conventions.orders)?),
    };
    let has_own_id = !value(Column::Id).is_empty();
    Ok(Row { line: record.line, from, to, number, id, has_own_id, memo: memo(record, layout)?, date })
}

/// The account in the payer's cell, which `--from` supplies or must agree with.
fn payer(text: &str, layout: &Layout) -> Result<Account, Failure> {
    match &layout.payer {
        None => party(text),
        Some(payer) if text.is_empty() || text == payer.as_str() => Ok(payer.clone()),
        Some(payer) => {
            let message = format!("the row is paid by {}, but --from names {payer}", quoted(text));
            let at = layout.position(Column::From).unwrap_or_default();
            let [theirs, ours] = [Column::From, Column::Skip].map(|role| layout.flag_with(at, role));
            Err(bad_row(message, format!("for the file's payers: {theirs} without --from; to ignore them: {ours}")))
        }
    }
}

fn party(text: &str) -> Result<Account, Failure> {
    account(text).map_err(|error| doubts::rounded("account", text, error.into()))
}

/// Spaces around an unquoted memo are padding, except where release 0.2.0 kept them: in a comma-separated row without
/// other padding. The memo is part of the request, so a file that is run again after an upgrade must give the same one.
fn memo(record: &CsvRecord, layout: &Layout) -> Result<String, Failure> {
    let Some(cell) = layout.cell(record, Column::Memo) else { return Ok(String::new()) };
    let is_plain_row = layout.syntax.delimiter == ',' && record.cells.iter().filter(|cell| cell.is_padded).count() <= 1;
    let memo = if cell.is_quoted || is_plain_row { &cell.text } else { cell.value() };
    if memo.len() > MEMO_BYTES_MAX {
        let message = format!("memo: {} bytes; at most {MEMO_BYTES_MAX} are allowed", memo.len());
        return Err(Failure::usage("bad_argument", message));
    }
    Ok(memo.to_owned())
}

/// The refusal of a currency in a column that no header names.
pub(super) fn misplaced(text: &str, column: Column, layout: &Layout) -> Failure {
    let before: Vec<String> = layout.columns.iter().take_while(|other| **other != column).map(name).collect();
    let before = before.join(",");
    let column = name(column);
    let hint = format!(
        "name the columns in a header or with a flag: --columns {before},currency,{column} for a currency, \
         --columns {before},{column},… otherwise"
    );
    bad_row(format!("{} looks like a currency, but is in the place of the {column}", quoted(text)), hint)
}

pub(super) fn is_total(text: &str) -> bool {
    let totals = "total|totals|totale|totaal|subtotal|sum|summe|somme|gesamt|gesamtsumme";
    text.split([' ', ':']).take(2).any(|word| is_among(&word.to_lowercase(), totals))
}

pub(super) fn totals_row() -> Failure {
    bad_row("this line looks like a totals row, not a payment", "remove the row")
}

/// Rewords the error if the row is not meant as a payment at all, lacks its payer, or has a split amount.
fn explained(failure: Failure, record: &CsvRecord, format: &Format) -> Failure {
    let layout = &format.layout;
    let cells: Vec<&str> = record.cells.iter().map(Cell::value).collect();
    let first = cells.iter().copied().find(|value| !value.is_empty()).unwrap_or_default();
    let [from, to] = [Column::From, Column::To].map(|column| layout.value(record, column));
    let has_parties = [from, to].iter().all(|name| Account::parse(name).is_ok());
    let is_bare_sum = from.is_empty() && to.is_empty() && amount::is_number(layout.value(record, Column::Amount));
    let is_first = record.line == layout.preamble_lines + 1 && !layout.is_named;
    if record.source.contains('\0') {
        bad_row("it contains zero bytes, so it is not UTF-8 text", ENCODING_HINT)
    } else if layout.is_header(&cells) {
        let hint = format!("remove it; if only titles are above it: --skip-lines {}", record.line - 1);
        bad_row("a header follows other rows", hint)
    } else if is_bare_sum || (!has_parties && is_total(first)) {
        Failure { code: failure.code, ..totals_row() }
    } else if is_first && layout.payer.is_none() && lacks_payer(&cells) {
        let hint = "name the account that pays every row: --from ACCOUNT";
        Failure { message: "the file has no payer column".to_owned(), ..failure }.hint(hint)
    } else if is_first && cells.len() > 1 && !record.source.contains(|c: char| c.is_ascii_digit()) {
        let needs = "a header needs to, amount, and from or --from ACCOUNT";
        failure.hint(format!("{needs}; for one with other names: --skip-lines {} --columns NAMES", record.line))
    } else if failure.code == codes::BAD_NAME {
        failure
    } else {
        // A split amount shifts all cells after it, whose errors would mislead. Most assets have two decimals.
        Asset::new("ANY", 2).ok().and_then(|asset| doubts::split_amount(record, format, asset)).unwrap_or(failure)
    }
}

/// Whether the cells would be a header or a payment with `--from`.
fn lacks_payer(cells: &[&str]) -> bool {
    let columns = heading::columns(cells, true);
    let is_header =
        [Column::From, Column::To, Column::Amount].map(|role| columns.contains(&role)) == [false, true, true];
    is_header
        || matches!(cells, [to, amount, rest @ ..]
            if Account::parse(to).is_ok() && amount::is_number(amount)
                && !rest.first().is_some_and(|next| next.contains(|c: char| c.is_ascii_digit())))
}
