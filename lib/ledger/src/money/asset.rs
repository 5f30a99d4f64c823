//! Assets, and the parsing and formatting of their amounts.
//!
//! An amount is an integer in minor units, written with its asset's decimals: `12.50`. A ledger either has assets from
//! its genesis file on, or uses whole units ([`Asset::NONE`]) permanently.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::account_state::OVERDRAFT_UNLIMITED;
use super::amount::{Amount, AmountError, Balance};
use super::outcome::Refusal;
use crate::bytes::{DecodeError, Reader, put_bytes8};

/// The maximum number of assets in a ledger.
pub const ASSETS_MAX: usize = 256;
/// Key of the value that holds the list.
pub const ASSETS_KEY: &[u8] = b"raftbank/assets";

/// The text for [`OVERDRAFT_UNLIMITED`].
const UNLIMITED: &str = "unlimited";

/// A currency or other unit: a code such as `EUR`, and a number of decimals. Neither ever changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "(String, u8)", into = "(String, u8)")]
pub struct Asset {
    /// Padded with zeros.
    code: [u8; Self::CODE_BYTES_MAX],
    decimals: u8,
}

impl From<Asset> for (String, u8) {
    fn from(asset: Asset) -> Self {
        (asset.code().into(), asset.decimals)
    }
}

impl TryFrom<(String, u8)> for Asset {
    type Error = AssetError;

    fn try_from((code, decimals): (String, u8)) -> Result<Self, AssetError> {
        if code.is_empty() { Ok(Self::NONE) } else { Self::new(&code, decimals) }
    }
}

/// The reason why an asset is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AssetError {
    /// An invalid code.
    #[error(
        "{0:?} is not a valid asset code; use 2 to 15 characters from A-Z and 0-9, starting with a letter, such as EUR"
    )]
    Code(String),
    /// Too many decimals.
    #[error("{0} decimals; at most 18 are allowed")]
    Decimals(u8),
}

impl Asset {
    /// Whole units, for a ledger without assets.
    pub const NONE: Self = Self { code: [0; Self::CODE_BYTES_MAX], decimals: 0 };
    /// The maximum length of a code.
    pub const CODE_BYTES_MAX: usize = 15;
    /// The maximum number of decimals.
    pub const DECIMALS_MAX: u8 = 18;

    /// Checks an asset.
    ///
    /// # Errors
    /// The code is invalid, or there are too many decimals.
    pub fn new(code: &str, decimals: u8) -> Result<Self, AssetError> {
        let is_valid = (2..=Self::CODE_BYTES_MAX).contains(&code.len())
            && code.starts_with(|first: char| first.is_ascii_uppercase())
            && code.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit());
        if !is_valid {
            return Err(AssetError::Code(code.chars().take(40).collect()));
        }
        if decimals > Self::DECIMALS_MAX {
            return Err(AssetError::Decimals(decimals));
        }
        let mut padded = [0; Self::CODE_BYTES_MAX];
        padded[..code.len()].copy_from_slice(code.as_bytes());
        Ok(Self { code: padded, decimals })
    }

    /// Infers the decimals from a number that [`Asset::show`] formatted. An empty code means whole units.
    ///
    /// # Errors
    /// As [`Asset::new`].
    pub fn with_decimals_of(number: &str, code: &str) -> Result<Self, AssetError> {
        let decimals = number.split_once('.').map_or(0, |(_, part)| part.len());
        if code.is_empty() { Ok(Self::NONE) } else { Self::new(code, u8::try_from(decimals).unwrap_or(u8::MAX)) }
    }

    /// The code; empty for [`Asset::NONE`].
    pub fn code(&self) -> &str {
        std::str::from_utf8(self.code_bytes()).expect("codes are ASCII")
    }

    #[inline]
    fn code_bytes(&self) -> &[u8] {
        // Only the padding has zero bytes. The shift drops the decimals.
        let length = Self::CODE_BYTES_MAX.saturating_sub((self.sort_key() >> 8).trailing_zeros() as usize / 8);
        &self.code[..length]
    }

    /// Orders assets as `Ord` does, in one comparison.
    #[inline]
    pub(crate) fn sort_key(&self) -> u128 {
        let mut bytes = [self.decimals; 16];
        bytes[..Self::CODE_BYTES_MAX].copy_from_slice(&self.code);
        u128::from_be_bytes(bytes)
    }

    /// The number of decimals.
    pub fn decimals(&self) -> u8 {
        self.decimals
    }

    /// True for whole units.
    pub fn is_none(&self) -> bool {
        *self == Self::NONE
    }

    /// Parses an amount such as `12.50`, `12.5` or `12`.
    ///
    /// # Errors
    /// Anything but a positive decimal number with no more decimals than the asset has.
    pub fn amount(&self, text: &str) -> Result<Amount, AmountError> {
        Amount::parse(text, *self)
    }

    /// Reads an overdraft: an amount, 0, or `unlimited`.
    ///
    /// # Errors
    /// As [`Asset::amount`], except that 0 is valid.
    pub fn overdraft(&self, text: &str) -> Result<u64, AmountError> {
        match self.amount(text) {
            _ if text == UNLIMITED => Ok(OVERDRAFT_UNLIMITED),
            Err(AmountError::Zero) => Ok(0),
            amount => amount.map(Amount::get),
        }
    }

    /// Formats an overdraft limit.
    pub fn show_overdraft(&self, overdraft: u64) -> String {
        if overdraft == OVERDRAFT_UNLIMITED { UNLIMITED.to_owned() } else { self.show(overdraft.into()) }
    }

    /// Formats a balance or an amount with all decimals.
    pub fn show(&self, units: Balance) -> String {
        let decimals = usize::from(self.decimals);
        let mut text = String::with_capacity(24);
        // The width includes the sign.
        let width = usize::from(units < 0) + decimals + 1;
        fmt::Write::write_fmt(&mut text, format_args!("{units:0width$}")).expect("writing to a String cannot fail");
        if decimals > 0 {
            text.insert(text.len() - decimals, '.');
        }
        text
    }

    /// [`Asset::show`], followed by the code.
    pub fn tell(&self, units: Balance) -> String {
        if self.is_none() { self.show(units) } else { format!("{} {self}", self.show(units)) }
    }

    /// Canonical bytes: the code after its length, then the decimals.
    #[inline]
    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        put_bytes8(out, self.code_bytes());
        out.push(self.decimals);
    }

    #[inline(always)]
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match (reader.text8("asset")?, reader.u8("decimals")?) {
            ("", 0) => Ok(Self::NONE),
            (code, decimals) => Self::new(code, decimals).map_err(|error| DecodeError::field("asset", error)),
        }
    }
}

impl fmt::Display for Asset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

impl fmt::Debug for Asset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.code(), self.decimals)
    }
}

/// An amount of an asset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Money {
    /// The amount in minor units.
    pub amount: Amount,
    /// The asset.
    pub asset: Asset,
}

impl Money {
    /// So many minor units of the same asset. `None` for 0, or more than the largest amount.
    pub fn with_units(self, units: u64) -> Option<Self> {
        Some(Self { amount: Amount::new(units).ok()?, ..self })
    }

    /// Parses the output of [`Money::number`].
    ///
    /// # Errors
    /// The number or the code is invalid.
    pub fn parse(number: &str, code: &str) -> Result<Self, String> {
        let asset = Asset::with_decimals_of(number, code).map_err(|error| error.to_string())?;
        Ok(Self { amount: asset.amount(number).map_err(|error| error.to_string())?, asset })
    }

    /// The amount with all its decimals, without the code.
    pub fn number(&self) -> String {
        self.asset.show(self.amount.into())
    }

    /// Canonical bytes: the asset, then the amount in minor units.
    #[inline]
    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        self.asset.encode_into(out);
        out.extend_from_slice(&self.amount.get().to_be_bytes());
    }

    #[inline(always)]
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let asset = Asset::read(reader)?;
        let amount = Amount::new(reader.u64("amount")?).map_err(|error| DecodeError::field("amount", error))?;
        Ok(Self { amount, asset })
    }
}

/// Whole units, for a ledger without assets.
impl From<Amount> for Money {
    fn from(amount: Amount) -> Self {
        Self { amount, asset: Asset::NONE }
    }
}

impl From<Money> for Balance {
    fn from(money: Money) -> Self {
        money.amount.into()
    }
}

/// Formats as `12.50 EUR`.
impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.asset.tell(self.amount.into()))
    }
}

/// A ledger's assets in order of code. Empty if it uses whole units.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assets(Vec<Asset>);

impl Assets {
    /// Iterates in order of code.
    pub fn iter(&self) -> impl Iterator<Item = Asset> {
        self.0.iter().copied()
    }

    /// Returns the asset with this code. In a ledger without assets, the empty code means whole units.
    pub fn get(&self, code: &str) -> Option<Asset> {
        match self.0.binary_search_by(|asset| asset.code().cmp(code)) {
            Ok(position) => Some(self.0[position]),
            Err(_) => (code.is_empty() && self.0.is_empty()).then_some(Asset::NONE),
        }
    }

    /// True if the ledger has this asset, with the same decimals.
    pub(crate) fn has(&self, asset: Asset) -> bool {
        self.get(asset.code()) == Some(asset)
    }

    /// Adds an asset.
    ///
    /// # Errors
    /// The asset exists, the ledger uses whole units, or it has too many assets.
    pub(crate) fn add(&mut self, asset: Asset) -> Result<(), Refusal> {
        match self.0.binary_search_by(|other| other.code().cmp(asset.code())) {
            _ if self.0.is_empty() => Err(Refusal::NoAssets),
            Ok(_) => Err(Refusal::AssetExists),
            Err(_) if self.0.len() == ASSETS_MAX => Err(Refusal::TooManyAssets),
            Err(position) => {
                self.0.insert(position, asset);
                Ok(())
            }
        }
    }

    /// Canonical bytes, the value under [`ASSETS_KEY`]: the concatenated assets.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for asset in &self.0 {
            asset.encode_into(&mut out);
        }
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Assets::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let mut assets = Vec::new();
        while !reader.0.is_empty() {
            assets.push(Asset::read(&mut reader)?);
        }
        Self::new(assets).ok_or_else(|| DecodeError::field("assets", "expected at most 256, sorted by code"))
    }

    /// Returns `None` unless the assets are sorted by code, distinct and within the limit.
    pub(crate) fn new(assets: Vec<Asset>) -> Option<Self> {
        let in_order = assets.windows(2).all(|pair| pair[0].code() < pair[1].code());
        (in_order && assets.len() <= ASSETS_MAX && !assets.contains(&Asset::NONE)).then_some(Self(assets))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{Asset, Assets};
    use crate::money::outcome::Refusal;

    fn asset(code: &str, decimals: u8) -> Asset {
        Asset::new(code, decimals).unwrap()
    }

    #[test]
    fn assets_can_be_added_only_if_genesis_has_some() {
        let eur = asset("EUR", 2);
        let mut assets = Assets::default();
        assert_eq!((assets.get(""), assets.get("EUR")), (Some(Asset::NONE), None));
        assert_eq!(assets.add(eur), Err(Refusal::NoAssets));
        let mut assets = Assets::new(vec![eur]).unwrap();
        assert_eq!((assets.get(""), assets.get("EUR")), (None, Some(eur)));
        assert_eq!(assets.add(asset("EUR", 3)), Err(Refusal::AssetExists));
        assert_eq!(assets.add(asset("CHF", 2)), Ok(()));
        assert!(assets.has(eur));
        assert!(!assets.has(asset("EUR", 3)));
        assert!(!assets.has(Asset::NONE));
        let codes: Vec<String> = assets.iter().map(|asset| asset.to_string()).collect();
        assert_eq!(codes, ["CHF", "EUR"]);
        assert_eq!(Assets::decode(&assets.encode()), Ok(assets));
        assert!(Assets::new(vec![eur, eur]).is_none());
        assert!(Assets::new(vec![Asset::NONE]).is_none());
    }
}
