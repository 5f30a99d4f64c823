//! What moves more than one transfer's money at once, in two steps, or back: linked transfers, pending ones with their
//! posting and voiding, and reversals.

use super::{Mode, Run};
use crate::amount::{BALANCE_MAX, Balance};
use crate::asset::Money;
use crate::names::{Account, RequestId};
use crate::outcome::{Outcome, Refusal};
use crate::pending::{Pending, PendingStatus};
use crate::request::{Leg, Operation, Original, Request};
use crate::returned::{self, Returned};

impl Run<'_> {
    /// All legs, each on what those before it left, or none.
    pub(super) fn linked(&mut self, legs: &[Leg]) -> Result<(), Refusal> {
        self.all_or_none(legs.iter().map(|leg| (&leg.from, &leg.to, leg.amount)))
    }

    fn all_or_none<'a>(
        &mut self,
        transfers: impl Iterator<Item = (&'a Account, &'a Account, Money)>,
    ) -> Result<(), Refusal> {
        let mut before = Vec::new();
        for (from, to, amount) in transfers {
            for account in [from, to] {
                let slot = self.slot(account);
                before.push((slot, *self.accounts.at(slot)));
            }
            let Err(refusal) = self.transfer(from, to, amount) else { continue };
            let kept = if planted!(LinkedKeepsFirstLeg) { 2.min(before.len() - 2) } else { 0 };
            for (slot, value) in before.drain(kept..).rev() {
                *self.accounts.at_mut(slot) = value;
            }
            return Err(refusal);
        }
        Ok(())
    }

    /// Reserves what a transfer would move, if that could be made now.
    pub(super) fn pending(
        &mut self,
        by: &Request,
        id: &RequestId,
        pending: Pending,
        four_eyes: bool,
    ) -> Result<(), Refusal> {
        let not_by = by.by.clone().filter(|author| four_eyes && author.is_known());
        if four_eyes && not_by.is_none() {
            return Err(Refusal::SameAuthor);
        }
        self.check_transfer(&pending.from, &pending.to, pending.amount)?;
        self.pendings.open(id, Pending { not_by, ..pending });
        Ok(())
    }

    /// Moves the money of a pending transfer, all of it or this much.
    pub(super) fn post(&mut self, by: &Request, id: &RequestId, amount: Option<Money>) -> Result<(), Refusal> {
        let pending = self.pendings.find(id)?;
        // A post that nobody is known to have asked for may be of the same one.
        let author = by.by.as_ref().filter(|author| author.is_known());
        let is_same = pending.not_by.as_ref() == author && !planted!(OwnFourEyes);
        if pending.not_by.is_some() && (author.is_none() || is_same) {
            return Err(Refusal::SameAuthor);
        }
        let amount = amount.unwrap_or(pending.amount);
        if amount.asset != pending.amount.asset {
            return Err(Refusal::AssetMismatch);
        }
        if amount.amount > pending.amount.amount {
            return Err(Refusal::ExceedsPending);
        }
        // The payer holds money, so it is open. The other one may have been closed.
        let (from, to) = (self.slot(&pending.from), self.slot(&pending.to));
        let payee = self.at(to).ok_or(Refusal::UnknownAccount)?;
        if payee.is_closed() {
            return Err(Refusal::AccountClosed);
        }
        if self.is_frozen(&pending.from) && !planted!(FrozenHoldPosted) {
            return Err(Refusal::AccountFrozen);
        }
        if payee.balance + Balance::from(amount) > BALANCE_MAX {
            return Err(Refusal::BalanceOverflow);
        }
        self.pendings.close(id, PendingStatus::Posted, amount.amount.get(), Some(&by.id));
        self.add(from, -Balance::from(amount));
        self.add(to, amount.into());
        Ok(())
    }

    /// Frees the money of a pending transfer.
    pub(super) fn void(&mut self, by: &RequestId, id: &RequestId) -> Result<(), Refusal> {
        let pending = self.pendings.find(id)?;
        self.pendings.close(id, PendingStatus::Voided, 0, Some(by));
        if planted!(VoidKeepsHold) {
            self.pendings.hold(&pending.from, pending.amount.into());
        }
        Ok(())
    }

    /// Whether the payment was committed exactly as the refund quotes it.
    pub(super) fn is_genuine(&self, original: &Original) -> bool {
        let known = self.record(&original.id).filter(|known| known.outcome == Outcome::Committed);
        self.mode == Mode::Replay || known.is_some_and(|known| known.digest == original.digest())
    }

    /// What was refunded of a payment so far.
    pub(super) fn refunded(&self, id: &RequestId) -> Option<&Returned> {
        let below = || self.under.iter().rev().find_map(|below| below.effects.returned.get(id));
        let before = self.returned.get(id).or_else(below).or_else(|| self.ledger.registry.returned.get(id));
        before.or_else(|| self.fetched.found.get(id)?.refund.as_ref()).filter(|_| !planted!(ReversalNotCounted))
    }

    /// Moves money back along a payment, linked transfers in the opposite order.
    pub(super) fn reverse(
        &mut self,
        by: &RequestId,
        original: &Original,
        amount: Option<Money>,
    ) -> Result<(), Refusal> {
        let Original { id, operation, .. } = original;
        if !self.is_genuine(original) {
            return Err(Refusal::UnknownRequest);
        }
        let payment = operation.payment();
        let went = match (operation, &payment) {
            (Operation::Pending { .. }, _) => self.pendings.posted(id),
            (Operation::Linked { legs }, _) => legs.len() as u64,
            (_, Some((.., whole))) => whole.amount.get(),
            (_, None) => 0,
        };
        // Once a transaction has refunded some of a linked transfer, all of it would be too much.
        let (before, has_parts) =
            self.refunded(id).map_or((0, false), |before| (before.amount, !before.parts.is_empty()));
        let part = returned::part(operation, amount);
        if part > went - before || has_parts {
            return Err(Refusal::ExceedsOriginal);
        }
        match (operation, payment, amount) {
            (Operation::Linked { legs }, ..) => {
                self.all_or_none(legs.iter().rev().map(|leg| (&leg.to, &leg.from, leg.amount)))?;
            }
            (_, Some((from, to, _)), Some(amount)) => self.transfer(&to, &from, amount)?,
            _ => return Err(Refusal::UnknownRequest),
        }
        self.returned.insert(id.clone(), Returned { amount: before + part, by: by.clone(), parts: Vec::new() });
        Ok(())
    }
}
