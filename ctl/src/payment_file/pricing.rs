//! Reads the amounts of a file in the assets of its accounts, and checks its dates against the time zone. Only the
//! ledger knows those.

use std::collections::BTreeMap;

use raftbank_client::money;
use raftbank_ledger::{Account, Asset, Balance, Money};

use super::ambiguities::Ambiguities;
use super::lookup::{AssetLookup, Parties};
use super::options::DecimalMark;
use super::row::Source;
use super::{PaymentFile, Row, at_line, parties};
use crate::failure::Failure;
use crate::output::progress;

/// Rows whose accounts are looked up together, and the most text that they may have.
const ROWS_EACH: usize = 2_000;
const BYTES_EACH: usize = 256 << 10;

const GROUPED_HINT: &str =
    "round the amounts; if the mark separates thousands, name the real decimal mark: --decimal-mark MARK";

/// A file that is ready to be executed, once its ambiguous rows are confirmed.
pub struct Priced {
    pub file: PaymentFile,
    amounts: Vec<Money>,
    /// The number of rows in the totals: all but those that repeat an id.
    pub transfers: usize,
    pub totals: BTreeMap<Asset, Balance>,
    pub ambiguities: Ambiguities,
}

impl Priced {
    pub async fn new(mut file: PaymentFile, ledger: &impl AssetLookup) -> Result<Self, Failure> {
        parties::check_titles(&file.format.layout, ledger).await?;
        file.conventions.other_parties.check(&file.format.layout, ledger).await?;
        let mut ambiguities = std::mem::take(&mut file.ambiguities);
        if file.conventions.mark.is_none() && file.conventions.has_ambiguous_amount {
            file.conventions.mark = possible_mark(&mut file, ledger, &mut ambiguities).await?;
        }
        let count = file.row_count();
        let repeats = std::mem::take(&mut file.repeats);
        let mut amounts = Vec::with_capacity(count);
        let mut totals = BTreeMap::new();
        let zone = if file.conventions.has_utc_time { ledger.time_zone().await? } else { None };
        each_row(&mut file, ledger, |source, row, parties| {
            source.check_day(row, zone.as_deref())?;
            let amount = source.price(row, parties, &mut ambiguities)?;
            if repeats.binary_search(&row.line).is_err() {
                *totals.entry(amount.asset).or_default() += Balance::from(amount);
            }
            amounts.push(amount);
            Ok(())
        })
        .await?;
        let transfers = count - repeats.len();
        file.repeats = repeats;
        Ok(Self { file, amounts, transfers, totals, ambiguities })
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

/// The decimal mark that assets without decimals leave: `1,250` yen are not 1.25. In any other asset, a third decimal
/// may be an unrounded result.
async fn possible_mark(
    file: &mut PaymentFile,
    ledger: &impl AssetLookup,
    ambiguities: &mut Ambiguities,
) -> Result<Option<DecimalMark>, Failure> {
    let mut marks = Vec::new();
    let mut has_decimal_point = false;
    each_row(file, ledger, |source, row, Parties { asset, .. }| {
        let Some(amount) = source.ambiguous() else { return Ok(()) };
        if asset.decimals() > 0 {
            has_decimal_point = true;
            return source.check_amount(asset);
        }
        let Some((mark, whole)) = amount.only_reading(asset) else { return Ok(()) };
        if !marks.contains(&mark) {
            marks.push(mark);
        }
        if !amount.is_usual_grouping {
            ambiguities.note(GROUPED_HINT, row.line, || {
                format!("{} is read as {whole}, because {asset} has 0 decimals, but may be unrounded", amount.text)
            });
        }
        Ok(())
    })
    .await?;
    Ok(match marks[..] {
        [DecimalMark::Comma] if has_decimal_point => None,
        [mark] => Some(mark),
        _ => None,
    })
}

async fn each_row(
    file: &mut PaymentFile,
    ledger: &impl AssetLookup,
    mut visit: impl FnMut(Source<'_>, &Row, Parties<'_>) -> Result<(), Failure> + Send,
) -> Result<(), Failure> {
    let count = file.row_count() as u64;
    let mut done = 0;
    let mut show = progress("rows checked");
    let format = &file.format;
    let conventions = &file.conventions;
    let mut records = format.records(&mut file.text)?;
    loop {
        let mut chunk = Vec::new();
        let mut bytes = 0;
        while chunk.len() < ROWS_EACH
            && bytes < BYTES_EACH
            && let Some(record) = records.next().transpose()?
        {
            let source = Source { record: &record, format, conventions };
            bytes += record.source.len();
            chunk.push((source.row()?, source.other_payee(), record));
        }
        if chunk.is_empty() {
            return Ok(());
        }
        let accounts: Vec<&Account> =
            chunk.iter().flat_map(|(row, other, _)| [&row.from, &row.to].into_iter().chain(other)).collect();
        let (assets, found) = ledger.assets(&accounts).await?;
        let mut found = found.into_iter();
        for (row, other_payee, record) in &chunk {
            let payer = found.next().flatten();
            let payee = found.next().flatten();
            let has_other_payee = other_payee.is_some() && found.next().flatten().is_some();
            let at_row = |failure| at_line(row.line, failure);
            let asset = match money::only(&assets).or(payer).or(payee) {
                Some(asset) => asset,
                None => ledger.asset_of(&row.from, &row.to).await.map_err(|error| at_row(error.into()))?,
            };
            let parties = Parties { assets: &assets, asset, payee, has_other_payee };
            visit(Source { record, format, conventions }, row, parties).map_err(at_row)?;
        }
        done += chunk.len() as u64;
        show(done, count);
    }
}
