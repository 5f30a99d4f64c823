//! Divides an amount among several sources in order: to pay it in a draw or a sweep, or to reserve it for a hold.

use super::transaction::RunningTransaction;
use super::{Mode, Overlay, Parties, rules};
use crate::money::amount::Amount;
use crate::money::asset::{Asset, Money};
use crate::money::outcome::Refusal;
use crate::money::payers::{HoldPart, Shares};
use crate::money::refunds::Drawn;
use crate::money::request::{Effect, Transaction};
use crate::names::Account;

/// The accounts among which a step divides its amount.
#[derive(Clone, Copy)]
pub(super) struct Division<'a> {
    pub from: &'a [Account],
    pub to: &'a Account,
    pub asset: Asset,
    /// The step's effects, if its block is being replayed.
    pub recorded: &'a [Effect],
    /// For a raise: the hold's parts so far, which `recorded` includes.
    pub reserved: &'a [HoldPart],
}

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
        let recorded = transaction.effects_of(progress.step.into());
        let division = Division { from, to, asset, recorded, reserved: &[] };
        let mut missing = amount.map(|amount| amount.amount.get());
        for (position, source) in (0..).zip(from) {
            let (parties, units) = self.share(division, position.into(), missing, progress)?;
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

    /// The shares that a draw of `amount` would take. Nothing moves.
    pub(super) fn reserve(
        &mut self,
        division: Division<'_>,
        amount: Money,
        progress: &mut RunningTransaction,
    ) -> Result<Shares, Refusal> {
        let mut shares = Shares::new();
        let mut missing = amount.amount.get();
        for position in 0..division.from.len() {
            let (parties, units) = self.share(division, position, Some(missing), progress)?;
            // These shares add up in any block, and the hold on one account records none.
            let units = if position + 1 == division.from.len() { missing } else { units.min(missing) };
            if let Some(share) = amount.with_units(units) {
                rules::check_transfer(self, parties, share)?;
            }
            missing -= units;
            shares.push(units);
        }
        Ok(shares)
    }

    /// What the source at `position` contributes to the `missing` amount. A sweep misses everything.
    fn share(
        &mut self,
        Division { from, to, asset, recorded, reserved }: Division<'_>,
        position: usize,
        missing: Option<u64>,
        progress: &mut RunningTransaction,
    ) -> Result<(Parties, u64), Refusal> {
        // Even a source that is not needed is checked, so that a mistake does not wait for an empty wallet.
        let source = &from[position];
        self.attempt(source, to, asset, progress);
        let parties = self.parties(source, to);
        let (state, _) = rules::check_parties(self, parties, asset)?;
        let units = match missing {
            // A replay follows the block, because the proposer's balances may have been corrupt.
            _ if self.mode == Mode::Replay => {
                let effect = recorded.iter().find(|effect| effect.from == *source);
                let before = reserved.get(position).map_or(0, |part| part.amount);
                effect.map_or(0, |effect| effect.amount.amount.get().saturating_sub(before))
            }
            Some(missing) if position + 1 == from.len() => missing,
            _ => rules::drawable(state, self.holds.held(source)).min(missing.unwrap_or(Amount::MAX)),
        };
        Ok((parties, units))
    }
}
