//! Executes refunds: the single verb, and the step of a transaction.

use super::transaction::{RunningTransaction, Undo};
use super::{Mode, Overlay, rules};
use crate::counts;
use crate::money::asset::Money;
use crate::money::outcome::{Outcome, Refusal};
use crate::money::refunds::Returned;
use crate::money::remainder::Remainder;
use crate::money::request::{Operation, Original, RefundBalance, RefundCap, Refundable, Request};
use crate::names::RequestId;

impl Overlay<'_> {
    /// Whether the payment was committed exactly as the refund quotes it.
    fn is_genuine(&self, original: &Original) -> bool {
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
        let hold = self.holds.get(id).filter(|_| matches!(operation, Operation::Pending { .. }));
        let cap =
            hold.map_or(RefundCap { id, position: None, whole, share: None }, |hold| RefundCap::of_hold(id, hold));
        let after = Returned::after(rules::refunded(self, id).cloned(), &cap, part, by);
        self.refunds.insert(id.clone(), after);
        Ok(())
    }

    /// Refunds a payment, or one step or leg of it.
    pub(super) fn refund_step(
        &mut self,
        by: &RequestId,
        original: Option<&Original>,
        parts: &[(u8, Refundable<'_>)],
        (amount, force): (Option<Money>, bool),
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        // A mismatch ends the transaction, so each original is hashed once.
        let unchecked = original.filter(|original| progress.genuine.insert(original.id.clone()));
        if parts.is_empty() || unchecked.is_some_and(|original| !self.is_genuine(original)) {
            return Err(Refusal::UnknownRequest);
        }
        let effects = progress.effects.len();
        for part in parts {
            let balance =
                match RefundBalance::of(original, part, |id| self.holds.get(id), |id| rules::refunded(self, id)) {
                    Some(balance) => balance,
                    None if matches!(part.1, Refundable::Drawn { .. }) => continue,
                    None => return Err(Refusal::UnknownRequest),
                };
            let units = amount.map_or(balance.left, |amount| amount.amount.get());
            if let Some(amount) = amount {
                self.attempt(&balance.payee, &balance.paid[0].0, amount.asset, progress);
                if amount.asset != balance.asset {
                    return Err(Refusal::AssetMismatch);
                }
                if units > balance.left {
                    return Err(Refusal::ExceedsOriginal);
                }
            }
            for (payer, share) in balance.split(units) {
                self.pay_step((&balance.payee, payer), share, force, progress)?;
                progress.record(part.0, balance.payee.clone(), payer.clone(), share);
            }
            // A refund of a payment's step, leg or capture counts towards all of its caps.
            for cap @ RefundCap { id, .. } in balance.caps.iter().filter(|_| units > 0) {
                let after = balance.total_after(self.take_total(id, progress), cap, units, by);
                self.refunds.insert((*id).clone(), after);
            }
        }
        // Already refunded in full.
        if progress.effects.len() == effects { Err(Refusal::ExceedsOriginal) } else { Ok(()) }
    }

    /// Takes a refund total for the caller to replace. It is as large as its payment, so a transaction copies it once.
    fn take_total(&mut self, id: &RequestId, progress: &mut RunningTransaction) -> Option<Returned> {
        let is_first = progress.saved_totals.insert(id.clone());
        if !is_first {
            return self.refunds.remove(id);
        }
        let total = rules::refunded(self, id).cloned();
        counts::visit(total.as_ref().map_or(0, |total| total.parts.len() + total.drawn.len()));
        progress.undo.push(Undo::Refund(id.clone(), self.refunds.remove(id)));
        total
    }

    /// What is left of the payment that a single-verb refund names. `None` also if the refund's id is taken: it will not
    /// execute.
    pub(super) fn remainder(&self, refund: &Request) -> Option<Remainder> {
        match &refund.operation {
            Operation::Reverse { original, .. } if self.record(&refund.id).is_none() => {
                original.remainder(self.holds.get(&original.id), rules::refunded(self, &original.id))
            }
            _ => None,
        }
    }
}
