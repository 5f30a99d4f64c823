//! Executes transfers, credits, debits and linked transfers.
//!
//! This is double entry: every payment takes an amount from one account and adds it to another, so the balances of an
//! asset always sum to zero. Money enters and leaves through the asset's `world` account, whose negative balance is
//! what all others hold.
//!
//! Each payment is checked in full before anything moves, so a refusal leaves no trace in the balances. The checks are
//! in `rules/real.rs`.

use super::{Overlay, Parties, rules};
use crate::money::asset::Money;
use crate::money::outcome::Refusal;
use crate::money::request::Leg;
use crate::names::Account;

impl Overlay<'_> {
    pub(super) fn transfer(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(), Refusal> {
        let parties = self.parties(from, to);
        self.transfer_between(parties, amount)
    }

    #[inline]
    pub(super) fn transfer_between(&mut self, parties: Parties, amount: Money) -> Result<(), Refusal> {
        rules::check_transfer(self, parties, amount)?;
        self.pay(parties, amount);
        Ok(())
    }

    /// A transfer that ignores the payer's funds and freeze.
    pub(super) fn force(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(), Refusal> {
        let parties = self.parties(from, to);
        rules::check_forced(self, parties, amount)?;
        self.pay(parties, amount);
        // Exempts the payer from the check that no debt grows beyond its limit.
        self.accounts.at_mut(parties.from).has_new_terms = true;
        Ok(())
    }

    /// Executes a credit or debit, as a transfer from or to the asset's `world` account.
    pub(super) fn cash(&mut self, account: &Account, amount: Money, is_credit: bool) -> Result<(), Refusal> {
        let slot = self.slot(account);
        // Checked first: an asset that the ledger lacks has no `world`, which would be reported as an unknown account.
        if self.at(slot).is_some_and(|state| state.asset != amount.asset) {
            return Err(Refusal::AssetMismatch);
        }
        let world = self.slot(&Account::world(amount.asset));
        let (from, to) = if is_credit { (world, slot) } else { (slot, world) };
        self.transfer_between(Parties { from, to }, amount)
    }

    /// Executes the legs in order, atomically.
    pub(super) fn linked(&mut self, legs: &[Leg]) -> Result<(), Refusal> {
        self.all_or_none(legs.iter().map(|leg| (&leg.from, &leg.to, leg.amount)))
    }

    pub(super) fn all_or_none<'a>(
        &mut self,
        transfers: impl Iterator<Item = (&'a Account, &'a Account, Money)>,
    ) -> Result<(), Refusal> {
        // A leg may spend what an earlier one has paid, so the legs cannot be checked in advance. A refusal undoes
        // them.
        let mut before = Vec::new();
        for (from, to, amount) in transfers {
            let parties = self.parties(from, to);
            before.extend([parties.from, parties.to].map(|slot| (slot, *self.accounts.at(slot))));
            let Err(refusal) = self.transfer_between(parties, amount) else { continue };
            rules::roll_back_legs(&mut self.accounts, &before);
            return Err(refusal);
        }
        Ok(())
    }
}
