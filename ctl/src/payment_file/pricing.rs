//! Checks the rows against what only the ledger knows: its accounts and their assets, its time zone and its ids.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, RandomState};

use raftbank_api::ApiError;
use raftbank_client::{NodeClient, money};
use raftbank_ledger::{Account, Asset, Assets, Balance, Money, RequestId};

use super::layout::{DELIMITERS, Layout};
use super::options::{Allow, Column};
use super::records::CsvRecord;
use super::{Format, PaymentFile, Row, amount, at_line, bad_row, currency, date, doubts, heading, quoted, row};
use crate::failure::Failure;
use crate::output::progress;

/// Rows whose accounts are looked up together, and the most text that they may have.
const ROWS_EACH: usize = 2_000;
const BYTES_EACH: usize = 256 << 10;

/// The lookups that a file needs from a node.
pub trait Lookup: Sync {
    /// All assets, and those of these accounts; `None` for an account that the node does not know.
    fn assets(&self, of: &[&Account]) -> impl Future<Output = Result<(Assets, Vec<Option<Asset>>), ApiError>> + Send;
    /// The asset of an account that the node did not know, according to a quorum.
    fn asset_of(&self, from: &Account, to: &Account) -> impl Future<Output = Result<Asset, ApiError>> + Send;
    fn time_zone(&self) -> impl Future<Output = Result<Option<String>, ApiError>> + Send;
    /// Whether the ledger is known to have a request with this id.
    fn has_id(&self, id: &str) -> impl Future<Output = bool> + Send;
}

impl Lookup for NodeClient {
    async fn assets(&self, of: &[&Account]) -> Result<(Assets, Vec<Option<Asset>>), ApiError> {
        Self::assets(&self.local(), of).await
    }

    async fn asset_of(&self, from: &Account, to: &Account) -> Result<Asset, ApiError> {
        Self::asset_of(self, from, Some(to)).await
    }

    async fn time_zone(&self) -> Result<Option<String>, ApiError> {
        Ok(self.local().calendar().await?.time_zone().map(str::to_owned))
    }

    async fn has_id(&self, id: &str) -> bool {
        self.find(id).await.is_ok()
    }
}

/// A file that is ready to be executed.
pub struct Priced {
    pub file: PaymentFile,
    amounts: Vec<Money>,
    /// Lines whose id an earlier line has, in order. Empty unless that is allowed.
    pub repeats: Vec<u64>,
    /// The number of rows whose id consists of digits.
    pub numeric_ids: usize,
    /// The number of rows in the totals: all but those that repeat an id.
    pub transfers: usize,
    pub totals: BTreeMap<Asset, Balance>,
}

impl Priced {
    /// `whole_id` is the id of a file that is one request.
    pub async fn new(mut file: PaymentFile, ledger: &impl Lookup, whole_id: Option<&str>) -> Result<Self, Failure> {
        let count = file.row_count();
        let format = &file.format;
        check_titles(&format.layout, ledger).await?;
        let zone = if format.conventions.has_utc_time { ledger.time_zone().await? } else { None };
        let mut records = format.layout.records(&mut file.text)?;
        let mut ids = Ids::default();
        let mut amounts = Vec::with_capacity(count);
        let mut totals = BTreeMap::new();
        let mut show = progress("rows checked");
        loop {
            let chunk = next_chunk(&mut records, format, ledger).await?;
            if chunk.is_empty() {
                break;
            }
            for Known { record, row, asset, verdict } in chunk {
                if let Some(doubt) = doubts::first(&record, &row, format, asset) {
                    // A recorded id never pays again, so a retry gets its outcome whatever the row may have meant.
                    match row.id.as_ref().map(RequestId::as_str).or(whole_id) {
                        Some(id) if ledger.has_id(id).await => {}
                        _ => return Err(doubt),
                    }
                }
                let at_row = |failure| at_line(row.line, failure);
                let amount = verdict.map_err(at_row)?;
                if let (Some(day), Some(zone)) = (row.date, &zone) {
                    date::check_day(format.layout.value(&record, Column::Date), day, zone).map_err(at_row)?;
                }
                if ids.add(&row, format.args.allows(Allow::RepeatedIds)).map_err(at_row)? {
                    *totals.entry(asset).or_default() += Balance::from(amount);
                }
                amounts.push(amount);
            }
            show(amounts.len() as u64, count as u64);
        }
        drop(records);
        let transfers = count - ids.repeats.len();
        Ok(Self { file, amounts, repeats: ids.repeats, numeric_ids: ids.numeric, transfers, totals })
    }

    /// The rows with their amounts, from the first.
    pub fn rows(&mut self) -> Result<impl Iterator<Item = Result<(Row, Money), Failure>> + Send, Failure> {
        Ok(self.file.rows()?.zip(&self.amounts).map(|(row, amount)| Ok((row?, *amount))))
    }

    /// Formats the totals, as in `12.50 EUR and 3.00 USD`.
    pub fn totals_text(&self) -> String {
        self.totals.iter().map(|(asset, sum)| asset.tell(*sum)).collect::<Vec<_>>().join(" and ")
    }
}

/// The ids so far. 128 random bits stand for an id: a million of them take a third of the memory, and do not collide.
#[derive(Default)]
struct Ids {
    keys: [RandomState; 2],
    lines: HashMap<[u64; 2], u64>,
    repeats: Vec<u64>,
    numeric: usize,
}

impl Ids {
    /// Returns whether the row is the first with its id.
    fn add(&mut self, row: &Row, may_repeat: bool) -> Result<bool, Failure> {
        let Some(id) = &row.id else { return Ok(true) };
        self.numeric += usize::from(row.has_numeric_id());
        let first = *self.lines.entry(self.keys.each_ref().map(|key| key.hash_one(id))).or_insert(row.line);
        if first == row.line {
            return Ok(true);
        }
        self.repeats.push(row.line);
        let message = format!("the id {id} is already used on line {first}, and an id is executed only once");
        let hint = "give each payment its own id; to execute only the first row with an id: --allow repeated-ids";
        if may_repeat { Ok(false) } else { Err(Failure::usage("bad_id", message).hint(hint)) }
    }
}

/// A row whose accounts have been looked up.
struct Known {
    record: CsvRecord,
    row: Row,
    asset: Asset,
    verdict: Result<Money, Failure>,
}

async fn next_chunk(
    records: &mut (impl Iterator<Item = Result<CsvRecord, Failure>> + Send),
    format: &Format,
    ledger: &impl Lookup,
) -> Result<Vec<Known>, Failure> {
    let layout = &format.layout;
    let mut rows = Vec::new();
    let mut bytes = 0;
    while rows.len() < ROWS_EACH && bytes < BYTES_EACH {
        let Some(record) = records.next().transpose()? else { break };
        bytes += record.source.len();
        // With `--from` and no header, `100,200,5` may also be a payment of 5 from the account 100 to the account 200.
        let may_have_payer = !layout.is_named && layout.amount_at() == 1 && amount::is_number(record.value(2));
        let other_payee = if may_have_payer { Account::parse(record.value(1)).ok() } else { None };
        rows.push((row::read(&record, format)?, other_payee, record));
    }
    if rows.is_empty() {
        return Ok(Vec::new());
    }
    let accounts: Vec<&Account> =
        rows.iter().flat_map(|(row, other, _)| [&row.from, &row.to].into_iter().chain(other)).collect();
    let (assets, found) = ledger.assets(&accounts).await?;
    let mut found = found.into_iter();
    let mut chunk = Vec::new();
    for (row, other_payee, record) in rows {
        let payer = found.next().flatten();
        let payee = found.next().flatten();
        let has_other_payee = other_payee.is_some() && found.next().flatten().is_some();
        let asset = match money::only(&assets).or(payer).or(payee) {
            Some(asset) => asset,
            None => ledger.asset_of(&row.from, &row.to).await.map_err(|error| at_line(row.line, error.into()))?,
        };
        let verdict = if has_other_payee {
            let message = format!("{} can be the amount, or an account that {} pays", record.value(1), row.to);
            Err(bad_row(message, "name the columns: --columns to,amount,… or --columns from,to,amount,…"))
        } else if payee.is_none() && layout.value(&record, Column::From).is_empty() && row::is_total(row.to.as_str()) {
            Err(row::totals_row())
        } else {
            check_currency(&record, &row, layout, &assets, [asset, payee.unwrap_or(asset)])
                .and_then(|()| price(&record, &row, format, asset))
        };
        chunk.push(Known { record, row, asset, verdict });
    }
    Ok(chunk)
}

fn price(record: &CsvRecord, row: &Row, format: &Format, asset: Asset) -> Result<Money, Failure> {
    let Format { layout, conventions, .. } = format;
    let (number, _) = amount::split_unit(layout.value(record, Column::Amount));
    if conventions.mark.is_none() && amount::is_ambiguous(number) {
        let settled = amount::settle(number, layout.syntax.delimiter, conventions.has_groups, asset)?;
        return Ok(money::read(&settled, asset)?);
    }
    Ok(money::read(&row.number, asset)?)
}

/// Refuses a row that names another currency than `own`, the assets of its payer and its payee.
fn check_currency(
    record: &CsvRecord,
    row: &Row,
    layout: &Layout,
    all: &Assets,
    own: [Asset; 2],
) -> Result<(), Failure> {
    let value = |column| layout.value(record, column);
    // Exports without a header often have the currency after the amount.
    for column in [Column::Id, Column::Memo].into_iter().filter(|_| !layout.is_named) {
        let text = value(column);
        let is_code = !text.is_empty() && (currency::is_currency(text) || all.get(text).is_some());
        if is_code && (column == Column::Id || !currency::denotes(text, own[0])) {
            return Err(row::misplaced(text, column, layout));
        }
    }
    let stated = [value(Column::Asset), amount::split_unit(value(Column::Amount)).1];
    for text in stated.into_iter().filter(|text| !text.is_empty()) {
        for (account, asset) in [&row.from, &row.to].into_iter().zip(own) {
            if !currency::denotes(text, asset) {
                let code = if asset.is_none() { "whole units without an asset" } else { asset.code() };
                let message = format!("the row is in {}, but the account {account} is in {code}", quoted(text));
                let column = layout.position(Column::Asset).filter(|_| text == stated[0]);
                let hint =
                    column.map(|at| format!("if the amounts are in {code}: {}", layout.flag_with(at, Column::Skip)));
                return Err(Failure { next: Vec::from_iter(hint), ..Failure::usage("asset_mismatch", message) });
            }
        }
    }
    // Whole units may stand for any currency.
    let [asset, _] = own;
    match &layout.title_currency {
        Some((line, code)) if stated == ["", ""] && !asset.is_none() && !currency::denotes(code, asset) => {
            let message = format!("the row would be paid in {asset}, but a title has {}", quoted(code));
            let hint = format!("if the amounts are in {asset}: --skip-lines {line}");
            Err(Failure::usage("asset_mismatch", message).hint(hint))
        }
        _ => Ok(()),
    }
}

/// Refuses a file with a title that is a row without its amount (`kim,`), or that names another payer (`From: kim`).
async fn check_titles(layout: &Layout, ledger: &impl Lookup) -> Result<(), Failure> {
    let payer = if layout.position(Column::From).is_none() { layout.payer.as_ref() } else { None };
    let is_gap = |c: char| c == '"' || c == layout.syntax.delimiter || DELIMITERS.contains(&c);
    for (line, title) in layout.titles.iter().rev() {
        let title = title.trim_matches(|c: char| is_gap(c) || c.is_whitespace());
        let name = match title.rsplit_once(|c| is_gap(c) || c == ' ') {
            Some((label, name)) if payer.is_some() && heading::introduces_payer(label) => name,
            _ if layout.has_header => continue,
            _ => title,
        };
        let Ok(name) = Account::parse(name) else { continue };
        if Some(&name) != payer && matches!(ledger.assets(&[&name]).await?.1[..], [Some(_)]) {
            let message =
                format!("{name} is an account, so this may be an incomplete payment or the payer, not a title");
            let hint = format!("correct the line or --from; to ignore the line: --skip-lines {line}");
            return Err(at_line(*line, bad_row(message, hint)));
        }
    }
    Ok(())
}
