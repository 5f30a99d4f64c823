//! Reads the amounts of a file in the assets of its accounts, which only the ledger knows.

use std::collections::BTreeMap;

use raftbank_client::{NodeClient, money};
use raftbank_ledger::{Account, Asset, Balance, Money};

use super::{PaymentFile, Row, at_line};
use crate::failure::Failure;
use crate::output::progress;

/// Rows whose accounts are looked up together.
const ROWS_EACH: usize = 2_000;

/// A file that is ready to be executed.
pub struct Priced {
    pub file: PaymentFile,
    amounts: Vec<Money>,
    /// What is counted in the totals: all rows but those that repeat an id.
    pub transfers: usize,
    pub totals: BTreeMap<Asset, Balance>,
    /// The first account that the node does not know, and its line.
    pub unknown: Option<(u64, Account)>,
    /// The first line whose accounts have different assets.
    pub mismatch: Option<u64>,
}

impl Priced {
    pub async fn new(mut file: PaymentFile, node: &NodeClient) -> Result<Self, Failure> {
        let (count, repeats) = (file.row_count(), std::mem::take(&mut file.repeats));
        let (mut amounts, mut totals, mut unknown) = (Vec::with_capacity(count), BTreeMap::new(), None);
        let mut mismatch = None;
        let mut show = progress("rows checked");
        let mut rows = file.rows()?;
        loop {
            let chunk: Vec<Row> = rows.by_ref().take(ROWS_EACH).collect::<Result<_, _>>()?;
            if chunk.is_empty() {
                break;
            }
            let accounts: Vec<&Account> = chunk.iter().flat_map(|row| [&row.from, &row.to]).collect();
            let (assets, found) = node.assets(&accounts).await?;
            for (index, row) in chunk.iter().enumerate() {
                let [payer, payee] = [0, 1].map(|side| found.get(2 * index + side).copied().flatten());
                let wrong = |failure| at_line(row.line, failure);
                let asset = match money::only(&assets).or(payer).or(payee) {
                    Some(asset) => asset,
                    None => node.asset_of(&row.from, Some(&row.to)).await.map_err(|error| wrong(error.into()))?,
                };
                let amount = row.price(asset, payee, &assets).map_err(wrong)?;
                if repeats.binary_search(&row.line).is_err() {
                    *totals.entry(asset).or_default() += Balance::from(amount);
                }
                if unknown.is_none() && (payer.is_none() || payee.is_none()) {
                    unknown = Some((row.line, if payer.is_none() { row.from.clone() } else { row.to.clone() }));
                }
                if payer.zip(payee).is_some_and(|(payer, payee)| payer != payee) {
                    mismatch.get_or_insert(row.line);
                }
                amounts.push(amount);
            }
            show(amounts.len() as u64, count as u64);
        }
        drop(rows);
        Ok(Self { file, amounts, transfers: count - repeats.len(), totals, unknown, mismatch })
    }

    /// The rows with their amounts, from the first.
    pub fn rows(&mut self) -> Result<impl Iterator<Item = Result<(Row, Money), Failure>> + Send, Failure> {
        Ok(self.file.rows()?.zip(&self.amounts).map(|(row, amount)| Ok((row?, *amount))))
    }

    /// The totals for people: `12.50 EUR and 3.00 USD`.
    pub fn totals_text(&self) -> String {
        self.totals.iter().map(|(asset, sum)| asset.tell(*sum)).collect::<Vec<_>>().join(" and ")
    }
}
