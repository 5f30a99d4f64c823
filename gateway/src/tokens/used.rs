//! The names and id prefixes that tokens have. No new token may share either.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::ledger::RequestId;
use raftbank_client::text::visible;
use raftbank_service::Failure;

use super::Token;
use super::commands::bad_argument;
use super::document::Document;

/// The names and prefixes in use.
#[derive(Default)]
pub struct UsedNamesAndPrefixes {
    names: BTreeSet<String>,
    /// With the name of each one's token.
    prefixes: BTreeMap<String, String>,
}

impl UsedNamesAndPrefixes {
    /// Adds the entries of a file, invalid ones too.
    pub fn add_file(&mut self, document: &Document) {
        for entry in &document.entries {
            self.add(entry.name().unwrap_or("without a name"), entry.ids());
        }
    }

    pub fn add_token(&mut self, token: &Token) {
        self.add(token.name.as_str(), token.ids.as_ref());
    }

    fn add(&mut self, name: &str, ids: Option<&RequestId>) {
        self.names.insert(name.to_owned());
        self.prefixes.extend(ids.map(|ids| (ids.to_string(), name.to_owned())));
    }

    /// The number of tokens.
    pub fn count(&self) -> usize {
        self.names.len()
    }

    pub fn has_name(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Checks that a new token's name and prefix are free.
    pub fn check(&self, token: &Token) -> Result<(), Failure> {
        let name = &token.name;
        if self.names.contains(name.as_str()) {
            let why =
                format!("token {name} already exists; to replace it, first run: raftbank-httpd token revoke {name}");
            return Err(bad_argument("name", why));
        }
        let Some(ids) = token.ids.as_ref().map(RequestId::as_str) else { return Ok(()) };
        let longer = self.prefixes.range(ids.to_owned()..).next().filter(|(other, _)| other.starts_with(ids));
        let shorter = || (1..ids.len()).find_map(|end| self.prefixes.get_key_value(&ids[..end]));
        let Some((other, owner)) = longer.or_else(shorter) else { return Ok(()) };
        let why = format!("prefix {ids} overlaps {other} of token {}; choose another prefix", visible(owner));
        Err(bad_argument("--ids", why))
    }
}
