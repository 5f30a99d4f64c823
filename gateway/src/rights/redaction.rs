//! Removes from a response what a token may not see, unless it [sees all accounts](Rights::sees_all).

use raftbank_client::Posting;
use raftbank_client::bodies::{EntryBody, LegBody, OperationBody, PostingBody, RequestBody};
use raftbank_client::ledger::{Entry, EntryLine, LineKind, Metadata, Request, Step};

use super::{Rights, Role};

/// Whatever is not a payment is a control request, so a new verb is redacted until it is listed here.
fn is_control(verb: &str) -> bool {
    !["transfer", "credit", "debit", "linked", "pending", "post", "void", "reverse", "transaction"].contains(&verb)
}

/// A transaction that only opens accounts is a control request like the single verb.
fn only_opens<'a>(mut ops: impl Iterator<Item = &'a str>) -> bool {
    ops.all(|op| op == "open")
}

impl Rights {
    /// Whether it may see money that moves between these accounts.
    fn sees_either(&self, from: &str, to: &str) -> bool {
        self.sees_name(from) || self.sees_name(to)
    }

    /// Whether a restricted token is denied the author and metadata of this verb. An attestation is made to be
    /// published, and only a token that covers its whole prefix finds it.
    fn hides_details(&self, verb: &str) -> bool {
        is_control(verb) && (verb != "attest" || self.has(Role::Spend))
    }

    /// Removes the author and metadata of a control request, and the other sources of draws and holds. Every recorded
    /// request passes through here before anything is shown of it.
    pub fn redact_control(&self, request: &mut Request) {
        let opens = request.transaction().is_some_and(|all| only_opens(all.steps.iter().map(Step::op)));
        if !self.sees_all() && (opens || self.hides_details(request.verb())) {
            request.by = None;
            request.metadata = Metadata::default();
        }
        self.redact_sources(request);
    }

    /// Redacts the lines of a history or statement.
    pub fn redact_postings(&self, postings: &mut [Posting]) {
        if self.sees_all() {
            return;
        }
        for posting in postings {
            // A refused step on a draw or a hold can be listed under a source that had no part in the payment.
            if posting.amount.is_none() && (posting.reverses.is_some() || posting.pending.is_some()) {
                (posting.by, posting.metadata, posting.memo, posting.reverses, posting.pending) = Default::default();
            }
            if is_control(posting.verb) || posting.kind == Some(LineKind::Open) {
                (posting.by, posting.metadata) = Default::default();
            }
            // The ledger keeps one latest refund for all steps, which may be that of a foreign step.
            if posting.leg.is_some()
                && posting.pending.is_none()
                && let Some((_, by)) = &mut posting.returned
            {
                by.clear();
            }
        }
    }

    /// Drops the empty ids that [`Rights::redact_postings`] has left.
    pub fn tidy_postings(postings: &mut [PostingBody]) {
        for posting in postings.iter_mut() {
            _ = posting.reversed_by.take_if(|id| id.is_empty());
        }
    }

    /// Keeps the movements from or to its accounts.
    pub fn redact_legs(&self, legs: &mut Vec<LegBody>) {
        legs.retain(|leg| self.sees_either(&leg.from, &leg.to));
    }

    /// Redacts a request. `is_own`: the token wrote it, and so knows all of its steps. A refused transaction has no
    /// effects, so only its `lines` tell whose holds and payments its steps name.
    pub fn redact_entry(&self, entry: &mut EntryBody, is_own: bool, lines: &[EntryLine<'_>]) {
        if self.sees_all() {
            return;
        }
        let operation = &mut entry.operation;
        let opens = operation.steps.as_ref().is_some_and(|steps| only_opens(steps.iter().map(|step| &*step.op)));
        if !is_own && (opens || self.hides_details(&operation.verb)) {
            (entry.by, operation.metadata) = Default::default();
        }
        operation.originals = None;
        if let Some(legs) = &mut operation.transfers {
            self.redact_legs(legs);
        }
        for legs in operation.original.iter_mut().flat_map(|original| &mut original.transfers) {
            self.redact_legs(legs);
        }
        if !is_own {
            self.redact_steps(operation, lines);
        }
    }

    /// Whether [`Rights::redact_entry`] removes anything from this request.
    pub(super) fn redacts(&self, entry: &Entry, is_own: bool) -> bool {
        let whole = EntryBody::from(entry);
        let mut shown = whole.clone();
        self.redact_entry(&mut shown, is_own, &[]);
        for step in shown.operation.steps.iter_mut().flatten() {
            step.index = None;
        }
        serde_json::to_vec(&shown).ok() != serde_json::to_vec(&whole).ok()
    }

    /// Redacts a request with its refunds. Its hold has passed through [`Rights::redact_refundable`].
    pub fn redact_request(&self, request: &mut RequestBody, is_own: bool, lines: &[EntryLine<'_>]) {
        if self.sees_all() {
            return;
        }
        self.redact_entry(&mut request.entry, is_own, lines);
        let Some(parts) = &mut request.refundable else { return };
        let count = parts.len();
        parts.retain(|part| self.sees_either(&part.from, &part.to));
        // These cover all steps. Each remaining part says what was refunded of it.
        if parts.len() < count {
            (request.returned, request.returned_amount, request.reversed_by, request.reversals) = Default::default();
        }
    }

    fn redact_steps(&self, operation: &mut OperationBody, lines: &[EntryLine<'_>]) {
        let OperationBody { steps: Some(steps), effects, failure, limit, .. } = operation else { return };
        if let Some(effects) = effects {
            effects.retain(|effect| self.sees_either(&effect.from, &effect.to));
        }
        for (index, step) in (0..=u8::MAX).zip(steps.iter_mut()) {
            step.index = Some(index);
        }
        let count = steps.len();
        steps.retain(|step| {
            let named = [&step.from, &step.to, &step.account].into_iter().flatten();
            named.chain(step.sources.iter().flatten()).any(|account| self.sees_name(account))
                || effects.iter().flatten().any(|effect| Some(effect.step) == step.index)
                || lines.iter().any(|line| Some(line.step) == step.index.map(usize::from) && self.sees_line(line))
        });
        // It is what the stated amounts of all steps have left of a token's limit.
        if steps.len() < count {
            *limit = None;
        }
        effects.take_if(|effects| effects.is_empty());
        failure.take_if(|failure| !steps.iter().any(|step| step.index == Some(failure.step)));
        if let Some(failure) = failure {
            _ = failure.account.take_if(|account| !self.sees_name(account));
        }
    }
}
