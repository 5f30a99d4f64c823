//! Dry runs: the outcome that a write would have.

use raftbank_api::{ApiError, Written};
use raftbank_ledger::{Entry, Request};

use crate::{AccountAfter, Culprit, NodeClient, WriteOptions, WriteReport};

/// The outcome that a write would have now. Another write may commit before the real one.
#[derive(Clone, Debug)]
pub struct DryRun {
    /// The outcome. The position is that of the next block, unless the id is already recorded.
    pub written: Written,
    /// The entry that would be recorded, or that is. That of a transaction has the amounts of its captures and refunds.
    pub entry: Entry,
    /// The accounts involved, afterwards; empty if it would be refused.
    pub balances: Vec<AccountAfter>,
    /// The cause of its refusal.
    pub culprit: Culprit,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Executes a write after everything that was acknowledged before this call, and records nothing: its id stays
    /// free.
    pub async fn dry_run(&self, request: &Request) -> Result<DryRun, ApiError> {
        let options = WriteOptions { is_dry_run: true, ..WriteOptions::default() };
        let WriteReport { written, entry, balances, culprit, .. } = self.exchange(request, options).await?.report;
        Ok(DryRun { written, entry: entry.expect("a dry run has one"), balances, culprit })
    }
}
