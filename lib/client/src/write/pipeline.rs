//! The write pipeline that `bankctl` and the gateway share: send or dry-run a request, then explain its refusal, or
//! collect its effects and warnings.

use raftbank_api::ApiError;
use raftbank_ledger::{LineKind, Operation, Request};

use super::report::WriteReport;
use crate::boxed;
use crate::input::names::usage_error;
use crate::{NodeClient, legacy};

/// Options of [`NodeClient::execute`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WriteOptions {
    /// Record nothing, and report what would happen.
    pub is_dry_run: bool,
    /// The request refunds the remainder of a payment: see [`PreparedRefund::is_remainder`](crate::PreparedRefund).
    pub is_remainder: bool,
    /// The id was generated for this call, so the request cannot be a duplicate.
    pub has_generated_id: bool,
}

impl NodeClient {
    /// Executes a write at most once per id, or dry-runs it. A refusal by the ledger is a report, not an error.
    ///
    /// # Errors
    /// The write has no outcome; see the [crate documentation](crate).
    pub async fn execute(&self, request: &Request, options: WriteOptions) -> Result<WriteReport, ApiError> {
        if matches!(request.operation, Operation::Annotate { .. }) {
            if request.metadata.is_empty() {
                return Err(usage_error("bad_metadata", "an annotation needs at least one pair of metadata"));
            }
            self.check_annotation(request).await?;
        }
        let report = match options.is_dry_run {
            true => self.report_dry_run(request, options.is_remainder).await,
            false => self.report_write(request, options).await,
        };
        let mut report = report.map_err(|error| legacy::explain_rejection(request, error))?;
        if report.is_committed() && !matches!(request.operation, Operation::Transfer { .. }) {
            report.warnings = self.find_warnings(request).await;
        }
        Ok(report)
    }

    #[boxed(Sync)]
    async fn report_write(&self, request: &Request, options: WriteOptions) -> Result<WriteReport, ApiError> {
        let (mut written, balances) = match options.is_remainder {
            true => self.submit_remainder(request).await?,
            false => self.write_with_balances(request).await?,
        };
        written.duplicate &= !options.has_generated_id;
        let mut report = WriteReport::new(request, written, balances);
        let has_effects = || {
            request
                .operation
                .steps()
                .any(|step| !matches!(step.kind, LineKind::Transfer | LineKind::Hold | LineKind::Open))
        };
        if !report.is_committed() {
            (report.culprit, report.funds) = self.explain_one(&report.written).await;
        } else if request.attestation().is_some() {
            report.entry = Some(self.attested(&report.written).await?);
        } else if request.transaction().is_some() && has_effects() {
            // The write has committed, so a failure to read it back must not become an error.
            report.entry = self.recorded(&report.written).await.ok();
        }
        Ok(report)
    }
}
