//! Authorization: pure, and decided in one place.
//!
//! This file decides what a token may read, `operation` and `transaction` what it may write, `budget` how much, and
//! `redaction` and `draws` what is removed from the responses to a restricted token.

mod budget;
mod denied;
mod limit;
mod operation;
mod redaction;
mod role;
mod scope;
mod sources;
#[cfg(test)]
mod tests;
mod transaction;

use raftbank_client::ledger::{Account, EntryLine, Prefix, Request};
use raftbank_client::{Found, Moved};

pub use self::budget::Budget;
pub use self::denied::Denied;
pub use self::limit::Limit;
pub use self::operation::Hold;
pub use self::role::Role;
pub use self::scope::{Scope, ends_at_separator};
pub use self::sources::{draw_behind, has_sources};
pub use self::transaction::is_by_id;

/// The permissions of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rights {
    /// Its roles.
    pub roles: Vec<Role>,
    /// The accounts that it is restricted to. Empty: all.
    pub accounts: Vec<Scope>,
    /// The accounts that it may pay or hold money for, even among its own. Empty: all.
    pub payees: Vec<Scope>,
    /// The most that one request may move. Empty: any amount.
    pub up_to: Vec<Limit>,
}

/// What the user calls the fields of [`Rights`], for error messages.
#[derive(Clone, Copy, Debug)]
pub struct FieldNames {
    roles: &'static str,
    accounts: &'static str,
    up_to: &'static str,
}

impl FieldNames {
    /// The options on the command line.
    pub const FLAGS: Self = Self { roles: "--role", accounts: "--account", up_to: "--up-to" };
    /// The keys of a stored token.
    pub const KEYS: Self = Self { roles: "`roles`", accounts: "`accounts`", up_to: "`up_to`" };
}

impl Rights {
    /// Checks that no part cancels another.
    ///
    /// # Errors
    /// A message that names the conflicting field.
    pub fn validate(&self, names: FieldNames) -> Result<(), String> {
        let FieldNames { roles, accounts, up_to } = names;
        if self.roles.is_empty() {
            return Err(format!("{roles} is empty; list at least one role"));
        }
        if self.has(Role::Spend) && self.has(Role::Pay) {
            return Err(format!("{roles}: pay would lift the restrictions of spend; choose one of them"));
        }
        if self.has(Role::Spend) && self.has(Role::Force) {
            return Err(format!("{roles}: force would let a spend token overdraw its accounts and ignore a freeze"));
        }
        if self.has(Role::Force) && !self.may_pay() {
            return Err(format!("{roles}: force permits no payment by itself; add pay or cash"));
        }
        if self.has(Role::Spend) && self.accounts.is_empty() {
            return Err(format!("the spend role needs {accounts}, or the token could spend everyone's money"));
        }
        for (at, Limit { asset, .. }) in self.up_to.iter().enumerate() {
            if self.up_to[..at].iter().any(|earlier| earlier.asset == *asset) {
                return Err(format!("{up_to}: there are two limits for {}", asset.as_deref().unwrap_or("all assets")));
            }
        }
        Ok(())
    }

    /// Whether it has this role.
    pub fn has(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// Checks that it has this role.
    ///
    /// # Errors
    /// The role is missing.
    pub fn need(&self, role: Role) -> Result<(), Denied> {
        if self.has(role) { Ok(()) } else { Err(Denied::Role(role)) }
    }

    /// Whether it may read `/metrics` and nothing else.
    pub fn is_metrics_only(&self) -> bool {
        self.roles.iter().all(|role| *role == Role::Metrics)
    }

    /// Whether none of its roles permits a write.
    pub fn only_reads(&self) -> bool {
        self.roles.iter().all(|role| matches!(role, Role::Audit | Role::Read | Role::Metrics))
    }

    /// Whether it may read this account.
    pub fn sees(&self, account: &Account) -> bool {
        self.sees_name(account.as_str())
    }

    /// Whether it may read the payer or the payee of a line.
    pub fn sees_line(&self, line: &EntryLine<'_>) -> bool {
        line.accounts().into_iter().any(|account| self.sees(account))
    }

    /// Whether a request with these lines concerns an account that it may read.
    pub fn sees_request(&self, request: &Request, lines: &[EntryLine<'_>]) -> bool {
        lines.iter().any(|line| self.sees_line(line))
            || request.operation.managed_accounts().any(|account| self.sees(account))
            || request.attestation().is_some_and(|attestation| self.sees_prefix(&attestation.prefix))
    }

    /// The same for a row that was [redacted](Rights::redact_control), which also covers declined refunds of draws.
    pub fn sees_row(&self, row: &Moved) -> bool {
        self.sees_request(&row.entry.request, &row.lines())
            || row.entry.refused_refund_parties().any(|(_, account)| self.sees(account))
    }

    /// Whether it may read all accounts, and so the whole chain. Any other token sees only its own steps of a
    /// request, and neither metadata nor author of control requests.
    pub fn sees_all(&self) -> bool {
        self.has(Role::Audit) || self.accounts.is_empty()
    }

    /// Whether it may read every account with this prefix, and so their totals and attestations.
    pub fn sees_prefix(&self, prefix: &Prefix) -> bool {
        self.sees_all() || self.covers_prefix(prefix)
    }

    /// Checks that it may get the receipt of a request that it can read. `is_own`: the token wrote the request.
    /// `found` must not be redacted yet.
    ///
    /// # Errors
    /// The receipt would show what is redacted elsewhere, or let a restricted token guess the block's other requests.
    pub fn check_receipt(&self, found: &Found, is_own: bool) -> Result<(), Denied> {
        let entry = &found.entry;
        let mut shown = entry.request.clone();
        self.redact_sources(&mut shown);
        if shown != entry.request {
            return Err(Denied::HiddenSources);
        }
        if !self.sees_all() && (found.block.header.blinding_hash.is_none() || self.redacts(entry, is_own)) {
            return Err(Denied::Narrow(
                "cannot get a receipt from a block that is not blinded. If parts of a request are hidden from the \
                 token, it can prove only its own committed movements, if they were recorded at feature level 4",
            ));
        }
        Ok(())
    }

    /// The account that it is restricted to, if it may read exactly one.
    pub fn only_account(&self) -> Option<&str> {
        match &self.accounts[..] {
            [Scope(name)] if !self.sees_all() && !name.ends_with('*') => Some(name),
            _ => None,
        }
    }

    /// The patterns of the accounts that it may read, for a node's queries. Empty for all accounts.
    pub fn patterns(&self) -> Vec<String> {
        if self.sees_all() { Vec::new() } else { self.accounts.iter().cloned().map(String::from).collect() }
    }

    /// The patterns that match the accounts that it may read among those that `wanted` match.
    pub fn patterns_within(&self, wanted: &[String]) -> Vec<String> {
        let scopes = self.patterns();
        if wanted.is_empty() || scopes.is_empty() {
            return [wanted, &scopes].concat();
        }
        let includes = |wide: &str, narrow: &str| {
            wide.strip_suffix('*').map_or(wide == narrow, |prefix| narrow.starts_with(prefix))
        };
        let within = |some: &[String], others: &[String]| -> Vec<String> {
            some.iter().filter(|one| others.iter().any(|other| includes(other, one))).cloned().collect()
        };
        // No pattern at all would mean every account. No account has the empty name.
        [within(wanted, &scopes), within(&scopes, wanted), vec![String::new()]].concat()
    }

    /// The common prefix of all its accounts' names.
    pub fn common_prefix(&self) -> &str {
        let names = self.accounts.iter().map(|Scope(name)| name.trim_end_matches('*'));
        let shared = |one: &str, other: &str| one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
        // Account names are ASCII.
        names.reduce(|one, other| &one[..shared(one, other)]).unwrap_or_default()
    }

    /// Whether its account restriction excludes nothing.
    pub fn covers_all(&self) -> bool {
        self.accounts.is_empty() || self.accounts.iter().any(|scope| scope.0 == "*")
    }

    fn sees_name(&self, account: &str) -> bool {
        self.sees_all() || self.accounts.iter().any(|scope| scope.covers(account))
    }

    fn covers_prefix(&self, prefix: &Prefix) -> bool {
        self.accounts.is_empty() || self.accounts.iter().any(|scope| scope.covers_prefix(prefix))
    }

    fn covers(&self, account: &Account) -> bool {
        self.accounts.is_empty() || self.accounts.iter().any(|scope| scope.covers(account.as_str()))
    }
}
