//! Parses one record as a payment.

use raftbank_api::codes;
use raftbank_client::{account, money, request_id};
use raftbank_ledger::{Account, Asset, Day, MEMO_BYTES_MAX, Money, RequestId};

use super::ambiguities::Ambiguities;
use super::amount::{self, Ambiguous};
use super::layout::{Layout, PAYER_HINT};
use super::lookup::Parties;
use super::options::{Allow, Column, DecimalMark};
use super::records::{Cell, CsvRecord};
use super::split::Split;
use super::survey::Conventions;
use super::{RowFormat, at_line, currency, date, quoted, shift};
use crate::failure::Failure;

const ROUNDED_HINT: &str = "export the file again from its source, with the column formatted as text";
const TOTALS: [&str; 10] =
    ["total", "totals", "totale", "totaal", "subtotal", "sum", "summe", "somme", "gesamt", "gesamtsumme"];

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

/// A record with all that the file says about reading it.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub record: &'a CsvRecord,
    pub format: &'a RowFormat,
    pub conventions: &'a Conventions,
}

impl Row {
    /// The id, if it is a number that the file gives.
    pub fn numeric_id(&self) -> Option<&str> {
        self.id.as_ref().map(RequestId::as_str).filter(|id| amount::is_digits(id))
    }
}

impl<'a> Source<'a> {
    pub fn row(self) -> Result<Row, Failure> {
        let Self { record, format, conventions } = self;
        let check_split = |decimals| {
            Split::of(record, format).map_or(Ok(()), |split| split.check(conventions.split_evidence(), decimals))
        };
        // A split amount shifts all cells after it, whose errors would mislead.
        let row = check_split(0).and_then(|()| self.parse()).map_err(|failure| match &*failure.code {
            codes::BAD_NAME => failure,
            _ => check_split(2).err().unwrap_or(failure),
        });
        row.map_err(|failure| at_line(record.line, explained(failure, record, &format.layout)))
    }

    fn parse(self) -> Result<Row, Failure> {
        let Self { record, format, conventions } = self;
        let layout = &format.layout;
        let value = |column| layout.value(record, column);
        layout.check_width(record)?;
        let from = payer(value(Column::From), layout)?;
        let to = name(value(Column::To))?;
        let text = value(Column::Amount);
        let mark = conventions.mark;
        let unnamed = self.unnamed();
        let number = amount::plain(amount::split_unit(text).0, mark.unwrap_or(DecimalMark::Point));
        let number = number.ok_or_else(|| amount::malformed(text, mark))?;
        money::check(&number)?;
        let id = match (value(Column::Id), &format.id_prefix) {
            _ if !format.schema.has_ids() => None,
            _ if currency::is_currency(unnamed) => return Err(misplaced_currency(unnamed, Column::Id, layout)),
            ("", Some(prefix)) => Some(request_id(&format!("{prefix}:{}", record.line))?),
            ("", None) => return Err(Failure::usage("no_id", "the row has no id; give ids or --id-prefix PREFIX")),
            (id, _) => Some(request_id(id).map_err(|error| rounded("id", id, error.into()))?),
        };
        let date = match value(Column::Date) {
            "" => None,
            text => Some(date::read(text, &conventions.orders)?),
        };
        let has_own_id = !value(Column::Id).is_empty();
        Ok(Row { line: record.line, from, to, number, id, has_own_id, memo: memo(record, layout)?, date })
    }

    /// With `--from` and no header, `100,200,5` may also be a payment of 5 from the account 100 to this one.
    pub fn other_payee(self) -> Option<Account> {
        let may_have_payer = self.format.layout.position(Column::From).is_none() && amount::is_number(self.unnamed());
        if may_have_payer { Account::parse(self.value(Column::Amount)).ok() } else { None }
    }

    /// The amount, if it depends on a decimal mark that nothing has settled.
    pub fn ambiguous(self) -> Option<Ambiguous> {
        if self.conventions.mark.is_some() {
            return None;
        }
        Ambiguous::of(self.value(Column::Amount), self.format.layout.syntax.delimiter)
    }

    /// Refuses an amount that has more than one reading in this asset.
    pub fn check_amount(self, asset: Asset) -> Result<(), Failure> {
        let split = Split::of(self.record, self.format);
        if let Some(split) = &split {
            split.check(self.conventions.split_evidence(), asset.decimals().into())?;
        }
        match (self.ambiguous().filter(|amount| !amount.is_plain_in(asset)), split) {
            (None, _) => Ok(()),
            (Some(_), Some(split)) if split.fits(2) => Err(split.refused("its first part is grouped in thousands")),
            (Some(amount), _) => Err(amount.refusal(asset)),
        }
    }

    /// Refuses a date that is another day in the ledger's time zone.
    pub fn check_day(self, row: &Row, zone: Option<&str>) -> Result<(), Failure> {
        row.date.zip(zone).map_or(Ok(()), |(day, zone)| date::check_day(self.value(Column::Date), day, zone))
    }

    /// The amount in the asset of the payer.
    pub fn price(self, row: &Row, parties: Parties<'_>, ambiguities: &mut Ambiguities) -> Result<Money, Failure> {
        let Self { record, format, conventions } = self;
        self.check_payer_column(row, parties)?;
        self.check_amount(parties.asset)?;
        self.check_currency(row, parties)?;
        conventions.ignored.check_currencies(record, &format.layout, parties, ambiguities)?;
        let amount = money::read(&row.number, parties.asset)?;
        if let Some(split) = Split::of(record, format) {
            split.note_ambiguity(conventions.split_evidence(), amount, parties.assets, ambiguities)?;
        }
        if !format.args.allows(Allow::NumberAfterAmount)
            && let Some(readings) = shift::other_reading(record, &format.layout)
        {
            ambiguities.note(shift::HINT, row.line, || readings);
        }
        if let Some(id) = row.id.as_ref().map(RequestId::as_str).filter(|id| is_rounded(id)) {
            ambiguities
                .note(ROUNDED_HINT, row.line, || format!("the id {id} may be a number that a spreadsheet rounded"));
        }
        Ok(amount)
    }

    fn value(self, column: Column) -> &'a str {
        self.format.layout.value(self.record, column)
    }

    /// The cell after the amount, if no header names it: exports often have the currency there.
    fn unnamed(self) -> &'a str {
        if self.format.layout.is_named { "" } else { self.record.value(self.format.layout.amount_at() + 1) }
    }

    /// Without a payer column, more rows look like payments than are.
    fn check_payer_column(self, row: &Row, parties: Parties<'_>) -> Result<(), Failure> {
        if parties.has_other_payee {
            let message =
                format!("{} can be the amount, or an account that {} pays", self.value(Column::Amount), row.to);
            let hint =
                "name the columns in a header or with a flag: --columns to,amount,… or --columns from,to,amount,…";
            return Err(Failure::usage("bad_row", message).hint(hint));
        }
        let is_total = |word: &&str| word.eq_ignore_ascii_case(row.to.as_str().trim_end_matches(':'));
        if self.value(Column::From).is_empty() && parties.payee.is_none() && TOTALS.iter().any(is_total) {
            return Err(totals_row(Failure::usage("bad_row", "")));
        }
        Ok(())
    }

    fn check_currency(self, row: &Row, Parties { assets, asset, payee, .. }: Parties<'_>) -> Result<(), Failure> {
        let layout = &self.format.layout;
        let text = self.unnamed();
        let is_code = !text.is_empty() && (currency::is_currency(text) || assets.get(text).is_some());
        if is_code && (row.id.is_some() || !currency::denotes(text, asset)) {
            return Err(misplaced_currency(text, if row.id.is_some() { Column::Id } else { Column::Memo }, layout));
        }
        for stated in layout.stated_currencies(self.record) {
            let accounts = [(&row.from, asset), (&row.to, payee.unwrap_or(asset))];
            if let Some((name, own)) = accounts.into_iter().find(|(_, own)| !currency::denotes(stated, *own)) {
                let own = if own.is_none() { "whole units without an asset" } else { own.code() };
                let message = format!("the row is in {}, but the account {name} is in {own}", quoted(stated));
                let column = layout.position(Column::Asset).filter(|at| self.record.value(*at) == stated);
                let hint =
                    column.map(|at| format!("if the amounts are in {own}: {}", layout.flag_with(at, Column::Skip)));
                return Err(Failure { next: Vec::from_iter(hint), ..Failure::usage("asset_mismatch", message) });
            }
        }
        if asset.is_none() || layout.stated_currencies(self.record).next().is_some() {
            return Ok(());
        }
        let is_foreign = |code: &str| !currency::denotes(code, asset) && currency::agrees(code, asset) == Some(false);
        let titles = &self.conventions.declared;
        let memo = self.value(Column::Memo);
        let (place, code, flag) = match (titles.last(), layout.position(Column::Memo)) {
            (Some((line, code)), _) if titles.iter().all(|(_, code)| is_foreign(code)) => {
                ("a title", code.as_str(), format!("--skip-lines {line}"))
            }
            (_, Some(at)) if !layout.is_named && currency::declared(memo) == Some(memo) && is_foreign(memo) => {
                ("a cell without a heading", memo, layout.flag_with(at, Column::Memo))
            }
            _ => return Ok(()),
        };
        let message = format!("the row would be paid in {asset}, but {place} has {}", quoted(code));
        Err(Failure::usage("asset_mismatch", message).hint(format!("if the amounts are in {asset}: {flag}")))
    }
}

/// The account in the payer's cell, which `--from` supplies or must agree with.
fn payer(text: &str, layout: &Layout) -> Result<Account, Failure> {
    match &layout.payer {
        None => name(text),
        Some(payer) if text.is_empty() || text == payer.as_str() => Ok(payer.clone()),
        Some(payer) => {
            let message = format!("the row is paid by {}, but --from names {payer}", quoted(text));
            let at = layout.position(Column::From).unwrap_or_default();
            let [theirs, ours] = [Column::From, Column::Skip].map(|role| layout.flag_with(at, role));
            let hint = format!("for the file's payers: {theirs} without --from; to ignore them: {ours}");
            Err(Failure::usage("bad_row", message).hint(hint))
        }
    }
}

fn name(text: &str) -> Result<Account, Failure> {
    account(text).map_err(|error| rounded("account", text, error.into()))
}

/// A long number as a spreadsheet shows it: `1.23457E+11`. The mark or the sign tells it from a hexadecimal id.
fn is_rounded(text: &str) -> bool {
    text.contains(['.', ',', '+']) && amount::has_exponent(text)
}

/// Explains a rounded number. A user who only removed the offending character would get the rounded name accepted.
fn rounded(what: &str, text: &str, failure: Failure) -> Failure {
    if !is_rounded(text) {
        return failure;
    }
    let message = format!("the {what} {} has an exponent: a spreadsheet has rounded its digits away", quoted(text));
    Failure { message, ..failure }.hint(ROUNDED_HINT)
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

fn misplaced_currency(text: &str, column: Column, layout: &Layout) -> Failure {
    let has_payer = layout.position(Column::From).is_some();
    let column = column.name();
    let first = if has_payer { "from,to,amount" } else { "to,amount" };
    let hint = format!(
        "name the columns in a header or with a flag: --columns {first},currency,{column} for a currency, \
         --columns {first},{column},… otherwise"
    );
    Failure::usage("bad_row", format!("{} looks like a currency, but is in the place of the {column}", quoted(text)))
        .hint(hint)
}

fn totals_row(failure: Failure) -> Failure {
    Failure { message: "this line looks like a totals row, not a payment".to_owned(), ..failure }.hint("remove the row")
}

/// Rewords the error if the row is not meant as a payment at all, or lacks its payer.
fn explained(failure: Failure, record: &CsvRecord, layout: &Layout) -> Failure {
    let values = || record.cells.iter().map(Cell::value);
    let first = values().find(|value| !value.is_empty()).unwrap_or_default().to_lowercase();
    let [from, to] = [Column::From, Column::To].map(|column| layout.value(record, column));
    let has_parties = [from, to].iter().all(|name| Account::parse(name).is_ok());
    let is_bare_sum = from.is_empty() && to.is_empty() && amount::is_number(layout.value(record, Column::Amount));
    let is_first = record.line == layout.preamble_lines + 1 && !layout.is_named;
    if layout.is_header(values()) {
        let hint = format!("remove it; if only titles are above it: --skip-lines {}", record.line - 1);
        Failure { message: "a header follows other rows".to_owned(), ..failure }.hint(hint)
    } else if is_bare_sum || (!has_parties && first.split([' ', ':']).take(2).any(|word| TOTALS.contains(&word))) {
        totals_row(failure)
    } else if is_first && layout.lacks_payer(record) {
        Failure { message: "the file has no payer column".to_owned(), ..failure }.hint(PAYER_HINT)
    } else if is_first
        && record.cells.len() >= layout.required().len()
        && !values().any(|value| value.contains(|c: char| c.is_ascii_digit()))
    {
        let needs = "a header needs to, amount, and from or --from ACCOUNT";
        failure.hint(format!("{needs}; for one with other names: --skip-lines {} --columns NAMES", record.line))
    } else {
        failure
    }
}
