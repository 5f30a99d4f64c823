//! Places, posts, adjusts and voids holds, by a single verb or by a step of a transaction.
//!
//! The entry of a single verb has no room for what each of several accounts paid. So only a step can place or use a
//! hold on several accounts, and it records one effect for each account that it concerns.

use super::draw::Division;
use super::transaction::RunningTransaction;
use super::{Overlay, rules};
use crate::money::amount::Amount;
use crate::money::asset::Money;
use crate::money::holds::{Pending, PendingStatus};
use crate::money::outcome::Refusal;
use crate::money::payers::{Payers, Shares};
use crate::money::refunds::Drawn;
use crate::money::request::{Request, Transaction};
use crate::names::{Account, Author, RequestId};

/// The single verbs.
impl Overlay<'_> {
    /// Places a hold, if the corresponding transfer could be made now.
    pub(super) fn hold_single(&mut self, by: &Request, hold: Pending, four_eyes: bool) -> Result<(), Refusal> {
        let not_by = excluded_author(by, four_eyes)?;
        let parties = self.parties(hold.from.first(), &hold.to);
        rules::check_transfer(self, parties, hold.amount)?;
        self.holds.open(&by.id, Pending { not_by, ..hold });
        Ok(())
    }

    /// Captures all that is held, or `amount` of it. The rest is released.
    pub(super) fn post_single(&mut self, by: &Request, id: &RequestId, amount: Option<Money>) -> Result<(), Refusal> {
        let hold = self.single_hold(id)?;
        if amount.is_none() {
            rules::check_limit(by.limit.as_deref(), hold.amount.asset, hold.amount.into())?;
        }
        let amount = amount.unwrap_or(hold.amount);
        check_terms(by, &hold, amount)?;
        self.pay_held(hold.from.first(), &hold.to, amount)?;
        self.record_capture(by, id, hold, amount, true);
        Ok(())
    }

    /// Releases a hold's funds.
    pub(super) fn void_single(&mut self, by: &Request, id: &RequestId) -> Result<(), Refusal> {
        let hold = self.single_hold(id)?;
        self.holds.put(id, voided(by, hold));
        Ok(())
    }

    /// A client that knows of a hold on several accounts sends a step, so this request was made before the hold.
    fn single_hold(&self, id: &RequestId) -> Result<Pending, Refusal> {
        match self.holds.find(id) {
            Ok(hold) if !hold.from.are_several() => Ok(hold),
            Err(refusal) if !self.holds.get(id).is_some_and(|hold| hold.from.are_several()) => Err(refusal),
            _ => Err(Refusal::UnknownPending),
        }
    }
}

/// The terms of a hold step.
pub(super) struct NewHold<'a> {
    pub id: &'a RequestId,
    pub from: &'a [Account],
    pub to: &'a Account,
    pub amount: Money,
    pub timeout_ms: u64,
    pub four_eyes: bool,
}

/// The steps.
impl Overlay<'_> {
    /// Places a hold, if the corresponding draw could be made now.
    pub(super) fn hold_step(
        &mut self,
        by: &Request,
        transaction: &Transaction,
        NewHold { id, from, to, amount, timeout_ms, four_eyes }: NewHold<'_>,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        let not_by = excluded_author(by, four_eyes)?;
        let recorded = transaction.effects_of(progress.step.into());
        let shares =
            self.reserve(Division { from, to, asset: amount.asset, recorded, reserved: &[] }, amount, progress)?;
        let hold = Pending { not_by, ..Pending::of_payers(Payers::new(from, &shares), to.clone(), amount, timeout_ms) };
        if hold.from.are_several() {
            progress.record_parts(&hold);
            progress.stated_holds.insert(id.clone());
        }
        self.save_hold(id, &hold, progress);
        self.holds.open(id, hold);
        Ok(())
    }

    /// Captures `amount`, or all that is held. Unless it `is_final`, the rest stays held.
    pub(super) fn post_step(
        &mut self,
        by: &Request,
        id: &RequestId,
        (amount, is_final): (Option<Money>, bool),
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        let hold = self.open_hold(id, amount, progress)?;
        let amount = amount.unwrap_or(hold.amount);
        check_terms(by, &hold, amount)?;
        let step = progress.step;
        let empties_hold = !is_final && amount == hold.amount;
        if !is_final {
            progress.drawn.extend(amount.with_units(hold.posted).map(|offset| Drawn::offset(step, offset)));
        }
        for ((position, payer), units) in (0..).zip(hold.from.iter()).zip(hold.shares(amount.amount.get())) {
            let Some(share) = amount.with_units(units) else { continue };
            self.attempt(payer, &hold.to, share.asset, progress);
            self.pay_held(payer, &hold.to, share)?;
            progress.record(empties_hold.into(), payer.clone(), hold.to.clone(), share);
            // Only the shares of a final capture follow from the hold.
            if !is_final && hold.from.are_several() {
                progress.drawn.push(Drawn::captured(step, position, share));
            }
        }
        if is_final {
            progress.record_releases(id, &hold, &hold.shares(amount.amount.get()));
        }
        self.record_capture(by, id, hold, amount, is_final);
        Ok(())
    }

    /// Releases a hold's funds.
    pub(super) fn void_step(
        &mut self,
        by: &Request,
        id: &RequestId,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        let hold = self.open_hold(id, None, progress)?;
        progress.record_parts(&hold);
        self.holds.put(id, voided(by, hold));
        Ok(())
    }

    /// Sets the amount that is still held, the deadline, or both.
    pub(super) fn adjust(
        &mut self,
        transaction: &Transaction,
        id: &RequestId,
        (amount, timeout_ms): (Option<Money>, Option<u64>),
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        let mut hold = self.open_hold(id, amount, progress)?;
        let amount = amount.unwrap_or(hold.amount);
        if amount.asset != hold.amount.asset {
            return Err(Refusal::AssetMismatch);
        }
        let expires_ms = timeout_ms.map_or(hold.expires_ms, |timeout_ms| self.time_ms.saturating_add(timeout_ms));
        let raise = amount.with_units(amount.amount.get().saturating_sub(hold.amount.amount.get()));
        if raise.is_some() || expires_ms > hold.expires_ms {
            let kept = hold.from.iter().zip(hold.shares(amount.amount.get()));
            for (payer, _) in kept.filter(|(_, units)| *units > 0) {
                self.attempt(payer, &hold.to, amount.asset, progress);
                rules::check_growth(self, &hold, payer)?;
            }
        }
        let mut raises = Shares::new();
        if let Some(raise) = raise {
            // A raise must pass as a hold of its own would.
            let from: Vec<_> = hold.from.iter().cloned().collect();
            let recorded = transaction.effects_of(progress.step.into());
            let reserved = hold.from.several();
            let division = Division { from: &from, to: &hold.to, asset: raise.asset, recorded, reserved };
            raises = self.reserve(division, raise, progress)?;
        }
        // The sum of a hold's captures is an amount too.
        if hold.posted + amount.amount.get() > Amount::MAX {
            return Err(Refusal::BalanceOverflow);
        }
        let before = hold.clone();
        hold.resize(amount.amount, &raises);
        hold.expires_ms = expires_ms;
        progress.record_parts(&hold);
        if hold.from.are_several() {
            progress.record_releases(id, &before, &before.shares(amount.amount.get()));
            progress.stated_holds.insert(id.clone());
        }
        self.holds.put(id, hold);
        Ok(())
    }

    /// Finds the hold that a step uses, and prepares for the step to be refused or undone.
    fn open_hold(
        &mut self,
        id: &RequestId,
        amount: Option<Money>,
        progress: &mut RunningTransaction,
    ) -> Result<Pending, Refusal> {
        let hold = self.holds.find(id)?;
        progress.blame(hold.from.first(), &hold.to, amount.unwrap_or(hold.amount).asset);
        self.save_hold(id, &hold, progress);
        Ok(hold)
    }
}

impl Overlay<'_> {
    /// Moves held money. The caller updates the hold.
    fn pay_held(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(), Refusal> {
        // An account with held money cannot be closed, but the payee may have been.
        let parties = self.parties(from, to);
        let payee = self.at(parties.to).ok_or(Refusal::UnknownAccount)?;
        rules::check_capture(payee, self.is_frozen(from), amount)?;
        self.pay(parties, amount);
        Ok(())
    }

    fn record_capture(&mut self, by: &Request, id: &RequestId, mut hold: Pending, amount: Money, is_final: bool) {
        hold.capture(amount.amount.get(), is_final);
        if !hold.is_open() {
            hold.ended_by = Some(by.id.clone());
        }
        self.holds.put(id, hold);
    }
}

/// The author who may not post a new hold.
fn excluded_author(by: &Request, four_eyes: bool) -> Result<Option<Author>, Refusal> {
    let not_by = by.by.clone().filter(|author| four_eyes && author.is_known());
    if four_eyes && not_by.is_none() { Err(Refusal::SameAuthor) } else { Ok(not_by) }
}

/// Checks a capture against its hold.
fn check_terms(by: &Request, hold: &Pending, amount: Money) -> Result<(), Refusal> {
    if !rules::may_post(hold, by.by.as_ref()) {
        return Err(Refusal::SameAuthor);
    }
    if amount.asset != hold.amount.asset {
        return Err(Refusal::AssetMismatch);
    }
    if amount.amount > hold.amount.amount {
        return Err(Refusal::ExceedsPending);
    }
    Ok(())
}

fn voided(by: &Request, hold: Pending) -> Pending {
    Pending { status: PendingStatus::Voided, ended_by: Some(by.id.clone()), ..hold }
}
