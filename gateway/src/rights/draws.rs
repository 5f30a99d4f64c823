//! Hides the other sources of a draw from a token that is restricted to accounts.
//!
//! A source that a draw empties gives exactly its available balance. So a token that cannot read all sources gets the
//! draw that would have moved only the money that it can see anyway, in the statements of its own accounts. The request
//! itself is rewritten, so that no page or body made from it can show more.

use raftbank_client::ledger::{Account, Amount, Effect, Money, Operation, Original, Request, Step, Transaction};
use raftbank_client::{RefundablePart, Shown};

use super::Rights;

/// Whether a request draws, or refunds a payment that did.
pub fn involves_draw(request: &Request) -> bool {
    let has_draw = |all: &Transaction| all.steps.iter().any(|step| matches!(step, Step::Draw { .. }));
    request.transaction().is_some_and(|all| has_draw(all) || all.originals.iter().filter_map(steps_of).any(has_draw))
}

/// The step `part` of the payment that `step` refunds, or else `step` itself, if that is a draw.
pub fn draw_behind<'a>(transaction: &'a Transaction, step: &'a Step, part: usize) -> Option<&'a Step> {
    let paid = match step {
        Step::Refund { request, .. } => steps_of(transaction.original(request)?)?.steps.get(part)?,
        step => step,
    };
    matches!(paid, Step::Draw { .. }).then_some(paid)
}

fn steps_of(original: &Original) -> Option<&Transaction> {
    if let Operation::Transaction(transaction) = &original.operation { Some(transaction) } else { None }
}

impl Rights {
    /// Reduces a request's draws, and its refunds of draws, to what the token may see of them.
    pub(super) fn redact_draws(&self, request: &mut Request) {
        if self.sees_all() || !involves_draw(request) {
            return;
        }
        let Operation::Transaction(transaction) = &mut request.operation else { return };
        let refunded = transaction.refunded_parts();
        let mut steps = Vec::new();
        let mut effects = Vec::new();
        let is_refused = transaction.effects.is_empty();
        for (number, step) in transaction.steps.iter().enumerate() {
            let all = transaction.effects_of(number);
            let is_hidden = |effect: &Effect| {
                draw_behind(transaction, step, effect.part.into()).is_some_and(|draw| self.hides_sources(draw))
                    && !self.sees(&effect.from)
                    && !self.sees(&effect.to)
            };
            let mut shown: Vec<_> = all.iter().filter(|effect| !is_hidden(effect)).cloned().collect();
            let recorded = step;
            let mut step = step.clone();
            if self.hides_sources(&step) {
                self.reduce(&mut step, &mut shown, !all.is_empty());
            } else if let Step::Refund { amount: amount @ Some(_), .. } = &mut step
                && shown.len() < all.len()
            {
                *amount = sum(&shown);
            } else if is_refused
                && let (Step::Refund { request, step: part, .. }, Step::Refund { amount, .. }) = (recorded, &mut step)
            {
                let is_secret = |(number, _): &(u8, _)| {
                    let draw = draw_behind(transaction, recorded, (*number).into());
                    matches!(draw, Some(draw @ Step::Draw { to, .. }) if self.hides_sources(draw) && !self.sees(to))
                };
                amount.take_if(|_| refunded.of(request, *part).iter().any(is_secret));
            }
            steps.push(step);
            effects.append(&mut shown);
        }
        drop(refunded);
        if let Some(failure) = &mut transaction.failure {
            let step = transaction.steps.get(usize::from(failure.step));
            let may_blame_source = matches!(step, Some(Step::Draw { .. } | Step::Refund { .. }));
            failure.account.take_if(|account| may_blame_source && !self.sees(account));
        }
        // It is what the stated amounts have left of a token's limit.
        request.limit.take_if(|_| steps != transaction.steps);
        transaction.steps = steps;
        transaction.effects = effects;
        for original in &mut transaction.originals {
            let Operation::Transaction(paid) = &mut original.operation else { continue };
            for step in paid.steps.iter_mut().filter(|step| self.hides_sources(step)) {
                let Step::Draw { from, to, amount, .. } = step else { continue };
                // A refused refund takes its line from here. The payee knows the amount and an only source. One of
                // several sources may have given nothing, and then knows nothing of the payment.
                let is_payee = self.sees(to);
                let is_only = from.len() == 1;
                from.retain(
                    |source| if is_refused { is_payee && (is_only || self.sees(source)) } else { self.sees(source) },
                );
                amount.take_if(|_| !(is_refused && is_payee));
            }
        }
    }

    /// Removes what a payment's draws took from accounts that the token may not see, and the totals that include it.
    pub fn redact_refundable(&self, Shown { found, refundable, returned, .. }: &mut Shown) {
        let count = refundable.len();
        self.redact_drawn_parts(&found.entry.request, refundable);
        if refundable.len() < count {
            *returned = None;
        }
    }

    /// Keeps those movements of a request's draws that concern an account which the token may see.
    pub fn redact_drawn_parts(&self, request: &Request, parts: &mut Vec<RefundablePart>) {
        let Some(transaction) = request.transaction() else { return };
        parts.retain(|part| {
            let is_drawn = matches!(transaction.steps.get(usize::from(part.step)), Some(Step::Draw { .. }));
            !is_drawn || self.sees(&part.from) || self.sees(&part.to)
        });
    }

    /// Whether this is a draw with a source that the token cannot read. `world` has no secrets, and so the author of a
    /// draw always sees all of it.
    fn hides_sources(&self, step: &Step) -> bool {
        matches!(step, Step::Draw { from, .. } if !from.iter().all(|source| source.is_world() || self.sees(source)))
    }

    /// `shown` are the draw's visible effects. `has_moved`: it has any effects.
    fn reduce(&self, step: &mut Step, shown: &mut [Effect], has_moved: bool) {
        let Step::Draw { from, to, amount, .. } = step else { return };
        if has_moved {
            *from = shown.iter().map(|effect| effect.from.clone()).collect();
            *amount = sum(shown);
            return {
                for (position, effect) in (0..).zip(shown) {
                    effect.part = position;
                }
            };
        }
        // A refused draw has one line, from its last source, which both of its parties have in their histories.
        let sees_line = |last: &Account| amount.is_some() && (self.sees(last) || self.sees(to));
        let last = from.last().cloned().filter(sees_line);
        from.retain(|source| self.sees(source) || last.as_ref() == Some(source));
        *amount = amount.filter(|_| last.is_some());
    }
}

fn sum(effects: &[Effect]) -> Option<Money> {
    let amount = Amount::new(effects.iter().map(|effect| effect.amount.amount.get()).sum()).ok()?;
    Some(Money { amount, ..effects.first()?.amount })
}
