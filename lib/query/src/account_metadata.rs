//! The metadata of an account, which is that of the request that opened it.

use raftbank_api::ACCOUNT_METADATA_KEY;
use raftbank_ledger::{Account, Metadata, Operation, Outcome};

use crate::{Error, Position, Source};

/// Returns an account's metadata as of block `height`. Reopening the account with other metadata replaces it.
///
/// # Errors
/// See [`Error`].
pub fn account_metadata(source: &impl Source, account: &Account, height: u64) -> Result<Metadata, Error> {
    let mut metadata = Metadata::default();
    let span = Position(0)..=Position::end_of(height);
    source.with_metadata(ACCOUNT_METADATA_KEY, account.as_str(), span, &mut |position| {
        // The index ignores letter case, and account names do not.
        let (_, entry) = source.entry(position)?;
        let opens = matches!(&entry.request.operation, Operation::Open { account: opened, .. } if opened == account);
        if opens && entry.outcome == Outcome::Committed {
            metadata = entry.request.metadata;
        }
        Ok(metadata.is_empty())
    })?;
    Ok(metadata)
}
