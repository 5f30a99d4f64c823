//! The cluster tokens that a restore makes valid. It may undo a revocation, or bring production's tokens to staging.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::settings::{REVOKED_PREFIX, TOKEN_PREFIX};
use raftbank_ledger::{Author, Block, Operation, Outcome, State};
use raftbank_os::time::{now, parse_utc};
use serde::{Deserialize, Serialize};

/// The most tokens that the text lists.
const LISTED_MAX: usize = 1_000;

/// A token with a valid secret. The gateway knows the other fields.
#[derive(Debug, Deserialize, Serialize)]
pub struct ValidToken {
    name: Author,
    roles: Vec<String>,
    expires: Option<String>,
    /// A dropped block revokes one of its secrets.
    #[serde(default)]
    revoked_later: bool,
}

/// The hashes of the secrets that a block revokes.
pub fn revoked_by(block: &Block) -> impl Iterator<Item = Vec<u8>> {
    let committed = block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed);
    committed.filter_map(|entry| match &entry.request.operation {
        Operation::Put { key, .. } => key.strip_prefix(REVOKED_PREFIX.as_bytes()).map(<[u8]>::to_vec),
        _ => None,
    })
}

/// The tokens that are neither revoked nor expired in `state`, those with a secret in `revoked_later` first.
pub fn valid(state: &State, revoked_later: &BTreeSet<Vec<u8>>) -> Vec<ValidToken> {
    let mut by_name: BTreeMap<Author, ValidToken> = BTreeMap::new();
    for (key, value) in state.values_under(TOKEN_PREFIX.as_bytes(), None) {
        let hash = &key[TOKEN_PREFIX.len()..];
        // No gateway accepts a value that is malformed.
        let Ok(token) = serde_json::from_slice::<ValidToken>(value) else { continue };
        let has_expired = token.expires.as_deref().and_then(parse_utc).is_some_and(|expires| expires < now());
        if has_expired || state.value(&[REVOKED_PREFIX.as_bytes(), hash].concat()).is_some() {
            continue;
        }
        by_name.entry(token.name.clone()).or_insert(token).revoked_later |= revoked_later.contains(hash);
    }
    let mut tokens: Vec<_> = by_name.into_values().collect();
    tokens.sort_by_key(|token| !token.revoked_later);
    tokens
}

/// The lines of the report; none if there is no token.
pub fn describe(tokens: &[ValidToken]) -> Vec<String> {
    if tokens.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![format!(
        "tokens that become valid: {}. Revocations after \
         the backup are undone. Before clients connect, revoke those that must not work here: raftbank-httpd token \
         revoke NAME",
        tokens.len()
    )];
    for token in tokens.iter().take(LISTED_MAX) {
        let mark = if token.revoked_later { "  (a dropped block revokes its secret)" } else { "" };
        lines.push(format!("  {}  {}{mark}", token.name, token.roles.join(",").escape_debug()));
    }
    if tokens.len() > LISTED_MAX {
        lines.push(format!("  and {} more, which the JSON output lists", tokens.len() - LISTED_MAX));
    }
    lines.push(String::new());
    lines
}
