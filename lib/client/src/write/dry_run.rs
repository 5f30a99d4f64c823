//! Dry runs: the outcome that a write would have.

use raftbank_api::{ApiError, NodeReply, NodeRequest, UNSUPPORTED, Written};
use raftbank_ledger::{Entry, Request};

use super::refusal::{self, Culprit};
use super::report::WriteReport;
use crate::boxed;
use crate::read::accounts::after;
use crate::transport::{answer, damaged, unexpected};
use crate::{AccountAfter, NodeClient};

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
        Ok(self.dry_run_with_funds(request, false).await?.0)
    }

    #[boxed(Sync)]
    pub(super) async fn report_dry_run(&self, request: &Request, is_remainder: bool) -> Result<WriteReport, ApiError> {
        let (DryRun { written, entry, balances, culprit }, funds) =
            self.dry_run_with_funds(request, is_remainder).await?;
        let report = WriteReport::new(request, written, balances);
        Ok(WriteReport { is_dry_run: true, entry: Some(entry), culprit, funds, ..report })
    }

    async fn dry_run_with_funds(
        &self,
        request: &Request,
        is_remainder: bool,
    ) -> Result<(DryRun, Option<AccountAfter>), ApiError> {
        let height_min = self.caught_up_height().await?;
        let query =
            NodeRequest::ExplainedDryRun { request: request.encode(), by: String::new(), height_min, is_remainder };
        let reply = match self.ask(query).await {
            Err(error) if error.code == UNSUPPORTED => self.legacy_dry_run(request, height_min).await?,
            reply => reply?,
        };
        let (written, entry, balances, cause) = answer!(reply,
            NodeReply::ExplainedDryRun { written, entry, balances, cause } => (written, entry, balances, cause))?;
        let entry =
            if written.duplicate { self.recorded(&written).await? } else { Entry::decode(&entry).map_err(damaged)? };
        let (culprit, funds) = match entry.request.transaction() {
            Some(_) => (Culprit::of_transaction(&entry), None),
            None if written.duplicate => self.explain_one(&written).await,
            None => refusal::decode(cause),
        };
        Ok((DryRun { written, entry, balances: after(balances)?, culprit }, funds))
    }

    /// The entry that a write has left in the chain.
    pub async fn recorded(&self, written: &Written) -> Result<Entry, ApiError> {
        let block = self.current(|| self.block(written.height)).await?;
        let entry = block.entries.into_iter().nth(written.index as usize);
        entry.ok_or_else(|| unexpected(&NodeReply::Written(written.clone())))
    }
}
