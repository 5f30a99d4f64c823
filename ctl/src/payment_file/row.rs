//! One record as a payment.

use raftbank_client::{account, money, request_id};
use raftbank_ledger::{Account, Asset, Assets, Day, MEMO_BYTES_MAX, Money, RequestId};

use super::layout::{self, COLUMNS_HINT, Layout};
use super::options::{Allow, Column, Mark};
use super::records::{Cell, Record};
use super::split::Suspect;
use super::survey::Conventions;
use super::{Reading, amount, at_line, currency, date, quoted};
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
    /// The codes or symbols in the asset column and beside the number; empty if there are none.
    stated: [String; 2],
    /// Doubts that only the asset can settle.
    split: Option<Suspect>,
    may_be_grouped: bool,
    /// The cell after the amount, if no header names it: exports often have the currency there.
    unnamed: String,
}

impl Row {
    pub(super) fn read(record: &Record, reading: &Reading, conventions: &Conventions) -> Result<Self, Failure> {
        Self::from_cells(record, reading, conventions)
            .map_err(|failure| at_line(record.line, explained(failure, record, &reading.layout)))
    }

    fn from_cells(record: &Record, reading: &Reading, conventions: &Conventions) -> Result<Self, Failure> {
        let layout = &reading.layout;
        let value = |column| layout.value(record, column);
        // First, because a split amount shifts all cells after it, whose errors would mislead.
        let split = Suspect::find(record, layout).filter(|_| {
            !reading.args.allows(Allow::NumberAfterAmount) && !conventions.next_column.vouches_for(record, reading)
        });
        if let Some(split) = split.as_ref().filter(|split| split.decimals_min == 0) {
            return Err(split.doubt());
        }
        layout.check_width(record)?;
        let (from, to) = (account(value(Column::From))?, account(value(Column::To))?);
        let (number, may_be_grouped) = number(value(Column::Amount), layout, conventions.mark)?;
        let unnamed = record.cells.get(3).filter(|_| !layout.is_named).map_or("", Cell::value);
        let id = match (value(Column::Id), &reading.id_prefix) {
            _ if !reading.schema.has_ids() => None,
            _ if currency::is_currency(unnamed) => return Err(currency_doubt(unnamed, Column::Id)),
            ("", Some(prefix)) => Some(request_id(&format!("{prefix}:{}", record.line))?),
            ("", None) => return Err(Failure::usage("no_id", "the row has no id; give ids or --id-prefix PREFIX")),
            (id, _) => Some(request_id(id)?),
        };
        let date = match value(Column::Date) {
            "" => None,
            text => Some(date::read(text, &conventions.orders)?),
        };
        Ok(Self {
            line: record.line,
            from,
            to,
            number,
            id,
            has_own_id: !value(Column::Id).is_empty(),
            memo: memo(record, layout)?,
            date,
            stated: [value(Column::Asset), amount::split_unit(value(Column::Amount)).1].map(str::to_owned),
            split,
            may_be_grouped,
            unnamed: unnamed.to_owned(),
        })
    }

    /// The amount in the asset of the payer. `payee` is the payee's asset, if that account is known.
    pub(super) fn price(&self, asset: Asset, payee: Option<Asset>, assets: &Assets) -> Result<Money, Failure> {
        let decimals = usize::from(asset.decimals());
        if let Some(split) = self.split.as_ref().filter(|split| split.decimals_min <= decimals) {
            return Err(split.doubt());
        }
        if self.may_be_grouped && decimals < 3 {
            return Err(amount::ambiguous(&self.number));
        }
        let text = &self.unnamed;
        if !text.is_empty() && (currency::is_currency(text) || assets.get(text).is_some()) {
            match self.id {
                Some(_) => return Err(currency_doubt(text, Column::Id)),
                None if !currency::denotes(text, asset) => return Err(currency_doubt(text, Column::Memo)),
                None => {}
            }
        }
        for stated in self.stated.iter().filter(|stated| !stated.is_empty()) {
            let accounts = [(&self.from, asset), (&self.to, payee.unwrap_or(asset))];
            if let Some((name, held)) = accounts.into_iter().find(|(_, held)| !currency::denotes(stated, *held)) {
                let held = if held.is_none() { "whole units without an asset" } else { held.code() };
                let message = format!("the row is in {}, but the account {name} is in {held}", quoted(stated));
                return Err(Failure::usage("asset_mismatch", message));
            }
        }
        // A spreadsheet pads to the decimals of the column's format.
        let number = match self.number.split_once('.') {
            Some((_, fraction)) if fraction.len() > decimals => self.number.trim_end_matches('0').trim_end_matches('.'),
            _ => &self.number,
        };
        Ok(money::read(number, asset)?)
    }
}

/// The number, and whether its decimal point could also be a group separator.
fn number(text: &str, layout: &Layout, mark: Option<Mark>) -> Result<(String, bool), Failure> {
    let (number, _) = amount::split_unit(text);
    let plain = amount::plain(number, mark.unwrap_or(Mark::Point)).ok_or_else(|| amount::malformed(text, mark))?;
    let is_ambiguous = mark.is_none() && number.contains(['.', ',']);
    // In a comma-separated file, 1.250 of an asset with three decimals is the ledger's own spelling.
    if is_ambiguous && (layout.syntax.delimiter != ',' || plain != number) {
        return Err(amount::ambiguous(number));
    }
    money::check(&plain)?;
    Ok((plain, is_ambiguous))
}

/// Spaces around an unquoted memo are padding, except where 11ab487 kept them: in a comma-separated row without other
/// padding. The memo is part of the request, so a file that is run again after an upgrade must give the same one.
fn memo(record: &Record, layout: &Layout) -> Result<String, Failure> {
    let Some(cell) = layout.cell(record, Column::Memo) else { return Ok(String::new()) };
    let is_plain_row = layout.syntax.delimiter == ',' && record.cells.iter().filter(|cell| cell.is_padded).count() <= 1;
    let memo = if cell.is_quoted || is_plain_row { &cell.text } else { cell.value() };
    if memo.len() > MEMO_BYTES_MAX {
        let message = format!("memo: {} bytes; at most {MEMO_BYTES_MAX} are allowed", memo.len());
        return Err(Failure::usage("bad_argument", message));
    }
    Ok(memo.to_owned())
}

fn currency_doubt(text: &str, column: Column) -> Failure {
    let column = column.name();
    let hint = format!(
        "name the columns in a header or with a flag: --columns from,to,amount,currency,{column} for a currency, \
         --columns from,to,amount,{column},… otherwise"
    );
    Failure::usage("bad_row", format!("{} looks like a currency, but is in the place of the {column}", quoted(text)))
        .hint(hint)
}

/// Says so if a bad row is not meant as a payment at all.
fn explained(failure: Failure, record: &Record, layout: &Layout) -> Failure {
    let values = || record.cells.iter().map(Cell::value);
    let first = values().find(|value| !value.is_empty()).unwrap_or_default().to_lowercase();
    let has_parties = [Column::From, Column::To].iter().all(|column| !layout.value(record, *column).is_empty());
    if layout::is_header(values()) {
        let hint = format!("remove it; if only titles are above it: --skip-lines {}", record.line - 1);
        Failure { message: "a header follows other rows".to_owned(), ..failure }.hint(hint)
    } else if !has_parties && ["total", "sum", "subtotal", "grand total"].iter().any(|word| first.starts_with(word)) {
        Failure { message: "it looks like a totals row, not a payment".to_owned(), ..failure }.hint("remove the row")
    } else if record.line == layout.preamble_lines + 1
        && !layout.is_named
        && record.cells.len() >= 3
        && !values().any(|value| value.contains(|c: char| c.is_ascii_digit()))
    {
        failure.hint(COLUMNS_HINT)
    } else {
        failure
    }
}
