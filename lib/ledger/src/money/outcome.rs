//! Outcomes of requests, and their canonical bytes (`docs/reference/formats.md`).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::bytes::DecodeError;

/// The result of a request that is in the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The request took effect.
    Committed,
    /// The ledger refused it for a reason that depends on the state. Refusals are recorded like successes.
    Refused(Refusal),
}

/// The reason for a refusal. The checks run in this order:
///
/// - Transfer: `SameAccount`, `UnknownAccount`, `AccountClosed`, `AssetMismatch`, `AccountFrozen`, `InsufficientFunds`,
///   `BalanceOverflow`.
/// - Post: `UnknownPending`, `AlreadyPosted`, `AlreadyVoided`, `PendingExpired`, `SameAuthor`, `AssetMismatch`,
///   `ExceedsPending`, `AccountClosed`, `AccountFrozen`, `BalanceOverflow`.
/// - Refund: `UnknownRequest`, `ExceedsOriginal`, then as a transfer.
/// - Adjustment: as a post up to `PendingExpired`, then `AssetMismatch`, `FourEyesHold`, `AccountFrozen`, and for a raise
///   as a transfer of the difference.
/// - `ExceedsLimit` follows the other checks of a transaction's step, and precedes those of a single post.
/// - Membership change: `KeyInUse`, `UnknownMember`, `VotesAlready`, `ChangeUnderWay`, `LastVoter`, `TooManyMembers`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// The amount exceeds the payer's available funds.
    InsufficientFunds,
    /// The account does not exist.
    UnknownAccount,
    /// The account already exists.
    AccountExists,
    /// A transfer from an account to itself.
    SameAccount,
    /// The balance would exceed 2^63 − 1.
    BalanceOverflow,
    /// No hold has this id.
    UnknownPending,
    /// The hold was already posted.
    AlreadyPosted,
    /// The hold was already voided.
    AlreadyVoided,
    /// The hold has expired.
    PendingExpired,
    /// The amount exceeds the hold.
    ExceedsPending,
    /// There is no such member.
    UnknownMember,
    /// Another member has this key.
    KeyInUse,
    /// The member is already a voter.
    VotesAlready,
    /// A quorum of the previous voters has not yet signed the last voter change.
    ChangeUnderWay,
    /// The change would leave no voters.
    LastVoter,
    /// The cluster would exceed 7 voters or 32 learners.
    TooManyMembers,
    /// No voter change is awaiting signatures.
    NothingToSign,
    /// Only the ledger itself writes this key.
    ReservedKey,
    /// The accounts and the amount use different assets.
    AssetMismatch,
    /// The asset does not exist.
    UnknownAsset,
    /// The asset already exists.
    AssetExists,
    /// The ledger uses whole units, so assets cannot be added.
    NoAssets,
    /// The ledger already has 256 assets.
    TooManyAssets,
    /// The account is closed.
    AccountClosed,
    /// The account has a nonzero balance or open holds.
    NotEmpty,
    /// No committed request of this kind has this id.
    UnknownRequest,
    /// The refund exceeds the unrefunded amount of the payment.
    ExceedsOriginal,
    /// Four-eyes approval needs two different, known authors for the hold and its post.
    SameAuthor,
    /// The value date is more than a year after the block.
    DateAhead,
    /// The payer is frozen.
    AccountFrozen,
    /// The value date is in the closed period.
    PeriodClosed,
    /// Only days before that of the block can be closed or reopened.
    PeriodNotPast,
    /// A transaction's hold has the id of another request or hold.
    HoldIdTaken,
    /// A four-eyes hold cannot be raised or extended.
    FourEyesHold,
    /// The amounts that the request leaves to the state exceed its limit.
    ExceedsLimit,
    /// Its holds have so many payers that the effects do not fit into one entry.
    TooManyEffects,
}

/// All refusals, in the order of their canonical bytes.
const REFUSALS: [Refusal; 36] = [
    Refusal::InsufficientFunds,
    Refusal::UnknownAccount,
    Refusal::AccountExists,
    Refusal::SameAccount,
    Refusal::BalanceOverflow,
    Refusal::UnknownPending,
    Refusal::AlreadyPosted,
    Refusal::AlreadyVoided,
    Refusal::PendingExpired,
    Refusal::ExceedsPending,
    Refusal::UnknownMember,
    Refusal::KeyInUse,
    Refusal::VotesAlready,
    Refusal::ChangeUnderWay,
    Refusal::LastVoter,
    Refusal::TooManyMembers,
    Refusal::NothingToSign,
    Refusal::ReservedKey,
    Refusal::AssetMismatch,
    Refusal::UnknownAsset,
    Refusal::AssetExists,
    Refusal::NoAssets,
    Refusal::TooManyAssets,
    Refusal::AccountClosed,
    Refusal::NotEmpty,
    Refusal::UnknownRequest,
    Refusal::ExceedsOriginal,
    Refusal::SameAuthor,
    Refusal::DateAhead,
    Refusal::AccountFrozen,
    Refusal::PeriodClosed,
    Refusal::PeriodNotPast,
    Refusal::HoldIdTaken,
    Refusal::FourEyesHold,
    Refusal::ExceedsLimit,
    Refusal::TooManyEffects,
];

impl Refusal {
    /// Every refusal, in the order of their canonical bytes.
    pub fn all() -> impl Iterator<Item = Self> {
        REFUSALS.into_iter()
    }

    fn byte(self) -> u8 {
        match self {
            Self::InsufficientFunds => 1,
            Self::UnknownAccount => 2,
            Self::AccountExists => 3,
            Self::SameAccount => 4,
            Self::BalanceOverflow => 5,
            Self::UnknownPending => 6,
            Self::AlreadyPosted => 7,
            Self::AlreadyVoided => 8,
            Self::PendingExpired => 9,
            Self::ExceedsPending => 10,
            Self::UnknownMember => 11,
            Self::KeyInUse => 12,
            Self::VotesAlready => 13,
            Self::ChangeUnderWay => 14,
            Self::LastVoter => 15,
            Self::TooManyMembers => 16,
            Self::NothingToSign => 17,
            Self::ReservedKey => 18,
            Self::AssetMismatch => 19,
            Self::UnknownAsset => 20,
            Self::AssetExists => 21,
            Self::NoAssets => 22,
            Self::TooManyAssets => 23,
            Self::AccountClosed => 24,
            Self::NotEmpty => 25,
            Self::UnknownRequest => 26,
            Self::ExceedsOriginal => 27,
            Self::SameAuthor => 28,
            Self::DateAhead => 29,
            Self::AccountFrozen => 30,
            Self::PeriodClosed => 31,
            Self::PeriodNotPast => 32,
            Self::HoldIdTaken => 33,
            Self::FourEyesHold => 34,
            Self::ExceedsLimit => 35,
            Self::TooManyEffects => 36,
        }
    }

    /// The stable code in JSON.
    pub fn code(self) -> &'static str {
        match self {
            Self::InsufficientFunds => "insufficient_funds",
            Self::UnknownAccount => "unknown_account",
            Self::AccountExists => "account_exists",
            Self::SameAccount => "same_account",
            Self::BalanceOverflow => "balance_overflow",
            Self::UnknownPending => "unknown_pending",
            Self::AlreadyPosted => "already_posted",
            Self::AlreadyVoided => "already_voided",
            Self::PendingExpired => "pending_expired",
            Self::ExceedsPending => "exceeds_pending",
            Self::UnknownMember => "unknown_member",
            Self::KeyInUse => "key_in_use",
            Self::VotesAlready => "votes_already",
            Self::ChangeUnderWay => "change_under_way",
            Self::LastVoter => "last_voter",
            Self::TooManyMembers => "too_many_members",
            Self::NothingToSign => "nothing_to_sign",
            Self::ReservedKey => "reserved_key",
            Self::AssetMismatch => "asset_mismatch",
            Self::UnknownAsset => "unknown_asset",
            Self::AssetExists => "asset_exists",
            Self::NoAssets => "no_assets",
            Self::TooManyAssets => "too_many_assets",
            Self::AccountClosed => "account_closed",
            Self::NotEmpty => "not_empty",
            Self::UnknownRequest => "unknown_request",
            Self::ExceedsOriginal => "exceeds_original",
            Self::SameAuthor => "same_author",
            Self::DateAhead => "date_ahead",
            Self::AccountFrozen => "account_frozen",
            Self::PeriodClosed => "period_closed",
            Self::PeriodNotPast => "period_not_past",
            Self::HoldIdTaken => "hold_id_taken",
            Self::FourEyesHold => "four_eyes_hold",
            Self::ExceedsLimit => "exceeds_limit",
            Self::TooManyEffects => "too_many_effects",
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::InsufficientFunds => "insufficient funds",
            Self::UnknownAccount => "the account does not exist",
            Self::AccountExists => "the account already exists",
            Self::SameAccount => "a transfer needs two different accounts",
            Self::BalanceOverflow => "the balance would exceed the maximum of 2^63 - 1 minor units",
            Self::UnknownPending => "no hold has this id",
            Self::AlreadyPosted => "the hold was already captured",
            Self::AlreadyVoided => "the hold was already voided",
            Self::PendingExpired => "the hold has expired, and its remaining funds were released",
            Self::ExceedsPending => "the amount exceeds the hold",
            Self::UnknownMember => "no such member",
            Self::KeyInUse => "another member already uses this key",
            Self::VotesAlready => "the member is already a voter",
            Self::ChangeUnderWay => "the previous voter change is not signed yet; retry shortly",
            Self::LastVoter => "the last voter cannot be removed",
            Self::TooManyMembers => "a cluster can have at most 7 voters and 32 learners",
            Self::NothingToSign => "no voter change is awaiting signatures",
            Self::ReservedKey => "keys that start with raftbank/ are reserved",
            Self::AssetMismatch => "the accounts and the amount must use the same asset",
            Self::UnknownAsset => "no such asset; list the assets with `bankctl asset`",
            Self::AssetExists => "the asset already exists",
            Self::NoAssets => {
                "this ledger uses whole units; assets can only be added if the genesis file defines at least one"
            }
            Self::TooManyAssets => "a ledger can have at most 256 assets",
            Self::AccountClosed => "the account is closed; reopen it first",
            Self::NotEmpty => "the account must have a zero balance and no open holds",
            Self::UnknownRequest => "no committed payment has this id",
            Self::ExceedsOriginal => "the refund exceeds the unrefunded amount of the payment",
            Self::SameAuthor => {
                "four-eyes approval requires two named users: one creates the hold and another captures it"
            }
            Self::DateAhead => "the value date is more than a year ahead",
            Self::AccountFrozen => "the payer's account is frozen",
            Self::PeriodClosed => "the value date is in a closed period",
            Self::PeriodNotPast => "only past days (UTC) can be closed or reopened",
            Self::HoldIdTaken => "the hold's id is already in use",
            Self::FourEyesHold => "a four-eyes hold cannot be raised or extended; place a new one",
            Self::ExceedsLimit => "the amount has grown beyond the limit of the token",
            Self::TooManyEffects => "its holds have too many accounts for one transaction; split the transaction",
        })
    }
}

impl Outcome {
    /// The canonical byte.
    #[inline]
    pub fn byte(self) -> u8 {
        match self {
            Self::Committed => 0,
            Self::Refused(refusal) => refusal.byte(),
        }
    }

    /// Reads the canonical byte.
    ///
    /// # Errors
    /// The byte is not a known outcome.
    #[inline]
    pub fn from_byte(byte: u8) -> Result<Self, DecodeError> {
        if byte == 0 {
            return Ok(Self::Committed);
        }
        let refusal = REFUSALS.into_iter().find(|refusal| refusal.byte() == byte);
        refusal.map(Self::Refused).ok_or_else(|| DecodeError::newer("outcome", byte))
    }

    /// `committed`, or the refusal's code.
    pub fn code(self) -> &'static str {
        match self {
            Self::Committed => "committed",
            Self::Refused(refusal) => refusal.code(),
        }
    }
}
