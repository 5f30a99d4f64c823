//! The table of `token list`.

use std::collections::BTreeSet;

use raftbank_client::ledger::RequestId;
use raftbank_client::text::visible;

use super::chain::ChainTokens;
use super::document::{Document, ParseResult};
use super::kept::Revocations;
use super::{Expiry, Token};
use crate::rights::{Role, Scope, ends_at_separator};

type Row = [String; 7];

/// Follows a value that `token add` refuses by default.
pub const MARK: &str = "(!)";
/// A width is at most 65,535, and a token may list thousands of accounts.
const WIDTH_MAX: usize = 200;

/// The cluster's tokens if this gateway uses them, and then the other tokens of its file.
pub fn table(document: &Document, chain: &ChainTokens, revoked_here: &Revocations, uses_cluster: bool) -> String {
    let row_of = |token: &Token| match &token.sha256 {
        sha256 if chain.revoked.contains_key(sha256) => ended(token.name.as_str(), "(revoked)", token.ids.as_ref()),
        sha256 if revoked_here.contains_key(sha256) => {
            ended(token.name.as_str(), "(revoked only here)", token.ids.as_ref())
        }
        _ => row(token, old_secret(token, chain, revoked_here).as_ref()),
    };
    let mut rows = vec![["NAME", "ROLES", "ACCOUNTS", "UP TO", "IDS", "EXPIRES", "PAYEES"].map(str::to_owned)];
    if uses_cluster {
        rows.extend(chain.newest().values().map(|secret| row_of(&secret.token)));
    }
    for entry in &document.entries {
        rows.push(match &entry.state {
            ParseResult::Valid(token) if uses_cluster && chain.live.contains_key(&token.sha256) => continue,
            ParseResult::Valid(token) => row_of(token),
            ParseResult::Disabled { problem, .. } => {
                let state = if problem.is_some() { "(invalid)" } else { "(disabled)" };
                ended(entry.name().unwrap_or("?"), state, entry.ids())
            }
        });
    }
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0).min(WIDTH_MAX);
    let widths = [0, 1, 2, 3, 4, 5, 6].map(width);
    // Scripts read the expiry from the end of the line, so the last column appears only when it is needed.
    let has_payees = rows[1..].iter().any(|row| row[6] != "-");
    let columns = widths.len() - usize::from(!has_payees);
    let line = |row: &Row| {
        let cells = row.iter().zip(widths).take(columns).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    rows.iter().map(line).collect()
}

/// The names of the tokens whose previous secret still works.
pub fn renewed(document: &Document, chain: &ChainTokens, revoked_here: &Revocations) -> Vec<String> {
    let in_file = document.entries.iter().filter_map(|entry| entry.token());
    let all = chain.live.values().map(|secret| &*secret.token).chain(in_file);
    let is_renewed = |token: &&Token| old_secret(token, chain, revoked_here).is_some_and(|old| !old.has_expired());
    let names: BTreeSet<_> = all.filter(is_renewed).map(|token| token.name.to_string()).collect();
    names.into_iter().collect()
}

/// The secret that a token's newest has replaced, unless that is revoked.
fn old_secret(token: &Token, chain: &ChainTokens, revoked_here: &Revocations) -> Option<Token> {
    let old = match chain.live.get(&token.sha256) {
        Some(secret) => Token::clone(&chain.live.get(&secret.replaces?)?.token),
        None => token.previous()?,
    };
    Some(old).filter(|old| !chain.revoked.contains_key(&old.sha256) && !revoked_here.contains_key(&old.sha256))
}

fn end(expires: Option<Expiry>, never: &str) -> String {
    match expires {
        None => never.to_owned(),
        Some(expires) if expires.has_passed() => format!("{expires} (expired)"),
        Some(expires) => expires.to_string(),
    }
}

fn prefix(ids: Option<&RequestId>) -> String {
    ids.map_or_else(|| "-".to_owned(), |ids| format!("{ids}..."))
}

fn scope(scope: &Scope) -> String {
    String::from(scope.clone()) + if scope.is_partial_prefix() { MARK } else { "" }
}

/// The row of a token that does not work.
fn ended(name: &str, state: &str, ids: Option<&RequestId>) -> Row {
    [visible(name).as_ref(), state, "-", "-", &prefix(ids), "-", "-"].map(str::to_owned)
}

fn row(Token { name, rights, expires, ids, .. }: &Token, old: Option<&Token>) -> Row {
    let joined = |items: Vec<String>, none: &str| if items.is_empty() { none.to_owned() } else { items.join(",") };
    [
        name.to_string(),
        joined(rights.roles.iter().map(ToString::to_string).collect(), "-"),
        joined(rights.accounts.iter().map(scope).collect(), if rights.is_metrics_only() { "-" } else { "all" }),
        joined(rights.up_to.iter().cloned().map(String::from).collect(), "-"),
        match ids {
            None if rights.has(Role::Spend) => format!("any{MARK}"),
            Some(ids) if !ends_at_separator(ids.as_str()) => format!("{}{MARK}", prefix(Some(ids))),
            _ => prefix(ids.as_ref()),
        },
        match old.filter(|old| old.expires != *expires) {
            Some(old) => format!("old secret: {}; new: {}", end(old.expires, "never"), end(*expires, "never")),
            None => end(*expires, "-"),
        },
        joined(rights.payees.iter().map(scope).collect(), "-"),
    ]
}
