//! What the headings of a file say about their columns. The cells below a heading are never consulted.

use clap::ValueEnum;

use super::currency;
use super::options::Column;

/// Headings of the accounts in providers' payout files.
const PAYERS: &str = "from|payer|payor|sender|debtor|debit account|source account";
const PAYEES: &str =
    "to|payee|recipient|receiver|beneficiary|creditor|seller|merchant|vendor|destination|credit account";

/// What could change a payment, the headings that suggest it, and the words that suggest it in any heading. A word
/// with `*` may end a compound, as in `Buchungsdatum`.
const SUBJECTS: [(&str, &str, &str); 5] = [
    (
        "a currency",
        "unit|coin|token",
        "*currency|currencies|ccy|cur|curr|asset|*währung|*waehrung|whg|valuta|waluta|devise|monnaie|moneda|\
         divisa|moeda",
    ),
    (
        "a date",
        "day|when|time|month|period|tag|jour",
        "date|dates|dated|due|timestamp|valuedate|duedate|paydate|payday|effective|scheduled|execution|created at|\
         pay on|pay day|value day|*datum|*termin|buchungstag|wertstellung|fällig|fälligkeit|échéance|fecha",
    ),
    (
        "a direction",
        "type|kind|typ|art|side|verb|operation|action|in|out|d c|c d|d h|d k|s h|dc",
        "direction|sign|debit|credit|débit|crédit|dr|cr|cdt|dbt|in out|inflow|outflow|incoming|outgoing|refund|\
         reversal|transaction type|entry type|payment type|soll|haben|richtung|vorzeichen|af bij|sens",
    ),
    (
        "a party",
        "von|an",
        "from|to|payer|payor|sender|debtor|payee|recipient|receiver|beneficiary|creditor|seller|merchant|vendor|\
         supplier|destination|source|src|dest|origin|originator|party|counterparty|counterpart|account|acct|wallet|\
         iban|paid by|sent by|funded by|*konto|*empfänger|auftraggeber|begünstigter|bénéficiaire|compte|cuenta",
    ),
    (
        "a state",
        "pay|ok|valid|result|stage|sent",
        "*status|state|outcome|cancel|cancelled|canceled|cancellation|void|voided|paid|unpaid|approved|approval|\
         rejected|declined|failed|hold|blocked|pending|draft|done|completed|processed|settled|executed|confirmed|\
         active|inactive|enabled|disabled|skip|ignore|include|exclude|excluded|deleted|reversed|refunded|do not|\
         storno|storniert|bezahlt|freigabe|statut|état|estado|stato",
    ),
];

/// Maps headings to columns. Those of a payout file stand in for a missing `from` or `to`, but only with `--from`.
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

/// What an unknown column may hold that matters to a payment, such as "a state".
pub fn suggestion(heading: &str) -> Option<&'static str> {
    if currency::mentioned(heading).is_some() {
        return Some("a currency");
    }
    if is_among(heading, "+/-|-/+|±") {
        return Some("a direction");
    }
    let words = words(heading);
    let padded = format!(" {words} ");
    let has = |word: &str| padded.contains(&format!(" {word} ").replace(" *", ""));
    let found = SUBJECTS.iter().find(|(_, whole, parts)| is_among(&words, whole) || parts.split('|').any(has));
    found.map(|(subject, ..)| *subject)
}

/// Whether the start of a title, such as `Paid by:` or `Payouts from`, introduces the payer.
pub fn introduces_payer(label: &str) -> bool {
    let words = words(label);
    is_among(&words, PAYERS) || is_among(&words, "account|from account|paid by") || words.ends_with(" from")
}

/// The words of `paidBy`, `PAID_BY` or `Paid by:`, as `paid by`.
fn words(heading: &str) -> String {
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

/// Whether the text is one of the phrases, which `|` separates.
pub fn is_among(text: &str, phrases: &str) -> bool {
    phrases.split('|').any(|phrase| phrase == text)
}
