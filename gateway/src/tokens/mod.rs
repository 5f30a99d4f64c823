//! API tokens. Only the SHA-256 of each secret is stored, so reading the tokens file or the chain grants no access.
//!
//! - In a running gateway, `store` has the valid tokens, and `follower` keeps them in step with the chain.
//! - [`cli`] is `raftbank-httpd token`. [`commands`] works on the file; `cluster` and `import` work on the cluster,
//!   through `node`. `definition` checks the options of a new token, `used` its name and prefix, and `listing` prints
//!   the table.
//! - `storage`: the file on disk. `document`: its text, entry by entry. `entry`: the format of one token.
//! - `chain`: the tokens as settings. `kept`: the files beside the tokens file.
//! - `secret`: generating and hashing secrets. `delivery`: printing a new one. `expiry`: when they stop working.

mod chain;
pub mod cli;
mod cluster;
pub mod commands;
mod definition;
mod delivery;
mod document;
mod entry;
mod expiry;
mod follower;
mod import;
mod kept;
mod listing;
mod node;
mod secret;
mod storage;
mod store;
#[cfg(test)]
mod tests;
mod used;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbank_client::ledger::{Author, Hash, RequestId};
use raftbank_os::time::now_ms;
use raftbank_service::Failure;

use self::document::Document;
pub use self::expiry::Expiry;
pub use self::follower::Follower;
pub use self::secret::PREFIX as SECRET_PREFIX;
use self::secret::Scheme;
pub use self::store::TokenStore;
use crate::rights::{Denied, Rights, Role};

/// The most problems that one message lists.
const PROBLEMS_MAX: usize = 20;

/// A token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// Its name, which is the author of its requests.
    pub name: Author,
    /// The hash of its secret.
    pub sha256: Hash,
    /// The hash of the previous secret, during a rotation.
    old_sha256: Option<Hash>,
    /// When the secret stops working.
    pub expires: Option<Expiry>,
    /// The same for the previous secret, which a renewal does not extend.
    old_expires: Option<Expiry>,
    /// The prefix of its request ids, which no other token may use.
    pub ids: Option<RequestId>,
    /// When a token that is restricted to accounts was created, in Unix milliseconds.
    created_ms: Option<u64>,
    /// Its permissions.
    pub rights: Rights,
}

impl Token {
    /// The hashes of its secret and of the previous one.
    fn secrets(&self) -> impl Iterator<Item = Hash> {
        [self.sha256].into_iter().chain(self.old_sha256)
    }

    /// Whether it wrote a request with this author and block time. The ledger records only the name, so a restricted
    /// token goes by the time too, and inherits nothing from an earlier holder of its name.
    pub fn is_author(&self, by: Option<&Author>, time_ms: u64) -> bool {
        !self.rights.only_reads()
            && by == Some(&self.name)
            && self.created_ms.is_none_or(|created_ms| created_ms <= time_ms)
    }

    /// The key of the setting that exists once its secret is revoked.
    pub fn revoked_key(&self) -> String {
        chain::revoked_key(self.sha256)
    }

    /// The token with only its newest secret.
    fn without_old_secret(&self) -> Self {
        Self { old_sha256: None, old_expires: None, ..self.clone() }
    }

    /// The token with only its previous secret, during a rotation.
    fn previous(&self) -> Option<Self> {
        Some(Self { sha256: self.old_sha256?, expires: self.old_expires, ..self.without_old_secret() })
    }

    /// Records the time for [`Token::is_author`]. Call it once the last holder of the name is known to be revoked.
    fn set_created(&mut self) {
        self.created_ms = (!self.rights.accounts.is_empty()).then(now_ms);
    }

    /// Whether no other token may have its name.
    fn needs_unique_name(&self) -> bool {
        self.rights.has(Role::Spend)
    }

    /// Whether it has expired.
    pub fn has_expired(&self) -> bool {
        self.expires.is_some_and(Expiry::has_passed)
    }

    /// Returns once it has expired.
    pub async fn expiry(&self) {
        let Some(expires) = self.expires else { return std::future::pending().await };
        while let Some(remaining) = expires.remaining() {
            // In stages, because the clock may be set meanwhile.
            tokio::time::sleep(remaining.min(Duration::from_secs(1))).await;
        }
    }
}

/// The valid tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens {
    by_sha256: BTreeMap<Hash, Arc<Token>>,
    /// Reserved prefixes of request ids.
    prefixes: BTreeSet<String>,
    /// Whether the file has the gateway accept the cluster's tokens.
    uses_cluster: bool,
    /// The errors of the entries that were left out.
    problems: Vec<String>,
}

impl Tokens {
    /// Reads the file, leaving out invalid entries. If there is none, there are no tokens.
    ///
    /// # Errors
    /// It cannot be read, or is not TOML.
    pub fn load(path: &Path) -> Result<Self, Failure> {
        Document::load(path).map(|document| Self::of(&document))
    }

    fn of(document: &Document) -> Self {
        let prefixes = document.entries.iter().filter_map(|entry| entry.ids()).chain(&document.reserved);
        let mut by_sha256 = BTreeMap::new();
        for token in document.entries.iter().filter_map(|entry| entry.token()) {
            by_sha256.insert(token.sha256, Arc::new(token.without_old_secret()));
        }
        for old in document.entries.iter().filter_map(|entry| entry.token()?.previous()) {
            by_sha256.entry(old.sha256).or_insert_with(|| Arc::new(old));
        }
        let prefixes = prefixes.map(ToString::to_string).collect();
        Self { by_sha256, prefixes, uses_cluster: document.uses_cluster, problems: document.problems() }
    }

    /// Checks that everything in the file at `path` was understood.
    ///
    /// # Errors
    /// The line and key of each mistake.
    pub fn check(&self, path: &Path) -> Result<(), Failure> {
        if self.problems.is_empty() {
            return Ok(());
        }
        let mut lines = self.problems.iter().take(PROBLEMS_MAX).cloned().collect::<Vec<_>>();
        if self.problems.len() > PROBLEMS_MAX {
            lines.push(format!("{} more", self.problems.len() - PROBLEMS_MAX));
        }
        Err(storage::invalid(path, lines.join("; ")))
    }

    /// These tokens without those that were revoked while the file could not be loaded; `None` if there are none.
    pub fn without_revoked(&self, path: &Path) -> Option<Self> {
        let start = storage::read(path, storage::WRITE_BYTES_MAX).ok()?;
        let start = String::from_utf8_lossy(&start);
        let names: Vec<_> = document::tombstones(&start).collect();
        let is_revoked = |token: &Token| names.contains(&token.name.as_str());
        self.by_sha256.values().any(|token| is_revoked(token)).then(|| {
            let mut left = self.clone();
            left.by_sha256.retain(|_, token| !is_revoked(token));
            left
        })
    }

    /// The token with this secret, even if it has expired.
    pub fn find(&self, secret: &str) -> Option<Arc<Token>> {
        let with = |scheme: Scheme| self.by_sha256.get(&scheme.hash(secret)).filter(|token| scheme.suits(token));
        Scheme::ALL.into_iter().find_map(with).cloned()
    }

    /// Whether this token is still valid, with the same rights.
    pub fn have(&self, token: &Token) -> bool {
        // The address spares each row of a batch a comparison of all scopes.
        let is_same = |now: &Arc<Token>| std::ptr::eq(&**now, token) || **now == *token;
        !token.has_expired() && self.by_sha256.get(&token.sha256).is_some_and(is_same)
    }

    /// Checks that the token may use this id now.
    ///
    /// # Errors
    /// The id is reserved for another token or lacks this one's prefix, or the token is no longer valid.
    pub fn check_id(&self, token: &Token, id: &RequestId) -> Result<(), Denied> {
        if !self.have(token) {
            return Err(Denied::Revoked);
        }
        let begins = |prefix: &RequestId| id.as_str().starts_with(prefix.as_str());
        match &token.ids {
            Some(prefix) if !begins(prefix) => {
                Err(Denied::Id(format!("request id {id} must start with your token's prefix, {prefix}")))
            }
            None if self.is_reserved(id.as_str()) => {
                Err(Denied::Id(format!("request id {id} has a prefix reserved for another token; choose another id")))
            }
            _ => Ok(()),
        }
    }

    fn is_reserved(&self, id: &str) -> bool {
        // A reserved prefix of the id sorts before it, and so does everything between the two. So it is the nearest
        // one, or else a prefix of what the id shares with that.
        let mut candidate = id;
        while let Some(nearest) =
            self.prefixes.range::<str, _>((Bound::Unbounded, Bound::Included(candidate))).next_back()
        {
            let shared = nearest.bytes().zip(candidate.bytes()).take_while(|(one, other)| one == other).count();
            if shared == nearest.len() {
                return true;
            }
            // Ids are ASCII.
            candidate = &candidate[..shared];
        }
        false
    }

    /// Whether the file has the gateway accept the cluster's tokens.
    pub fn uses_cluster(&self) -> bool {
        self.uses_cluster
    }

    /// The number of secrets.
    pub fn count(&self) -> usize {
        self.by_sha256.len()
    }
}
