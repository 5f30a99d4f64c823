//! Well-formed rows that may not mean what they say. Each row is judged alone, and each doubt refuses the file.

use raftbank_client::money;
use raftbank_client::text::spreadsheet_changes;
use raftbank_ledger::{Account, Asset, Day};

use super::amount::{self, MARKS, is_digits, is_number, plain, split_unit};
use super::options::{Allow, Column, DecimalMark, FileArgs, name};
use super::records::{Cell, CsvRecord};
use super::{Format, Row, at_line, bad_row, currency, quoted};
use crate::failure::Failure;

/// The characters that follow the digits of an amount in `250.-`, `250/-` and `50-`.
const DASHES: [char; 8] = ['.', '-', '\u{2013}', '\u{2014}', '\u{2212}', '/', '=', ':'];
/// The most cells into which commas can split an amount.
const PARTS_MAX: usize = 9;

/// The first doubt about a row whose amount is in `asset`.
pub fn first(record: &CsvRecord, row: &Row, format: &Format, asset: Asset) -> Option<Failure> {
    let own = || {
        split_amount(record, format, asset)
            .or_else(|| shifted_amount(record, format))
            .or_else(|| other_currency(record, format, asset))
            .or_else(|| fragile_id(row, format))
            .or_else(|| far_date(row.date, &format.args))
    };
    format.layout.doubt.clone().or_else(|| own().map(|failure| at_line(row.line, failure)))
}

/// An unquoted amount and the cells after it that also read as one amount: `1,250` is 1 with the id 250, or 1250.
pub fn split_amount(record: &CsvRecord, format: &Format, asset: Asset) -> Option<Failure> {
    let Format { layout, args, conventions, .. } = format;
    let at = layout.amount_at();
    let cell = record.cells.get(at)?;
    let (head, _) = split_unit(cell.value());
    let is_complete = head.contains('.') && conventions.mark == Some(DecimalMark::Point) && asset.decimals() >= 3;
    if args.allows(Allow::NumberAfterAmount) || cell.is_quoted || !cell.value().ends_with(head) || is_complete {
        return None;
    }
    let column = layout.columns.get(at + 1).copied().unwrap_or(Column::Skip);
    let mut text = cell.value().to_owned();
    let mut number = head.to_owned();
    let mut longest = None;
    for (shift, next) in (1..PARTS_MAX).zip(&record.cells[at + 1..]) {
        let Some(digits) = continuation(next) else { break };
        text = format!("{text}{}{}", layout.syntax.delimiter, next.value());
        number = format!("{number}{}{digits}", layout.syntax.delimiter);
        // `12,5000` may be padded with zeros, but among ids it is just a round number.
        let may_be_fraction = column != Column::Id || digits.len() <= usize::from(asset.decimals());
        let marks = MARKS.into_iter().filter(|mark| *mark == DecimalMark::Point || may_be_fraction);
        let mut readings: Vec<String> = marks.filter_map(|mark| shown(&number, mark, asset)).collect();
        // `12,50` looks like cents even in an asset that has none, unless a header says that an id follows.
        if readings.is_empty() && digits.len() == 2 && !(layout.is_named && column == Column::Id) {
            readings.extend(plain(&number, DecimalMark::Comma));
        }
        // A split moves the later cells to the right, so the accounts among them must be found there.
        let accounts = [Column::From, Column::To].into_iter().filter_map(|column| layout.position(column));
        let can_shift = accounts.filter(|to| *to > at).all(|to| Account::parse(record.value(to + shift)).is_ok());
        if can_shift && !readings.is_empty() {
            longest = Some((quoted(&text), readings.join(" or ")));
        }
    }
    let (text, joined) = longest?;
    let alone = shown(head, DecimalMark::Point, asset).unwrap_or_else(|| head.to_owned());
    let role = if column == Column::Skip { "ignored cell".to_owned() } else { name(column) };
    let next = quoted(record.value(at + 1));
    let message = format!(
        "{text} has two readings: the amount {alone} with the {role} {next}, or the amount {joined}, split at its comma"
    );
    let hint = "put the amount in quotes, or write it with a decimal point and no comma; if these are two cells in \
                every row: --allow number-after-amount";
    Some(Failure::usage("bad_amount", message).hint(hint))
}

/// A value date so far ahead that its year is probably wrong.
pub fn far_date(date: Option<Day>, args: &FileArgs) -> Option<Failure> {
    let message = raftbank_client::far_date(date, raftbank_os::time::now_ms())?;
    let failure = Failure::usage("bad_date", message).hint("if the date is right: --allow far-dates");
    (!args.allows(Allow::FarDates)).then_some(failure)
}

/// Rewords a failure if the text is a long number as a spreadsheet shows it: `1.23457E+11`. The mark or the sign tells
/// it from a hexadecimal id.
pub fn rounded(what: &str, text: &str, failure: Failure) -> Failure {
    if !text.contains(['.', ',', '+']) || !amount::has_exponent(text) {
        return failure;
    }
    let message = format!("the {what} {} has an exponent: a spreadsheet has rounded its digits away", quoted(text));
    Failure { message, ..failure }.hint("export the file again from its source, with the column formatted as text")
}

/// The amount as the ledger writes it, if the asset has such an amount.
fn shown(number: &str, mark: DecimalMark, asset: Asset) -> Option<String> {
    Some(money::read(&plain(number, mark)?, asset).ok()?.number())
}

/// The digits of a cell that could be the end of an amount, perhaps with a unit: `250.00`, `50 kr`, `250.-`.
fn continuation(cell: &Cell) -> Option<&str> {
    let text = cell.value();
    let (digits, rest) = text.split_at(text.rfind(|c: char| c.is_ascii_digit())? + 1);
    let words = rest.trim_matches(|c: char| c.is_whitespace() || DASHES.contains(&c));
    let is_other_text = match words.split_once(char::is_whitespace) {
        // `12 Main Street`, but not `50 per item` or `50 US Dollars`.
        Some((first, _)) => first.len() > 3 && first.starts_with(char::is_uppercase),
        // Ids such as `2-rent` and `55abcdef`.
        None if words.is_empty() => false,
        None if rest.strip_prefix(DASHES) == Some(words) => words.starts_with(char::is_alphabetic),
        None => rest.bytes().all(|byte| byte.is_ascii_hexdigit()) && !currency::is_currency(rest),
    };
    (!cell.is_quoted && !is_other_text && digits.splitn(2, '.').all(is_digits)).then_some(digits)
}

/// An amount that an unquoted comma in an earlier cell has pushed to the right. Under `memo,amount,id`, the row
/// `Invoices 17,18,40.00` is not a payment of 18. It is no wider than its header if it omits its last cell.
fn shifted_amount(record: &CsvRecord, Format { layout, args, .. }: &Format) -> Option<Failure> {
    let at = layout.amount_at();
    let [before, amount, next] = record.cells.get(at.checked_sub(1)?..at + 2)? else { return None };
    let is_free_text =
        |(column, cell): (&Column, &Cell)| matches!(column, Column::Memo | Column::Skip) && !cell.is_quoted;
    let may_hold_comma =
        layout.syntax.delimiter == ',' && layout.columns[..at].iter().zip(&record.cells).any(is_free_text);
    let column = layout.columns.get(at + 1)?;
    if !may_hold_comma || matches!(column, Column::From | Column::To) || !is_number(next.value()) {
        return None;
    }
    let joined = format!("{},{}", before.value(), amount.value());
    let is_one_number = is_free_text((&layout.columns[at - 1], before)) && !amount.is_quoted && is_number(&joined);
    // An ignored column may well hold a second amount, such as a fee.
    let is_misplaced = matches!(column, Column::Id | Column::Memo) && next.value().contains('.');
    if !(is_one_number || is_misplaced) || args.allows(Allow::NumberAfterAmount) {
        return None;
    }
    let [amount, next] = [amount, next].map(|cell| quoted(cell.value()));
    let message =
        format!("the row has two readings: the amount {amount}, or {next}, moved by a comma in an earlier cell");
    Some(bad_row(message, "put cells with a comma in quotes; if the row is right: --allow number-after-amount"))
}

/// A cell of an unknown column that is just the name of another currency. No list has every language's headings.
fn other_currency(record: &CsvRecord, format: &Format, asset: Asset) -> Option<Failure> {
    let is_other = |text: &str| currency::mentioned(text) == Some(text) && !currency::denotes(text, asset);
    // Whole units may stand for any currency.
    let (at, column) = format.layout.ignored.iter().find(|(at, _)| !asset.is_none() && is_other(record.value(*at)))?;
    let message =
        format!("the row would be paid in {asset}, but the column {column} has {}", quoted(record.value(*at)));
    let hint = format!("if that column does not matter: --ignore-column {column}");
    Some(Failure::usage("asset_mismatch", message).hint(hint))
}

/// An id that a spreadsheet would save as another one, under which the row would be paid again.
fn fragile_id(row: &Row, format: &Format) -> Option<Failure> {
    let id = row.id.as_ref()?.as_str();
    if !row.has_own_id || !spreadsheet_changes(id) || format.args.allows(Allow::NumericIds) {
        return None;
    }
    let message = format!("a spreadsheet would change the id {id}, and a changed id is paid again");
    let failure = Failure::usage("bad_id", message)
        .hint("if any row may have been paid, keep every id as it is, and add --allow numeric-ids")
        .then(format!("only if this file has never been run, you can instead write ids such as inv-{id}"));
    Some(rounded("id", id, failure))
}
