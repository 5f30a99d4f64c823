//! Refunds. The node resolves the payment and what is left of it; the client adds the amount and the memo.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, RefundQuery, RefundReply, UNSUPPORTED, Written};
use raftbank_ledger::{Account, Asset, Operation, Pending, Refundable, Request, RequestId, Step, movements};

use super::send::with_balances;
use crate::boxed;
use crate::input::names::usage_error;
use crate::transport::{answer, damaged, unexpected};
use crate::{AccountAfter, NodeClient, money, request_id};

/// A refund that is ready to be sent.
#[derive(Clone, Debug)]
pub struct PreparedRefund {
    /// The single verb if that can do it, and otherwise a transaction of one step.
    pub operation: Operation,
    /// The holds whose captures it refunds.
    pub holds: BTreeMap<RequestId, Pending>,
    /// It refunds all that is left of a payment. Pass this on in [`WriteOptions`](crate::WriteOptions).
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

    /// Also returns the payee of each refunded draw, whose asset is still missing: a sweep does not state one.
    fn decode(reply: &RefundReply, is_remainder: bool) -> Result<(Self, Vec<Account>), ApiError> {
        let operation = Request::decode(&reply.request).map_err(damaged)?.operation;
        let mut holds = BTreeMap::new();
        for row in &reply.holds {
            holds.insert(request_id(&row.id)?, Pending::decode(&row.pending).map_err(damaged)?);
        }
        let (mut assets, mut payees) = (Vec::new(), Vec::new());
        if let Operation::Transaction(transaction) = &operation
            && let [Step::Refund { request, step, .. }] = &transaction.steps[..]
        {
            for (_, part) in transaction.refunded(request, *step) {
                match part {
                    Refundable::Moved { amount, .. } | Refundable::PartialCapture { amount, .. } => {
                        assets.push(amount.asset);
                    }
                    Refundable::Hold(id) => assets.extend(holds.get(id).map(|hold| hold.amount.asset)),
                    Refundable::Drawn { to, .. } => payees.push(to.clone()),
                }
            }
        } else {
            movements(&operation, None, |movement| assets.push(movement.amount.asset));
        }
        Ok((Self { operation, holds, is_remainder, assets }, payees))
    }

    /// Sets the memo, and the amount of a partial refund.
    fn complete(mut self, text: Option<&str>, new_memo: String) -> Result<Self, ApiError> {
        let (amount, memo, ambiguous) = match &mut self.operation {
            Operation::Reverse { amount, memo, .. } => (
                amount,
                memo,
                "to refund part of a linked transfer, name the leg; otherwise omit the amount".to_owned(),
            ),
            Operation::Transaction(transaction) => match &mut transaction.steps[..] {
                [Step::Refund { request, amount, memo, .. }] => {
                    let why = "moved money several times, so a partial refund must name its step or leg";
                    (amount, memo, format!("{request} {why}"))
                }
                other => return Err(unexpected(&other)),
            },
            other => return Err(unexpected(&other)),
        };
        *memo = new_memo;
        if let Some(text) = text {
            let [asset] = self.assets[..] else { return Err(usage_error("bad_amount", ambiguous)) };
            *amount = Some(money::read(text, asset)?);
        }
        Ok(self)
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
        let is_remainder = amount.is_none() && step.is_none();
        let id = id.filter(|_| is_remainder).map(ToString::to_string);
        let query = RefundQuery { payment: payment.to_string(), step, as_step: false, id };
        amount.map_or(Ok(()), money::check)?;
        self.resolve_refund(&query, is_remainder).await?.complete(amount, memo)
    }

    /// Like [`NodeClient::refund`], but it may overdraw the payee, even a frozen one. Needs feature level 3.
    pub async fn forced_refund(
        &self,
        payment: &RequestId,
        step: Option<u8>,
        amount: Option<&str>,
        memo: String,
    ) -> Result<PreparedRefund, ApiError> {
        let mut refund = self.refund_step(payment, step, amount, None, memo).await?;
        if let Operation::Transaction(transaction) = &mut refund.operation
            && let [Step::Refund { force, .. }] = &mut transaction.steps[..]
        {
            *force = true;
        }
        Ok(refund)
    }

    /// [`NodeClient::refund`] as a transaction of one step, whatever the payment is.
    pub(super) async fn refund_step(
        &self,
        payment: &RequestId,
        step: Option<u8>,
        amount: Option<&str>,
        asset: Option<&str>,
        memo: String,
    ) -> Result<PreparedRefund, ApiError> {
        let query = RefundQuery { payment: payment.to_string(), step, as_step: true, id: None };
        let refund = self.resolve_refund(&query, false).await?;
        refund.check_asset(asset)?;
        refund.complete(amount, memo)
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
        Ok(self.refund_step(id, step, amount, None, memo).await?.operation)
    }

    /// Sends a refund that was built without an amount. It refunds what is left when the leader executes it.
    ///
    /// Two attempts therefore differ if another refund commits between them. The later one gets the recorded outcome
    /// instead of `id_reused`.
    pub async fn submit_remainder(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let reused = match self.send_remainder(request).await {
            Err(error) if error.code == "id_reused" => error,
            outcome => return outcome,
        };
        let (payment, memo) = match (&request.operation, request.transaction().map(|all| &all.steps[..])) {
            (Operation::Reverse { original, memo, .. }, _) => (&original.id, memo),
            (_, Some([Step::Refund { request, step: None, amount: None, memo, force: false }])) => (request, memo),
            _ => return Err(reused),
        };
        let recorded = async {
            // This finds the recorded amount and form. The ledger still compares payment, memo, date and metadata.
            let operation = self.reversal(Some(&request.id), payment, None, memo.clone()).await?;
            if operation == request.operation {
                return Err(reused);
            }
            self.write_with_balances(&Request { operation, limit: None, ..request.clone() }).await
        };
        // The recorded request may be this call's own, as the leader has reduced it.
        recorded.await.map_err(|error| match error.kind {
            FailKind::NotExecuted => {
                let message = format!("id {} is recorded, but its outcome could not be read ({error})", request.id);
                ApiError::new(FailKind::Unknown, "outcome_unknown", message)
            }
            _ => error,
        })
    }

    async fn send_remainder(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let mut retry = self.retry();
        let write = NodeRequest::WriteRemainder { request: request.encode(), by: String::new(), timeout_ms: 0 };
        with_balances(match self.ask_until_settled(write, &mut retry).await {
            Err(error) if error.code == UNSUPPORTED => self.legacy_write_remainder(request, &mut retry).await?,
            reply => reply?,
        })
    }

    /// A node that is behind may lack the payment, or refunds of it. It is asked again once it has caught up.
    #[boxed(Sync)]
    async fn resolve_refund(&self, query: &RefundQuery, is_remainder: bool) -> Result<PreparedRefund, ApiError> {
        let reply = match self.ask_refund(query, 0).await {
            Ok(reply) if reply.is_recorded || !is_remainder => reply,
            Err(error) if error.kind != FailKind::Refused => return Err(error),
            _ => self.ask_refund(query, self.caught_up_height().await?).await?,
        };
        let (mut refund, payees) = PreparedRefund::decode(&reply, is_remainder)?;
        if !payees.is_empty() {
            let (_, found) = self.assets(&Vec::from_iter(&payees)).await?;
            for (payee, asset) in payees.iter().zip(found) {
                refund.assets.push(if let Some(asset) = asset { asset } else { self.asset_of(payee, None).await? });
            }
        }
        if refund.assets.is_empty() { Err(unexpected(&reply)) } else { Ok(refund) }
    }

    async fn ask_refund(&self, query: &RefundQuery, height_min: u64) -> Result<RefundReply, ApiError> {
        match self.ask(NodeRequest::ResolveRefund { query: query.clone(), height_min }).await {
            Err(error) if error.code == UNSUPPORTED => self.legacy_resolve_refund(query).await,
            reply => answer!(reply?, NodeReply::Refund(refund) => refund),
        }
    }
}
