//! Records the lines of each entry while its accounts are at hand, so that the index need not resolve them again.

use super::{BookedLine, Overlay, Parties};
use crate::lines::{self, HoldRef};
use crate::outcome::Outcome;
use crate::request::{Operation, Request};

impl Overlay<'_> {
    /// Records the lines of the entry at `index`, right after its execution. A transaction must have its result.
    #[inline]
    pub(super) fn book(&mut self, index: u32, request: &Request, outcome: Outcome, resolved: Option<Parties>) {
        let (Operation::Transfer { amount, .. }, Some(Parties { from, to })) = (&request.operation, resolved) else {
            return self.book_by_name(index, request, outcome);
        };
        let moved = if outcome == Outcome::Committed { amount.amount.get() } else { 0 };
        self.lines.push(BookedLine { entry: index, from: from as u32, to: to as u32, moved });
    }

    fn book_by_name(&mut self, index: u32, request: &Request, outcome: Outcome) {
        if let Some(account) = request.operation.managed_account() {
            let slot = self.slot(account) as u32;
            self.lines.push(BookedLine { entry: index, from: slot, to: slot, moved: 0 });
        }
        let hold = request.operation.ended_hold_of_single_verb().and_then(|id| self.holds.get(id)).cloned();
        let hold = hold.as_ref().map(HoldRef::from);
        lines::of_request(
            request,
            outcome,
            |_| hold,
            |line| {
                let (from, to) = (self.slot(&line.from) as u32, self.slot(&line.to) as u32);
                let moved = if line.moved { line.amount.amount.get() } else { 0 };
                self.lines.push(BookedLine { entry: index, from, to, moved });
            },
        );
    }
}
