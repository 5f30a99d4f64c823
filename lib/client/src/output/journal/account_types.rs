//! The account types of a journal, by prefix.
//!
//! The ledger keeps its books like a bank: a positive balance is a credit. Accounting programs take a positive amount for
//! a debit, so a journal with types inverts every sign.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::ApiError;
use raftbank_ledger::Account;

use crate::input::names::usage_error;

/// Every posting is compared with every rule.
const RULES_MAX: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AccountType {
    Asset,
    Liability,
    Equity,
    Income,
    Expense,
}

/// The rules that give accounts their types in an hledger or beancount journal. The default has no rule.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct AccountTypes {
    by_prefix: BTreeMap<String, AccountType>,
    /// The prefixes that were written with a `*`, and so are meant to match within a word.
    wildcards: BTreeSet<String>,
}

impl AccountTypes {
    /// Reads rules such as `customer:=liability`.
    ///
    /// # Errors
    /// `bad_argument`: a rule is malformed or contradicts another, or there are too many.
    pub fn parse<'a>(rules: impl IntoIterator<Item = &'a str>) -> Result<Self, ApiError> {
        let mut by_prefix = BTreeMap::new();
        let mut wildcards = BTreeSet::new();
        for rule in rules {
            let invalid = |why: &str| {
                usage_error(
                    "bad_argument",
                    format!("account type {:?}: {why}", rule.chars().take(100).collect::<String>()),
                )
            };
            let parts = rule.trim().split_once('=').filter(|(prefix, _)| !prefix.is_empty());
            let (prefix, name) = parts.ok_or_else(|| invalid("write PREFIX=TYPE, as in customer:=liability"))?;
            let is_wildcard = prefix.trim().ends_with('*');
            let prefix = crate::prefix(prefix.trim().trim_end_matches('*')).map_err(|error| invalid(&error.message))?;
            if is_wildcard {
                wildcards.insert(prefix.as_str().to_owned());
            }
            let kind = match name.trim().to_ascii_lowercase().as_str() {
                "asset" => AccountType::Asset,
                "liability" => AccountType::Liability,
                "equity" => AccountType::Equity,
                "income" => AccountType::Income,
                "expense" => AccountType::Expense,
                _ => return Err(invalid("the type must be asset, liability, equity, income or expense")),
            };
            if by_prefix.insert(prefix.as_str().to_owned(), kind).is_some_and(|earlier| earlier != kind) {
                return Err(invalid("this prefix already has another type"));
            }
            if by_prefix.len() > RULES_MAX {
                return Err(invalid(&format!("an export takes at most {RULES_MAX} prefixes")));
            }
        }
        Ok(Self { by_prefix, wildcards })
    }

    /// Whether there is no rule. The journal then has the ledger's own signs.
    fn is_empty(&self) -> bool {
        self.by_prefix.is_empty()
    }

    /// Rejects any rule, for a format that has no account types.
    ///
    /// # Errors
    /// `bad_argument`.
    #[doc(hidden)]
    pub fn require_empty(&self) -> Result<(), ApiError> {
        if self.is_empty() {
            Ok(())
        } else {
            Err(usage_error("bad_argument", "account types need the format hledger or beancount"))
        }
    }

    pub(super) fn prefixes(&self) -> Vec<String> {
        self.by_prefix.keys().cloned().collect()
    }

    /// The type of the longest matching prefix.
    pub(super) fn of(&self, account: &Account) -> AccountType {
        if self.is_empty() {
            return if account.is_world() { AccountType::Equity } else { AccountType::Asset };
        }
        // `world` stands for the cash that was deposited, and the other accounts say to whom that cash is owed.
        let default = if account.is_world() { AccountType::Asset } else { AccountType::Liability };
        self.rule_for(account).map_or(default, |(_, kind)| *kind)
    }

    /// The prefix that gives this account its type, if it ends within a word of the name, as `sales` in `sales-tax`.
    pub(super) fn partial_match(&self, account: &Account) -> Option<&str> {
        let (prefix, _) = self.rule_for(account)?;
        let rest = &account.as_str()[prefix.len()..];
        let ends_in_word = prefix.ends_with(|last: char| last.is_ascii_alphanumeric());
        let is_partial = ends_in_word && !rest.is_empty() && !rest.starts_with(':');
        (is_partial && !self.wildcards.contains(prefix)).then_some(prefix)
    }

    fn rule_for(&self, account: &Account) -> Option<(&String, &AccountType)> {
        self.by_prefix.iter().rfind(|(prefix, _)| covers(prefix, account))
    }

    /// The signs of the payer's and the payee's posting.
    pub(super) fn signs(&self) -> [&'static str; 2] {
        if self.is_empty() { ["-", ""] } else { ["", "-"] }
    }
}

/// A short prefix such as `w` is not meant for `world`.
pub(super) fn covers(prefix: &str, account: &Account) -> bool {
    account.as_str().starts_with(prefix) && (!account.is_world() || prefix.starts_with(Account::WORLD))
}
