//! Refunds of whatever is left of a payment, which the leader reduces to the state that they will execute on.

use std::collections::BTreeSet;

use raftbank_ledger::{Executed, Fetched, Operation, Remainder, Request, RequestId, State};

use crate::requests::kind::RequestKind;
use crate::requests::tracked::{Ticket, TrackedRequest};
use crate::requests::tracker::RequestTracker;

/// The payments that the requests selected for a block refund.
#[derive(Debug, Default)]
pub(crate) struct RefundedInBlock<'a>(BTreeSet<&'a RequestId>);

impl<'a> RefundedInBlock<'a> {
    /// Adds a request, unless its remainder depends on an earlier one. It must then wait for the next block.
    pub fn admit(&mut self, tracked: &'a TrackedRequest) -> bool {
        if let Some(refund) = &tracked.remainder
            && refunded_ids(&refund.submitted).iter().any(|payment| self.0.contains(payment))
        {
            return false;
        }
        self.0.extend(tracked.kind.requests().iter().flat_map(refunded_ids));
        true
    }
}

fn refunded_ids(request: &Request) -> Vec<&RequestId> {
    match &request.operation {
        Operation::Reverse { original, .. } => vec![&original.id],
        Operation::Transaction(transaction) => transaction.refunded_ids(),
        _ => Vec::new(),
    }
}

impl RequestTracker {
    pub fn has_remainders(&self) -> bool {
        self.remainders > 0
    }

    /// Reduces the refunds among `tickets` to what is left after the uncommitted `parents`.
    pub fn reduce_remainders(
        &mut self,
        tickets: impl Iterator<Item = Ticket>,
        state: &State,
        fetched: &Fetched,
        parents: &[&Executed],
    ) {
        for ticket in tickets {
            if let Some(refund) = self.get(ticket).and_then(|tracked| tracked.remainder.as_ref()) {
                self.reduce(ticket, state.remainder(fetched, parents, &refund.submitted));
            }
        }
    }

    /// On a follower: takes over the leader's reduction, so that the refund is recognized in this node's own chain.
    pub(super) fn adopt_reduction(&mut self, ticket: Ticket, remainder: Remainder, state: &State) {
        self.reduce(ticket, Some(remainder));
        // If its block is already applied, the unreduced request has matched nothing in it.
        if let Some(tracked) = self.all.get_mut(&ticket) {
            tracked.capture(state, None, None);
        }
    }

    /// Replaces a refund by its reduced form, or with `None` by the submitted one.
    pub(super) fn reduce(&mut self, ticket: Ticket, remainder: Option<Remainder>) {
        let Some(tracked) = self.all.get_mut(&ticket) else { return };
        let (Some(refund), RequestKind::Write { request, .. }) = (&mut tracked.remainder, &mut tracked.kind) else {
            return;
        };
        let reduced = remainder.and_then(|remainder| refund.submitted.reduced_to(remainder));
        refund.reduced_to = remainder.filter(|_| reduced.is_some());
        let current = reduced.unwrap_or_else(|| refund.submitted.clone());
        let previous = std::mem::replace(request, current.clone());
        self.adjust_pending(ticket, &previous, -1);
        self.adjust_pending(ticket, &current, 1);
    }
}
