//! Decides whether the single verb can store a refund.
//!
//! It is used wherever it can do the job, because it works at feature level 1 and is what programs that follow the chain
//! expect. Unlike a step, it states its amount, so the choice depends on what has become of the payment.

use super::{Operation, Original};
use crate::{Entry, Money, Outcome, Pending, Remainder, Returned};

/// What the single verb of a refund has besides its step.
#[derive(Clone, Debug)]
pub struct SingleRefund {
    pub(super) original: Box<Original>,
    /// The amount, unless the step has one. `None` for all legs of a linked transfer.
    pub(super) remainder: Option<Money>,
}

/// Why no form of refund can be built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unrefundable {
    /// The payment is a hold that was never captured.
    NeverCaptured,
    /// It is a refund itself.
    IsRefund,
    /// It moved no money.
    MovedNoMoney,
    /// The refund's id is recorded with this part of the payment, which was not its remainder.
    IdRefundedPart(Money),
}

impl Original {
    /// How the single verb refunds this payment; `None` if only a transaction can. `hold` is the hold that it placed,
    /// and `total` its refunds so far. A retried refund of the remainder gets the form and the amount of its `first`
    /// attempt.
    ///
    /// # Errors
    /// See [`Unrefundable`].
    pub fn single_refund(
        &self,
        hold: Option<&Pending>,
        total: Option<&Returned>,
        first: Option<&Entry>,
    ) -> Result<Option<SingleRefund>, Unrefundable> {
        let was_transaction = first.map(|first| first.request.transaction().is_some());
        // The single verb cannot tell captures apart, and an open hold may get more of them.
        if hold.is_some_and(|hold| hold.partial > 0) && was_transaction != Some(false) {
            return Ok(None);
        }
        let remainder = self.remainder(hold, total);
        let remainder = match (&self.operation, self.paid(hold)) {
            (_, Some(paid)) => Some(self.amount_to_refund(paid, remainder, total, first)?),
            (Operation::Linked { .. }, _) if !was_transaction.unwrap_or(remainder == Some(Remainder::Legs)) => None,
            (Operation::Linked { .. } | Operation::Transaction(_), _) => return Ok(None),
            (Operation::Pending { .. }, _) => return Err(Unrefundable::NeverCaptured),
            (Operation::Reverse { .. }, _) => return Err(Unrefundable::IsRefund),
            _ => return Err(Unrefundable::MovedNoMoney),
        };
        Ok(Some(SingleRefund { original: Box::new(self.clone()), remainder }))
    }

    /// The remainder of a single payment, or the amount that the `first` attempt was recorded with.
    fn amount_to_refund(
        &self,
        paid: Money,
        remainder: Option<Remainder>,
        total: Option<&Returned>,
        first: Option<&Entry>,
    ) -> Result<Money, Unrefundable> {
        let left = if let Some(Remainder::Amount(left)) = remainder { Some(left) } else { None };
        if let Some(Entry { request, outcome }) = first
            && let Operation::Reverse { original, amount: Some(amount), .. } = &request.operation
            && original.id == self.id
        {
            let was_remainder = match outcome {
                Outcome::Committed => left.is_none() && total.is_some_and(|all| all.by == request.id),
                // The remainder only shrinks.
                Outcome::Refused(_) => left <= Some(amount.amount) && amount.amount <= paid.amount,
            };
            return if was_remainder { Ok(*amount) } else { Err(Unrefundable::IdRefundedPart(*amount)) };
        }
        // If nothing is left, the ledger refuses the whole amount.
        Ok(Money { amount: left.unwrap_or(paid.amount), ..paid })
    }
}
