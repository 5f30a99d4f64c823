//! The table of `token list`.

use raftbank_client::ledger::RequestId;
use raftbank_client::text::visible;

use super::Token;
use super::chain::ChainTokens;
use super::document::{Document, ParseResult};
use super::kept::Revocations;

type Row = [String; 7];

/// A width is at most 65,535, and a token may list thousands of accounts.
const WIDTH_MAX: usize = 200;

/// The cluster's tokens if this gateway uses them, and then the other tokens of its file.
pub fn table(document: &Document, chain: &ChainTokens, revoked_here: &Revocations, uses_cluster: bool) -> String {
    let row_of = |token: &Token| match &token.sha256 {
        sha256 if chain.revoked.contains_key(sha256) => ended(token.name.as_str(), "(revoked)", token.ids.as_ref()),
        sha256 if revoked_here.contains_key(sha256) => {
            ended(token.name.as_str(), "(revoked only here)", token.ids.as_ref())
        }
        _ => row(token),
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

fn prefix(ids: Option<&RequestId>) -> String {
    ids.map_or_else(|| "-".to_owned(), |ids| format!("{ids}..."))
}

/// The row of a token that does not work.
fn ended(name: &str, state: &str, ids: Option<&RequestId>) -> Row {
    [visible(name).as_ref(), state, "-", "-", &prefix(ids), "-", "-"].map(str::to_owned)
}

fn row(Token { name, rights, expires, ids, .. }: &Token) -> Row {
    let joined = |items: Vec<String>, none: &str| if items.is_empty() { none.to_owned() } else { items.join(",") };
    [
        name.to_string(),
        joined(rights.roles.iter().map(ToString::to_string).collect(), "-"),
        joined(
            rights.accounts.iter().cloned().map(String::from).collect(),
            if rights.is_metrics_only() { "-" } else { "all" },
        ),
        joined(rights.up_to.iter().cloned().map(String::from).collect(), "-"),
        prefix(ids.as_ref()),
        match expires {
            None => "-".to_owned(),
            Some(expires) if expires.has_passed() => format!("{expires} (expired)"),
            Some(expires) => expires.to_string(),
        },
        joined(rights.payees.iter().cloned().map(String::from).collect(), "-"),
    ]
}
