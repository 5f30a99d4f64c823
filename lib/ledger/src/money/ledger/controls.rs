//! Freezing accounts, and closing and reopening the accounting period.

use super::Overlay;
use crate::day::Day;
use crate::money::controls::{FROZEN, PERIOD_KEY, frozen_key};
use crate::money::outcome::Refusal;
use crate::names::Account;

impl Overlay<'_> {
    #[inline]
    pub(super) fn is_frozen(&self, account: &Account) -> bool {
        if !self.may_be_frozen {
            return false;
        }
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.effects.controls.frozen.get(account));
        let changed = self.controls.frozen.get(account).or_else(uncommitted).copied();
        changed.unwrap_or_else(|| self.ledger.registry.controls.frozen.contains(account))
    }

    /// Freezes or unfreezes an account. Both are idempotent.
    pub(super) fn freeze(&mut self, account: &Account, is_frozen: bool) -> Result<(), Refusal> {
        self.user_account(account)?;
        self.values.insert(frozen_key(account), if is_frozen { FROZEN.to_vec() } else { Vec::new() });
        self.controls.frozen.insert(account.clone(), is_frozen);
        self.may_be_frozen = true;
        Ok(())
    }

    pub(super) fn closed_through(&self) -> Option<Day> {
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.effects.controls.closed_through);
        self.controls.closed_through.or_else(uncommitted).unwrap_or(self.ledger.registry.controls.closed_through)
    }

    /// Closes all days up to `through`. Only past days can be closed, so a payment without a value date is never
    /// affected. Closing never reopens a day.
    pub(super) fn close_period(&mut self, through: Day) -> Result<(), Refusal> {
        if through >= Day::of(self.time_ms) {
            return Err(Refusal::PeriodNotPast);
        }
        self.set_period(self.closed_through().max(Some(through)));
        Ok(())
    }

    /// Reopens this day and all later ones. Reopening never closes a day.
    pub(super) fn reopen_period(&mut self, from: Day) -> Result<(), Refusal> {
        if from >= Day::of(self.time_ms) {
            return Err(Refusal::PeriodNotPast);
        }
        self.set_period(self.closed_through().min(from.previous()));
        Ok(())
    }

    fn set_period(&mut self, through: Option<Day>) {
        self.values.insert(PERIOD_KEY.to_vec(), through.map(|day| day.to_string().into_bytes()).unwrap_or_default());
        self.controls.closed_through = Some(through);
    }
}
