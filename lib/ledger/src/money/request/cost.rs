//! The cost of executing a request, by which a leader sizes its blocks. No outcome depends on it.

use super::{Operation, Request};

impl Request {
    /// The cost of executing it, in steps: at least 1. Each source of a draw, each movement that a refund may reverse
    /// and each step that a transaction quotes counts as one. The further payers of a hold are unknown here, and are
    /// bounded by the room that a block keeps for their effects.
    #[inline]
    pub fn cost(&self) -> usize {
        match &self.operation {
            Operation::Reverse { original, .. } => original.operation.step_count(),
            Operation::Transaction(transaction) => {
                let parts = transaction.refunded_parts();
                let quoted = transaction.originals.iter().map(|original| original.operation.step_count());
                transaction.steps.iter().map(|step| parts.effects_max(step, 1).max(1)).chain(quoted).sum()
            }
            other => other.step_count(),
        }
    }
}

impl Operation {
    /// The number of its steps or legs; 1 for any other verb.
    #[inline]
    pub(super) fn step_count(&self) -> usize {
        match self {
            Self::Linked { legs } => legs.len(),
            Self::Transaction(transaction) => transaction.steps.len(),
            _ => 1,
        }
    }
}
