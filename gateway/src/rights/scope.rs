//! The accounts that a token is restricted to.

use raftbank_client::ledger::{Account, Prefix};
use serde::{Deserialize, Serialize};

/// An account name, or a prefix followed by `*`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Scope(pub(super) String);

/// Whether a prefix of names or ids ends with a character such as `:` or `-`.
pub fn ends_at_separator(prefix: &str) -> bool {
    prefix.ends_with(|last: char| !last.is_ascii_alphanumeric())
}

impl Scope {
    /// Whether it matches the account with this name.
    pub fn covers(&self, account: &str) -> bool {
        match self.0.strip_suffix('*') {
            Some(prefix) => account.starts_with(prefix),
            None => account == self.0,
        }
    }

    /// The account, unless it is a prefix.
    pub fn account(&self) -> Option<Account> {
        Account::parse(&self.0).ok()
    }

    /// Whether it is a prefix that ends inside a word, as `cust:1*` does, which also covers `cust:10`.
    pub fn is_partial_prefix(&self) -> bool {
        self.0.strip_suffix('*').is_some_and(|prefix| !ends_at_separator(prefix))
    }

    /// As a payee, `world` stands for the `world` account of every asset.
    pub(super) fn covers_payee(&self, payee: &Account) -> bool {
        self.covers(payee.as_str()) || (payee.is_world() && self.0 == Account::WORLD)
    }

    /// Whether it covers only `world` accounts of assets, as `world:EUR` does.
    pub(super) fn is_world_of_asset(&self) -> bool {
        self.0.strip_prefix(Account::WORLD).is_some_and(|rest| rest.starts_with(':'))
    }

    /// Whether it covers every name that could have this prefix, not just the accounts that exist today.
    pub(super) fn covers_prefix(&self, prefix: &Prefix) -> bool {
        self.0.ends_with('*') && self.covers(prefix.as_str())
    }
}

impl TryFrom<String> for Scope {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let name = text.strip_suffix('*').unwrap_or(&text);
        if name.is_empty() && name.len() < text.len() {
            return Ok(Self(text));
        }
        Account::parse(name).map_err(|error| error.to_string())?;
        Ok(Self(text))
    }
}

impl From<Scope> for String {
    fn from(scope: Scope) -> Self {
        scope.0
    }
}
