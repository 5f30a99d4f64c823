//! Refunds of whatever is left of a payment.
//!
//! The single verb states an amount, or reverses all legs of a linked transfer, so it is right only for one state of the
//! payment. The leader therefore adjusts such a request just before it executes it. The block records an ordinary
//! request, and the rules do not change.

use super::amount::Amount;
use super::asset::Money;
use super::holds::Pending;
use super::refunds::Returned;
use super::request::{Operation, Original, Request, Step, Transaction};

/// The form that a refund of the remainder takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remainder {
    /// The single verb with this amount.
    Amount(Amount),
    /// A transaction, because some legs of the linked transfer were refunded separately.
    Legs,
}

impl Original {
    /// The money that a single payment moved. `hold` is its hold, if it placed one.
    pub fn paid(&self, hold: Option<&Pending>) -> Option<Money> {
        let (.., amount) = self.operation.payment()?;
        match self.operation {
            Operation::Pending { .. } => Some(Money { amount: Amount::new(hold?.posted).ok()?, ..amount }),
            _ => Some(amount),
        }
    }

    /// What is left after the refunds so far. `None` if there is nothing, or if a linked transfer is still whole.
    pub fn remainder(&self, hold: Option<&Pending>, refunded: Option<&Returned>) -> Option<Remainder> {
        if self.has_parts() {
            return refunded.is_some_and(|refunded| !refunded.parts.is_empty()).then_some(Remainder::Legs);
        }
        let left = self.paid(hold)?.amount.get().saturating_sub(refunded.map_or(0, |refunded| refunded.amount));
        Amount::new(left).ok().map(Remainder::Amount)
    }
}

impl Request {
    /// This single-verb refund, reduced to `remainder`. `None` if that would not reduce it.
    pub fn reduced_to(&self, remainder: Remainder) -> Option<Self> {
        let Operation::Reverse { original, amount, memo } = self.operation.clone() else { return None };
        let operation = match (amount, remainder) {
            (Some(asked), Remainder::Amount(left)) if left < asked.amount => {
                Operation::Reverse { original, amount: Some(Money { amount: left, ..asked }), memo }
            }
            (None, Remainder::Legs) => {
                let step = Step::Refund { request: original.id.clone(), step: None, amount: None, memo, force: false };
                Operation::Transaction(Box::new(Transaction::new(vec![step], vec![*original])))
            }
            _ => return None,
        };
        Some(Self { operation, ..self.clone() })
    }
}
