//! Executes a transaction: each step by the rule of its single verb, and all of them undone if one is refused.

use std::collections::{BTreeMap, BTreeSet};

use super::blame::at_fault;
use super::hold_overlay::HoldUndo;
use super::{Mode, Overlay, Slot, rules};
use crate::money::amount::{Amount, Balance};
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
    Hold(Box<HoldUndo>),
    HoldId(RequestId),
    Refund(RequestId, Option<Returned>),
}

impl RunningTransaction {
    pub fn record(&mut self, part: u8, from: Account, to: Account, amount: Money) {
        self.effects.push(Effect { step: self.step, part, from, to, amount });
    }

    /// Counts the step that has just succeeded, whose effects start at `first`, towards the request's limit.
    fn check_limit(&mut self, request: &Request, step: &Step, first: usize) -> Result<(), Refusal> {
        if request.limit.is_none() || !step.is_open_ended() {
            return Ok(());
        }
        self.effects[first..].iter().try_for_each(|Effect { amount, .. }| {
            let sum = self.open_ended.entry(amount.asset).or_default();
            *sum += Balance::from(*amount);
            rules::check_limit(request.limit.as_deref(), amount.asset, *sum)
        })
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
            Step::Hold { id, leg: Leg { from, to, amount, .. }, timeout_ms, four_eyes } => {
                self.take_hold_id(id, progress)?;
                self.attempt(from, to, amount.asset, progress);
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
            Step::PartialPost { hold, amount, .. } => {
                let Pending { from, to, posted, .. } = self.open_hold(hold, Some(*amount), progress)?;
                let has_ended = self.post_part(request, hold, *amount)?;
                let offset = Amount::new(posted).ok().map(|posted| Money { amount: posted, ..*amount });
                progress.drawn.extend(offset.map(|amount| Drawn { step: progress.step, source: 0, amount }));
                progress.record(has_ended.into(), from, to, *amount);
                Ok(())
            }
            Step::Adjust { hold, amount, timeout_ms } => {
                let Pending { from, to, amount: held, .. } = self.open_hold(hold, *amount, progress)?;
                self.adjust(hold, *amount, *timeout_ms)?;
                progress.record(0, from, to, amount.unwrap_or(held));
                Ok(())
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

    fn open_hold(
        &mut self,
        id: &RequestId,
        amount: Option<Money>,
        progress: &mut RunningTransaction,
    ) -> Result<Pending, Refusal> {
        let hold = self.holds.find(id)?;
        self.attempt(&hold.from, &hold.to, amount.unwrap_or(hold.amount).asset, progress);
        progress.undo.push(Undo::Hold(Box::new(self.holds.save(id, &hold.from))));
        Ok(hold)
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
        progress.attempt = Attempt::Payment(from.clone(), to.clone(), asset);
    }

    fn save(&mut self, account: &Account, progress: &mut RunningTransaction) {
        let slot = self.slot(account);
        progress.undo.push(Undo::Account(slot, *self.accounts.at(slot)));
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
