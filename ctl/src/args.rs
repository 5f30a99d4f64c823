//! Arguments that several commands have in common, and how their words are read. Nothing here knows a command.

use std::time::Duration;

use clap::{Args, ValueEnum};
use raftbank_api::When;
use raftbank_client::{Span, when};
use raftbank_ledger::Day;

/// How results are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people.
    Table,
    /// One JSON object.
    Json,
    /// One JSON object a line.
    Jsonl,
    /// Rows for a spreadsheet.
    Csv,
}

/// The id of a write.
#[derive(Clone, Debug, Default, Args)]
pub struct IdArg {
    /// Unique for ever: the same id with the same content executes once and is answered alike each time. Random if not
    /// given, and printed before it is sent.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub id: Option<String>,
}

/// The memo of a write that moves money.
#[derive(Clone, Debug, Default, Args)]
pub struct MemoArg {
    /// What it is for: up to 256 bytes that are kept with it.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true, allow_hyphen_values = true)]
    pub memo: String,
}

/// The asset that a write's amount is meant to be in.
#[derive(Clone, Debug, Default, Args)]
pub struct AssetArg {
    /// Execute nothing unless the amount is in this asset, such as EUR.
    #[arg(long, value_name = "CODE")]
    pub asset: Option<String>,
}

/// The value date of a write that moves money.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct DateArg {
    /// The day that it counts for, such as 2026-11-30. If not given: the day on which it is done, in UTC.
    #[arg(long, value_name = "DAY", allow_hyphen_values = true, value_parser = when::day)]
    pub date: Option<Day>,
}

/// A span of time.
#[derive(Clone, Copy, Debug, Args)]
#[allow(clippy::doc_markdown)]
pub struct SpanArg {
    /// Where it begins: a date (2026-11-01), a time ("2026-11-01 18:00"), a time span back from now (-7d), or the height of
    /// a block. A date counts by the value dates of payments, the others by the blocks they are in.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = when::when)]
    pub from: Option<When>,
    /// Where it ends; that day, time or block is part of it. Now if not given.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = when::when)]
    pub to: Option<When>,
}

impl From<SpanArg> for Span {
    fn from(SpanArg { from, to }: SpanArg) -> Self {
        Self { from, to }
    }
}

/// Reads a duration that is longer than zero and not longer than a day.
pub fn duration(text: &str) -> Result<Duration, String> {
    let duration = humantime::parse_duration(text)
        .map_err(|_| format!("{text:?} is not a duration; write it like 5s, 500ms or 2m"))?;
    if duration.is_zero() {
        return Err("a duration must be longer than zero".to_owned());
    }
    if duration > Duration::from_secs(24 * 3600) {
        return Err("a duration of more than a day is not supported".to_owned());
    }
    Ok(duration)
}

/// Reads the height of a block.
pub fn height(text: &str) -> Result<u64, String> {
    let plain = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| plain).ok_or_else(|| {
        "a height is expected, the number of a block, such as 120; bankctl blocks lists them with their times"
            .to_owned()
    })
}

/// Reads a whole number within these bounds.
pub fn number<T: TryFrom<u64>, const MIN: u64, const MAX: u64>(text: &str) -> Result<T, String> {
    let number = text.parse().ok().filter(|number| (MIN..=MAX).contains(number));
    number.and_then(|number| T::try_from(number).ok()).ok_or_else(|| match MAX {
        u64::MAX => format!("a whole number is expected, {MIN} or more"),
        _ => format!("a whole number is expected, from {MIN} to {MAX}"),
    })
}
