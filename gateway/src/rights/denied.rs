//! Why a token may not do something.

use raftbank_client::ledger::{Account, Money, Prefix};
use thiserror::Error;

use super::Role;

/// The reason for a denial. Each message is a whole sentence.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Denied {
    /// The role is missing.
    #[error("this request requires the {0} role, which your token does not have")]
    Role(Role),
    /// The account is outside the token's scopes.
    #[error("your token has no access to account {0}")]
    Account(Account),
    /// Some names with this prefix are outside the token's scopes.
    #[error("totals require a token that covers all of {0}*")]
    Prefix(Prefix),
    /// An account that the request does not name is outside the token's scopes.
    #[error("this request would move money in an account that your token has no access to")]
    Foreign,
    /// The account is not among the token's payees, whether or not it exists.
    #[error("your token may not pay account {0}: it is restricted to other payees")]
    Payee(Account),
    /// The same for an account that the request does not name.
    #[error("this request would pay an account that is not among your token's payees")]
    UnnamedPayee,
    /// Too much for one payment.
    #[error("{0} exceeds your token's limit per request: use a token with a higher limit, or a four-eyes hold")]
    Limit(Money),
    /// Too much for one refund or post. A four-eyes hold is no way out: it would not count as a refund, so the payment
    /// could be refunded a second time.
    #[error("{0} exceeds your token's limit per request: use a token with a higher limit")]
    RefundOrPostLimit(Money),
    /// Too much for the steps of a transaction, or the legs of a linked transfer, together.
    #[error("the amounts total {0}, which exceeds your token's limit per request: use a token with a higher limit")]
    StepsLimit(Money),
    /// A draw without an amount, by a token that has a limit.
    #[error("your token has a limit per request, so it cannot sweep; send a draw with an amount")]
    Sweep,
    /// The receipt of a request whose draws are redacted.
    #[error("this receipt would show sources of a draw that your token has no access to")]
    HiddenSources,
    /// It affects every account, and the token is restricted to some.
    #[error("this request affects all accounts, but your token is restricted to some")]
    Restricted,
    /// A rule of the `spend` role.
    #[error("a token with the spend role {0}")]
    Spend(&'static str),
    /// A proof that would disclose something about other accounts.
    #[error("a token that is restricted to accounts {0}")]
    Narrow(&'static str),
    /// A balance proof whose hashes could be matched against guesses.
    #[error(
        "a balance proof at height {0} is not fully blinded, so it could reveal accounts that your token has no access to"
    )]
    Unblinded(u64),
    /// The id is not available to this token.
    #[error("{0}")]
    Id(String),
    /// The token was revoked while the request was in flight.
    #[error("your token expired, or was revoked or changed, while the request was in flight; nothing was executed")]
    Revoked,
    /// No token may submit this verb.
    #[error("`{0}` is not available over HTTP")]
    Never(&'static str),
}

impl Denied {
    /// The error code.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Role(_) | Self::Spend(_) | Self::Narrow(_) | Self::Unblinded(_) | Self::Never(_) => "not_permitted",
            Self::Account(_)
            | Self::Payee(_)
            | Self::UnnamedPayee
            | Self::Prefix(_)
            | Self::Foreign
            | Self::HiddenSources
            | Self::Restricted => "account_not_permitted",
            Self::Limit(_) | Self::RefundOrPostLimit(_) | Self::StepsLimit(_) | Self::Sweep => "above_limit",
            Self::Id(_) => "id_not_permitted",
            Self::Revoked => "unauthorized",
        }
    }
}
