//! The most that a token may move in one request.

use raftbank_client::ledger::{Amount, AmountError, Asset};
use serde::{Deserialize, Serialize};

/// An amount of one asset, as in `500:EUR`, or of any asset: `500` is 500.00 EUR as well as 500 JPY.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Limit {
    number: String,
    /// The asset's code.
    pub(super) asset: Option<String>,
}

impl Limit {
    /// Whether it applies to one asset only.
    pub fn is_per_asset(&self) -> bool {
        self.asset.is_some()
    }

    /// In the smallest unit of this asset.
    pub(super) fn units(&self, asset: Asset) -> u64 {
        let (whole, part) = self.number.split_once('.').unwrap_or((&self.number, ""));
        let part = &part[..part.len().min(asset.decimals().into())];
        let text = if part.is_empty() { whole.to_owned() } else { format!("{whole}.{part}") };
        match asset.amount(&text) {
            Ok(amount) => amount.get(),
            Err(AmountError::TooLarge(..)) => Amount::MAX,
            Err(_) => 0,
        }
    }
}

/// The most that `limits` allow of an asset, in minor units. An asset that none of them applies to is not allowed, so
/// a misspelt code lifts nothing.
pub(super) fn most(limits: &[Limit], asset: Asset) -> u64 {
    let of = |code: Option<&str>| limits.iter().find(|limit| limit.asset.as_deref() == code);
    let limit = of(Some(asset.code())).or_else(|| of(None));
    if limits.is_empty() { u64::MAX } else { limit.map_or(0, |limit| limit.units(asset)) }
}

/// The number and the asset code, in either order.
fn split(text: &str) -> (&str, Option<&str>) {
    let is_letter = |c: char| c.is_ascii_alphabetic();
    match (text.split_once([':', '=', ' ']), text.find(is_letter)) {
        (Some((code, number)), Some(0)) | (Some((number, code)), Some(_)) => (number, Some(code)),
        // `5K` and `1E3` are attempts at a number.
        (None, Some(at)) if at > 0 && text.len() - at >= 3 && text[at..].chars().all(is_letter) => {
            (&text[..at], Some(&text[at..]))
        }
        _ => (text, None),
    }
}

impl TryFrom<String> for Limit {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let (number, code) = split(&text);
        let any = Asset::new(code.unwrap_or("ANY"), Asset::DECIMALS_MAX).map_err(|error| error.to_string())?;
        match any.amount(number) {
            Ok(_) | Err(AmountError::TooLarge(..)) => {
                Ok(Self { number: number.to_owned(), asset: code.map(str::to_owned) })
            }
            Err(error) => Err(format!("{error}; write a limit as 500 or 500:EUR")),
        }
    }
}

impl From<Limit> for String {
    fn from(Limit { number, asset }: Limit) -> Self {
        asset.map_or_else(|| number.clone(), |asset| format!("{number}:{asset}"))
    }
}
