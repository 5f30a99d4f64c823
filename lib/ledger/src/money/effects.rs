//! The amounts and accounts that a request leaves to the ledger, in one form for transactions and single verbs.

use std::collections::{BTreeMap, BTreeSet};

use super::holds::Pending;
use super::lines::{HoldRef, LineKind};
use super::outcome::Outcome;
use super::request::{Effect, Operation, Refundable, Step};
use crate::chain::block::Entry;
use crate::names::RequestId;

impl Operation {
    /// Whether it draws, captures, adjusts, voids or refunds, or places a hold on several accounts.
    pub fn has_effects(&self) -> bool {
        use LineKind::{Deposit, Hold, Open, Transfer, Withdrawal};
        let is_divided = |step: &Step| matches!(step, Step::Hold { from, .. } if from.len() > 1);
        self.steps().any(|step| !matches!(step.kind, Transfer | Deposit | Withdrawal | Hold | Open))
            || matches!(self, Self::Transaction(transaction) if transaction.steps.iter().any(is_divided))
    }

    /// The hold of a single capture or void, and the holds whose captures it refunds.
    pub fn holds_behind(&self) -> BTreeSet<&RequestId> {
        match self {
            Self::Reverse { original, .. } if matches!(original.operation, Self::Pending { .. }) => {
                [&original.id].into()
            }
            Self::Transaction(transaction) => transaction.refunded_parts().all().filter_map(Refundable::hold).collect(),
            single => single.ended_hold_of_single_verb().into_iter().collect(),
        }
    }
}

impl Entry {
    /// Its effects. A single verb has those that it would have as the only step of a transaction. `None` if `holds`
    /// lacks the hold of a single capture or void, which must have the amount that was held when it ended.
    pub fn effects(&self, holds: &BTreeMap<RequestId, Pending>) -> Option<Vec<Effect>> {
        if self.outcome != Outcome::Committed || !self.request.operation.has_effects() {
            return Some(Vec::new());
        }
        if let Some(transaction) = self.request.transaction() {
            return Some(transaction.effects.clone());
        }
        let mut effects = Vec::new();
        self.for_each_line(
            |id| holds.get(id).map(HoldRef::from),
            |line| {
                let part = u8::try_from(line.refunded_step.unwrap_or(0)).expect("legs are bounded");
                let from = line.from.into_owned();
                let to = line.to.into_owned();
                effects.push(Effect { step: 0, part, from, to, amount: line.amount });
            },
        );
        (!effects.is_empty()).then_some(effects)
    }
}
