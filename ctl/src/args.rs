//! Arguments that several commands share, and their parsers.

use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use raftbank_client::bodies::Amount;
use raftbank_client::{ApiError, request_id, when};
use raftbank_ledger::{Day, RequestId, TIMEOUT_MS_MAX};

use crate::submit::random_id;

/// The `--id` flag of a write.
#[derive(Clone, Debug, Default, Args)]
pub struct IdArg {
    /// Request id (idempotency key). A retry with the same id and content executes only once and returns the original
    /// result; ids never expire. Default: a random id, printed before the request is sent.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub id: Option<String>,
    #[arg(skip)]
    generated: OnceLock<RequestId>,
}

impl IdArg {
    /// The id, or else 128 random bits, which stay the same.
    pub fn or_generated(&self) -> Result<RequestId, ApiError> {
        Ok(self.given()?.unwrap_or_else(|| self.generated.get_or_init(random_id).clone()))
    }

    /// The id, unless it is left to be generated.
    pub fn given(&self) -> Result<Option<RequestId>, ApiError> {
        self.id.as_deref().map(request_id).transpose()
    }
}

/// The `--meta` flag of a write.
#[derive(Clone, Debug, Default, Args)]
pub struct MetaArg {
    /// Attach metadata, such as order=17. Repeat the flag for up to 16 pairs.
    #[arg(long, value_name = "KEY=VALUE", allow_hyphen_values = true, value_parser = pair)]
    pub meta: Vec<(String, String)>,
}

/// The `--dry-run` flag of a write.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct DryRunArg {
    /// Show the outcome and the resulting balances, but record nothing. The id can still be used afterwards.
    #[arg(long)]
    pub dry_run: bool,
}

/// The flags that all writes share.
#[derive(Clone, Debug, Default, Args)]
pub struct WriteArgs {
    #[command(flatten)]
    pub id: IdArg,
    #[command(flatten)]
    pub meta: MetaArg,
    #[command(flatten)]
    pub dry_run: DryRunArg,
}

impl WriteArgs {
    /// For a command that declares these flags separately.
    pub fn new(id: IdArg, meta: MetaArg, dry_run: bool) -> Self {
        Self { id, meta, dry_run: DryRunArg { dry_run } }
    }
}

/// The memo of a write that moves money.
#[derive(Clone, Debug, Default, Args)]
pub struct MemoArg {
    /// A description of up to 256 bytes, stored with the transfer.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true, allow_hyphen_values = true)]
    pub memo: String,
}

/// An optional amount, which may follow the other arguments or `--amount`. Each command describes it in its own words.
#[derive(Clone, Debug, Args)]
#[group(id = "any_amount", multiple = false)]
pub struct AmountArg {
    #[arg(allow_hyphen_values = true)]
    amount: Option<String>,
    /// The same as AMOUNT. Prefer this option in scripts: it fails if a variable is empty, whereas a missing AMOUNT
    /// silently takes the default.
    #[arg(long = "amount", value_name = "AMOUNT", allow_hyphen_values = true)]
    amount_flag: Option<String>,
    /// Why the command line seems to have lost its amount.
    #[arg(skip)]
    pub lost: Option<String>,
}

impl AmountArg {
    /// The amount, in whichever form it was given.
    pub fn get(self) -> Option<Amount> {
        self.amount.or(self.amount_flag).map(Amount::Typed).or(self.lost.map(Amount::Lost))
    }
}

/// The expected asset of a write's amount.
#[derive(Clone, Debug, Default, Args)]
pub struct AssetArg {
    /// Fail unless the amount is in this asset, such as EUR.
    #[arg(long, value_name = "CODE")]
    pub asset: Option<String>,
}

/// The value date of a write that moves money.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct DateArg {
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[arg(long, value_name = "DAY", allow_hyphen_values = true, value_parser = when::day)]
    pub date: Option<Day>,
}

/// Parses a positive duration of at most one day.
pub fn duration(text: &str) -> Result<Duration, String> {
    let duration = humantime::parse_duration(text)
        .map_err(|_| format!("expected a duration such as 5s, 500ms or 2m, not {text:?}"))?;
    if duration.is_zero() {
        return Err("the duration must be greater than zero".to_owned());
    }
    if duration > Duration::from_secs(24 * 3600) {
        return Err("the duration cannot exceed one day".to_owned());
    }
    Ok(duration)
}

/// Parses `CODE[:DECIMALS]`. The default is two decimals.
pub fn asset_definition(text: &str) -> Result<raftbank_ledger::Asset, String> {
    let (code, decimals) = text.split_once(':').unwrap_or((text, "2"));
    let decimals =
        decimals.parse().map_err(|_| format!("expected a number of decimals such as 2, not {decimals:?}"))?;
    raftbank_ledger::Asset::new(code, decimals).map_err(|error| error.to_string())
}

/// Parses a `KEY=VALUE` pair. The value may contain `=`.
pub fn pair(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(key, _)| !key.is_empty());
    pair.map(|(key, value)| (key.to_owned(), value.to_owned()))
        .ok_or_else(|| "expected KEY=VALUE, such as order=17".to_owned())
}

/// Parses a block height.
pub fn height(text: &str) -> Result<u64, String> {
    when::height(text).ok_or_else(|| {
        "expected a block height such as 120; `bankctl blocks` lists heights with their times".to_owned()
    })
}

/// Parses an integer in `MIN..=MAX`.
pub fn number<T: TryFrom<u64>, const MIN: u64, const MAX: u64>(text: &str) -> Result<T, String> {
    let number = text.parse().ok().filter(|number| (MIN..=MAX).contains(number));
    number.and_then(|number| T::try_from(number).ok()).ok_or_else(|| match MAX {
        u64::MAX => format!("expected an integer of at least {MIN}"),
        _ => format!("expected an integer from {MIN} to {MAX}"),
    })
}

/// Parses a hold's timeout, in milliseconds.
pub fn hold_timeout(text: &str) -> Result<u64, String> {
    let duration = humantime::parse_duration(text)
        .map_err(|_| format!("expected a duration such as 30m, 12h or 7d, not {text:?}"))?;
    match u64::try_from(duration.as_millis()) {
        Ok(ms @ 1..=TIMEOUT_MS_MAX) => Ok(ms),
        Ok(0) => Err("a hold must last at least 1 ms".to_owned()),
        _ => Err("a hold can last at most 366 days".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::hold_timeout;

    #[test]
    fn hold_timeout_is_1_ms_to_366_days() {
        assert_eq!(hold_timeout("1ms"), Ok(1));
        assert_eq!(hold_timeout("7d"), Ok(604_800_000));
        assert_eq!(hold_timeout("366d"), Ok(31_622_400_000));
        for text in ["0s", "10us", "366d 1ms", "soon", "", "-5s", "5"] {
            assert!(hold_timeout(text).is_err(), "{text}");
        }
    }
}
