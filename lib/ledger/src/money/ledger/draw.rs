//! Executes a draw: a payment from several sources in order, or a sweep of all that they have.

use super::transaction::RunningTransaction;
use super::{Mode, Overlay, rules};
use crate::money::amount::Amount;
use crate::money::asset::{Asset, Money};
use crate::money::outcome::Refusal;
use crate::money::refunds::Drawn;
use crate::money::request::Transaction;
use crate::names::Account;

impl Overlay<'_> {
    pub(super) fn draw(
        &mut self,
        transaction: &Transaction,
        (from, to): (&[Account], &Account),
        amount: Option<Money>,
        progress: &mut RunningTransaction,
    ) -> Result<(), Refusal> {
        // Without a payee the asset does not matter: the first check fails.
        let asset =
            amount.map(|amount| amount.asset).or(self.account(to).map(|payee| payee.asset)).unwrap_or(Asset::NONE);
        let mut missing = amount.map(|amount| amount.amount.get());
        for (position, source) in (0..).zip(from) {
            // Even a source that is not needed is checked, so that a mistake does not wait for an empty wallet.
            self.attempt(source, to, asset, progress);
            let parties = self.parties(source, to);
            let (state, _) = rules::check_parties(self, parties, asset)?;
            let units = match missing {
                // A replay follows the block, because the proposer's balances may have been corrupt.
                _ if self.mode == Mode::Replay => {
                    let mut recorded = transaction.effects_of(progress.step.into()).iter();
                    recorded.find(|effect| effect.part == position).map_or(0, |effect| effect.amount.amount.get())
                }
                Some(missing) if usize::from(position) + 1 == from.len() => missing,
                _ => rules::drawable(state, self.holds.held(source)).min(missing.unwrap_or(Amount::MAX)),
            };
            let Ok(amount) = Amount::new(units).map(|amount| Money { amount, asset }) else { continue };
            self.transfer_between(parties, amount)?;
            missing = missing.map(|missing| missing.saturating_sub(units));
            progress.record(position, source.clone(), to.clone(), amount);
            progress.drawn.push(Drawn { step: progress.step, source: position, amount });
        }
        // The sum is refunded as one amount. Only a payee deep in debt can receive more.
        let taken = progress.drawn.iter().rev().take_while(|drawn| drawn.step == progress.step);
        match taken.fold(0, |sum: u64, drawn| sum.saturating_add(drawn.amount.amount.get())) {
            0..=Amount::MAX => Ok(()),
            _ => Err(Refusal::BalanceOverflow),
        }
    }
}
