//! Shorthands for a [`Draft`] with one refund.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, Written};
use raftbank_ledger::{Asset, Operation, Pending, Request, RequestId};

use crate::bodies::{Amount, NewStep};
use crate::{AccountAfter, Draft, Form, Freshness, NodeClient, WriteOptions, boxed, money};

/// A refund that is ready to be sent.
#[derive(Clone, Debug)]
pub struct PreparedRefund {
    /// The single verb if that can do it, and otherwise a transaction of one step.
    pub operation: Operation,
    /// The holds whose captures it refunds.
    pub holds: BTreeMap<RequestId, Pending>,
    /// It refunds all that is left of a payment. Pass this on in [`WriteOptions`].
    pub is_remainder: bool,
    /// The asset of each movement that it refunds.
    assets: Vec<Asset>,
}

impl PreparedRefund {
    /// Checks the asset that the caller has stated, if any.
    ///
    /// # Errors
    /// `wrong_asset`.
    pub fn check_asset(&self, stated: Option<&str>) -> Result<(), ApiError> {
        self.assets.iter().try_for_each(|asset| money::check_asset(stated, *asset))
    }
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Builds the refund of a payment, or of one `step` or leg of it: this `amount`, or else all that is left. A
    /// capture can be named by its own id or by its hold's. `id` is the id that the refund will have, so that a retry
    /// gets the request of its first attempt.
    ///
    /// # Errors
    /// `not_reversible`, `unknown_request`, `bad_amount`, `id_reused`. As [`Client::ask`](crate::Client::ask).
    pub async fn refund(
        &self,
        id: Option<&RequestId>,
        payment: &RequestId,
        step: Option<u8>,
        amount: Option<&str>,
        memo: String,
    ) -> Result<PreparedRefund, ApiError> {
        self.prepare_refund(id, (payment, step), amount, memo, Form::Single, false).await
    }

    /// Like [`NodeClient::refund`], but it may overdraw the payee, even a frozen one. Needs feature level 3.
    pub async fn forced_refund(
        &self,
        payment: &RequestId,
        step: Option<u8>,
        amount: Option<&str>,
        memo: String,
    ) -> Result<PreparedRefund, ApiError> {
        self.prepare_refund(None, (payment, step), amount, memo, Form::Transaction, true).await
    }

    /// The operation of [`NodeClient::refund`] for the whole payment `id`; `under` is the refund's own id. Send a
    /// refund without an amount with [`NodeClient::submit_remainder`].
    pub async fn reversal(
        &self,
        under: Option<&RequestId>,
        id: &RequestId,
        amount: Option<&str>,
        memo: String,
    ) -> Result<Operation, ApiError> {
        Ok(self.refund(under, id, None, amount, memo).await?.operation)
    }

    /// A refund as a transaction of one step, whatever the payment is. Needs feature level 2.
    pub async fn reversal_of_step(
        &self,
        id: &RequestId,
        step: Option<u8>,
        amount: Option<&str>,
        memo: String,
    ) -> Result<Operation, ApiError> {
        Ok(self.prepare_refund(None, (id, step), amount, memo, Form::Transaction, false).await?.operation)
    }

    /// Sends a refund that was built without an amount. It refunds what is left when the leader executes it.
    ///
    /// Two attempts therefore differ if another refund commits between them. The later one gets the recorded outcome
    /// instead of `id_reused`.
    pub async fn submit_remainder(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let report = self.execute(request, WriteOptions { is_remainder: true, ..WriteOptions::default() }).await?;
        Ok((report.written, report.balances))
    }

    #[boxed(Sync)]
    async fn prepare_refund(
        &self,
        id: Option<&RequestId>,
        target: (&RequestId, Option<u8>),
        amount: Option<&str>,
        memo: String,
        form: Form,
        force: bool,
    ) -> Result<PreparedRefund, ApiError> {
        let (payment, step) = target;
        let amount = amount.map(|text| Amount(text.to_owned()));
        let steps = [NewStep::Reverse { request: payment.to_string(), step, amount, asset: None, memo, force }];
        let draft = Draft { id, ..Draft::new(&steps, form) };
        let (mut built, mut facts) = self.build_with_facts(draft).await.map_err(|failed| failed.error)?;
        // The caller may send it as a plain write, which the leader does not reduce.
        if built.is_remainder && id.is_none_or(|id| !facts.entries.contains_key(id)) {
            facts = self.facts(draft.query(), Freshness::Current).await?;
            built = draft.build(&facts).map_err(|failed| failed.error)?;
        }
        let assets = facts.refundable_assets(payment, step)?.into_iter().flatten().collect();
        let holds = std::mem::take(&mut built.prepared.holds);
        let is_remainder = built.is_remainder;
        Ok(PreparedRefund { operation: built.into_operation()?, holds, is_remainder, assets })
    }
}
