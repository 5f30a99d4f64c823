//! Hides the other sources of a draw from a token that is restricted to accounts.
//!
//! A source that a draw empties gives exactly its available balance. So a token that cannot read all sources gets the
//! draw that would have moved only the money that it can see anyway, in the statements of its own accounts. The request
//! itself is rewritten, so that no page or body made from it can show more.

use raftbank_client::ledger::{
    Account, Amount, Effect, Money, Operation, Original, RefundedParts, Request, Step, Transaction,
};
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
        let is_refused = transaction.effects.is_empty();
        let (steps, effects) = self.visible_steps_and_effects(transaction, is_refused);
        self.redact_blamed_source(transaction);
        // The recorded limit is what the stated amounts have left of a token's limit, so it would reveal them.
        if steps != transaction.steps {
            request.limit = None;
        }
        transaction.steps = steps;
        transaction.effects = effects;
        for original in &mut transaction.originals {
            self.redact_original(original, is_refused);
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

    /// The steps and effects that the token gets in place of the recorded ones.
    fn visible_steps_and_effects(&self, transaction: &Transaction, is_refused: bool) -> (Vec<Step>, Vec<Effect>) {
        let refunded = transaction.refunded_parts();
        let mut steps = Vec::new();
        let mut effects = Vec::new();
        for (number, recorded) in transaction.steps.iter().enumerate() {
            let all = transaction.effects_of(number);
            let mut shown: Vec<_> =
                all.iter().filter(|effect| !self.hides_effect(transaction, recorded, effect)).cloned().collect();
            let mut step = recorded.clone();
            if self.hides_sources(recorded) {
                if all.is_empty() {
                    self.reduce_draw_without_effects(&mut step);
                } else {
                    reduce_draw_to(&mut step, &mut shown);
                }
            } else if let Step::Refund { amount: amount @ Some(_), .. } = &mut step {
                if shown.len() < all.len() {
                    *amount = sum(&shown);
                } else if is_refused && self.hides_refused_amount(transaction, &refunded, recorded) {
                    *amount = None;
                }
            }
            steps.push(step);
            effects.append(&mut shown);
        }
        (steps, effects)
    }

    /// Whether an effect of `step` belongs to a draw with hidden sources, and moves money between other accounts.
    fn hides_effect(&self, transaction: &Transaction, step: &Step, effect: &Effect) -> bool {
        draw_behind(transaction, step, effect.part.into()).is_some_and(|draw| self.hides_sources(draw))
            && !self.sees(&effect.from)
            && !self.sees(&effect.to)
    }

    /// Whether a step of a refused transaction refunds a draw with hidden sources whose payee is hidden too.
    fn hides_refused_amount(&self, transaction: &Transaction, refunded: &RefundedParts<'_>, refund: &Step) -> bool {
        let Step::Refund { request, step, .. } = refund else { return false };
        refunded.of(request, *step).iter().any(|(part, _)| match draw_behind(transaction, refund, (*part).into()) {
            Some(draw @ Step::Draw { to, .. }) => self.hides_sources(draw) && !self.sees(to),
            _ => false,
        })
    }

    /// A refused draw has one line, from its last source, which both of its parties have in their histories. So these
    /// two keep that source and the amount.
    fn reduce_draw_without_effects(&self, step: &mut Step) {
        let Step::Draw { from, to, amount, .. } = step else { return };
        let sees_line = |last: &Account| amount.is_some() && (self.sees(last) || self.sees(to));
        let last = from.last().cloned().filter(sees_line);
        from.retain(|source| self.sees(source) || last.as_ref() == Some(source));
        if last.is_none() {
            *amount = None;
        }
    }

    /// Removes the account at fault from the failure of a draw or a refund, unless the token may see that account.
    fn redact_blamed_source(&self, transaction: &mut Transaction) {
        let Some(failure) = &mut transaction.failure else { return };
        let step = transaction.steps.get(usize::from(failure.step));
        if matches!(step, Some(Step::Draw { .. } | Step::Refund { .. })) {
            failure.account.take_if(|account| !self.sees(account));
        }
    }

    /// Reduces the draws of a payment that a refund quotes. `is_refused` is about the refund.
    fn redact_original(&self, original: &mut Original, is_refused: bool) {
        let Operation::Transaction(paid) = &mut original.operation else { return };
        for step in paid.steps.iter_mut().filter(|step| self.hides_sources(step)) {
            let Step::Draw { from, to, amount, .. } = step else { continue };
            if !is_refused {
                from.retain(|source| self.sees(source));
                *amount = None;
            } else if self.sees(to) {
                // A refused refund takes its line from here. The payee knows the amount and an only source.
                if from.len() > 1 {
                    from.retain(|source| self.sees(source));
                }
            } else {
                // One of several sources may have given nothing, and then knows nothing of the payment.
                from.clear();
                *amount = None;
            }
        }
    }
}

/// Rewrites a draw as the one that would have caused only the effects in `shown`, and renumbers those to match.
fn reduce_draw_to(step: &mut Step, shown: &mut [Effect]) {
    let Step::Draw { from, amount, .. } = step else { return };
    *from = shown.iter().map(|effect| effect.from.clone()).collect();
    *amount = sum(shown);
    for (position, effect) in (0..).zip(shown) {
        effect.part = position;
    }
}

fn sum(effects: &[Effect]) -> Option<Money> {
    let amount = Amount::new(effects.iter().map(|effect| effect.amount.amount.get()).sum()).ok()?;
    Some(Money { amount, ..effects.first()?.amount })
}
