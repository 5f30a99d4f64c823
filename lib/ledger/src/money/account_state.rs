//! The state of one account, and its canonical bytes.

use super::amount::{Amount, Balance};
use super::asset::Asset;
use crate::bytes::{DecodeError, Reader};
use crate::hash::Hash;

/// The highest overdraft limit. No balance falls below −(2^63 − 1).
pub const OVERDRAFT_UNLIMITED: u64 = Amount::MAX;
/// Stored as the overdraft limit of a closed account.
const CLOSED: u64 = u64::MAX;

/// The state of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountState {
    /// The balance in minor units.
    pub balance: Balance,
    /// The account's asset, which never changes.
    pub asset: Asset,
    /// The overdraft limit, or [`CLOSED`].
    pub(crate) overdraft: u64,
}

impl AccountState {
    /// The maximum encoded size.
    pub(crate) const BYTES_MAX: usize = 16 + 1 + Asset::CODE_BYTES_MAX + 1 + 8;

    /// A new account.
    pub fn new(asset: Asset, overdraft: u64) -> Self {
        Self { balance: 0, asset, overdraft }
    }

    /// Returns a copy with another balance.
    #[must_use]
    pub fn with_balance(self, balance: Balance) -> Self {
        Self { balance, ..self }
    }

    /// The overdraft limit, up to [`OVERDRAFT_UNLIMITED`].
    pub fn overdraft(&self) -> u64 {
        if self.is_closed() { 0 } else { self.overdraft }
    }

    /// Whether the account is closed, and so can neither pay nor be paid.
    pub fn is_closed(&self) -> bool {
        self.overdraft == CLOSED
    }

    /// Returns a copy with another overdraft limit. Reopens a closed account.
    #[must_use]
    pub fn with_overdraft(self, overdraft: u64) -> Self {
        Self { overdraft, ..self }
    }

    /// Returns a closed copy.
    #[must_use]
    pub fn closed(self) -> Self {
        Self { overdraft: CLOSED, ..self }
    }

    /// Canonical bytes: balance, asset, overdraft.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(Self::BYTES_MAX);
        self.encode_into(&mut out);
        out
    }

    #[inline]
    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.balance.to_be_bytes());
        self.asset.encode_into(out);
        out.extend_from_slice(&self.overdraft.to_be_bytes());
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`AccountState::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let balance = Balance::from_be_bytes(reader.array("balance")?);
        let asset = Asset::read(&mut reader)?;
        let overdraft = reader.u64("overdraft")?;
        reader.end()?;
        match overdraft {
            0..=OVERDRAFT_UNLIMITED | CLOSED => Ok(Self { balance, asset, overdraft }),
            _ => Err(DecodeError::field(
                "overdraft",
                format!("{overdraft} exceeds the maximum of {OVERDRAFT_UNLIMITED}"),
            )),
        }
    }

    /// The value hash in the state tree.
    pub fn hash(&self) -> Hash {
        Hash::of(&[&self.encode()])
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{AccountState, Asset, OVERDRAFT_UNLIMITED};

    #[test]
    fn closed_account_has_no_overdraft_until_reopened() {
        let open = AccountState::new(Asset::new("EUR", 2).unwrap(), 500);
        let closed = open.closed();
        assert_eq!((open.overdraft(), closed.overdraft(), closed.is_closed()), (500, 0, true));
        assert_eq!(closed.with_overdraft(500), open);
        for state in [open, closed, open.with_overdraft(OVERDRAFT_UNLIMITED)] {
            assert_eq!(AccountState::decode(&state.encode()), Ok(state));
        }
        assert!(AccountState::decode(&open.with_overdraft(OVERDRAFT_UNLIMITED + 1).encode()).is_err());
    }
}
