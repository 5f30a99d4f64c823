//! Executes a transaction: each step by the rule of its single verb, and all of them undone if one is refused.

use std::collections::{BTreeMap, BTreeSet};

use super::blame::at_fault;
use super::hold_overlay::HoldUndo;
use super::holds::NewHold;
use super::{Mode, Overlay, Slot, rules};
use crate::money::amount::Balance;
use crate::money::asset::{Asset, Money};
use crate::money::holds::Pending;
use crate::money::ids::IdRecord;
use crate::money::outcome::Refusal;
use crate::money::refunds::{Drawn, Returned};
use crate::money::request::{Effect, Failure, Leg, RefundedParts, Request, Step, Transaction};
use crate::names::{Account, RequestId};

/// A transaction in progress.
#[derive(Default)]
pub(super) struct RunningTransaction {
    pub step: u8,
    attempt: Attempt,
    pub effects: Vec<Effect>,
    pub drawn: Vec<Drawn>,
    /// What the steps without a stated amount have moved, if the request has a limit.
    open_ended: BTreeMap<Asset, Balance>,
    /// The holds on several accounts that steps have placed or adjusted.
    pub stated_holds: BTreeSet<RequestId>,
    /// The originals that have matched their digests.
    pub genuine: BTreeSet<RequestId>,
    /// The refund totals that the undo log restores.
    pub saved_totals: BTreeSet<RequestId>,
    /// The undo log, oldest change first.
    pub undo: Vec<Undo>,
}

/// What was attempted last, to name the account in a refusal.
#[derive(Default)]
enum Attempt {
    #[default]
    Nothing,
    /// Payer, payee and asset.
    Payment(Account, Account, Asset),
    Account(Account),
}

/// The overlay's content before one change.
pub(super) enum Undo {
    Account(usize, Slot),
    Hold(HoldUndo),
    HoldId(RequestId),
    Refund(RequestId, Option<Returned>),
}

impl RunningTransaction {
    pub fn record(&mut self, part: u8, from: Account, to: Account, amount: Money) {
        self.effects.push(Effect { step: self.step, part, from, to, amount });
    }

    /// Records what a hold reserves of each payer.
    pub fn record_parts(&mut self, hold: &Pending) {
        for part in hold.parts() {
            if let Some(amount) = hold.amount.with_units(part.amount) {
                self.record(0, part.account, hold.to.clone(), amount);
            }
        }
    }

    /// Records the parts of a hold of which a step has `used` nothing, if need be: see [`Effect::RELEASED`].
    pub fn record_releases(&mut self, id: &RequestId, hold: &Pending, used: &[u64]) {
        if !self.stated_holds.contains(id) {
            return;
        }
        for (part, _) in hold.parts().zip(used).filter(|(_, units)| **units == 0) {
            if let Some(amount) = hold.amount.with_units(part.amount) {
                self.record(Effect::RELEASED, part.account, hold.to.clone(), amount);
            }
        }
    }

    /// Names the payment that a refusal would be about.
    pub fn blame(&mut self, from: &Account, to: &Account, asset: Asset) {
        self.attempt = Attempt::Payment(from.clone(), to.clone(), asset);
    }

    /// Counts the step that has just succeeded, whose effects start at `first`, towards the request's limit.
    fn check_limit(&mut self, request: &Request, step: &Step, first: usize) -> Result<(), Refusal> {
        if request.limit.is_none() || !step.is_open_ended() {
            return Ok(());
        }
        self.effects[first..].iter().filter(|effect| !effect.is_release_by(step)).try_for_each(
            |Effect { amount, .. }| {
                let sum = self.open_ended.entry(amount.asset).or_default();
                *sum += Balance::from(*amount);
                rules::check_limit(request.limit.as_deref(), amount.asset, *sum)
            },
        )
    }
}

impl Overlay<'_> {
    /// Leaves the result in [`Overlay::result`].
    pub(super) fn transaction(&mut self, request: &Request, transaction: &Transaction) -> Result<(), Refusal> {
        let mut progress = RunningTransaction::default();
        let parts = transaction.refunded_parts();
        for (number, step) in (0..).zip(&transaction.steps) {
            progress.step = number;
            progress.attempt = Attempt::Nothing;
            let effects = progress.effects.len();
            let result = self.step(request, transaction, step, &parts, &mut progress);
            let Err(refusal) = result.and_then(|()| progress.check_limit(request, step, effects)) else { continue };
            let account = match progress.attempt {
                Attempt::Payment(from, to, asset) => at_fault(refusal, self.account(&from), &from, &to, asset).cloned(),
                Attempt::Account(account) => (refusal != Refusal::UnknownAsset).then_some(account),
                Attempt::Nothing => None,
            };
            self.result = (Vec::new(), Some(Failure { step: number, account }));
            rules::roll_back_transaction(self, progress.undo);
            return Err(refusal);
        }
        // Its size was checked as if every hold had one payer.
        if progress.effects.len() > transaction.effects_expected(&parts)
            && !request.has_room_for(progress.effects.len())
        {
            self.result = (Vec::new(), None);
            rules::roll_back_transaction(self, progress.undo);
            return Err(Refusal::TooManyEffects);
        }
        if !progress.drawn.is_empty() {
            let total = Returned { drawn: progress.drawn, ..Returned::new(0, request.id.clone()) };
            self.refunds.insert(request.id.clone(), total);
        }
        self.result = (progress.effects, None);
        Ok(())
    }

    fn step<'t>(
        &mut self,
        request: &Request,
        transaction: &Transaction,
        step: &'t Step,
        parts: &RefundedParts<'t>,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        match step {
            Step::Transfer(Leg { from, to, amount, .. }) | Step::ForcedTransfer(Leg { from, to, amount, .. }) => {
                self.pay_step((from, to), *amount, step.is_forced(), progress)
            }
            Step::Hold { id, from, to, amount, timeout_ms, four_eyes, .. } => {
                if *id != request.id {
                    self.take_hold_id(id, progress)?;
                }
                let hold = NewHold { id, from, to, amount: *amount, timeout_ms: *timeout_ms, four_eyes: *four_eyes };
                self.hold_step(request, transaction, hold, progress)
            }
            Step::Post { hold, amount, .. } => self.post_step(request, hold, (*amount, true), progress),
            Step::PartialPost { hold, amount, .. } => self.post_step(request, hold, (Some(*amount), false), progress),
            Step::Void { hold } => self.void_step(request, hold, progress),
            Step::Adjust { hold, amount, timeout_ms } => {
                self.adjust(transaction, hold, (*amount, *timeout_ms), progress)
            }
            Step::Open { account, asset, overdraft } => {
                self.save(account, progress);
                progress.attempt = Attempt::Account(account.clone());
                self.open(account, *asset, *overdraft)
            }
            Step::Draw { from, to, amount, .. } => self.draw(transaction, (from, to), *amount, progress),
            Step::Refund { request: payment, step, amount, force, .. } => {
                let original = transaction.original(payment);
                let parts = parts.of(payment, *step);
                self.refund_step(&request.id, original, parts, (*amount, *force), progress)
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

    /// Prepares for a change of a hold that may be undone.
    pub(super) fn save_hold(&self, id: &RequestId, hold: &Pending, progress: &mut RunningTransaction) {
        progress.undo.extend(self.holds.save(id, hold.from.iter()).map(Undo::Hold));
    }

    /// Makes one transfer of a step.
    pub(super) fn pay_step(
        &mut self,
        (from, to): (&Account, &Account),
        amount: Money,
        is_forced: bool,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        self.attempt(from, to, amount.asset, progress);
        if !is_forced {
            return self.transfer(from, to, amount);
        }
        let result = self.force(from, to, amount);
        let payer = self.slot(from);
        if result == Err(Refusal::BalanceOverflow) && rules::is_too_deep(self, payer, amount) {
            progress.attempt = Attempt::Account(from.clone());
        }
        result
    }

    /// Prepares for a payment that may be refused or undone.
    pub(super) fn attempt(&mut self, from: &Account, to: &Account, asset: Asset, progress: &mut RunningTransaction) {
        self.save(from, progress);
        self.save(to, progress);
        progress.blame(from, to, asset);
    }

    fn save(&mut self, account: &Account, progress: &mut RunningTransaction) {
        let slot = self.slot(account);
        progress.undo.push(Undo::Account(slot, *self.accounts.at(slot)));
    }

    pub(super) fn undo(&mut self, undo: Undo) {
        match undo {
            Undo::Account(slot, before) => *self.accounts.at_mut(slot) = before,
            Undo::Hold(before) => self.holds.restore(before),
            Undo::HoldId(id) => _ = self.hold_ids.remove(&id),
            Undo::Refund(id, Some(before)) => _ = self.refunds.insert(id, before),
            Undo::Refund(id, None) => _ = self.refunds.remove(&id),
        }
    }
}
