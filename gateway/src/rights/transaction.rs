//! Authorizes the steps of a transaction, each by whose money it moves. Their amounts are the subject of `budget`.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::ledger::{
    Account, Amount, Author, Money, Pending, Refundable, RefundedParts, RequestId, Step, Transaction,
};

use super::{Denied, Hold, Rights, Role};

struct Check<'a> {
    rights: &'a Rights,
    name: &'a Author,
    own_holds: &'a BTreeSet<RequestId>,
    holds: &'a BTreeMap<RequestId, Pending>,
    refunded: RefundedParts<'a>,
    /// The holds that earlier steps create.
    placed: BTreeMap<&'a RequestId, Pending>,
}

impl Rights {
    /// Whether the token called `name` may take these steps, apart from their sum: see [`Rights::budget`]. `holds` are
    /// those that the steps use, and `own_holds` the existing ones that it has created, as in [`Hold::is_own`].
    ///
    /// # Errors
    /// The first step that it may not take, and why.
    pub fn check_steps(
        &self,
        name: &Author,
        own_holds: &BTreeSet<RequestId>,
        transaction: &Transaction,
        holds: &BTreeMap<RequestId, Pending>,
    ) -> Result<(), (usize, Denied)> {
        let refunded = transaction.refunded_parts();
        let mut check = Check { rights: self, name, own_holds, holds, refunded, placed: BTreeMap::new() };
        transaction.steps.iter().enumerate().try_for_each(|(number, step)| {
            check.step(step).map_err(|denied| match denied {
                // Guessing an id does not reveal whose payment it is.
                Denied::Account(_) if is_by_id(step) => (number, Denied::Foreign),
                Denied::Payee(_) if is_by_id(step) => (number, Denied::UnnamedPayee),
                denied => (number, denied),
            })
        })
    }
}

/// Whether a step leaves its accounts to the hold or payment that it names.
pub fn is_by_id(step: &Step) -> bool {
    step.summary().related.is_some() && !matches!(step, Step::Hold { .. })
}

impl<'a> Check<'a> {
    fn step(&mut self, step: &'a Step) -> Result<(), Denied> {
        let rights = self.rights;
        if step.is_forced() {
            rights.need(Role::Force)?;
        }
        match step {
            Step::Transfer(leg) | Step::ForcedTransfer(leg) => {
                rights.check_payment(&leg.from, &leg.to)?;
                if leg.to.is_world() { rights.check_payee(&Account::world(leg.amount.asset)) } else { Ok(()) }
            }
            Step::Draw { from, to, amount, .. } => {
                for source in from {
                    rights.check_payment(source, to)?;
                }
                if amount.is_none() && rights.is_limited() { Err(Denied::Sweep) } else { Ok(()) }
            }
            Step::Hold { id, from, to, amount, four_eyes, .. } => {
                let not_by = four_eyes.then(|| self.name.clone());
                self.placed.insert(id, Pending { not_by, ..Pending::requested(from, to, *amount) });
                from.iter().try_for_each(|source| rights.check_payment(source, to))
            }
            Step::Post { hold, .. } => rights.check_post(&self.hold(hold)?),
            Step::PartialPost { hold, .. } => self.partial_post(&self.hold(hold)?),
            Step::Adjust { hold, .. } => rights.check_adjust(&self.hold(hold)?),
            Step::Void { hold } => rights.check_void(&self.hold(hold)?),
            Step::Open { account, overdraft, .. } => rights.check_open(account, *overdraft),
            Step::Refund { request, step, .. } => {
                self.refunded.of(request, *step).iter().try_for_each(|(_, part)| self.refund(part))
            }
        }
    }

    /// An approver's limit would mean nothing if it could approve a larger hold piece by piece. Such a hold never
    /// grows, so a read suffices.
    fn partial_post(&self, hold: &Hold) -> Result<(), Denied> {
        self.rights.check_post(hold)?;
        let Pending { amount, posted, not_by, .. } = &hold.pending;
        if not_by.is_none() || !hold.pending.is_open() {
            return Ok(());
        }
        let whole = Amount::new(amount.amount.get() + posted).unwrap_or(amount.amount);
        self.rights.check_sum(Money { amount: whole, ..*amount }, Denied::RefundOrPostLimit)
    }

    fn refund(&self, part: &Refundable<'_>) -> Result<(), Denied> {
        let repay = |payer: &Account, payee: &Account| self.rights.check_payment(payee, payer);
        match part {
            Refundable::Moved { from, to, .. } => repay(from, to),
            Refundable::Drawn { from, to, .. } => from.iter().try_for_each(|source| repay(source, to)),
            Refundable::Hold(id) | Refundable::PartialCapture { hold: id, .. } => {
                let Pending { from, to, .. } = self.hold(id)?.pending;
                from.iter().try_for_each(|source| repay(source, &to))
            }
        }
    }

    fn hold(&self, id: &RequestId) -> Result<Hold, Denied> {
        let pending = self.placed.get(id).or_else(|| self.holds.get(id)).cloned().ok_or(Denied::Foreign)?;
        Ok(Hold { pending, is_own: self.placed.contains_key(id) || self.own_holds.contains(id) })
    }
}
