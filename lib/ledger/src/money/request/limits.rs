//! The limits on a request that its types do not enforce.

use super::{Metadata, Operation, Original};
use crate::bytes::DecodeError;
use crate::chain::members::{MemberChange, NOTE_BYTES_MAX};
use crate::day::Day;
use crate::hash::Hash;
use crate::money::account_state::OVERDRAFT_UNLIMITED;
use crate::money::asset::{Asset, Money};

/// Maximum memo length in UTF-8 bytes.
pub const MEMO_BYTES_MAX: usize = 256;
/// Maximum key length in bytes. The minimum is 1.
pub const KEY_BYTES_MAX: usize = 256;
/// Maximum value length in bytes.
pub const VALUE_BYTES_MAX: usize = 64 * 1024;

/// Minimum number of legs in a linked transfer.
pub const LEGS_MIN: usize = 2;
/// Maximum number of legs in a linked transfer: 51 KiB with the longest names and memos.
pub const LEGS_MAX: usize = 128;
/// Maximum hold timeout in milliseconds: 366 days. The minimum is 1.
pub const TIMEOUT_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1_000;

#[inline]
pub(super) fn bounded(
    field: &'static str,
    found: usize,
    min: usize,
    max: usize,
    unit: &str,
) -> Result<(), DecodeError> {
    match found {
        _ if (min..=max).contains(&found) => Ok(()),
        _ if min == 0 => Err(DecodeError::field(field, format!("{found} {unit}; at most {max} are allowed"))),
        _ => Err(DecodeError::field(field, format!("{found} {unit}; {min} to {max} are allowed"))),
    }
}

pub(super) fn check_timeout(timeout_ms: u64) -> Result<(), DecodeError> {
    if !(1..=TIMEOUT_MS_MAX).contains(&timeout_ms) {
        let why = format!("{timeout_ms} ms; 1 to {TIMEOUT_MS_MAX} (366 days) are allowed");
        return Err(DecodeError::field("timeout", why));
    }
    Ok(())
}

impl Original {
    /// The original is subject to the same limits as any request.
    pub(super) fn check_limits(&self) -> Result<(), DecodeError> {
        self.operation.check()?;
        self.operation.check_date(self.date)
    }

    /// Checks that the payment is refundable and that `amount` has the right form and asset for it.
    fn check(&self, amount: Option<Money>) -> Result<(), DecodeError> {
        self.check_limits()?;
        let fits = match (&self.operation, amount) {
            (Operation::Linked { .. }, None) => true,
            (operation, Some(amount)) => operation.payment().is_some_and(|(.., whole)| whole.asset == amount.asset),
            _ => false,
        };
        if fits {
            Ok(())
        } else {
            Err(DecodeError::field("original", "the refund amount is not valid for this payment"))
        }
    }
}

impl Operation {
    /// Checks the limits that its types do not enforce.
    pub(super) fn check(&self) -> Result<(), DecodeError> {
        let memo_fits = |memo: &str| bounded("memo", memo.len(), 0, MEMO_BYTES_MAX, "bytes");
        match self {
            Self::Transfer { memo, .. }
            | Self::Credit { memo, .. }
            | Self::Debit { memo, .. }
            | Self::Post { memo, .. } => memo_fits(memo)?,
            Self::Reverse { original, amount, memo } => {
                original.check(*amount)?;
                memo_fits(memo)?;
            }
            Self::Open { overdraft, .. } | Self::Overdraft { overdraft, .. } if *overdraft > OVERDRAFT_UNLIMITED => {
                return Err(DecodeError::field(
                    "overdraft",
                    format!("{overdraft} exceeds the maximum of {OVERDRAFT_UNLIMITED}"),
                ));
            }
            Self::Asset(Asset::NONE) => return Err(DecodeError::field("asset", "an asset code is required")),
            Self::Put { key, value } => {
                bounded("key", key.len(), 1, KEY_BYTES_MAX, "bytes")?;
                bounded("value", value.len(), 0, VALUE_BYTES_MAX, "bytes")?;
            }
            Self::Linked { legs } => {
                bounded("legs", legs.len(), LEGS_MIN, LEGS_MAX, "transfers")?;
                for leg in legs {
                    memo_fits(&leg.memo)?;
                }
            }
            Self::Pending { timeout_ms, memo, .. } => {
                check_timeout(*timeout_ms)?;
                memo_fits(memo)?;
            }
            Self::Member(MemberChange::Signed { note }) => {
                bounded("note", note.len(), 0, NOTE_BYTES_MAX, "bytes")?;
            }
            Self::Member(MemberChange::Refound { identity: Hash::ZERO, .. }) => {
                return Err(DecodeError::field("identity", "must not be all zeros"));
            }
            Self::Transaction(transaction) => transaction.check()?,
            Self::Open { .. }
            | Self::Freeze { .. }
            | Self::Unfreeze { .. }
            | Self::ClosePeriod { .. }
            | Self::ReopenPeriod { .. }
            | Self::Attest(_)
            | Self::Annotate { .. }
            | Self::Void { .. }
            | Self::Member(_)
            | Self::Overdraft { .. }
            | Self::Close { .. }
            | Self::Asset(_) => {}
        }
        Ok(())
    }

    /// Refuses metadata on the requests that nodes create or interpret themselves.
    pub(super) fn check_metadata(&self, metadata: &Metadata) -> Result<(), DecodeError> {
        if !metadata.is_empty() && matches!(self, Self::Member(_) | Self::Asset(_) | Self::Put { .. }) {
            return Err(DecodeError::field("metadata", format!("{} requests cannot have metadata", self.verb())));
        }
        Ok(())
    }

    /// Checks that only operations that move money have a value date.
    pub(super) fn check_date(&self, date: Option<Day>) -> Result<(), DecodeError> {
        if date.is_some() && !self.moves_money() {
            return Err(DecodeError::field(
                "date",
                match self {
                    Self::Transaction(_) => "a transaction that moves no money cannot have a value date".to_owned(),
                    _ => format!("{} requests cannot have a value date", self.verb()),
                },
            ));
        }
        Ok(())
    }
}
