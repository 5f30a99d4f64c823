//! The lines of the steps of a refused transaction that name a hold or payment instead of accounts.
//!
//! The ledger records no effects for them. So a line has the amount that its step states, or else the one that its hold
//! or payment stated.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::{EntryLine, HoldRef, Interpreter, LineKind, borrowed, with_hold};
use crate::chain::block::Entry;
use crate::money::asset::Money;
use crate::money::outcome::Outcome;
use crate::money::request::{Operation, Refundable, RefundedParts, Request, Step, Transaction};
use crate::names::{Account, RequestId};

impl Entry {
    /// The accounts that its refused refunds of draws concern in no line, each with the number of the step. Such a
    /// refund has one line, to the last source, which is repaid first; that of a sweep may have no amount, and so none.
    pub fn refused_refund_parties(&self) -> impl Iterator<Item = (usize, &Account)> {
        refund_parties(&self.request, self.outcome).into_iter()
    }
}

/// See [`Entry::refused_refund_parties`].
pub(crate) fn refund_parties(request: &Request, outcome: Outcome) -> Vec<(usize, &Account)> {
    let mut parties = Vec::new();
    let Some(transaction) = refused(request, outcome) else { return parties };
    let refunded = transaction.refunded_parts();
    for (number, step) in transaction.steps.iter().enumerate() {
        for (_, part, amount) in requested(transaction, &refunded, step) {
            let Refundable::Drawn { from, to, .. } = part else { continue };
            let in_line = if amount.is_some() { 2 } else { 0 };
            parties.extend(from.iter().chain([to]).rev().skip(in_line).map(|account| (number, account)));
        }
    }
    parties
}

/// The earlier holds without which steps of a refused transaction have no line.
pub(crate) fn holds(request: &Request, outcome: Outcome) -> BTreeSet<&RequestId> {
    let Some(transaction) = refused(request, outcome) else { return BTreeSet::new() };
    let mut ids: BTreeSet<_> = transaction.used_holds().collect();
    ids.extend(transaction.refunded_parts().all().filter_map(Refundable::hold));
    // A refused transaction places no holds, so their ids may belong to other requests.
    for id in transaction.hold_ids() {
        _ = ids.remove(id);
    }
    ids
}

impl<'a, H: Fn(&RequestId) -> Option<HoldRef<'a>>> Interpreter<H> {
    pub(super) fn refused_step(
        &self,
        transaction: &'a Transaction,
        refunded: &RefundedParts<'a>,
        placed: &BTreeMap<&'a RequestId, &'a Step>,
        number: usize,
        each: &mut dyn FnMut(EntryLine<'a>),
    ) {
        let step = &transaction.steps[number];
        let kind = step.summary().kind;
        let Some(id) = step.summary().related else { return };
        for (position, part, amount) in requested(transaction, refunded, step) {
            let own = part.hold().and_then(|hold| placed.get(hold).copied());
            let hold = part.hold().filter(|_| own.is_none()).and_then(&self.holds);
            // The payee stands in for sources that were redacted.
            let last = |from: &'a [Account], to: &'a Account| borrowed(from.last().unwrap_or(to), to);
            let ((payer, payee), whole, is_undivided) = match (part, own, hold) {
                (Refundable::Moved { from, to, amount, .. }, ..) => {
                    ((Cow::Owned(from), Cow::Owned(to)), Some(amount), false)
                }
                (Refundable::Drawn { from, to, .. }, ..) => (last(from, to), None, from.len() > 1),
                (_, Some(Step::Hold { from, to, amount, .. }), _) => (last(from, to), Some(*amount), from.len() > 1),
                (.., Some(HoldRef { pending, .. })) => {
                    (borrowed(pending.from.last(), &pending.to), Some(pending.amount), pending.from.are_several())
                }
                _ => continue,
            };
            let Some(amount) = amount.or(whole) else { continue };
            let line = |parties| EntryLine {
                is_forced: step.is_forced(),
                is_undivided,
                ..self.line(number, kind, parties, amount, step.memo())
            };
            let line = match kind {
                LineKind::Refund => {
                    self.with_payment(line((payee, payer)), id, transaction.original(id), position.into())
                }
                _ => with_hold(line((payer, payee)), id, hold),
            };
            // A search by a payment's metadata does not find refused steps, and programs may rely on that.
            each(EntryLine { inherited: [None; 3], ..line.or_memo(own.map_or("", Step::memo)) });
        }
    }
}

fn refused(request: &Request, outcome: Outcome) -> Option<&Transaction> {
    request.transaction().filter(|_| outcome != Outcome::Committed)
}

/// The hold or the parts of a payment that a step acts on, each with its number and the amount, if the entry has one.
fn requested<'a>(
    transaction: &'a Transaction,
    refunded: &RefundedParts<'a>,
    step: &'a Step,
) -> Vec<(u8, Refundable<'a>, Option<Money>)> {
    match step {
        Step::Post { hold, .. } | Step::PartialPost { hold, .. } | Step::Adjust { hold, .. } | Step::Void { hold } => {
            vec![(0, Refundable::Hold(hold), stated(step))]
        }
        Step::Refund { request, step: only, amount, .. } => {
            let parts = refunded.of(request, *only);
            let amount = amount.filter(|_| parts.len() == 1);
            let paid = |number: u8| match &transaction.original(request)?.operation {
                Operation::Post { amount, .. } => *amount,
                _ => stated(paid_step(transaction, request, number.into())?),
            };
            parts.iter().map(|(number, part)| (*number, part.clone(), amount.or_else(|| paid(*number)))).collect()
        }
        Step::Transfer(_) | Step::ForcedTransfer(_) | Step::Hold { .. } | Step::Draw { .. } | Step::Open { .. } => {
            Vec::new()
        }
    }
}

fn stated(step: &Step) -> Option<Money> {
    match step {
        Step::Post { amount, .. } | Step::Adjust { amount, .. } | Step::Draw { amount, .. } => *amount,
        Step::PartialPost { amount, .. } => Some(*amount),
        _ => None,
    }
}

fn paid_step<'a>(transaction: &'a Transaction, payment: &RequestId, number: usize) -> Option<&'a Step> {
    if let Operation::Transaction(paid) = &transaction.original(payment)?.operation {
        paid.steps.get(number)
    } else {
        None
    }
}
