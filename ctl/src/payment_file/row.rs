//! Parses one record as a payment.

use raftbank_client::{account, money, request_id};
use raftbank_ledger::{Account, Day, MEMO_BYTES_MAX, Money, RequestId};

use super::ambiguities::Ambiguities;
use super::amount::{self, Ambiguous};
use super::ignored::CurrencyCell;
use super::layout::{COLUMNS_HINT, Layout, PAYER_HINT};
use super::options::{Allow, Column, DecimalMark};
use super::pricing::Parties;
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
    /// The row names its payer itself.
    has_payer: bool,
    /// The codes or symbols in the asset column and beside the number; empty if there are none.
    stated: [String; 2],
    /// Ambiguities that only the ledger's assets and accounts can resolve.
    pub(super) split: Option<Box<Split>>,
    pub(super) ambiguous: Option<Ambiguous>,
    ignored: Vec<CurrencyCell>,
    /// The other reading, if an earlier cell may have moved the amount.
    shifted: Option<String>,
    /// With `--from` and no header, `100,200,5` may also be a payment of 5 from the account 100 to this one.
    pub(super) other_payee: Option<Account>,
    /// The cell after the amount, if no header names it: exports often have the currency there.
    unnamed: String,
}

impl Row {
    pub(super) fn read(record: &CsvRecord, format: &RowFormat, conventions: &Conventions) -> Result<Self, Failure> {
        let split = match format.args.allows(Allow::NumberAfterAmount) {
            true => None,
            false => Split::find(record, format, &conventions.next_column, conventions.mark),
        };
        let refusal = |decimals| split.as_ref().and_then(|split| split.refusal(decimals));
        // A split amount shifts all cells after it, whose errors would mislead.
        let row = refusal(0).map_or_else(|| Self::from_cells(record, format, conventions), Err);
        let row = row.map_err(|failure| match &*failure.code {
            "bad_name" => failure,
            _ => refusal(2).unwrap_or(failure),
        });
        let row = row.map_err(|failure| at_line(record.line, explained(failure, record, &format.layout)))?;
        Ok(Self { split: split.map(Box::new), ..row })
    }

    fn from_cells(record: &CsvRecord, format: &RowFormat, conventions: &Conventions) -> Result<Self, Failure> {
        let layout = &format.layout;
        let value = |column| layout.value(record, column);
        layout.check_width(record)?;
        let (from, to) = (payer(value(Column::From), layout)?, name(value(Column::To))?);
        let (number, ambiguous) = number(value(Column::Amount), layout, conventions.mark)?;
        let has_payer = layout.position(Column::From).is_some();
        let unnamed = record.cells.get(2 + usize::from(has_payer)).filter(|_| !layout.is_named).map_or("", Cell::value);
        let id = match (value(Column::Id), &format.id_prefix) {
            _ if !format.schema.has_ids() => None,
            _ if currency::is_currency(unnamed) => return Err(misplaced_currency(unnamed, Column::Id, has_payer)),
            ("", Some(prefix)) => Some(request_id(&format!("{prefix}:{}", record.line))?),
            ("", None) => return Err(Failure::usage("no_id", "the row has no id; give ids or --id-prefix PREFIX")),
            (id, _) => Some(request_id(id).map_err(|error| rounded("id", id, error.into()))?),
        };
        let date = match value(Column::Date) {
            "" => None,
            text => Some(date::read(text, &conventions.orders)?),
        };
        let may_have_payer = !has_payer && amount::is_number(unnamed);
        Ok(Self {
            line: record.line,
            from,
            to,
            number,
            id,
            has_own_id: !value(Column::Id).is_empty(),
            memo: memo(record, layout)?,
            date,
            has_payer: !value(Column::From).is_empty(),
            stated: [value(Column::Asset), amount::split_unit(value(Column::Amount)).1].map(str::to_owned),
            split: None,
            ambiguous,
            ignored: conventions.ignored.codes(record),
            shifted: shift::other_reading(record, layout).filter(|_| !format.args.allows(Allow::NumberAfterAmount)),
            other_payee: may_have_payer.then(|| Account::parse(value(Column::Amount)).ok()).flatten(),
            unnamed: unnamed.to_owned(),
        })
    }

    /// The id, if it is a number that the file gives.
    pub fn numeric_id(&self) -> Option<&str> {
        self.id.as_ref().map(RequestId::as_str).filter(|id| amount::is_digits(id))
    }

    /// The amount in the asset of the payer.
    pub(super) fn price(&self, parties: Parties<'_>, ambiguities: &mut Ambiguities) -> Result<Money, Failure> {
        let Parties { assets, asset, .. } = parties;
        let decimals = usize::from(asset.decimals());
        self.check_payer_column(parties)?;
        if let Some(refusal) = self.split.as_ref().and_then(|split| split.refusal(decimals)) {
            return Err(refusal);
        }
        if let Some(amount) = self.ambiguous.as_ref().filter(|amount| !amount.is_plain_in(asset)) {
            return Err(match &self.split {
                Some(split) if split.is_short() => split.refused("its first part is grouped in thousands"),
                _ => amount.refusal(asset),
            });
        }
        self.check_currency(parties)?;
        self.ignored.iter().try_for_each(|code| code.check(self.line, asset, assets, ambiguities))?;
        // A spreadsheet pads to the decimals of the column's format.
        let number = match self.number.split_once('.') {
            Some((_, fraction)) if fraction.len() > decimals => self.number.trim_end_matches('0').trim_end_matches('.'),
            _ => &self.number,
        };
        let amount = money::read(number, asset)?;
        if let Some(split) = &self.split {
            split.note_ambiguity(self.line, amount, assets, ambiguities)?;
        }
        if let Some(readings) = &self.shifted {
            ambiguities.note(shift::HINT, self.line, || readings.clone());
        }
        if let Some(id) = self.id.as_ref().map(RequestId::as_str).filter(|id| is_rounded(id)) {
            ambiguities
                .note(ROUNDED_HINT, self.line, || format!("the id {id} may be a number that a spreadsheet rounded"));
        }
        Ok(amount)
    }

    /// Without a payer column, more rows look like payments than are.
    fn check_payer_column(&self, parties: Parties<'_>) -> Result<(), Failure> {
        if let Some(payee) = self.other_payee.as_ref().filter(|_| parties.has_other_payee) {
            let message = format!("{payee} can be the amount, or an account that {} pays", self.to);
            let hint =
                "name the columns in a header or with a flag: --columns to,amount,… or --columns from,to,amount,…";
            return Err(Failure::usage("bad_row", message).hint(hint));
        }
        let name = self.to.as_str().trim_end_matches(':');
        if !self.has_payer && parties.payee.is_none() && TOTALS.iter().any(|word| word.eq_ignore_ascii_case(name)) {
            return Err(totals_row(Failure::usage("bad_row", "")));
        }
        Ok(())
    }

    fn check_currency(&self, Parties { assets, asset, payee, .. }: Parties<'_>) -> Result<(), Failure> {
        let text = &self.unnamed;
        if !text.is_empty() && (currency::is_currency(text) || assets.get(text).is_some()) {
            match self.id {
                Some(_) => return Err(misplaced_currency(text, Column::Id, self.has_payer)),
                None if !currency::denotes(text, asset) => {
                    return Err(misplaced_currency(text, Column::Memo, self.has_payer));
                }
                None => {}
            }
        }
        for stated in self.stated.iter().filter(|stated| !stated.is_empty()) {
            let accounts = [(&self.from, asset), (&self.to, payee.unwrap_or(asset))];
            if let Some((name, account_asset)) =
                accounts.into_iter().find(|(_, account_asset)| !currency::denotes(stated, *account_asset))
            {
                let account_asset =
                    if account_asset.is_none() { "whole units without an asset" } else { account_asset.code() };
                let message = format!("the row is in {}, but the account {name} is in {account_asset}", quoted(stated));
                return Err(Failure::usage("asset_mismatch", message));
            }
        }
        Ok(())
    }
}

/// The account in the payer's cell, which `--from` supplies or must agree with.
fn payer(text: &str, layout: &Layout) -> Result<Account, Failure> {
    match &layout.payer {
        None => name(text),
        Some(payer) if text.is_empty() || text == payer.as_str() => Ok(payer.clone()),
        Some(payer) => {
            let message = format!("the row is paid by {}, but --from names {payer}", quoted(text));
            let hint = "omit --from; to ignore the file's payers: --columns NAMES, with skip in their place";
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

/// The number, and its other reading if its mark could also be a group separator.
fn number(text: &str, layout: &Layout, mark: Option<DecimalMark>) -> Result<(String, Option<Ambiguous>), Failure> {
    let (number, _) = amount::split_unit(text);
    let plain =
        amount::plain(number, mark.unwrap_or(DecimalMark::Point)).ok_or_else(|| amount::malformed(text, mark))?;
    money::check(&plain)?;
    Ok((plain, Ambiguous::of(text, layout.syntax.delimiter).filter(|_| mark.is_none())))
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

fn misplaced_currency(text: &str, column: Column, has_payer: bool) -> Failure {
    let (column, first) = (column.name(), if has_payer { "from,to,amount" } else { "to,amount" });
    let hint = format!(
        "name the columns in a header or with a flag: --columns {first},currency,{column} for a currency, \
         --columns {first},{column},… otherwise"
    );
    Failure::usage("bad_row", format!("{} looks like a currency, but is in the place of the {column}", quoted(text)))
        .hint(hint)
}

fn totals_row(failure: Failure) -> Failure {
    Failure { message: "it looks like a totals row, not a payment".to_owned(), ..failure }.hint("remove the row")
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
        failure.hint(COLUMNS_HINT)
    } else {
        failure
    }
}
