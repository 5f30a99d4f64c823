//! Executes the refund of a single payment. Refund steps of a transaction are in `transaction.rs`.

use super::{Mode, Overlay, rules};
use crate::asset::Money;
use crate::names::RequestId;
use crate::outcome::{Outcome, Refusal};
use crate::refunds::Returned;
use crate::request::{Operation, Original};

impl Overlay<'_> {
    /// Whether the payment was committed exactly as the refund quotes it.
    pub(super) fn is_genuine(&self, original: &Original) -> bool {
        let known = self.record(&original.id).filter(|known| known.outcome == Outcome::Committed);
        self.mode == Mode::Replay || known.is_some_and(|known| known.digest == original.digest())
    }

    /// Refunds a payment. The legs of a linked transfer are refunded in reverse order.
    pub(super) fn refund(&mut self, by: &RequestId, original: &Original, amount: Option<Money>) -> Result<(), Refusal> {
        let Original { id, operation, .. } = original;
        if !self.is_genuine(original) {
            return Err(Refusal::UnknownRequest);
        }
        let payment = operation.payment();
        let whole = match (operation, &payment) {
            (Operation::Pending { .. }, _) => self.holds.posted(id),
            (Operation::Linked { legs }, _) => legs.len() as u64,
            (_, Some((.., paid))) => paid.amount.get(),
            (_, None) => 0,
        };
        // Once a transaction has refunded part of a linked transfer, a full refund would exceed the original.
        let (before, has_parts) =
            rules::refunded(self, id).map_or((0, false), |before| (before.amount, !before.parts.is_empty()));
        // A linked transfer is refunded whole, and counted in legs.
        let part = match operation {
            Operation::Linked { legs } => legs.len() as u64,
            _ => amount.map_or(0, |money| money.amount.get()),
        };
        if part > whole - before || has_parts {
            return Err(Refusal::ExceedsOriginal);
        }
        match (operation, payment, amount) {
            (Operation::Linked { legs }, ..) => {
                self.all_or_none(legs.iter().rev().map(|leg| (&leg.to, &leg.from, leg.amount)))?;
            }
            (_, Some((from, to, _)), Some(amount)) => self.transfer(&to, &from, amount)?,
            _ => return Err(Refusal::UnknownRequest),
        }
        self.refunds.insert(id.clone(), Returned { amount: before + part, by: by.clone(), parts: Vec::new() });
        Ok(())
    }
}
