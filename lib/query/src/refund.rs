//! Resolves a refund: from the id of a payment, a hold or a capture to what can be refunded of it.
//!
//! The single verb is used wherever it can do the job, because it works at feature level 1 and is what programs that
//! follow the chain expect. Everything else is a transaction of one step.

use raftbank_api::{ApiError, ErrorCause};
use raftbank_ledger::{Asset, Entry, Money, Operation, Original, Outcome, Refundable, Remainder, RequestId};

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

    /// The single verb that refunds what is left of a payment; `None` if only a transaction can. With the `id` of a
    /// refund of the remainder, a retry gets the form and the amount of its first attempt.
    ///
    /// # Errors
    /// As [`Facts::refundable_assets`], or `id_reused` if `id` has refunded only a part of this payment.
    pub fn single_refund(&self, payment: &RequestId, id: Option<&RequestId>) -> Result<Option<Operation>, ApiError> {
        let mut quoted = self.entry(payment)?;
        // For a capture, the single verb quotes its hold.
        if let Operation::Post { pending, .. } = &quoted.entry.request.operation {
            self.check_committed(payment, &quoted.entry)?;
            quoted = self.entry(pending)?;
        }
        self.check_committed(payment, &quoted.entry)?;
        let original = &quoted.original;
        let first = id.and_then(|id| self.entries.get(id)).map(|first| &first.entry);
        let hold = self.holds.get(&original.id);
        let was_transaction = first.map(|first| first.request.transaction().is_some());
        // The single verb cannot tell captures apart, and an open hold may get more of them.
        if hold.is_some_and(|hold| hold.partial > 0) && was_transaction != Some(false) {
            return Ok(None);
        }
        let remainder = original.remainder(hold, self.refunded.get(&original.id));
        let amount = match (&original.operation, original.paid(hold)) {
            (_, Some(paid)) => Some(self.amount(&original.id, paid, remainder, first)?),
            (Operation::Linked { .. }, _) if !was_transaction.unwrap_or(remainder == Some(Remainder::Legs)) => None,
            (Operation::Linked { .. } | Operation::Transaction(_), _) => return Ok(None),
            (Operation::Pending { .. }, _) => {
                return Err(self.not_reversible(payment, "the hold was never captured, so there is nothing to refund"));
            }
            (Operation::Reverse { .. }, _) => return Err(self.not_reversible(payment, "a refund cannot be refunded")),
            _ => return Err(self.not_reversible(payment, "it moved no money")),
        };
        Ok(Some(Operation::Reverse { original: Box::new(original.clone()), amount, memo: String::new() }))
    }

    /// The remainder of a single payment, or the amount that the `first` attempt was recorded with.
    fn amount(
        &self,
        payment: &RequestId,
        paid: Money,
        remainder: Option<Remainder>,
        first: Option<&Entry>,
    ) -> Result<Money, ApiError> {
        let left = if let Some(Remainder::Amount(left)) = remainder { Some(left) } else { None };
        if let Some(Entry { request, outcome }) = first
            && let Operation::Reverse { original, amount: Some(amount), .. } = &request.operation
            && original.id == *payment
        {
            let was_remainder = match outcome {
                Outcome::Committed => {
                    left.is_none() && self.refunded.get(payment).is_some_and(|all| all.by == request.id)
                }
                // The remainder only shrinks.
                Outcome::Refused(_) => left <= Some(amount.amount) && amount.amount <= paid.amount,
            };
            if was_remainder {
                return Ok(*amount);
            }
            let id = &request.id;
            let verb = if *outcome == Outcome::Committed { "refunded" } else { "tried to refund" };
            let message =
                format!("request id {id} already {verb} {amount} of {payment}; use a new id to refund the rest");
            return Err(self.refusal("id_reused", message));
        }
        // If nothing is left, the ledger refuses the whole amount.
        Ok(Money { amount: left.unwrap_or(paid.amount), ..paid })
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
