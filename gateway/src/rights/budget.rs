//! Counts the steps of a transaction against a token's limit.
//!
//! A stated amount is counted here for good. What a post or refund without one moves depends on the state at execution,
//! so it is estimated from a read, and the rest of the limit goes to the ledger as an [`AmountLimit`]. Below feature
//! level 3 the ledger takes none, but there holds cannot grow, and the estimate is an upper bound.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::ledger::{
    Amount, AmountLimit, Asset, Leg, Money, Payers, Pending, PendingStatus, RefundBalance, Refundable, RefundedParts,
    RequestId, Returned, Step, Transaction,
};

use super::{Denied, Rights, limit};

/// The refund totals so far, by the id of the payment or hold. A missing entry counts as 0.
pub type Refunded = BTreeMap<RequestId, Returned>;

/// How a transaction compares with a token's limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The first step at which it exceeds the limit, going by the state that was read.
    pub excess: Option<(usize, Denied)>,
    /// Whether the stated amounts are within the limit, so that any excess depends on that state.
    pub stated_amounts_fit: bool,
    /// What the steps without an amount may move. `None` if there are none, or the token has no limit.
    pub limit: Option<AmountLimit>,
}

/// The sums of one asset, in minor units.
#[derive(Default)]
struct Sums {
    stated: u64,
    estimated: u64,
    /// What posts without an amount take from holds whose amount is in `stated`. The ledger counts that again.
    prepaid: u64,
    is_open_ended: bool,
}

struct Tally<'a> {
    rights: &'a Rights,
    transaction: &'a Transaction,
    /// As the earlier steps leave them.
    refunded: Refunded,
    /// Likewise.
    holds: BTreeMap<RequestId, Pending>,
    /// The holds whose amount an earlier step has stated and counted.
    counted: BTreeSet<&'a RequestId>,
    sums: BTreeMap<Asset, Sums>,
    /// The first excess that the current step has caused.
    excess: Option<Denied>,
}

impl Rights {
    /// Whether it has a limit per request.
    pub fn is_limited(&self) -> bool {
        !self.up_to.is_empty()
    }

    /// Counts steps that have passed [`Rights::check_steps`].
    pub fn budget(
        &self,
        transaction: &Transaction,
        holds: &BTreeMap<RequestId, Pending>,
        refunded: &Refunded,
    ) -> Budget {
        let mut tally = Tally {
            rights: self,
            transaction,
            refunded: refunded.clone(),
            holds: holds.iter().map(|(id, hold)| (id.clone(), undivided(hold))).collect(),
            counted: BTreeSet::new(),
            sums: BTreeMap::new(),
            excess: None,
        };
        let mut excess = None;
        let parts = transaction.refunded_parts();
        for (number, step) in transaction.steps.iter().enumerate() {
            tally.step(step, &parts);
            excess = excess.or(tally.excess.take().map(|denied| (number, denied)));
        }
        let most = |asset: Asset| limit::most(&self.up_to, asset);
        let left = tally
            .sums
            .iter()
            .filter(|(_, sums)| sums.is_open_ended)
            .map(|(asset, sums)| (*asset, most(*asset).saturating_sub(sums.stated).saturating_add(sums.prepaid)));
        Budget {
            excess,
            stated_amounts_fit: tally.sums.iter().all(|(asset, sums)| sums.stated <= most(*asset)),
            limit: (self.is_limited() && transaction.steps.iter().any(Step::is_open_ended)).then(|| amount_limit(left)),
        }
    }
}

/// An asset that is left out may not move, so whatever does not fit errs on the safe side.
fn amount_limit(units: impl IntoIterator<Item = (Asset, u64)>) -> AmountLimit {
    let amounts = units.into_iter().filter_map(|(asset, units)| money(asset, units));
    AmountLimit::new(amounts.take(AmountLimit::ASSETS_MAX).collect()).unwrap_or_default()
}

/// A limit concerns only sums, which then need no parts to be kept in step.
fn undivided(hold: &Pending) -> Pending {
    Pending { from: Payers::One(hold.from.last().clone()), ..hold.clone() }
}

fn money(asset: Asset, units: u64) -> Option<Money> {
    Amount::new(units.min(Amount::MAX)).ok().map(|amount| Money { amount, asset })
}

impl<'a> Tally<'a> {
    fn step(&mut self, step: &'a Step, parts: &RefundedParts<'a>) {
        match step {
            Step::Transfer(Leg { amount, .. })
            | Step::ForcedTransfer(Leg { amount, .. })
            | Step::Draw { amount: Some(amount), .. } => self.add_stated(*amount, Denied::Limit),
            Step::Hold { id, from, to, amount, four_eyes, .. } => {
                self.holds.insert(id.clone(), undivided(&Pending::requested(from, to, *amount)));
                if !four_eyes {
                    self.counted.insert(id);
                    self.add_stated(*amount, Denied::Limit);
                }
            }
            Step::Adjust { hold: id, amount: Some(amount), .. } => {
                let Some(hold) = self.holds.get_mut(id) else { return };
                hold.amount = *amount;
                // The ledger lets a four-eyes hold only shrink, and its amount is the approver's to count.
                if hold.not_by.is_none() {
                    self.counted.insert(id);
                    self.add_stated(*amount, Denied::RefundOrPostLimit);
                }
            }
            Step::Post { hold, amount, .. } => self.post(hold, *amount, true),
            Step::PartialPost { hold, amount, .. } => self.post(hold, Some(*amount), false),
            Step::Refund { request, step, amount, .. } => {
                for part in parts.of(request, *step) {
                    self.refund(request, part, *amount);
                }
            }
            // A token with a limit may not sweep.
            Step::Draw { amount: None, .. } | Step::Adjust { amount: None, .. } => {}
            Step::Void { .. } | Step::Open { .. } => {}
        }
    }

    fn post(&mut self, id: &RequestId, stated: Option<Money>, is_final: bool) {
        let Some(hold) = self.holds.get_mut(id) else { return };
        let amount = stated.unwrap_or(hold.amount);
        let units = amount.amount.get();
        if hold.is_open() {
            hold.posted = hold.posted.saturating_add(units);
            hold.partial = if is_final { hold.partial } else { hold.posted };
        }
        match Amount::new(hold.amount.amount.get().saturating_sub(units)) {
            Ok(rest) if !is_final => hold.amount.amount = rest,
            _ => hold.status = PendingStatus::Posted,
        }
        match (stated, self.counted.contains(id)) {
            (Some(_), true) => {}
            (Some(_), false) => self.add_stated(amount, Denied::RefundOrPostLimit),
            (None, true) => {
                let sums = self.sums.entry(amount.asset).or_default();
                sums.prepaid = sums.prepaid.saturating_add(units);
                sums.is_open_ended = true;
            }
            (None, false) => self.add_estimate(amount.asset, units),
        }
    }

    fn refund(&mut self, request: &RequestId, part: &(u8, Refundable<'a>), stated: Option<Money>) {
        // A hold without captures may be posted in full before this step runs.
        let hold = part.1.hold().and_then(|id| self.holds.get(id)).map(|hold| {
            let posted = if hold.is_open() && hold.posted == 0 { hold.amount.amount.get() } else { hold.posted };
            Pending { posted, ..hold.clone() }
        });
        let original = self.transaction.original(request);
        let balance = RefundBalance::of(original, part, |_| hold.as_ref(), |id| self.refunded.get(id));
        let left = balance.as_ref().map_or(0, |balance| balance.left);
        let units = stated.map_or(left, |amount| amount.amount.get());
        if let Some(balance) = &balance {
            balance.count(units, request, &mut self.refunded);
        }
        match (stated, balance) {
            (Some(amount), _) => self.add_stated(amount, Denied::RefundOrPostLimit),
            (None, Some(balance)) => self.add_estimate(balance.asset, units),
            // A sweep that took nothing.
            (None, None) => {}
        }
    }

    fn add_stated(&mut self, Money { amount, asset }: Money, above: fn(Money) -> Denied) {
        let sums = self.sums.entry(asset).or_default();
        sums.stated = sums.stated.saturating_add(amount.get());
        self.check(asset, amount.get(), above);
    }

    fn add_estimate(&mut self, asset: Asset, units: u64) {
        let sums = self.sums.entry(asset).or_default();
        sums.estimated = sums.estimated.saturating_add(units);
        sums.is_open_ended = true;
        self.check(asset, units, Denied::RefundOrPostLimit);
    }

    /// `above` describes the excess if the `added` units are all that was counted so far.
    fn check(&mut self, asset: Asset, added: u64, above: fn(Money) -> Denied) {
        let total = self.sums[&asset].stated.saturating_add(self.sums[&asset].estimated);
        if let Some(sum) = money(asset, total)
            && self.excess.is_none()
        {
            self.excess = self.rights.check_sum(sum, if total == added { above } else { Denied::StepsLimit }).err();
        }
    }
}
