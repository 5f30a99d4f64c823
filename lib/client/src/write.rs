//! The write pipeline that `bankctl` and the gateway share: send or dry-run a request, then explain its refusal, or
//! collect its effects and warnings.

mod dry_run;
mod refund;
mod refusal;
mod send;
mod transaction;
mod warnings;

use raftbank_api::{ApiError, WriteOutcome, Written};
use raftbank_ledger::{Entry, LineKind, Operation, Request, RequestId};

pub use self::dry_run::DryRun;
pub use self::refund::PreparedRefund;
pub use self::refusal::{Culprit, Decided};
pub use self::transaction::{Prepared, StepError};
use crate::{AccountAfter, NodeClient};

/// Options of [`NodeClient::execute`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WriteOptions {
    /// Record nothing, and report what would happen.
    pub is_dry_run: bool,
    /// The request refunds the remainder of a payment: see [`PreparedRefund::is_remainder`].
    pub is_remainder: bool,
    /// The id was generated for this call, so the request cannot be a duplicate.
    pub has_generated_id: bool,
}

/// Everything that a caller reports about a write that has an outcome.
#[derive(Clone, Debug)]
pub struct WriteReport {
    /// The request id.
    pub id: RequestId,
    /// The outcome. A dry run has the position of the next block, unless it is a duplicate.
    pub written: Written,
    /// Whether this was a dry run.
    pub is_dry_run: bool,
    /// The entry of a dry run, or of a committed request whose execution added results to it.
    pub entry: Option<Entry>,
    /// The accounts involved, afterwards. Empty after a refusal.
    pub balances: Vec<AccountAfter>,
    /// The leg or step and the account that caused a refusal.
    pub culprit: Culprit,
    /// That account as the request found it, if it lacked the funds for a single payment.
    pub funds: Option<AccountAfter>,
    /// Probable mistakes in a request that commits.
    pub warnings: Vec<String>,
}

impl WriteReport {
    fn new(request: &Request, written: Written, balances: Vec<AccountAfter>) -> Self {
        Self {
            id: request.id.clone(),
            written,
            is_dry_run: false,
            entry: None,
            balances,
            culprit: Culprit::default(),
            funds: None,
            warnings: Vec::new(),
        }
    }

    /// Whether the request committed, or would.
    pub fn is_committed(&self) -> bool {
        self.written.outcome == WriteOutcome::Committed
    }
}

impl NodeClient {
    /// Executes a write at most once per id, or dry-runs it. A refusal by the ledger is a report, not an error.
    ///
    /// # Errors
    /// The write has no outcome; see the [crate documentation](crate).
    pub async fn execute(&self, request: &Request, options: WriteOptions) -> Result<WriteReport, ApiError> {
        // The rare paths are boxed, so that they do not enlarge the future of every payment.
        let mut report = match options.is_dry_run {
            true => Box::pin(self.report_dry_run(request, options.is_remainder)).await?,
            false => self.report_write(request, options).await?,
        };
        if report.is_committed() && !matches!(request.operation, Operation::Transfer { .. }) {
            report.warnings = Box::pin(self.warnings(request)).await;
        }
        Ok(report)
    }

    async fn report_write(&self, request: &Request, options: WriteOptions) -> Result<WriteReport, ApiError> {
        let (mut written, balances) = match options.is_remainder {
            true => Box::pin(self.submit_remainder(request)).await?,
            false => self.write_with_balances(request).await?,
        };
        written.duplicate &= !options.has_generated_id;
        let mut report = WriteReport::new(request, written, balances);
        let has_effects =
            || request.operation.steps().any(|step| !matches!(step.kind, LineKind::Transfer | LineKind::Hold));
        if !report.is_committed() {
            (report.culprit, report.funds) = Box::pin(self.explain_one(&report.written)).await;
        } else if request.attestation().is_some() {
            report.entry = Some(Box::pin(self.attested(&report.written)).await?);
        } else if request.transaction().is_some() && has_effects() {
            // The write has committed, so a failure to read it back must not become an error.
            report.entry = Box::pin(self.recorded(&report.written)).await.ok();
        }
        Ok(report)
    }
}
