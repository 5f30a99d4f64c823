//! Resolves a refund: from the id of a payment, a hold or a capture to what can be refunded of it.

use raftbank_api::{ApiError, ErrorCause};
use raftbank_ledger::{Asset, Entry, Original, Outcome, Refundable, RequestId, SingleRefund, Unrefundable};

use crate::Facts;

impl Facts {
    /// The payment as a refund step quotes it. A hold that a transaction placed needs no quote: the ledger knows it.
    pub fn original(&self, payment: &RequestId) -> Option<&Original> {
        self.entries.get(payment).map(|recorded| &recorded.original).filter(|original| original.id == *payment)
    }

    fn parts<'a>(&'a self, payment: &'a RequestId, step: Option<u8>) -> Vec<(u8, Refundable<'a>)> {
        match self.original(payment) {
            Some(original) => original.refundable(step),
            None => Vec::from_iter((step.unwrap_or(0) == 0).then_some((0, Refundable::Hold(payment)))),
        }
    }

    /// The holds whose captures a refund of this payment, or of one step or leg, returns.
    pub fn refunded_holds(&self, payment: &RequestId, step: Option<u8>) -> Vec<RequestId> {
        self.parts(payment, step).iter().filter_map(|(_, part)| part.hold().cloned()).collect()
    }

    /// The asset of each part that a refund step returns; `None` for a draw that took nothing.
    ///
    /// # Errors
    /// `unknown_request`, `not_reversible`, or [`STALE_FACTS`](crate::STALE_FACTS).
    pub fn refundable_assets(&self, payment: &RequestId, step: Option<u8>) -> Result<Vec<Option<Asset>>, ApiError> {
        let entry = &self.entry(payment)?.entry;
        self.check_committed(payment, entry)?;
        let assets: Vec<_> = self
            .parts(payment, step)
            .into_iter()
            .map(|(number, part)| match part {
                Refundable::Moved { amount, .. } | Refundable::PartialCapture { amount, .. } => Some(amount.asset),
                Refundable::Hold(id) => Some(self.holds.get(id)?.amount.asset),
                Refundable::Drawn { .. } => {
                    Some(entry.request.transaction()?.effects_of(number.into()).first()?.amount.asset)
                }
            })
            .collect();
        let why = match step {
            _ if assets.iter().any(Option::is_some) => return Ok(assets),
            Some(step) => format!("the payment has no step {step} that can be refunded; steps count from 0"),
            None => "the request moved no money or contains only refunds, so there is nothing to refund".to_owned(),
        };
        let error = self.not_reversible(payment, &why);
        Err(if step.is_some() { error.caused_by(ErrorCause::StepNeeded) } else { error })
    }

    /// [`Original::single_refund`] of a payment. `id` is that of a refund of the remainder, which may be a retry.
    ///
    /// # Errors
    /// As [`Facts::refundable_assets`], or `id_reused` if `id` has refunded only a part of this payment.
    pub fn single_refund(&self, payment: &RequestId, id: Option<&RequestId>) -> Result<Option<SingleRefund>, ApiError> {
        let mut quoted = self.entry(payment)?;
        // For a capture, the single verb quotes its hold.
        if let Some(hold) = quoted.entry.request.operation.single_capture() {
            self.check_committed(payment, &quoted.entry)?;
            quoted = self.entry(hold)?;
        }
        self.check_committed(payment, &quoted.entry)?;
        let original = &quoted.original;
        let first = id.and_then(|id| self.entries.get(id)).map(|first| &first.entry);
        let refund = original.single_refund(self.holds.get(&original.id), self.refunded.get(&original.id), first);
        refund.map_err(|why| match why {
            Unrefundable::NeverCaptured => {
                self.not_reversible(payment, "the hold was never captured, so there is nothing to refund")
            }
            Unrefundable::IsRefund => self.not_reversible(payment, "a refund cannot be refunded"),
            Unrefundable::MovedNoMoney => self.not_reversible(payment, "it moved no money"),
            Unrefundable::IdRefundedPart(amount) => {
                let Entry { request, outcome } = first.expect("only a retry has a recorded amount");
                let verb = if *outcome == Outcome::Committed { "refunded" } else { "tried to refund" };
                let part = format!("{verb} {amount} of {}", original.id);
                self.refusal(
                    "id_reused",
                    format!("request id {} already {part}; use a new id to refund the rest", request.id),
                )
            }
        })
    }

    fn check_committed(&self, payment: &RequestId, entry: &Entry) -> Result<(), ApiError> {
        match entry.outcome {
            Outcome::Committed => Ok(()),
            Outcome::Refused(_) => {
                Err(self.not_reversible(payment, "the payment was refused, so there is nothing to refund"))
            }
        }
    }

    fn not_reversible(&self, payment: &RequestId, why: &str) -> ApiError {
        self.refusal("not_reversible", format!("{payment}: {why}"))
    }
}
