//! Refunds of whatever is left of a payment, which the leader reduces to the state that they will execute on.
//!
//! The block records an ordinary refund, so this works at every feature level.

use raftbank_ledger::{Remainder, Request, State};

use crate::requests::kind::RequestKind;
use crate::requests::tracked::{Ticket, TrackedRequest};
use crate::requests::tracker::RequestTracker;

impl TrackedRequest {
    /// Returns the request before any reduction, if it is a refund of the remainder.
    pub fn submitted_remainder(&self) -> Option<&Request> {
        self.remainder.as_ref().map(|refund| &refund.submitted)
    }
}

impl RequestTracker {
    /// On a follower: takes over the leader's reduction, so that the refund is recognized in this node's own chain.
    pub(super) fn adopt_reduction(&mut self, ticket: Ticket, remainder: Remainder, state: &State) {
        self.reduce(ticket, Some(remainder));
        // If its block is already applied, the unreduced request has matched nothing in it.
        if let Some(tracked) = self.all.get_mut(&ticket) {
            tracked.capture(state, None, None);
        }
    }

    /// Replaces a refund by its reduced form, or with `None` by the submitted one.
    pub fn reduce(&mut self, ticket: Ticket, remainder: Option<Remainder>) {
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
