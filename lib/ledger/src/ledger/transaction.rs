//! Executes a transaction: each step by the rule of its single verb, and all of them undone if one is refused.

use super::blame::at_fault;
use super::hold_overlay::HoldUndo;
use super::{Mode, Overlay, Slot, rules};
use crate::amount::Amount;
use crate::asset::Money;
use crate::holds::Pending;
use crate::ids::IdRecord;
use crate::names::{Account, RequestId};
use crate::outcome::Refusal;
use crate::refunds::Returned;
use crate::request::{Effect, Failure, Leg, Original, Refundable, Request, Step, Transaction};

/// A transaction in progress.
#[derive(Default)]
struct RunningTransaction {
    step: u8,
    /// Payer, payee and amount of what was attempted last, to name the account in a refusal.
    attempt: Option<(Account, Account, Money)>,
    effects: Vec<Effect>,
    /// The undo log, oldest change first.
    undo: Vec<Undo>,
}

/// The overlay's content before one change.
pub(super) enum Undo {
    Account(usize, Slot),
    Hold(Box<HoldUndo>),
    HoldId(RequestId),
    Refund(RequestId, Option<Returned>),
}

impl RunningTransaction {
    fn record(&mut self, part: u8, from: Account, to: Account, amount: Money) {
        self.effects.push(Effect { step: self.step, part, from, to, amount });
    }
}

impl Overlay<'_> {
    /// Leaves the result in [`Overlay::result`].
    pub(super) fn transaction(&mut self, request: &Request, transaction: &Transaction) -> Result<(), Refusal> {
        let mut progress = RunningTransaction::default();
        for (number, step) in (0..).zip(&transaction.steps) {
            (progress.step, progress.attempt) = (number, None);
            let Err(refusal) = self.step(request, transaction, step, &mut progress) else { continue };
            let account = progress
                .attempt
                .and_then(|(from, to, amount)| at_fault(refusal, self.account(&from), &from, &to, amount).cloned());
            self.result = (Vec::new(), Some(Failure { step: number, account }));
            rules::roll_back_transaction(self, progress.undo);
            return Err(refusal);
        }
        self.result = (progress.effects, None);
        Ok(())
    }

    fn step(
        &mut self,
        request: &Request,
        transaction: &Transaction,
        step: &Step,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        match step {
            Step::Transfer(Leg { from, to, amount, .. }) => {
                self.attempt(from, to, *amount, progress);
                self.transfer(from, to, *amount)
            }
            Step::Hold { id, leg: Leg { from, to, amount, .. }, timeout_ms, four_eyes } => {
                self.take_hold_id(id, progress)?;
                self.attempt(from, to, *amount, progress);
                progress.undo.push(Undo::Hold(Box::new(self.holds.save(id, from))));
                self.place_hold(request, id, Pending::new(from.clone(), to.clone(), *amount, *timeout_ms), *four_eyes)
            }
            Step::Post { hold, amount, .. } => {
                let Pending { from, to, amount: whole, .. } = self.open_hold(hold, *amount, progress)?;
                self.post(request, hold, *amount)?;
                progress.record(0, from, to, amount.unwrap_or(whole));
                Ok(())
            }
            Step::Void { hold } => {
                let Pending { from, to, amount, .. } = self.open_hold(hold, None, progress)?;
                self.void(&request.id, hold)?;
                progress.record(0, from, to, amount);
                Ok(())
            }
            Step::Refund { request: payment, step, amount, .. } => {
                let (original, parts) = (transaction.original(payment), transaction.refunded(payment, *step));
                if parts.is_empty() || original.is_some_and(|original| !self.is_genuine(original)) {
                    return Err(Refusal::UnknownRequest);
                }
                let effects = progress.effects.len();
                for part in parts {
                    self.refund_part(&request.id, original, part, *amount, progress)?;
                }
                // Already refunded in full.
                if progress.effects.len() == effects { Err(Refusal::ExceedsOriginal) } else { Ok(()) }
            }
        }
    }

    /// Reserves a hold's id, pointing at its transaction. No request has the recorded digest, so any request with that
    /// id is a reuse.
    fn take_hold_id(&mut self, id: &RequestId, progress: &mut RunningTransaction) -> Result<(), Refusal> {
        if self.mode == Mode::Replay {
            return Ok(());
        }
        if self.record(id).is_some() {
            return Err(Refusal::HoldIdTaken);
        }
        let index = u32::try_from(self.ids.rows().len()).expect("batches are bounded");
        self.hold_ids.insert(id.clone(), IdRecord::of_hold_step(self.height, index));
        progress.undo.push(Undo::HoldId(id.clone()));
        Ok(())
    }

    fn open_hold(
        &mut self,
        id: &RequestId,
        amount: Option<Money>,
        progress: &mut RunningTransaction,
    ) -> Result<Pending, Refusal> {
        let hold = self.holds.find(id)?;
        self.attempt(&hold.from, &hold.to, amount.unwrap_or(hold.amount), progress);
        progress.undo.push(Undo::Hold(Box::new(self.holds.save(id, &hold.from))));
        Ok(hold)
    }

    /// Refunds `amount` of one part. Without an amount, refunds the remainder, which may be zero.
    fn refund_part(
        &mut self,
        by: &RequestId,
        original: Option<&Original>,
        (number, part): (u8, Refundable<'_>),
        amount: Option<Money>,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        // The total is kept under `id`: as one sum, or at `position` among the totals of its steps or legs.
        let (id, position, from, to, asset, whole) = match part {
            Refundable::Hold(id) => {
                let hold = self.holds.get(id).ok_or(Refusal::UnknownRequest)?;
                (id, None, hold.from.clone(), hold.to.clone(), hold.amount.asset, hold.posted)
            }
            Refundable::Moved { from, to, amount, .. } => {
                let original = original.expect("only an original has such a part");
                let position = original.has_parts().then_some(usize::from(number));
                (&original.id, position, from, to, amount.asset, amount.amount.get())
            }
        };
        let before = rules::refunded(self, id).cloned();
        let left = rules::refundable(before.as_ref(), position, whole);
        let Some(amount) = amount.or(Amount::new(left).ok().map(|amount| Money { amount, asset })) else {
            return Ok(());
        };
        self.attempt(&to, &from, amount, progress);
        if amount.asset != asset {
            return Err(Refusal::AssetMismatch);
        }
        if amount.amount.get() > left {
            return Err(Refusal::ExceedsOriginal);
        }
        self.transfer(&to, &from, amount)?;
        let after = Returned::after(before, position, amount.amount.get(), by);
        progress.undo.push(Undo::Refund(id.clone(), self.refunds.insert(id.clone(), after)));
        progress.record(number, to, from, amount);
        Ok(())
    }

    fn attempt(&mut self, from: &Account, to: &Account, amount: Money, progress: &mut RunningTransaction) {
        for account in [from, to] {
            let slot = self.slot(account);
            progress.undo.push(Undo::Account(slot, *self.accounts.at(slot)));
        }
        progress.attempt = Some((from.clone(), to.clone(), amount));
    }

    pub(super) fn undo(&mut self, undo: Undo) {
        match undo {
            Undo::Account(slot, before) => *self.accounts.at_mut(slot) = before,
            Undo::Hold(before) => self.holds.restore(*before),
            Undo::HoldId(id) => _ = self.hold_ids.remove(&id),
            Undo::Refund(id, Some(before)) => _ = self.refunds.insert(id, before),
            Undo::Refund(id, None) => _ = self.refunds.remove(&id),
        }
    }
}
