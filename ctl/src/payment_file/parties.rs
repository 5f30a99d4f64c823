//! Accounts in text that would be ignored. If they exist, the file has a second reading with another payer or payee.

use std::collections::BTreeMap;

use raftbank_ledger::Account;

use super::amount::is_digits;
use super::at_line;
use super::heading::{self, PAYEES, PAYERS, is_among, mentions};
use super::layout::{DELIMITERS, Layout};
use super::lookup::AssetLookup;
use super::options::Column;
use super::records::CsvRecord;
use crate::failure::Failure;

/// The most distinct values that are looked up, shared among the columns.
const VALUES_MAX: usize = 4_000;
/// Longer than any account name.
const VALUE_CHARS_MAX: usize = 200;
/// Words by which a heading says that its column holds neither payers nor payees.
const UNRELATED: &str = "first|last|full|surname|contact|manager|approver|approved|created|referrer|channel|type|\
                         category|status|method|department|dept|description|note|notes|comment|fee|orders|hours|\
                         quantity|qty|count|requested|purpose|location";
/// Headings that rival even `from` and `to`, and those that rival `--from`.
const PARTIES: &str = "payer|payor|payee|beneficiary|recipient|paid by|pay to|paid to|pay from|from account|to account|\
                       source account|destination account|debit account|credit account";
const SOURCES: &str = "|account|konto|wallet|source|src|origin|originator|funding|funded|debit|charge|sent by";
/// What precedes the payer in a title.
const LABELS: &str = "account|from account|paid by|paid from|payouts from|payments from|transfers from";

#[derive(Debug, Default)]
pub struct OtherParties {
    /// By ignored column, the first distinct values that are not a party of their row, with their lines.
    values: BTreeMap<usize, BTreeMap<String, u64>>,
    has_numbered_accounts: bool,
}

impl OtherParties {
    pub fn note(&mut self, record: &CsvRecord, layout: &Layout) {
        let payer = layout.payer.as_ref().map_or(layout.value(record, Column::From), Account::as_str);
        let parties = [payer, layout.value(record, Column::To)];
        self.has_numbered_accounts |= parties.into_iter().any(is_digits);
        for (at, _) in layout.ignored.iter().take_while(|(at, _)| *at < record.cells.len()) {
            let text = record.value(*at);
            let values = self.values.entry(*at).or_default();
            if values.len() * layout.ignored.len() < VALUES_MAX && !text.is_empty() && !parties.contains(&text) {
                values.entry(text.chars().take(VALUE_CHARS_MAX).collect()).or_insert(record.line);
            }
        }
    }

    /// Refuses a file in which an ignored column holds accounts.
    pub async fn check(&self, layout: &Layout, ledger: &impl AssetLookup) -> Result<(), Failure> {
        for (at, title) in &layout.ignored {
            let words = heading::words(title);
            let has = |lists: &[&str]| lists.iter().any(|list| mentions(&words, list));
            let is_rival = layout.has_guessed_payee
                || has(&[PARTIES])
                || (layout.position(Column::From).is_none() && has(&[PAYERS, SOURCES]));
            let is_unrelated = words == "name" || has(&[UNRELATED]);
            if !is_rival || is_unrelated {
                continue;
            }
            let Some(values) = self.values.get(at) else { continue };
            let is_party = has(&[PAYERS, PAYEES, PARTIES]) && !has(&["name"]);
            let takes_numbers = is_party || self.has_numbered_accounts || mentions(&words, "account|source");
            let names = values.iter().filter(|(text, _)| takes_numbers || !is_digits(text));
            let found = existing(names.map(|(text, line)| (*line, text.as_str())).collect(), ledger).await?;
            // One sales channel among several may share its name with an account.
            if let Some((line, name)) = found.iter().min()
                && (is_party || 2 * found.len() > values.len())
            {
                let column = layout.column_name(*at);
                let message =
                    format!("the ignored column {column} has the account {name}, which may be the payer or the payee");
                let [payee, payer, neither] =
                    [Column::To, Column::From, Column::Skip].map(|role| layout.flag_with(*at, role));
                let hint =
                    format!("for the payee: {payee}; for the payer: {payer} without --from; to ignore it: {neither}");
                return Err(at_line(*line, Failure::usage("bad_row", message).hint(hint)));
            }
        }
        Ok(())
    }
}

/// Refuses a file with a title that is a row without its amount (`kim,`), or that names another payer (`From: kim`).
pub async fn check_titles(layout: &Layout, ledger: &impl AssetLookup) -> Result<(), Failure> {
    let has_payer_column = layout.position(Column::From).is_some();
    let payer = if has_payer_column { None } else { layout.payer.as_ref().map(Account::as_str) };
    let is_gap = |c: char| c == '"' || c == layout.syntax.delimiter || DELIMITERS.contains(&c);
    let mut names = Vec::new();
    for (line, title) in &layout.titles {
        let title = title.trim_matches(|c: char| is_gap(c) || c.is_whitespace());
        if !layout.has_header
            && let Some(first_cell) = title.split(is_gap).next()
        {
            names.push((*line, first_cell.trim()));
        }
        if payer.is_some()
            && let Some((label, name)) = title.rsplit_once(|c| is_gap(c) || c == ' ')
            && [PAYERS, LABELS].iter().any(|list| is_among(&heading::words(label), list))
        {
            names.push((*line, name));
        }
    }
    names.retain(|(_, name)| Some(*name) != payer);
    let Some((line, name)) = existing(names, ledger).await?.pop() else { return Ok(()) };
    let message = format!("{name} is an account, so this may be an incomplete payment or the payer, and not a title");
    let hint = format!("correct the line or --from; to ignore the line: --skip-lines {line}");
    Err(at_line(line, Failure::usage("bad_row", message).hint(hint)))
}

/// Those of the names that are accounts, with their lines.
async fn existing(names: Vec<(u64, &str)>, ledger: &impl AssetLookup) -> Result<Vec<(u64, Account)>, Failure> {
    let names: Vec<_> = names.into_iter().filter_map(|(line, name)| Some((line, Account::parse(name).ok()?))).collect();
    if names.is_empty() {
        return Ok(names);
    }
    let accounts: Vec<_> = names.iter().map(|(_, account)| account).collect();
    let (_, found) = ledger.assets(&accounts).await?;
    Ok(names.into_iter().zip(found).filter_map(|(name, asset)| asset.map(|_| name)).collect())
}
