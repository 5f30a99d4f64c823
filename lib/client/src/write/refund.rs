//! Refunds of the remainder of a payment.

use raftbank_api::ApiError;
use raftbank_ledger::{Operation, RequestId};

use crate::bodies::{Amount, NewStep, StepChoice};
use crate::{Built, Draft, Form, Freshness, NodeClient};

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Builds the refund of a payment: this `amount`, or else all that is left. `id` is the id that the refund will
    /// have, so that a retry gets the request of its first attempt. Send a refund without an amount with
    /// [`WriteOptions::is_remainder`](crate::WriteOptions::is_remainder).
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
}
