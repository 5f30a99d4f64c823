//! Sends or dry-runs a request, for `bankctl` and the gateway alike.
//!
//! A client that hears nothing cannot tell whether its request or the reply was lost. So every write has an id, which
//! the ledger executes at most once, and the client repeats the same bytes, at any node, until it has an outcome or its
//! deadline passes. A repetition of a recorded request returns the first outcome, marked as a duplicate.
//!
//! A call therefore ends in one of three ways, which callers must keep apart: with an outcome (committed or refused),
//! as certainly not executed, or as unknown. After the last, only a retry with the same id is safe.
//!
//! The node's one reply has all that is reported, so the balances and effects in it come from one state.

use raftbank_api::{ApiError, FailKind, NodeReply, Write, codes};
use raftbank_ledger::{Operation, Request, Step};

use super::report::WriteReport;
use super::{doubts, send};
use crate::transport::answer;
use crate::{NodeClient, boxed};

/// Options of [`NodeClient::execute`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WriteOptions {
    /// Record nothing, and report what would happen.
    pub is_dry_run: bool,
    /// The request refunds the remainder of a payment: see [`Built::is_remainder`](crate::Built).
    pub is_remainder: bool,
    /// The id was generated for this call, so the request cannot be a duplicate.
    pub has_generated_id: bool,
}

impl NodeClient {
    /// Executes a write at most once per id, or dry-runs it. A refusal by the ledger is a report, not an error.
    ///
    /// # Errors
    /// The write has no outcome; see the [crate documentation](crate). A success is complete: if what moved cannot be
    /// read, the error is `outcome_unknown`, and a retry returns it.
    pub async fn execute(&self, request: &Request, options: WriteOptions) -> Result<WriteReport, ApiError> {
        if matches!(request.operation, Operation::Annotate { .. }) {
            // Boxed, so that the rare paths do not enlarge the future of every payment.
            Box::pin(self.check_annotation(request)).await?;
        }
        if doubts::needs_check(request) {
            self.check_doubts(request, options).await?;
        }
        match self.exchange(request, options).await {
            Err(error) if options.is_remainder && error.code == codes::ID_REUSED => {
                self.recall_remainder(request, options, error).await
            }
            result => result,
        }
    }

    /// The outcome that a write would have after everything that was acknowledged before this call. Nothing is recorded,
    /// so its id stays free, and another write may commit before the real one.
    ///
    /// # Errors
    /// As [`NodeClient::execute`].
    pub async fn dry_run(&self, request: &Request) -> Result<WriteReport, ApiError> {
        self.exchange(request, WriteOptions { is_dry_run: true, ..WriteOptions::default() }).await
    }

    #[boxed(Sync)]
    pub(super) async fn exchange(&self, request: &Request, options: WriteOptions) -> Result<WriteReport, ApiError> {
        let WriteOptions { is_dry_run, is_remainder, has_generated_id } = options;
        let dry_run = is_dry_run.then_some(self.consistency);
        let write = Write { with_details: true, is_remainder, dry_run, ..Write::one(send::encode(request)) };
        let mut reply = answer!(self.ask(write).await?, NodeReply::Executed(reply) => reply)?;
        // Nobody else knows a generated id, so its first execution was an earlier attempt of this very call.
        reply.written.duplicate &= !has_generated_id;
        let report = WriteReport::decode(request, *reply, is_dry_run);
        report.map_err(|error| if is_dry_run { error } else { unreadable(request, &error) })
    }

    /// Two attempts to refund the remainder differ if another refund commits between them. This repeats the recorded
    /// amount and form. The ledger still compares payment, memo, date and metadata.
    #[boxed(Sync)]
    async fn recall_remainder(
        &self,
        request: &Request,
        options: WriteOptions,
        reused: ApiError,
    ) -> Result<WriteReport, ApiError> {
        let steps = request.steps();
        let [Step::Refund { request: payment, step: None, memo, force: false, .. }] = &steps[..] else {
            return Err(reused);
        };
        let recorded = async {
            let operation = self.reversal(Some(&request.id), payment, None, memo.clone()).await?;
            if operation == request.operation {
                return Err(reused);
            }
            let first = Request { operation, limit: None, ..request.clone() };
            self.exchange(&first, WriteOptions { is_remainder: false, ..options }).await
        };
        // The recorded request may be this call's own, as the leader has reduced it.
        recorded.await.map_err(|error| match error.kind {
            FailKind::NotExecuted if !options.is_dry_run => unreadable(request, &error),
            _ => error,
        })
    }
}

/// Any other kind of error would say that the write had no effect.
fn unreadable(request: &Request, error: &ApiError) -> ApiError {
    let message =
        format!("id {} is recorded, but its result could not be read ({error}); retry with the same id", request.id);
    ApiError::new(FailKind::Unknown, "outcome_unknown", message)
}
