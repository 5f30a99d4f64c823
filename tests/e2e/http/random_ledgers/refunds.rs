//! How much of each movement was refunded, according to the blocks.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Account, Entry, EntryLine, LineKind, Outcome, Refusal, Request, RequestId};

use super::chain::{Chain, id, refund_of};

/// The sums of a chain's refunds, in minor units.
pub struct Refunds<'a> {
    chain: &'a Chain,
    /// By the payment that they name, its step, and the account that they repay.
    of_step: BTreeMap<(&'a RequestId, usize, Account), u64>,
    /// By the hold whose captures they refund, whichever id they name, and the account that they repay.
    of_hold: BTreeMap<&'a RequestId, BTreeMap<Account, u64>>,
}

impl<'a> Refunds<'a> {
    pub fn of(chain: &'a Chain) -> Self {
        let mut refunds = Self { chain, of_step: BTreeMap::new(), of_hold: BTreeMap::new() };
        for (_, entry) in chain.entries() {
            for line in chain.movements(entry) {
                let Some(payment) = line.refunds else { continue };
                let units = line.amount.amount.get();
                let step = (payment, line.refunded_step.unwrap_or(0), line.to.clone().into_owned());
                *refunds.of_step.entry(step).or_default() += units;
                if let Some(hold) = line.hold {
                    *refunds.of_hold.entry(hold).or_default().entry(line.to.into_owned()).or_default() += units;
                }
            }
        }
        refunds
    }

    pub fn of_hold(&self, hold: &RequestId) -> u64 {
        self.repaid(hold).map(|(_, units)| units).sum()
    }

    /// What each payer of a hold got back.
    pub fn repaid(&self, hold: &RequestId) -> impl Iterator<Item = (&Account, u64)> {
        self.of_hold.get(hold).into_iter().flatten().map(|(payer, units)| (payer, *units))
    }

    /// What was refunded of one movement of an entry. `None` if the blocks do not say, and the ledger cannot either.
    pub fn of_movement(&self, entry: &Entry, line: &EntryLine<'_>) -> Option<u64> {
        if line.kind == LineKind::Refund {
            return Some(0);
        }
        let step = (&entry.request.id, line.step, line.from.clone().into_owned());
        let own = self.of_step.get(&step).copied().unwrap_or(0);
        let Some(hold) = line.hold else { return Some(own) };
        let pending = self.chain.state.pendings().get(hold)?;
        if pending.partial == 0 {
            return Some(self.repaid(hold).find(|(payer, _)| **payer == *line.from).map_or(0, |(_, units)| units));
        }
        if !self.is_refunded_by_id(hold) {
            return Some(own);
        }
        // Then a capture's refund may repay a payer that gave nothing to it.
        if pending.from.are_several() {
            return None;
        }
        // A refund by a hold's id names no capture, so the ledger is asked what remains of this one.
        let left = self.left(&entry.request, None)?;
        Some(line.amount.amount.get() - left.get(&line.step).copied().unwrap_or(0))
    }

    /// Whether refunds of the entry's captures, each tried alone, would return more than one refund of all of them.
    pub fn has_shared_remainder(&self, entry: &Entry) -> bool {
        let movements = self.chain.movements(entry);
        let steps: BTreeSet<_> = movements.iter().filter(|line| line.kind.captures()).map(|line| line.step).collect();
        if steps.len() < 2 {
            return false;
        }
        let left = |step: Option<u8>| self.left(&entry.request, step).unwrap_or_default().into_values().sum::<u64>();
        let together = left(None);
        together > 0 && steps.iter().map(|step| left(Some(*step as u8))).sum::<u64>() > together
    }

    fn is_refunded_by_id(&self, hold: &RequestId) -> bool {
        self.chain.state.returned(hold).is_some_and(|total| total.covered.is_some())
    }

    /// What a refund would return of each step now. `None` if it would be refused, such as for a closed account.
    fn left(&self, payment: &Request, step: Option<u8>) -> Option<BTreeMap<usize, u64>> {
        let state = &self.chain.state;
        let refund = Request::new(id("trial"), refund_of(payment, step)).ok()?;
        let executed = state.execute([refund], self.chain.time_ms());
        let block = executed.block(executed.seal(state, 1, raftbank_tests::members::name(1)));
        let entry = &block.entries[0];
        if ![Outcome::Committed, Outcome::Refused(Refusal::ExceedsOriginal)].contains(&entry.outcome) {
            return None;
        }
        let mut left = BTreeMap::new();
        for effect in &entry.request.transaction()?.effects {
            *left.entry(usize::from(effect.part)).or_default() += effect.amount.amount.get();
        }
        Some(left)
    }
}
