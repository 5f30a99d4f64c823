//! The parts that the refund steps of one transaction name.

use std::collections::BTreeMap;

use super::{Refundable, Step, Transaction};
use crate::names::RequestId;

/// A payment, and one step or leg of it or all.
type Target<'a> = (&'a RequestId, Option<u8>);

/// [`Transaction::refunded`] for all refund steps. Each of 128 steps may name the same payment of 128 steps, so a loop
/// over the steps uses this, which reads that payment once.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RefundedParts<'a>(BTreeMap<Target<'a>, Vec<(u8, Refundable<'a>)>>);

impl Transaction {
    /// Finds the parts that its steps refund.
    pub fn refunded_parts(&self) -> RefundedParts<'_> {
        let mut all = BTreeMap::new();
        for step in &self.steps {
            let Step::Refund { request, step, .. } = step else { continue };
            all.entry((request, *step)).or_insert_with(|| self.refunded(request, *step));
        }
        RefundedParts(all)
    }
}

impl<'a> RefundedParts<'a> {
    /// The parts for one of the transaction's refund steps. Empty if it has no such step.
    pub fn of(&self, request: &'a RequestId, step: Option<u8>) -> &[(u8, Refundable<'a>)] {
        self.0.get(&(request, step)).map_or(&[], Vec::as_slice)
    }

    /// The parts for all steps, in no particular order. Steps that name the same count once.
    pub fn all(&self) -> impl Iterator<Item = &Refundable<'a>> {
        self.0.values().flatten().map(|(_, part)| part)
    }

    /// Whether a step names this payment.
    pub(super) fn names(&self, request: &'a RequestId) -> bool {
        self.0.range((request, None)..=(request, Some(u8::MAX))).next().is_some()
    }

    /// The most effects that one of the transaction's steps records, if each hold that it names has so many `payers`.
    pub(super) fn effects_max(&self, step: &'a Step, payers: usize) -> usize {
        match step {
            Step::Draw { from, .. } => from.len(),
            Step::Hold { from, .. } if from.len() > 1 => from.len(),
            Step::Transfer(_) | Step::ForcedTransfer(_) | Step::Hold { .. } | Step::Open { .. } => 0,
            Step::Post { .. } | Step::PartialPost { .. } | Step::Void { .. } | Step::Adjust { .. } => payers,
            Step::Refund { request, step, .. } => {
                self.of(request, *step).iter().map(|(_, part)| part.payers(payers)).sum()
            }
        }
    }
}
