//! The rows of accounts' metadata. Each has the whole result, so a reader needs only the last one.
//!
//! The row of an annotation has the number of pairs, and each key and value after its length. That of a request that
//! opens the account with metadata is empty, because its entry has the result, and can open many accounts.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, Metadata, Operation, Outcome, Outline};
use raftbank_query::{Position, annotated, opened_accounts};

use crate::rows::KeyValue;
use crate::{Error, View, keys, varint};

/// The rows that a block adds to `view`, which ends just before it: at most one for each account.
pub fn rows(view: &View, block: &Outline<'_>) -> Result<Vec<KeyValue>, Error> {
    // With the index of the last request, and whether that is an annotation.
    let mut changed: BTreeMap<&Account, (u32, Metadata, bool)> = BTreeMap::new();
    for (index, entry) in &block.decoded {
        let request = &entry.request;
        if entry.outcome != Outcome::Committed || request.metadata.is_empty() {
            continue;
        }
        if let Operation::Annotate { account } = &request.operation {
            let current = match changed.remove(account) {
                Some((_, current, _)) => current,
                None => view.account_metadata(account, view.height())?,
            };
            changed.insert(account, (*index, annotated(&current, &request.metadata), true));
        }
        for (account, _) in opened_accounts(&request.operation) {
            changed.insert(account, (*index, request.metadata.clone(), false));
        }
    }
    let row = |(account, (index, metadata, is_annotation)): (&Account, (u32, Metadata, bool))| {
        let position = Position::new(block.header.height, index);
        let key = keys::with(&keys::named(keys::ACCOUNT_METADATA, account.as_str()), position.0);
        (key, if is_annotation { encode(&metadata) } else { Vec::new() })
    };
    Ok(changed.into_iter().map(row).collect())
}

impl View {
    /// See [`raftbank_query::Source::account_metadata`].
    pub(crate) fn account_metadata(&self, account: &Account, height: u64) -> Result<Metadata, Error> {
        let prefix = keys::named(keys::ACCOUNT_METADATA, account.as_str());
        match self.last_row(&prefix, Position::end_of(height).0, height)? {
            None => Ok(Metadata::default()),
            Some((key, row)) if row.is_empty() => Ok(self.entry(Position(keys::suffix(&key)))?.1.request.metadata),
            Some((_, row)) => decode(&row).ok_or_else(|| Error::malformed("account's metadata")),
        }
    }
}

fn encode(metadata: &Metadata) -> Vec<u8> {
    let mut row = Vec::new();
    varint::put(&mut row, metadata.iter().count() as u128);
    for text in metadata.iter().flat_map(|(key, value)| [key, value]) {
        varint::put(&mut row, text.len() as u128);
        row.extend_from_slice(text.as_bytes());
    }
    row
}

fn decode(mut row: &[u8]) -> Option<Metadata> {
    let count: usize = varint::take(&mut row)?;
    let mut text = || {
        let length: usize = varint::take(&mut row)?;
        std::str::from_utf8(row.split_off(..length)?).ok()
    };
    let pairs: Option<Vec<_>> = (0..count).map(|_| Some((text()?, text()?))).collect();
    pairs.map(Metadata::merged)
}
