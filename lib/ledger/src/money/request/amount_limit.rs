//! A bound on the amounts that a request leaves to the state.
//!
//! A hold can grow between a read and the write that captures it, so a gateway cannot enforce a token's limit from
//! reads alone. It passes the limit on, and the ledger checks it at execution. Like the author, the limit is hashed
//! into the block but not bound to the request id: a retry is a duplicate whatever its limit.

use crate::bytes::{DecodeError, Reader};
use crate::money::asset::{Asset, Money};

/// For each asset, the most that a request's posts, refunds and sweeps without a stated amount may move together. They
/// may move nothing of other assets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AmountLimit(Vec<Money>);

impl AmountLimit {
    /// The most assets that it can list.
    pub const ASSETS_MAX: usize = u8::MAX as usize;

    /// Sorts the amounts by asset.
    ///
    /// # Errors
    /// An asset is repeated, or there are too many.
    pub fn new(mut amounts: Vec<Money>) -> Result<Self, DecodeError> {
        amounts.sort_by(|one, other| one.asset.code().cmp(other.asset.code()));
        Self::sorted(amounts)
    }

    /// The amounts, sorted by asset code.
    pub fn amounts(&self) -> &[Money] {
        &self.0
    }

    /// The limit for one asset, in minor units.
    pub fn of(&self, asset: Asset) -> u64 {
        self.0.iter().find(|limit| limit.asset == asset).map_or(0, |limit| limit.amount.get())
    }

    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        out.push(u8::try_from(self.0.len()).expect("the length was checked on construction"));
        for amount in &self.0 {
            amount.encode_into(out);
        }
    }

    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::sorted((0..reader.u8("limit")?).map(|_| Money::read(reader)).collect::<Result<_, _>>()?)
    }

    fn sorted(amounts: Vec<Money>) -> Result<Self, DecodeError> {
        if amounts.len() > Self::ASSETS_MAX || !amounts.is_sorted_by(|one, other| one.asset.code() < other.asset.code())
        {
            return Err(DecodeError::field("limit", "at most 255 different assets are allowed, sorted by code"));
        }
        Ok(Self(amounts))
    }
}
