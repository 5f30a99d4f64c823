//! Assets: what a bank counts, and how amounts of it are written.
//!
//! An amount is a whole number of the smallest unit. People write it with the decimals of its asset: `12.50`. A bank has
//! assets from its genesis file on, or never; without them it counts whole units, which is [`Asset::NONE`].

use std::fmt;

use crate::accounts::OVERDRAFT_UNLIMITED;
use crate::amount::{Amount, AmountError, Balance};
use crate::bytes::{DecodeError, Reader, put_bytes8};
use crate::outcome::Refusal;

/// Most assets of a bank.
pub const ASSETS_MAX: usize = 256;
/// Key of the value that holds the list.
pub const ASSETS_KEY: &[u8] = b"raftbank/assets";

/// How people write [`OVERDRAFT_UNLIMITED`].
const UNLIMITED: &str = "unlimited";

/// What is counted: a code such as `EUR`, and how many decimals an amount has. Neither ever changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Asset {
    /// Filled up with zeros.
    code: [u8; Self::CODE_BYTES_MAX],
    decimals: u8,
}

/// Why an asset is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AssetError {
    /// Its code.
    #[error(
        "{0:?} is not a valid asset code; use 2 to 15 characters from A-Z and 0-9, starting with a letter, such as EUR"
    )]
    Code(String),
    /// Too many.
    #[error("{0} decimals; at most 18 are allowed")]
    Decimals(u8),
}

impl Asset {
    /// Whole units, for a bank without assets.
    pub const NONE: Self = Self { code: [0; Self::CODE_BYTES_MAX], decimals: 0 };
    /// Longest code.
    pub const CODE_BYTES_MAX: usize = 15;
    /// Most decimals.
    pub const DECIMALS_MAX: u8 = 18;

    /// Checks an asset.
    ///
    /// # Errors
    /// A code of other characters, or too many decimals.
    pub fn new(code: &str, decimals: u8) -> Result<Self, AssetError> {
        let fine = (2..=Self::CODE_BYTES_MAX).contains(&code.len())
            && code.starts_with(|first: char| first.is_ascii_uppercase())
            && code.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit());
        if !fine {
            return Err(AssetError::Code(code.chars().take(40).collect()));
        }
        if decimals > Self::DECIMALS_MAX {
            return Err(AssetError::Decimals(decimals));
        }
        let mut padded = [0; Self::CODE_BYTES_MAX];
        padded[..code.len()].copy_from_slice(code.as_bytes());
        Ok(Self { code: padded, decimals })
    }

    /// The asset of a number that [`Asset::show`] has written: it shows how many decimals there are. Without a code they are
    /// whole units.
    ///
    /// # Errors
    /// As [`Asset::new`].
    pub fn with_decimals_of(number: &str, code: &str) -> Result<Self, AssetError> {
        let decimals = number.split_once('.').map_or(0, |(_, part)| part.len());
        if code.is_empty() { Ok(Self::NONE) } else { Self::new(code, u8::try_from(decimals).unwrap_or(u8::MAX)) }
    }

    /// Its code; empty for [`Asset::NONE`].
    pub fn code(&self) -> &str {
        std::str::from_utf8(self.code_bytes()).expect("it is ASCII")
    }

    fn code_bytes(&self) -> &[u8] {
        let length = self.code.iter().position(|byte| *byte == 0).unwrap_or(Self::CODE_BYTES_MAX);
        &self.code[..length]
    }

    /// Orders assets as `Ord` does, in one comparison.
    #[inline]
    pub(crate) fn sort_key(&self) -> u128 {
        let mut bytes = [self.decimals; 16];
        bytes[..Self::CODE_BYTES_MAX].copy_from_slice(&self.code);
        u128::from_be_bytes(bytes)
    }

    /// How many decimals an amount has.
    pub fn decimals(&self) -> u8 {
        self.decimals
    }

    /// True for whole units.
    pub fn is_none(&self) -> bool {
        *self == Self::NONE
    }

    /// Reads an amount as people write it: `12.50`, `12.5` or `12`.
    ///
    /// # Errors
    /// Anything but a positive decimal number with no more decimals than the asset has.
    pub fn amount(&self, text: &str) -> Result<Amount, AmountError> {
        Amount::parse(text, *self)
    }

    /// Reads an overdraft: an amount, 0, or `unlimited`.
    ///
    /// # Errors
    /// As [`Asset::amount`], but 0 is fine.
    pub fn overdraft(&self, text: &str) -> Result<u64, AmountError> {
        match self.amount(text) {
            _ if text == UNLIMITED => Ok(OVERDRAFT_UNLIMITED),
            Err(AmountError::Zero) => Ok(0),
            amount => amount.map(Amount::get),
        }
    }

    /// Writes an overdraft.
    pub fn show_overdraft(&self, overdraft: u64) -> String {
        if overdraft == OVERDRAFT_UNLIMITED { UNLIMITED.to_owned() } else { self.show(overdraft.into()) }
    }

    /// Writes a balance or an amount with all decimals.
    pub fn show(&self, units: Balance) -> String {
        let decimals = usize::from(self.decimals);
        let sign = if units < 0 { "-" } else { "" };
        let digits = format!("{:0>width$}", units.unsigned_abs(), width = decimals + 1);
        match digits.split_at(digits.len() - decimals) {
            (whole, "") => format!("{sign}{whole}"),
            (whole, part) => format!("{sign}{whole}.{part}"),
        }
    }

    /// The same with the code behind it, for people.
    pub fn tell(&self, units: Balance) -> String {
        if self.is_none() { self.show(units) } else { format!("{} {self}", self.show(units)) }
    }

    /// Canonical bytes: the code after its length, then the decimals.
    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        put_bytes8(out, self.code_bytes());
        out.push(self.decimals);
    }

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

/// So much of an asset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Money {
    /// How much.
    pub amount: Amount,
    /// Of what.
    pub asset: Asset,
}

impl Money {
    /// Reads what [`Money::number`] has written.
    ///
    /// # Errors
    /// Number or code cannot be read.
    pub fn parse(number: &str, code: &str) -> Result<Self, String> {
        let asset = Asset::with_decimals_of(number, code).map_err(|error| error.to_string())?;
        Ok(Self { amount: asset.amount(number).map_err(|error| error.to_string())?, asset })
    }

    /// The amount with all its decimals, without the code.
    pub fn number(&self) -> String {
        self.asset.show(self.amount.into())
    }

    /// Canonical bytes: the asset, then the amount in its smallest unit.
    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        self.asset.encode_into(out);
        out.extend_from_slice(&self.amount.get().to_be_bytes());
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let asset = Asset::read(reader)?;
        let amount = Amount::new(reader.u64("amount")?).map_err(|error| DecodeError::field("amount", error))?;
        Ok(Self { amount, asset })
    }
}

/// Whole units, for a bank without assets.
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

/// For people: `12.50 EUR`.
impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.asset.tell(self.amount.into()))
    }
}

/// The assets of a bank, in order of their codes. None: it counts whole units.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assets(Vec<Asset>);

impl Assets {
    /// All of them.
    pub fn iter(&self) -> impl Iterator<Item = Asset> {
        self.0.iter().copied()
    }

    /// The asset with this code; in a bank without assets, whole units for the empty one.
    pub fn get(&self, code: &str) -> Option<Asset> {
        match self.0.binary_search_by(|asset| asset.code().cmp(code)) {
            Ok(place) => Some(self.0[place]),
            Err(_) => (code.is_empty() && self.0.is_empty()).then_some(Asset::NONE),
        }
    }

    /// True for an asset of this bank with these decimals.
    pub(crate) fn has(&self, asset: Asset) -> bool {
        self.get(asset.code()) == Some(asset)
    }

    /// Adds one.
    ///
    /// # Errors
    /// It is there, or the bank has none, or too many.
    pub(crate) fn add(&mut self, asset: Asset) -> Result<(), Refusal> {
        match self.0.binary_search_by(|other| other.code().cmp(asset.code())) {
            _ if self.0.is_empty() => Err(Refusal::NoAssets),
            Ok(_) => Err(Refusal::AssetExists),
            Err(_) if self.0.len() == ASSETS_MAX => Err(Refusal::TooManyAssets),
            Err(place) => {
                self.0.insert(place, asset);
                Ok(())
            }
        }
    }

    /// Canonical bytes, the value under [`ASSETS_KEY`]: one after the other.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.0.iter().for_each(|asset| asset.encode_into(&mut out));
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

    /// From those that a bank begins with, in order of their codes.
    pub(crate) fn new(assets: Vec<Asset>) -> Option<Self> {
        let in_order = assets.windows(2).all(|pair| pair[0].code() < pair[1].code());
        (in_order && assets.len() <= ASSETS_MAX && !assets.contains(&Asset::NONE)).then_some(Self(assets))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::{Asset, Assets, Money};
    use crate::amount::{Amount, Balance};
    use crate::outcome::Refusal;

    fn asset(code: &str, decimals: u8) -> Asset {
        Asset::new(code, decimals).unwrap()
    }

    #[test]
    fn a_balance_has_the_decimals_of_its_asset() {
        let [eur, gold, wei] = [asset("EUR", 2), asset("GOLD", 0), asset("WEI", 18)];
        for (text, shown) in [
            (eur.show(1_250), "12.50"),
            (eur.show(5), "0.05"),
            (eur.show(0), "0.00"),
            (eur.show(-5), "-0.05"),
            (eur.show(-1_250), "-12.50"),
            (gold.show(-7), "-7"),
            (Asset::NONE.tell(7), "7"),
            (eur.tell(7), "0.07 EUR"),
            (wei.show(1), "0.000000000000000001"),
            (eur.show(Balance::MIN), "-1701411834604692317316873037158841057.28"),
        ] {
            assert_eq!(text, shown);
        }
    }

    #[test]
    fn codes_are_what_ledgers_of_others_take_as_well() {
        for code in ["", "E", "eur", "1INCH", "EU R", "ÉUR", "ABCDEFGHIJKLMNOP"] {
            assert!(Asset::new(code, 2).is_err(), "{code}");
        }
        assert_eq!((asset("ABCDEFGHIJKLMNO", 18).code(), asset("EUR", 2).code()), ("ABCDEFGHIJKLMNO", "EUR"));
        assert!(Asset::new("EUR", 19).is_err());
    }

    #[test]
    fn a_bank_has_assets_from_the_beginning_or_never() {
        let eur = asset("EUR", 2);
        let mut assets = Assets::default();
        assert_eq!((assets.get(""), assets.get("EUR")), (Some(Asset::NONE), None));
        assert_eq!(assets.add(eur), Err(Refusal::NoAssets));
        let mut assets = Assets::new(vec![eur]).unwrap();
        assert_eq!((assets.get(""), assets.get("EUR")), (None, Some(eur)));
        assert_eq!(assets.add(asset("EUR", 3)), Err(Refusal::AssetExists));
        assert_eq!(assets.add(asset("CHF", 2)), Ok(()));
        assert!(assets.has(eur) && !assets.has(asset("EUR", 3)) && !assets.has(Asset::NONE));
        let codes: Vec<String> = assets.iter().map(|asset| asset.to_string()).collect();
        assert_eq!(codes, ["CHF", "EUR"]);
        assert_eq!(Assets::decode(&assets.encode()), Ok(assets));
        assert!(Assets::new(vec![eur, eur]).is_none() && Assets::new(vec![Asset::NONE]).is_none());
    }

    proptest! {
        #[test]
        fn what_is_shown_can_be_read(units in 1..=Amount::MAX, decimals in 0_u8..=18) {
            let asset = asset("XYZ", decimals);
            let money = Money { amount: Amount::new(units).unwrap(), asset };
            prop_assert_eq!(asset.amount(&money.number()), Ok(money.amount));
            prop_assert_eq!(Money::parse(&money.number(), "XYZ"), Ok(money));
        }
    }
}
