//! Sums of the balances under a name prefix, and the attestation that records them in the chain.
//!
//! Positive and negative balances are summed separately, so that an overdrawn account cannot offset what others are
//! owed.

use std::fmt;

use super::account_state::AccountState;
use super::amount::Balance;
use super::asset::{ASSETS_MAX, Asset};
use super::rules;
use crate::bytes::{DecodeError, Reader};
use crate::names::{Account, NameError};

/// A prefix of account names. The empty prefix matches every account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Prefix(Option<Account>);

impl Prefix {
    /// Checks a prefix.
    ///
    /// # Errors
    /// No account name starts like this.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        (!text.is_empty()).then(|| Account::parse(text)).transpose().map(Self)
    }

    /// The prefix as text.
    pub fn as_str(&self) -> &str {
        self.0.as_ref().map_or("", Account::as_str)
    }

    /// Whether the account's name starts with it.
    pub fn matches(&self, account: &Account) -> bool {
        account.as_str().starts_with(self.as_str())
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The accounts of one asset under a prefix. No sum overflows: 2^32 balances of 63 bits need 95, and a `world` only
/// mirrors them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Total {
    /// Their asset.
    pub asset: Asset,
    /// The number of accounts, including empty and closed ones.
    pub accounts: u64,
    /// The sum of the balances above zero.
    pub positive: Balance,
    /// The sum of the balances below zero.
    pub negative: Balance,
}

/// One [`Total`] for each asset that has an account under the prefix, in order of asset code.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Totals(Vec<Total>);

impl Totals {
    /// The maximum encoded size.
    pub const BYTES_MAX: usize = 2 + ASSETS_MAX * (2 + Asset::CODE_BYTES_MAX + 8 + 2 * 16);

    /// Checks totals that were read from elsewhere.
    ///
    /// # Errors
    /// No set of accounts has them, or they are out of order.
    pub fn new(rows: Vec<Total>) -> Result<Self, DecodeError> {
        if rows.len() > ASSETS_MAX || !rows.is_sorted_by(|one, next| one.asset.code() < next.asset.code()) {
            return Err(DecodeError::field("totals", format!("expected up to {ASSETS_MAX} assets in order of code")));
        }
        let is_possible = |row: &Total| {
            let sums = 0..1 << 96;
            u32::try_from(row.accounts).is_ok_and(|accounts| accounts > 0)
                && sums.contains(&row.positive)
                && sums.contains(&row.negative.saturating_neg())
        };
        if !rows.iter().all(is_possible) {
            return Err(DecodeError::field("totals", "a count or a sum is out of range"));
        }
        Ok(Self(rows))
    }

    /// The total of each asset.
    pub fn rows(&self) -> &[Total] {
        &self.0
    }

    /// Counts one more account.
    #[inline]
    pub fn add(&mut self, state: AccountState) {
        let total = self.of(state.asset);
        total.accounts += 1;
        let (positive, negative) = rules::split_by_sign(state.balance);
        total.positive += positive;
        total.negative += negative;
    }

    /// Reverts [`Totals::add`], before the account's newer state is added.
    pub(crate) fn remove(&mut self, state: AccountState) {
        let total = self.of(state.asset);
        total.accounts -= 1;
        total.positive -= state.balance.max(0);
        total.negative -= state.balance.min(0);
    }

    #[inline]
    fn of(&mut self, asset: Asset) -> &mut Total {
        let found = self.0.binary_search_by_key(&asset.sort_key(), |total| total.asset.sort_key());
        let at = found.unwrap_or_else(|at| {
            self.0.insert(at, Total { asset, accounts: 0, positive: 0, negative: 0 });
            at
        });
        &mut self.0[at]
    }

    /// Canonical bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = u16::try_from(self.0.len()).expect("assets are bounded").to_be_bytes().to_vec();
        for Total { asset, accounts, positive, negative } in &self.0 {
            asset.encode_into(&mut out);
            out.extend_from_slice(&accounts.to_be_bytes());
            out.extend_from_slice(&positive.to_be_bytes());
            out.extend_from_slice(&negative.to_be_bytes());
        }
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Totals::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let totals = Self::read(&mut reader)?;
        reader.end()?;
        Ok(totals)
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = reader.u16("totals")?;
        let row = |_| {
            Ok(Total {
                asset: Asset::read(reader)?,
                accounts: reader.u64("accounts")?,
                positive: Balance::from_be_bytes(reader.array("positive")?),
                negative: Balance::from_be_bytes(reader.array("negative")?),
            })
        };
        Self::new((0..count).map(row).collect::<Result<_, DecodeError>>()?)
    }
}

/// The arguments and result of `attest`. Only the prefix is bound to the request id; execution fills in the rest, and
/// ignores what a request has there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attestation {
    /// The accounts to sum.
    pub prefix: Prefix,
    /// The height whose state was summed: the block before the one that records it. A balance proof at that height
    /// shows what was counted for an account.
    pub as_of: u64,
    /// The sums.
    pub totals: Totals,
}

impl Attestation {
    /// Creates an attestation request, with an empty result.
    pub fn new(prefix: Prefix) -> Self {
        Self { prefix, as_of: 0, totals: Totals::default() }
    }

    pub(crate) fn put_result(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.as_of.to_be_bytes());
        out.extend_from_slice(&self.totals.encode());
    }

    pub(crate) fn read_result(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        self.as_of = reader.u64("as of")?;
        self.totals = Totals::read(reader)?;
        Ok(())
    }
}
