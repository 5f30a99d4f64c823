//! Records the lines of each entry while its accounts are at hand, so that the index need not resolve them again.

use std::collections::BTreeMap;

use super::{BookedLine, Overlay, Parties};
use crate::money::lines::{self, EntryLine, HoldRef, refused};
use crate::money::outcome::Outcome;
use crate::money::request::Request;

impl Overlay<'_> {
    /// Records the lines of the entry at `index`, right after its execution. A transaction must have its result.
    #[inline]
    pub(super) fn book(&mut self, index: u32, request: &Request, outcome: Outcome, resolved: Option<Parties>) {
        let (Some(line), Some(Parties { from, to })) = (lines::of_transfer(&request.operation, outcome), resolved)
        else {
            return self.book_by_name(index, request, outcome);
        };
        self.lines.push(BookedLine { entry: index, from: from as u32, to: to as u32, moved: moved(&line) });
    }

    fn book_by_name(&mut self, index: u32, request: &Request, outcome: Outcome) {
        let parties = refused::refund_parties(request, outcome).into_iter().map(|(_, account)| account);
        for account in request.operation.managed_accounts().chain(parties) {
            let slot = self.slot(account) as u32;
            self.lines.push(BookedLine { entry: index, from: slot, to: slot, moved: 0 });
        }
        let hold = request.operation.ended_hold_of_single_verb().and_then(|id| self.holds.get(id)).cloned();
        let hold = hold.as_ref().map(HoldRef::from);
        let named = refused::holds(request, outcome).into_iter();
        let named: BTreeMap<_, _> = named.filter_map(|id| Some((id, self.holds.get(id)?.clone()))).collect();
        lines::of_request(
            request,
            outcome,
            |id| hold.or_else(|| named.get(id).map(HoldRef::from)),
            |line| {
                let from = self.slot(&line.from) as u32;
                let to = self.slot(&line.to) as u32;
                self.lines.push(BookedLine { entry: index, from, to, moved: moved(&line) });
            },
        );
    }
}

#[inline]
fn moved(line: &EntryLine<'_>) -> u64 {
    if line.moved { line.amount.amount.get() } else { 0 }
}
