//! The books in the formats of accounting programs and spreadsheets. `bankctl` and the gateway share these writers, so
//! both produce the same bytes.

mod beancount;
pub mod csv;
mod csv_writer;
mod hledger;

use std::fmt::Write;

use raftbank_api::{ApiError, When};
use raftbank_ledger::{Account, Amount, Day, Metadata, Money, RequestId};

pub use self::csv::{Audience, payments_csv, statement_csv};
pub use self::csv_writer::CsvWriter;
use crate::{NodeClient, Part, Payment, Span, when};

/// Tags that the exports write themselves, or that mean something to hledger or beancount.
const RESERVED_TAGS: [&str; 9] = ["id", "by", "held_by", "reverses", "date", "date2", "type", "filename", "lineno"];
/// Starts the tag of a metadata key that cannot be used as it is.
const ESCAPED_TAG: &str = "meta-";

/// The format of an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalFormat {
    /// An hledger journal.
    Hledger,
    /// A beancount ledger.
    Beancount,
    /// CSV with one row per movement.
    Csv,
}

impl NodeClient {
    /// The payments of a span, as this node has them. The hledger and beancount formats start with opening balances. For
    /// `progress` see [`NodeClient::accounts_at`].
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn journal(
        &self,
        format: JournalFormat,
        span: Span,
        progress: impl FnMut(u64, u64),
    ) -> Result<String, ApiError> {
        self.journal_up_to(usize::MAX, format, span, progress).await
    }

    /// [`NodeClient::journal`] in bounded memory.
    ///
    /// # Errors
    /// `too_many`: the span has more than `most` payments. As [`Client::ask`](crate::Client::ask).
    pub async fn journal_up_to(
        &self,
        most: usize,
        format: JournalFormat,
        span: Span,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<String, ApiError> {
        let mut payments = self.payments_up_to(most, None, span, &mut progress).await?;
        let write = match format {
            JournalFormat::Csv => return Ok(payments_csv(&payments, Audience::Program)),
            JournalFormat::Hledger => hledger::journal,
            JournalFormat::Beancount => beancount::ledger,
        };
        if let Some(before) = span.from.and_then(when::before)
            && let Some(opening) = opening(self, before, payments.first(), progress).await?
        {
            payments.insert(0, opening);
        }
        Ok(write(&payments))
    }
}

/// What the accounts had before a span, as one payment out of each `world`: so the balances of a journal are those of the
/// bank, though it begins in the middle.
async fn opening(
    node: &NodeClient,
    before: When,
    first: Option<&Payment>,
    progress: impl FnMut(u64, u64),
) -> Result<Option<Payment>, ApiError> {
    let rows = node.accounts_at(None, before, progress).await?.rows;
    let mut parts = Vec::new();
    for (name, state) in rows.into_iter().filter(|(name, _)| !name.is_world()) {
        let (asset, mut left) = (state.asset, state.balance.unsigned_abs());
        // On a past day it may be more than one payment can move.
        while let Ok(amount) = Amount::new(u64::try_from(left).unwrap_or(u64::MAX).min(Amount::MAX)) {
            let (name, world) = (name.clone(), Account::world(asset));
            let (from, to) = if state.balance < 0 { (name, world) } else { (world, name) };
            parts.push(Part { from, to, amount: Money { amount, asset }, memo: "opening balance".to_owned() });
            left -= u128::from(amount.get());
        }
    }
    let date = match before {
        When::Day(number) => Day::of_number(number),
        _ => first.map(|payment| payment.date),
    };
    Ok((!parts.is_empty()).then(|| Payment {
        metadata: Metadata::default(),
        date: date.unwrap_or_else(when::today),
        height: 0,
        index: 0,
        id: RequestId::parse("opening").expect("letters"),
        verb: "opening",
        by: String::new(),
        pending: None,
        held_by: String::new(),
        reverses: None,
        parts,
    }))
}

/// A metadata key as a tag that both hledger and beancount accept. No two keys share a tag, and none can pose as `by` or
/// another reserved one.
fn tag_name(key: &str) -> String {
    let is_plain = key.len() > 1
        && key.starts_with(|c: char| c.is_ascii_lowercase())
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_plain && !RESERVED_TAGS.contains(&key) && !key.starts_with(ESCAPED_TAG) {
        return key.to_owned();
    }
    let mut name = ESCAPED_TAG.to_owned();
    for byte in key.bytes() {
        if byte.is_ascii_alphanumeric() { name.push(byte.into()) } else { _ = write!(name, "_{byte:02X}") }
    }
    name
}

#[cfg(test)]
mod tests {
    use super::tag_name;

    #[test]
    fn keys_that_are_reserved_or_malformed_are_escaped() {
        for (key, tag) in [
            ("order", "order"),
            ("customer_id", "customer_id"),
            ("by", "meta-by"),
            ("meta-by", "meta-meta_2Dby"),
            ("x", "meta-x"),
            ("Order no", "meta-Order_20no"),
            ("größe", "meta-gr_C3_B6_C3_9Fe"),
        ] {
            assert_eq!(tag_name(key), tag);
        }
    }
}
