//! Refunds of the remainder of a payment.

use raftbank_api::{ApiError, Written};
use raftbank_ledger::{Operation, Request, RequestId};

use crate::bodies::{Amount, NewStep, StepChoice};
use crate::{AccountAfter, Built, Draft, Form, Freshness, NodeClient, WriteOptions};

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Builds the refund of a payment: this `amount`, or else all that is left. `id` is the id that the refund will
    /// have, so that a retry gets the request of its first attempt. Send a refund without an amount with
    /// [`NodeClient::submit_remainder`].
    pub async fn reversal(
        &self,
        id: Option<&RequestId>,
        payment: &RequestId,
        amount: Option<&str>,
        memo: String,
    ) -> Result<Operation, ApiError> {
        let request = payment.to_string();
        let amount = amount.map(|text| Amount::Text(text.to_owned()));
        let steps = [NewStep::Reverse { request, step: StepChoice::All, amount, asset: None, memo, force: false }];
        let draft = Draft { id, ..Draft::new(&steps, Form::Single) };
        // The first attempt may be too recent for a node that is behind.
        let facts = self.facts(draft.query(Freshness::Current), Freshness::Current).await?;
        draft.build(&facts).and_then(Built::into_operation).map_err(|failed| failed.error)
    }

    /// Sends a refund that was built without an amount. It refunds what is left when the leader executes it.
    ///
    /// Two attempts therefore differ if another refund commits between them. The later one gets the recorded outcome
    /// instead of `id_reused`.
    pub async fn submit_remainder(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let report = self.execute(request, WriteOptions { is_remainder: true, ..WriteOptions::default() }).await?;
        Ok((report.written, report.balances))
    }
}
