//! Amounts of money, as integers in minor units.

use serde::{Deserialize, Serialize};

use super::asset::Asset;
use super::rules;

/// A balance in minor units. Only `world` and accounts with an overdraft go below zero.
pub type Balance = i128;

/// The highest balance an account may have: 2^63 − 1.
pub const BALANCE_MAX: Balance = i64::MAX as Balance;

/// An amount in minor units, from 1 to 2^63 − 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Amount(u64);

/// The reason why an amount is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AmountError {
    /// The text is empty.
    #[error("the amount is missing")]
    Empty,
    /// Zero.
    #[error("the amount must be positive, not 0")]
    Zero,
    /// Below zero.
    #[error("the amount must be positive, not {0}")]
    Negative(String),
    /// A fraction in a ledger of whole units, or of an asset without decimals.
    #[error("the amount must be a whole number, not {0}")]
    Fraction(String),
    /// More decimals than the asset has.
    #[error("{text} has too many decimals: {code} has {decimals}")]
    Decimals {
        /// The input.
        text: String,
        /// The asset's code.
        code: String,
        /// The asset's number of decimals.
        decimals: u8,
    },
    /// Not a number.
    #[error("{0:?} is not an amount; use digits and an optional decimal point, such as {1}")]
    NotANumber(String, &'static str),
    /// Above 2^63 − 1 minor units.
    #[error("{0} is too large; the largest amount is {1}")]
    TooLarge(String, String),
}

impl Amount {
    /// The largest amount: 2^63 − 1.
    pub const MAX: u64 = i64::MAX as u64;

    /// Checks a number.
    ///
    /// # Errors
    /// Zero, or above [`Amount::MAX`].
    #[inline]
    pub fn new(value: u64) -> Result<Self, AmountError> {
        match value {
            _ if !rules::is_payable(value) => Err(AmountError::Zero),
            ..=Self::MAX => Ok(Self(value)),
            _ => Err(AmountError::TooLarge(value.to_string(), Self::MAX.to_string())),
        }
    }

    /// Reads an amount of an asset: see [`Asset::amount`]. Signs, spaces and separators are refused.
    pub(crate) fn parse(text: &str, asset: Asset) -> Result<Self, AmountError> {
        let shown = || text.chars().take(40).collect::<String>();
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let number = |text: &str| text.split_once('.').map_or_else(|| digits(text), |(a, b)| digits(a) && digits(b));
        if text.is_empty() {
            return Err(AmountError::Empty);
        }
        if text.strip_prefix('-').is_some_and(number) {
            return Err(AmountError::Negative(shown()));
        }
        if !number(text) {
            return Err(AmountError::NotANumber(shown(), if asset.decimals() == 0 { "50" } else { "12.50" }));
        }
        let (whole, part) = text.split_once('.').unwrap_or((text, ""));
        let decimals = usize::from(asset.decimals());
        if part.len() > decimals {
            return Err(match asset.decimals() {
                0 => AmountError::Fraction(shown()),
                decimals => AmountError::Decimals { text: shown(), code: asset.to_string(), decimals },
            });
        }
        match format!("{whole}{part:0<decimals$}").parse::<u64>() {
            Ok(value @ 0..=Self::MAX) => Self::new(value),
            _ => Err(AmountError::TooLarge(shown(), asset.tell(BALANCE_MAX))),
        }
    }

    /// The amount in minor units.
    pub fn get(self) -> u64 {
        self.0
    }
}

impl TryFrom<u64> for Amount {
    type Error = AmountError;

    fn try_from(value: u64) -> Result<Self, AmountError> {
        Self::new(value)
    }
}

impl From<Amount> for u64 {
    fn from(amount: Amount) -> Self {
        amount.0
    }
}

impl From<Amount> for Balance {
    fn from(amount: Amount) -> Self {
        Self::from(amount.0)
    }
}
