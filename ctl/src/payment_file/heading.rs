//! What the headings of a file say about their columns.

use clap::ValueEnum;

use super::options::Column;

/// Headings of the accounts in providers' payout files.
pub const PAYERS: &str = "from|payer|payor|sender|debtor|debit account|source account";
pub const PAYEES: &str =
    "to|payee|recipient|receiver|beneficiary|creditor|seller|merchant|vendor|destination|credit account";

/// Maps headings to columns. Those of a payout file stand in for a missing `from` or `to`, but only with `--from`, so
/// that a file that was written for an earlier release keeps its ignored columns.
pub fn columns(headings: &[&str], is_payout: bool) -> Vec<Column> {
    let mut columns: Vec<_> =
        headings.iter().map(|text| Column::from_str(text, true).unwrap_or(Column::Skip)).collect();
    if !is_payout {
        return columns;
    }
    let [has_payer, has_payee] = [Column::From, Column::To].map(|column| columns.contains(&column));
    let is = |text: &str, stems, suffixes: &str| {
        let text = text.to_lowercase().replace(['_', '-'], " ");
        suffixes.split('|').filter_map(|suffix| text.strip_suffix(suffix)).any(|stem| is_among(stem, stems))
    };
    let short = "| account| id";
    let long = " account id| account number| account no";
    // A long heading yields to a short one, but not to a bare `account`, which may be either party.
    let suffixes = if headings.iter().any(|text| is(text, PAYEES, short)) { short } else { long };
    for (text, column) in headings.iter().zip(&mut columns) {
        if !has_payer && is(text, PAYERS, short) {
            *column = Column::From;
        } else if !has_payee && (is(text, PAYEES, suffixes) || is(text, "account", short)) {
            *column = Column::To;
        }
    }
    columns
}

/// The words of `paidBy`, `PAID_BY` or `Paid by:`, as `paid by`.
pub fn words(heading: &str) -> String {
    let mut text = String::new();
    let mut last = ' ';
    for c in heading.chars() {
        if last.is_lowercase() && c.is_uppercase() {
            text.push(' ');
        }
        text.extend(if c.is_alphabetic() { c } else { ' ' }.to_lowercase());
        last = c;
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Whether [`words`] include one of the phrases, which `|` separates.
pub fn mentions(words: &str, phrases: &str) -> bool {
    let words = format!(" {words} ");
    phrases.split('|').any(|phrase| words.contains(&format!(" {phrase} ")))
}

/// Whether the text is one of the phrases, which `|` separates.
pub fn is_among(text: &str, phrases: &str) -> bool {
    phrases.split('|').any(|phrase| phrase == text)
}
