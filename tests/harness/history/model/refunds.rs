//! The model's refunds. Unlike the ledger, it counts them for each source of a draw, and for every capture.

use raftbank_ledger::{Asset, Leg, Money, Operation, Original, RequestId, Step, Transaction};

use super::holds::{Capture, front};
use super::{Key, Model, Refusal, money, world};

/// Money that a payment moved from one payer.
#[derive(Debug)]
pub(super) struct Part {
    key: Key,
    /// For a hold or a capture: the hold, whose total it counts towards.
    hold: Option<String>,
    /// For a hold, only the first payer.
    from: String,
    to: String,
    asset: Asset,
    moved: u64,
}

impl Model {
    /// The parts that a refund step names, in the order of their refunds.
    pub(super) fn refunded_parts(
        &self,
        transaction: &Transaction,
        request: &RequestId,
        step: Option<u8>,
    ) -> Result<Vec<Part>, Refusal> {
        match transaction.originals.iter().find(|original| original.id == *request) {
            Some(original) => Ok(self.parts(original, step)?.into_iter().rev().collect()),
            None if step.unwrap_or(0) == 0 => Ok(vec![self.hold_part(request.as_str())?]),
            None => Err("unknown_request"),
        }
    }

    /// With an amount, the parts are those of one step.
    pub(super) fn refund_step(
        &mut self,
        number: u8,
        parts: &[Part],
        amount: Option<Money>,
        force: bool,
    ) -> Result<(), Refusal> {
        if amount.is_some_and(|amount| parts.iter().any(|part| part.asset != amount.asset)) {
            return Err("asset_mismatch");
        }
        let left = || parts.iter().map(|part| self.left(part));
        if left().all(|left| left == 0) || amount.is_some_and(|amount| amount.amount.get() > left().sum()) {
            return Err("exceeds_original");
        }
        let mut owed = amount.map(|amount| amount.amount.get());
        for part in parts {
            let Some(back) = money(self.left(part).min(owed.unwrap_or(u64::MAX)), part.asset) else { continue };
            for (payer, share) in self.refund(part, back, force)? {
                self.record(number, part.key.1, &part.to, &payer, share);
            }
            owed = owed.map(|owed| owed - back.amount.get());
        }
        Ok(())
    }

    /// The `reverse` verb: refunds part of a payment, or all legs of a linked transfer.
    pub(super) fn reverse(&mut self, original: &Original, amount: Option<Money>) -> Result<(), Refusal> {
        let parts = self.parts(original, None)?;
        if let Some(amount) = amount {
            if amount.amount.get() > self.left(&parts[0]) {
                return Err("exceeds_original");
            }
            return self.refund(&parts[0], amount, false).map(drop);
        }
        if parts.iter().any(|part| self.left(part) < part.moved) {
            return Err("exceeds_original");
        }
        let legs = parts.iter().rev().filter_map(|part| Some((&*part.to, &*part.from, money(part.moved, part.asset)?)));
        self.pay(&legs.collect::<Vec<_>>())?;
        self.refunded.extend(parts.into_iter().map(|part| (part.key, part.moved)));
        Ok(())
    }

    /// Returns who got how much.
    fn refund(&mut self, part: &Part, amount: Money, force: bool) -> Result<Vec<(String, Money)>, Refusal> {
        let mut repaid = Vec::new();
        for (position, (payer, units)) in self.divide_refund(part, amount.amount.get()).into_iter().enumerate().rev() {
            let Some(share) = money(units, amount.asset) else { continue };
            if force { self.force(&part.to, &payer, share) } else { self.pay(&[(&part.to, &payer, share)]) }?;
            if let Some(hold) = part.hold.as_ref().and_then(|id| self.holds.get_mut(id)) {
                hold.payers[position].owed -= units;
            }
            repaid.push((payer, share));
        }
        self.count_refund(part, amount.amount.get());
        Ok(repaid)
    }

    /// The payers of a part in order, each with its share of a refund.
    fn divide_refund(&self, part: &Part, mut units: u64) -> Vec<(String, u64)> {
        let Some(id) = &part.hold else { return vec![(part.from.clone(), units)] };
        let payers = &self.holds[id].payers;
        let mut shares: Vec<_> = payers.iter().map(|payer| (payer.name.clone(), 0)).collect();
        let own = self.capture_of(part).map(|capture| front(self.left(part), capture.shares.iter().copied()));
        // What the capture's own payers cannot take goes to the others.
        for most in own.into_iter().chain([vec![u64::MAX; payers.len()]]) {
            for (position, (_, share)) in shares.iter_mut().enumerate().rev() {
                let more = units.min(most[position]).min(payers[position].owed - *share);
                *share += more;
                units -= more;
            }
        }
        shares
    }

    fn count_refund(&mut self, part: &Part, units: u64) {
        let is_covered = self.capture_of(part).map(|capture| capture.is_covered);
        if let Some(id) = &part.hold {
            *self.refunded.entry((id.clone(), 0, 0)).or_default() += units;
            let hold = self.holds.get_mut(id).expect("it was captured");
            match is_covered {
                Some(true) => hold.covered_left -= units,
                Some(false) => {}
                None => {
                    let left = hold.captured() - self.refunded[&(id.clone(), 0, 0)];
                    hold.charge_captures(units, left);
                    return;
                }
            }
        }
        *self.refunded.entry(part.key.clone()).or_default() += units;
    }

    fn left(&self, part: &Part) -> u64 {
        let refunded = |key: &Key| self.refunded.get(key).copied().unwrap_or(0);
        let Some(id) = &part.hold else { return part.moved - refunded(&part.key) };
        let Some(capture) = self.capture_of(part) else { return part.moved - refunded(&(id.clone(), 0, 0)) };
        let own = (part.moved - capture.passed).saturating_sub(refunded(&part.key));
        if capture.is_covered { own.min(self.holds[id].covered_left) } else { own }
    }

    /// `None` unless the part is one capture.
    fn capture_of(&self, part: &Part) -> Option<&Capture> {
        self.holds[part.hold.as_ref()?].captures.iter().find(|capture| capture.key == part.key)
    }

    /// The chosen step or leg of a committed payment, or all that moved money, in order.
    fn parts(&self, original: &Original, only: Option<u8>) -> Result<Vec<Part>, Refusal> {
        let id = original.id.as_str();
        if self.payments.get(id) != Some(original) {
            return Err("unknown_request");
        }
        let part = |(number, source), from: &str, to: &str, amount: Money| {
            let key = (id.to_owned(), number, source);
            let from = from.to_owned();
            let to = to.to_owned();
            Part { key, hold: None, from, to, asset: amount.asset, moved: amount.amount.get() }
        };
        let leg = |number, leg: &Leg| part((number, 0), leg.from.as_str(), leg.to.as_str(), leg.amount);
        // Without an amount: all captures of the hold.
        let captured = |number, hold: &RequestId, moved: Option<u64>| {
            let all = self.hold_part(hold.as_str()).expect("the payment has committed");
            let key = (id.to_owned(), number, 0);
            let moved = moved.unwrap_or(all.moved);
            Part { key, hold: Some(hold.to_string()), moved, ..all }
        };
        let last = |hold: &RequestId| self.holds[hold.as_str()].captures.last().map(|last| last.moved);
        let mut parts = Vec::new();
        match &original.operation {
            Operation::Transfer { from, to, amount, .. } => {
                parts.push(part((0, 0), from.as_str(), to.as_str(), *amount))
            }
            Operation::Credit { account, amount, .. } => {
                parts.push(part((0, 0), &world(amount.asset), account.as_str(), *amount));
            }
            Operation::Debit { account, amount, .. } => {
                parts.push(part((0, 0), account.as_str(), &world(amount.asset), *amount));
            }
            Operation::Pending { .. } => parts.push(self.hold_part(id)?),
            Operation::Post { pending, .. } => parts.push(captured(0, pending, last(pending))),
            Operation::Linked { legs } => parts.extend((0..).zip(legs).map(|(number, each)| leg(number, each))),
            Operation::Transaction(transaction) => {
                let steps = &transaction.steps;
                for (number, step) in (0..).zip(steps) {
                    match step {
                        _ if only.is_some_and(|only| only != number) => {}
                        Step::Transfer(each) | Step::ForcedTransfer(each) => parts.push(leg(number, each)),
                        Step::Post { hold, .. } => parts.push(captured(number, hold, last(hold))),
                        Step::PartialPost { hold, amount, .. } => {
                            parts.push(captured(number, hold, Some(amount.amount.get())));
                        }
                        Step::Hold { id, .. } if only.is_some() || !steps.iter().any(|step| settles(step, id)) => {
                            parts.push(captured(number, id, None));
                        }
                        Step::Draw { .. } => {
                            let given = self.drawn.get(id).into_iter().flatten().filter(|given| given.step == number);
                            parts.extend(given.map(|given| {
                                part((number, given.part), given.from.as_str(), given.to.as_str(), given.amount)
                            }));
                        }
                        _ => {}
                    }
                }
            }
            other => unreachable!("{other:?} cannot be refunded"),
        }
        parts.retain(|part| only.is_none_or(|only| only == part.key.1));
        Ok(parts)
    }

    /// All captures of a hold.
    fn hold_part(&self, id: &str) -> Result<Part, Refusal> {
        let hold = self.holds.get(id).ok_or("unknown_request")?;
        let key = (id.to_owned(), 0, 0);
        let from = hold.payers[0].name.clone();
        let to = hold.to.clone();
        Ok(Part { key, hold: Some(id.to_owned()), from, to, asset: hold.amount.asset, moved: hold.captured() })
    }
}

/// Whether the step captures or voids this hold.
fn settles(step: &Step, id: &RequestId) -> bool {
    matches!(step, Step::Post { hold, .. } | Step::PartialPost { hold, .. } | Step::Void { hold } if hold == id)
}
