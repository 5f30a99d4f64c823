//! Payments in the formats of accounting programs and spreadsheets. `bankctl` and the gateway share these writers, so
//! both produce the same bytes.

mod account_types;
mod beancount;
pub mod csv;
mod csv_writer;
mod hledger;
mod stream;

use std::fmt::Write;

use raftbank_api::ApiError;

pub use self::account_types::AccountTypes;
pub use self::csv::Audience;
pub use self::csv_writer::CsvWriter;
pub use self::stream::JournalStream;
use crate::{NodeClient, Span};

/// Tags that the exports write themselves, or that mean something to hledger or beancount.
const RESERVED_TAGS: [&str; 11] =
    ["id", "by", "held_by", "captures", "reverses", "forced", "date", "date2", "type", "filename", "lineno"];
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
    /// Collects [`NodeClient::journal_stream`] in memory. For `progress` see [`NodeClient::accounts_at`].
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
        let mut stream = self.journal_stream(format, span, Audience::Program).await?;
        let mut text = String::new();
        while let Some(piece) = stream.next().await? {
            if stream.payment_count > most {
                let why = format!("the period has more than {most} payments; choose a shorter one");
                return Err(crate::input::names::usage_error("too_many", why));
            }
            text += &piece;
            let (done, total) = stream.progress();
            progress(done, total);
        }
        Ok(text)
    }
}

/// A metadata key as a tag that both hledger and beancount accept. No two keys share a tag, and none can pose as `by`
/// or another reserved one.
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
            ("forced", "meta-forced"),
            ("meta-by", "meta-meta_2Dby"),
            ("x", "meta-x"),
            ("Order no", "meta-Order_20no"),
            ("größe", "meta-gr_C3_B6_C3_9Fe"),
        ] {
            assert_eq!(tag_name(key), tag);
        }
    }
}
