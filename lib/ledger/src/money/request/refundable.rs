//! The parts of a payment that can be refunded, and what is left of each.

use std::collections::{BTreeMap, BTreeSet};

use super::{Leg, Operation, Original, Step, Transaction};
use crate::counts;
use crate::money::amount::Amount;
use crate::money::asset::{Asset, Money};
use crate::money::holds::Pending;
use crate::money::lines::LineKind;
use crate::money::payers::{Shares, in_order};
use crate::money::refunds::Returned;
use crate::names::{Account, RequestId};

/// One refundable part of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refundable<'a> {
    /// Money that the payment itself moved.
    Moved {
        /// The original payer.
        from: Account,
        /// The original payee.
        to: Account,
        /// The original amount.
        amount: Money,
        /// The original memo.
        memo: &'a str,
    },
    /// All captures of the hold that the payment placed, or the final capture of the hold that it posted.
    Hold(&'a RequestId),
    /// A capture that was not final.
    PartialCapture {
        /// The id of the hold.
        hold: &'a RequestId,
        /// The captured amount.
        amount: Money,
    },
    /// What a draw took. The amounts are in [`Returned::drawn`].
    Drawn {
        /// The sources.
        from: &'a [Account],
        /// The original payee.
        to: &'a Account,
        /// The original memo.
        memo: &'a str,
    },
}

/// Who paid what in one refundable part, and the totals that bound its refunds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefundBalance<'a> {
    /// The payers and their amounts in minor units, in order of payment. A hold lists all of its payers, even
    /// those that paid nothing.
    pub paid: Vec<(Account, u64)>,
    /// The original payee.
    pub payee: Account,
    /// The asset.
    pub asset: Asset,
    /// Every refund counts towards each of these: the part's own, and for one of several captures also its hold's.
    pub caps: Vec<RefundCap<'a>>,
    /// What can still be refunded, in minor units.
    pub left: u64,
    /// For one of several captures that refunds by the hold's id have reduced: the latest such refund of the hold.
    pub reduced_by: Option<RequestId>,
    /// For a hold on several accounts: what all of its captures took from each payer, less what that got back.
    unrepaid: Shares,
}

/// A refund total, and the amount that it must not exceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefundCap<'a> {
    /// The id under which the total is kept.
    pub id: &'a RequestId,
    /// As in [`Returned::of`].
    pub position: Option<usize>,
    /// The most that the total may reach, in minor units. Usually the amount that was paid.
    pub whole: u64,
    /// Set on the total of a hold with partial captures, if the refund changes its [`Covered`](crate::Covered).
    pub share: Option<HoldShare>,
}

/// The captures of a hold that a refund comes out of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldShare {
    /// All of them, the oldest first.
    All,
    /// One that an earlier refund by the hold's id has covered.
    Covered,
}

impl<'a> Refundable<'a> {
    /// The hold whose captures it covers.
    pub fn hold(&self) -> Option<&'a RequestId> {
        if let Self::Hold(hold) | Self::PartialCapture { hold, .. } = self { Some(hold) } else { None }
    }

    /// The most accounts that its refund repays, if a hold has `of_hold` payers.
    pub(super) fn payers(&self, of_hold: usize) -> usize {
        match self {
            Self::Moved { .. } => 1,
            Self::Hold(_) | Self::PartialCapture { .. } => of_hold,
            Self::Drawn { from, .. } => from.len(),
        }
    }
}

impl<'a> RefundBalance<'a> {
    /// The balance of a part from [`Transaction::refunded`] or [`Original::refundable`]. `holds` and `totals` look up
    /// the state. `None` if the hold is unknown, or if a draw took nothing.
    pub fn of<'s>(
        original: Option<&'a Original>,
        (number, part): &(u8, Refundable<'a>),
        holds: impl Fn(&RequestId) -> Option<&'s Pending>,
        totals: impl Fn(&RequestId) -> Option<&'s Returned>,
    ) -> Option<Self> {
        let own = |whole| {
            let original = original?;
            let position = original.has_parts().then_some(usize::from(*number));
            Some(RefundCap { id: &original.id, position, whole, share: None })
        };
        let mut reduced_by = None;
        let mut unrepaid = Shares::new();
        let (paid, payee, asset, caps) = match part {
            Refundable::Moved { from, to, amount, .. } => {
                let whole = amount.amount.get();
                (vec![(from.clone(), whole)], to, amount.asset, vec![own(whole)?])
            }
            Refundable::Drawn { from, to, .. } => {
                let drawn = totals(&original?.id)?.drawn_by(*number);
                let paid = drawn
                    .iter()
                    .map(|drawn| Some((from.get(usize::from(drawn.source))?.clone(), drawn.amount.amount.get())));
                let paid: Vec<_> = paid.collect::<Option<_>>()?;
                let cap = own(paid.iter().map(|(_, units)| units).sum())?;
                (paid, *to, drawn.first()?.amount.asset, vec![cap])
            }
            Refundable::Hold(id) | Refundable::PartialCapture { hold: id, .. } => {
                let hold = holds(id)?;
                let of_hold = RefundCap::of_hold(id, hold);
                let capture = original.and_then(|original| match part {
                    Refundable::PartialCapture { amount, .. } => {
                        Some(partial_capture(hold, totals(&original.id), *number, *amount))
                    }
                    // The only capture of a hold needs no total of its own.
                    _ if hold.partial > 0 && original.captures(*number) => Some((hold.partial, hold.final_shares())),
                    _ => None,
                });
                let repaid = |position: usize| totals(id).and_then(|total| total.repaid.get(position)).unwrap_or(&0);
                let parts = hold.from.several().iter().enumerate();
                unrepaid.extend(parts.map(|(position, part)| part.posted.saturating_sub(*repaid(position))));
                let (shares, caps) = match capture {
                    None => (hold.parts().map(|part| part.posted).collect(), vec![of_hold]),
                    Some((offset, shares)) => {
                        let paid = shares.iter().sum();
                        let mut own = own(paid)?;
                        let mut of_hold = RefundCap { share: None, ..of_hold };
                        if let Some(total) = totals(id)
                            && let Some(covered) = total.covered.as_ref().filter(|covered| covered.includes(offset))
                        {
                            let uncharged = own.left(totals(own.id));
                            own.whole = paid.saturating_sub(covered.start.saturating_sub(offset));
                            of_hold.whole = total.amount.saturating_add(covered.left);
                            of_hold.share = Some(HoldShare::Covered);
                            let is_reduced = own.left(totals(own.id)).min(covered.left) < uncharged;
                            reduced_by = is_reduced.then(|| covered.by.clone());
                        }
                        (shares, vec![own, of_hold])
                    }
                };
                (hold.from.iter().cloned().zip(shares).collect(), &hold.to, hold.amount.asset, caps)
            }
        };
        let left = caps.iter().map(|cap: &RefundCap<'_>| cap.left(totals(cap.id))).min().unwrap_or(0);
        Some(Self { paid, payee: payee.clone(), asset, caps, left, reduced_by, unrepaid })
    }

    /// Adds a refund of up to `units` to `totals`, as the ledger would.
    pub fn count(&self, units: u64, by: &RequestId, totals: &mut BTreeMap<RequestId, Returned>) {
        let units = units.min(self.left);
        for cap in self.caps.iter().filter(|_| units > 0) {
            let after = self.total_after(totals.remove(cap.id), cap, units, by);
            totals.insert(cap.id.clone(), after);
        }
    }

    /// The total of one of its caps after a refund of 1 to [`RefundBalance::left`] units.
    pub(crate) fn total_after(
        &self,
        before: Option<Returned>,
        cap: &RefundCap<'_>,
        units: u64,
        by: &RequestId,
    ) -> Returned {
        let mut total = Returned::after(before, cap, units, by);
        // The hold's cap comes last.
        if !self.unrepaid.is_empty() && self.caps.last() == Some(cap) {
            let before = |position: usize| total.repaid.get(position).unwrap_or(&0);
            total.repaid = self.shares(units).iter().enumerate().map(|(at, share)| before(at) + share).collect();
        }
        total
    }

    /// The amount that was paid, in minor units.
    pub fn whole(&self) -> u64 {
        self.paid.iter().map(|(_, units)| units).sum()
    }

    /// How much of [`RefundBalance::left`] belongs to each entry of [`RefundBalance::paid`].
    pub fn owed(&self) -> Shares {
        if !self.unrepaid.is_empty() && self.caps.len() == 1 {
            return self.unrepaid.clone();
        }
        // The last payer is repaid first, so what is left belongs to the first ones.
        in_order(self.left, self.paid.iter().map(|(_, paid)| *paid)).collect()
    }

    /// What this payer has paid, and how much of that is left to refund.
    pub fn of_payer(&self, payer: &Account) -> Option<(u64, u64)> {
        let position = self.paid.iter().position(|(account, _)| account == payer)?;
        Some((self.paid[position].1, self.owed()[position]))
    }

    /// Divides a refund of at most [`RefundBalance::left`] among the payers. The last payer is repaid first.
    pub fn split(&self, units: u64) -> Vec<(&Account, Money)> {
        let shares = self.paid.iter().zip(self.shares(units)).rev();
        let money = |units| Some(Money { amount: Amount::new(units).ok()?, asset: self.asset });
        shares.filter_map(|((payer, _), units)| Some((payer, money(units)?))).collect()
    }

    /// A refund by a hold's id can repay an account for a later capture. That account must not be repaid again, or
    /// promotional credit would come back as cash. So the capture's refund then goes to the hold's other payers.
    fn shares(&self, units: u64) -> Shares {
        let mut owed = self.owed();
        for (owed, unrepaid) in owed.iter_mut().zip(&self.unrepaid) {
            *owed = (*owed).min(*unrepaid);
        }
        let mut shares = last_first(units, &owed);
        let room: Shares = self.unrepaid.iter().zip(&shares).map(|(unrepaid, share)| unrepaid - share).collect();
        let rest = last_first(units - shares.iter().sum::<u64>(), &room);
        for (share, more) in shares.iter_mut().zip(rest) {
            *share += more;
        }
        shares
    }
}

/// The offset and the shares of the partial post at `step`. `total` is that of its transaction.
fn partial_capture(hold: &Pending, total: Option<&Returned>, step: u8, amount: Money) -> (u64, Shares) {
    let offset = total.map_or(0, |total| total.offset(step));
    if !hold.from.are_several() {
        return (offset, Shares::from_iter([amount.amount.get()]));
    }
    let share = |(position, _)| total.map_or(0, |total| total.captured(step, position));
    (offset, (0..).zip(hold.from.iter()).map(share).collect())
}

/// Divides `units` among amounts, using up the last one first.
fn last_first(units: u64, amounts: &[u64]) -> Shares {
    let mut shares: Shares = in_order(units, amounts.iter().rev().copied()).collect();
    shares.reverse();
    shares
}

impl<'a> RefundCap<'a> {
    /// The cap of a refund by a hold's id.
    pub(crate) fn of_hold(id: &'a RequestId, hold: &Pending) -> Self {
        Self { id, position: None, whole: hold.posted, share: (hold.partial > 0).then_some(HoldShare::All) }
    }

    /// What this cap leaves, given the refunds under its id.
    pub fn left(&self, total: Option<&Returned>) -> u64 {
        self.whole.saturating_sub(total.map_or(0, |total| total.of(self.position, self.whole)))
    }
}

impl Original {
    /// Whether it has steps or legs, whose refunds are counted one by one.
    pub fn has_parts(&self) -> bool {
        matches!(self.operation, Operation::Linked { .. } | Operation::Transaction(_))
    }

    /// One step or leg of it, or all that can have moved money, the last one first; each with its number.
    pub fn refundable(&self, only: Option<u8>) -> Vec<(u8, Refundable<'_>)> {
        let numbered = |number| Some((number, self.part(number)?));
        let numbers = (0..=u8::MAX).take(self.operation.step_count());
        match (only, &self.operation) {
            (Some(only), _) => Vec::from_iter(numbered(only)),
            (None, Operation::Transaction(transaction)) => {
                // The steps that capture a hold represent it, and a voided hold moved nothing.
                let settled = settled_holds(transaction);
                let is_settled = |number: u8| matches!(&transaction.steps[usize::from(number)], Step::Hold { id, .. } if settled.contains(id));
                numbers.rev().filter(|number| !is_settled(*number)).filter_map(numbered).collect()
            }
            (None, _) => numbers.rev().filter_map(numbered).collect(),
        }
    }

    fn part(&self, number: u8) -> Option<Refundable<'_>> {
        counts::visit(1);
        match &self.operation {
            Operation::Linked { legs } => legs.get(usize::from(number)).map(moved),
            Operation::Transaction(transaction) => refundable_step(transaction.steps.get(usize::from(number))?),
            _ if number > 0 => None,
            Operation::Pending { .. } => Some(Refundable::Hold(&self.id)),
            Operation::Post { pending, .. } => Some(Refundable::Hold(pending)),
            single => {
                single.payment().map(|(from, to, amount)| Refundable::Moved { from, to, amount, memo: single.memo() })
            }
        }
    }

    /// Whether this step of it is a capture, rather than the hold itself.
    fn captures(&self, number: u8) -> bool {
        let step = match &self.operation {
            Operation::Transaction(transaction) => transaction.steps.get(usize::from(number)).map(Step::summary),
            single => single.single_step().filter(|_| number == 0),
        };
        step.is_some_and(|step| step.kind.captures())
    }
}

/// The holds that a transaction captures or voids.
fn settled_holds(transaction: &Transaction) -> BTreeSet<&RequestId> {
    let steps = transaction.steps.iter().map(Step::summary);
    steps.filter(|step| step.kind.captures() || step.kind == LineKind::Void).filter_map(|step| step.related).collect()
}

fn refundable_step(step: &Step) -> Option<Refundable<'_>> {
    match step {
        Step::Transfer(leg) | Step::ForcedTransfer(leg) => Some(moved(leg)),
        Step::Draw { from, to, memo, .. } => Some(Refundable::Drawn { from, to, memo }),
        Step::Post { hold, .. } => Some(Refundable::Hold(hold)),
        Step::PartialPost { hold, amount, .. } => Some(Refundable::PartialCapture { hold, amount: *amount }),
        Step::Hold { id, .. } => Some(Refundable::Hold(id)),
        Step::Void { .. } | Step::Refund { .. } | Step::Adjust { .. } | Step::Open { .. } => None,
    }
}

fn moved(Leg { from, to, amount, memo }: &Leg) -> Refundable<'_> {
    Refundable::Moved { from: from.clone(), to: to.clone(), amount: *amount, memo }
}
