//! Executes transfers, credits, debits and linked transfers.

use super::{Overlay, rules};
use crate::amount::Balance;
use crate::asset::Money;
use crate::names::Account;
use crate::outcome::Refusal;
use crate::request::Leg;

impl Overlay<'_> {
    pub(super) fn transfer(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(), Refusal> {
        let (from, to) = rules::check_transfer(self, from, to, amount)?;
        self.add(from, -Balance::from(amount));
        self.add(to, amount.into());
        Ok(())
    }

    /// Executes a credit or debit, as a transfer from or to the asset's `world` account.
    pub(super) fn cash(&mut self, account: &Account, amount: Money, is_credit: bool) -> Result<(), Refusal> {
        let slot = self.slot(account);
        if self.at(slot).is_some_and(|state| state.asset != amount.asset) {
            return Err(Refusal::AssetMismatch);
        }
        let world = Account::world(amount.asset);
        if is_credit { self.transfer(&world, account, amount) } else { self.transfer(account, &world, amount) }
    }

    /// Executes the legs in order, atomically.
    pub(super) fn linked(&mut self, legs: &[Leg]) -> Result<(), Refusal> {
        self.all_or_none(legs.iter().map(|leg| (&leg.from, &leg.to, leg.amount)))
    }

    pub(super) fn all_or_none<'a>(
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
            rules::roll_back_legs(&mut self.accounts, &before);
            return Err(refusal);
        }
        Ok(())
    }
}
