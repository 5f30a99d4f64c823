//! Authorizes a transaction: each step as its single verb, and the token's limit against the sum of all of them.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::Prepared;
use raftbank_client::ledger::{
    Amount, Asset, Author, Leg, Money, Pending, PendingStatus, Refundable, RequestId, Returned, Step,
};

use super::{Denied, Hold, Rights};

/// The totals refunded so far, by the id of the payment or hold. A missing entry counts as 0.
pub type Refunded = BTreeMap<RequestId, Returned>;

struct Check<'a> {
    rights: &'a Rights,
    name: &'a Author,
    own_holds: &'a BTreeSet<RequestId>,
    prepared: &'a Prepared,
    refunded: &'a Refunded,
    /// The holds that earlier steps create.
    placed: BTreeMap<&'a RequestId, Pending>,
    /// The amounts that earlier steps refund of each payment, step or leg.
    refunding: BTreeMap<(&'a RequestId, Option<usize>), u64>,
    sums: BTreeMap<Asset, u64>,
}

impl Rights {
    /// Whether the token called `name` may submit this transaction. `own_holds` are the existing holds that it
    /// has created, as in [`Hold::is_own`].
    ///
    /// # Errors
    /// The first step that it may not take, and why.
    pub fn check_transaction(
        &self,
        name: &Author,
        own_holds: &BTreeSet<RequestId>,
        prepared: &Prepared,
        refunded: &Refunded,
    ) -> Result<(), (usize, Denied)> {
        let (placed, refunding, sums) = Default::default();
        let mut check = Check { rights: self, name, own_holds, prepared, refunded, placed, refunding, sums };
        prepared.transaction.steps.iter().enumerate().try_for_each(|(number, step)| {
            check.step(step).map_err(|denied| match (denied, step) {
                // Guessing an id does not reveal whose payment it is.
                (Denied::Account(_), Step::Post { .. } | Step::Void { .. } | Step::Refund { .. }) => {
                    (number, Denied::Foreign)
                }
                (denied, _) => (number, denied),
            })
        })
    }
}

impl<'a> Check<'a> {
    fn step(&mut self, step: &'a Step) -> Result<(), Denied> {
        match step {
            Step::Transfer(Leg { from, to, amount, .. }) => {
                self.rights.check_payment(from, to)?;
                self.add(amount.asset, amount.amount.get(), Denied::Limit)
            }
            Step::Hold { id, leg: Leg { from, to, amount, .. }, four_eyes, .. } => {
                self.rights.check_payment(from, to)?;
                let not_by = four_eyes.then(|| self.name.clone());
                self.placed.insert(id, Pending { not_by, ..Pending::new(from.clone(), to.clone(), *amount, 0) });
                if *four_eyes { Ok(()) } else { self.add(amount.asset, amount.amount.get(), Denied::Limit) }
            }
            Step::Post { hold: id, amount, .. } => {
                let hold = self.hold(id)?;
                self.rights.check_post(&hold)?;
                let hold = hold.pending;
                // The step that created it has counted this money already.
                if self.placed.contains_key(id) && hold.not_by.is_none() {
                    return Ok(());
                }
                self.add(hold.amount.asset, amount.unwrap_or(hold.amount).amount.get(), Denied::RefundOrPostLimit)
            }
            Step::ForcedTransfer(_)
            | Step::Refund { force: true, .. }
            | Step::Draw { .. }
            | Step::PartialPost { .. }
            | Step::Adjust { .. }
            | Step::Open { .. } => Err(Denied::Never(step.op())),
            Step::Void { hold } => self.rights.check_void(&self.hold(hold)?),
            Step::Refund { request, step, amount, .. } => {
                let parts = self.prepared.transaction.refunded(request, *step);
                parts.into_iter().try_for_each(|part| self.refund(request, part, *amount))
            }
        }
    }

    /// Without an amount, the ledger refunds what is left when it executes the step. That is at most what is left now.
    fn refund(
        &mut self,
        request: &'a RequestId,
        (number, part): (u8, Refundable<'a>),
        amount: Option<Money>,
    ) -> Result<(), Denied> {
        let (counted, from, to, asset, whole) = match part {
            Refundable::Moved { from, to, amount, .. } => {
                let has_parts = self.prepared.transaction.original(request).is_some_and(|found| found.has_parts());
                ((request, has_parts.then_some(number.into())), from, to, amount.asset, amount.amount.get())
            }
            Refundable::PartialCapture { .. } | Refundable::Drawn { .. } => return Err(Denied::Never("reverse")),
            Refundable::Hold(id) => {
                let Pending { from, to, amount, posted, status, .. } = self.hold(id)?.pending;
                // An open hold may be posted in full before this step runs.
                let whole = if status == PendingStatus::Posted { posted } else { amount.amount.get() };
                ((id, None), from, to, amount.asset, whole)
            }
        };
        self.rights.check_payment(&to, &from)?;
        let before = self.refunded.get(counted.0).map_or(0, |total| total.of(counted.1, whole));
        let here = self.refunding.entry(counted).or_default();
        let units = amount.map_or(whole.saturating_sub(before).saturating_sub(*here), |amount| amount.amount.get());
        *here = here.saturating_add(units);
        self.add(asset, units, Denied::RefundOrPostLimit)
    }

    fn hold(&self, id: &RequestId) -> Result<Hold, Denied> {
        let pending = self.placed.get(id).or_else(|| self.prepared.holds.get(id)).cloned().ok_or(Denied::Foreign)?;
        Ok(Hold { pending, is_own: self.placed.contains_key(id) || self.own_holds.contains(id) })
    }

    fn add(&mut self, asset: Asset, units: u64, above: fn(Money) -> Denied) -> Result<(), Denied> {
        let sum = self.sums.entry(asset).or_default();
        let is_first = *sum == 0;
        *sum = sum.saturating_add(units).min(Amount::MAX);
        let Ok(amount) = Amount::new(*sum) else { return Ok(()) };
        self.rights.check_sum(Money { amount, asset }, if is_first { above } else { Denied::StepsLimit })
    }
}
