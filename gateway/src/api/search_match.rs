//! Matches a search against only what a restricted token may see. The node has matched the whole request, so its hit
//! alone would confirm a guess about a foreign step or hold, or about the reason for a freeze.

use raftbank_client::api::SearchQuery;
use raftbank_client::ledger::Account;
use raftbank_client::{Matcher, Moved};

use crate::rights::Rights;

/// Redacts a row that the node has found, and returns whether what is left matches.
pub fn redact_and_match(row: &mut Moved, query: &SearchQuery, rights: &Rights) -> bool {
    rights.redact_row(row);
    let sees = |account: &Account| rights.sees(account);
    rights.sees_row(row) && Matcher::new(query).restricted(&sees).matches_row(row)
}
