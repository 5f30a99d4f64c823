//! The account types of a journal, by prefix.
//!
//! The ledger keeps its books like a bank: a positive balance is a credit. Accounting programs take a positive amount for
//! a debit, so a journal with types inverts every sign.

use raftbank_api::ApiError;
use raftbank_ledger::Account;

use crate::ReportPrefix;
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
    /// The more specific of two rules comes later.
    rules: Vec<(ReportPrefix, AccountType)>,
}

impl AccountTypes {
    /// Reads rules such as `customer:=liability`.
    ///
    /// # Errors
    /// `bad_argument`: a rule is malformed or contradicts another, or there are too many.
    pub fn parse<'a>(rules: impl IntoIterator<Item = &'a str>) -> Result<Self, ApiError> {
        let mut parsed = Vec::new();
        for rule in rules {
            let invalid = |why: &str| {
                usage_error(
                    "bad_argument",
                    format!("account type {:?}: {why}", rule.chars().take(100).collect::<String>()),
                )
            };
            let parts = rule.trim().split_once('=').filter(|(prefix, _)| !prefix.is_empty());
            let (prefix, name) = parts.ok_or_else(|| invalid("write PREFIX=TYPE, as in customer:=liability"))?;
            let prefix = crate::prefix(prefix.trim()).map_err(|error| invalid(&error.message))?;
            let kind = match name.trim().to_ascii_lowercase().as_str() {
                "asset" => AccountType::Asset,
                "liability" => AccountType::Liability,
                "equity" => AccountType::Equity,
                "income" => AccountType::Income,
                "expense" => AccountType::Expense,
                _ => return Err(invalid("the type must be asset, liability, equity, income or expense")),
            };
            if parsed.iter().any(|(earlier, its_kind)| rank(earlier) == rank(&prefix) && *its_kind != kind) {
                return Err(invalid("this prefix already has another type"));
            }
            parsed.push((prefix, kind));
            if parsed.len() > RULES_MAX {
                return Err(invalid(&format!("an export takes at most {RULES_MAX} prefixes")));
            }
        }
        parsed.sort_by(|(one, _), (other, _)| rank(one).cmp(&rank(other)));
        Ok(Self { rules: parsed })
    }

    /// Whether there is no rule. The journal then has the ledger's own signs.
    fn is_empty(&self) -> bool {
        self.rules.is_empty()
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

    pub(super) fn prefixes(&self) -> Vec<ReportPrefix> {
        self.rules.iter().map(|(prefix, _)| prefix.clone()).collect()
    }

    /// The type of the longest matching prefix.
    pub(super) fn of(&self, account: &Account) -> AccountType {
        if self.is_empty() {
            return if account.is_world() { AccountType::Equity } else { AccountType::Asset };
        }
        // `world` stands for the cash that was deposited, and the other accounts say to whom that cash is owed.
        let default = if account.is_world() { AccountType::Asset } else { AccountType::Liability };
        self.rules.iter().rfind(|(prefix, _)| covers(prefix, account)).map_or(default, |(_, kind)| *kind)
    }

    /// The signs of the payer's and the payee's posting.
    pub(super) fn signs(&self) -> [&'static str; 2] {
        if self.is_empty() { ["-", ""] } else { ["", "-"] }
    }
}

/// Sorts a prefix after those that include it.
fn rank(prefix: &ReportPrefix) -> (&str, bool) {
    (prefix.start().as_str(), prefix.is_whole_word())
}

/// A short prefix such as `w*` is not meant for `world`.
pub(super) fn covers(prefix: &ReportPrefix, account: &Account) -> bool {
    prefix.matches(account) && (!account.is_world() || prefix.start().as_str().starts_with(Account::WORLD))
}
