//! Hides the other sources of a draw or a hold from a token that is restricted to accounts.
//!
//! A source that a draw empties gives exactly its available balance. So a token that cannot read all sources gets the
//! draw that would have moved only the money that it can see anyway, in the statements of its own accounts. The request
//! itself is rewritten, so that no page or body made from it can show more. A hold on several accounts is reduced in
//! the same way.

use raftbank_client::ledger::{
    Account, Amount, Effect, Money, Operation, Original, Outcome, Pending, RefundedParts, Request, Step, Transaction,
};
use raftbank_client::{Moved, RefundablePart, Shown};

use super::{Rights, is_by_id};

/// Whether a request may show what one of several sources gave: it has a draw or a hold on several accounts, refunds
/// such a payment, or has a step with several effects.
pub fn has_sources(request: &Request) -> bool {
    let is_divided = |step: &Step| sources_of(step).is_some();
    let has_any = |all: &Transaction| all.steps.iter().any(is_divided);
    request.transaction().is_some_and(|all| {
        has_any(all)
            || all.originals.iter().filter_map(steps_of).any(has_any)
            || all.effects.windows(2).any(|pair| is_same_movement(all, &pair[0], &pair[1]))
    })
}

/// The sources of a draw, or of a hold on several accounts.
fn sources_of(step: &Step) -> Option<&[Account]> {
    match step {
        Step::Draw { from, .. } => Some(from),
        Step::Hold { from, .. } if from.len() > 1 => Some(from),
        _ => None,
    }
}

/// Whether two effects are shares of one hold, capture, adjustment or void, or of one refunded part.
fn is_same_movement(transaction: &Transaction, one: &Effect, other: &Effect) -> bool {
    let is_refund = matches!(transaction.steps.get(usize::from(one.step)), Some(Step::Refund { .. }));
    one.step == other.step && (one.part == other.part || !is_refund)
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
    /// Reduces a request's steps with several sources, and its refunds of those, to what the token may see of them.
    pub(super) fn redact_sources(&self, request: &mut Request) {
        if self.sees_all() || !has_sources(request) {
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

    /// [`Rights::redact_control`] for a request with the holds that it depends on.
    pub fn redact_row(&self, row: &mut Moved) {
        self.redact_control(&mut row.entry.request);
        if row.entry.outcome == Outcome::Committed {
            return;
        }
        // A refused step has one line, from its hold's last payer and with the amount for all, and none without its
        // hold.
        row.related.retain_mut(|related| {
            let hold = &mut related.pending;
            if !hold.from.are_several() || hold.from.iter().all(|payer| self.sees(payer)) {
                return true;
            }
            self.sees(&hold.to) && self.visible_hold(hold).map(|visible| *hold = visible).is_some()
        });
    }

    /// A hold as the token may see it, unless it concerns none of its accounts.
    pub fn visible_hold(&self, hold: &Pending) -> Option<Pending> {
        hold.visible_to(|account| self.sees(account))
    }

    /// Removes what a payment or its hold took from accounts that the token may not see, and the totals that include
    /// it.
    pub fn redact_refundable(&self, Shown { hold, refundable, returned, .. }: &mut Shown) {
        *hold = hold.take().and_then(|hold| hold.visible_to(|account| self.sees(account)));
        let count = refundable.len();
        self.redact_shares(refundable);
        if refundable.len() < count {
            *returned = None;
        }
    }

    /// Keeps those shares of a payment that concern an account which the token may see.
    pub fn redact_shares(&self, parts: &mut Vec<RefundablePart>) {
        parts.retain(|part| !part.is_share || self.sees(&part.from) || self.sees(&part.to));
    }

    /// Whether a step names a source that the token cannot read. `world` has no secrets, and so the author of a step
    /// always sees all of it.
    fn hides_sources(&self, step: &Step) -> bool {
        sources_of(step).is_some_and(|from| !from.iter().all(|source| source.is_world() || self.sees(source)))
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
            let is_reduced = shown.len() < all.len();
            match &mut step {
                Step::Draw { .. } | Step::Hold { .. } if self.hides_sources(recorded) && all.is_empty() => {
                    self.reduce_without_effects(&mut step);
                }
                Step::Draw { .. } | Step::Hold { .. } if self.hides_sources(recorded) => {
                    reduce_to(&mut step, &mut shown)
                }
                Step::Refund { amount: amount @ Some(_), .. }
                | Step::Post { amount: amount @ Some(_), .. }
                | Step::Adjust { amount: amount @ Some(_), .. }
                    if is_reduced =>
                {
                    let stated = shown.partition_point(|effect| !effect.is_release_by(recorded));
                    *amount = sum(&shown[..stated]);
                }
                Step::PartialPost { amount, .. } if is_reduced => *amount = sum(&shown).unwrap_or(*amount),
                Step::Refund { amount, .. }
                    if is_refused && self.hides_refused_amount(transaction, &refunded, recorded) =>
                {
                    *amount = None;
                }
                _ => {}
            }
            steps.push(step);
            effects.append(&mut shown);
        }
        (steps, effects)
    }

    /// Whether an effect of `step` moves money between other accounts, and is a share of something that the token
    /// knows of. A step that is wholly foreign is left out later.
    fn hides_effect(&self, transaction: &Transaction, step: &Step, effect: &Effect) -> bool {
        let sees = |effect: &Effect| self.sees(&effect.from) || self.sees(&effect.to);
        let mut siblings = transaction
            .effects_of(effect.step.into())
            .iter()
            .filter(|other| is_same_movement(transaction, effect, other));
        let divided = draw_behind(transaction, step, effect.part.into()).unwrap_or(step);
        !sees(effect) && (self.hides_sources(divided) || siblings.any(sees))
    }

    /// Whether a step of a refused transaction refunds a draw with hidden sources whose payee is hidden too.
    fn hides_refused_amount(&self, transaction: &Transaction, refunded: &RefundedParts<'_>, refund: &Step) -> bool {
        let Step::Refund { request, step, .. } = refund else { return false };
        refunded.of(request, *step).iter().any(|(part, _)| match draw_behind(transaction, refund, (*part).into()) {
            Some(draw @ Step::Draw { to, .. }) => self.hides_sources(draw) && !self.sees(to),
            _ => false,
        })
    }

    /// A refused draw or hold has one line, from its last source, which both of its parties have in their histories.
    /// So these two keep that source and the amount. A hold cannot lose its amount, and loses all sources instead.
    fn reduce_without_effects(&self, step: &mut Step) {
        let has_line = !matches!(step, Step::Draw { amount: None, .. });
        let (Step::Draw { from, to, .. } | Step::Hold { from, to, .. }) = step else { return };
        let last = from.last().cloned().filter(|last| has_line && (self.sees(last) || self.sees(to)));
        from.retain(|source| self.sees(source) || last.as_ref() == Some(source));
        match step {
            _ if last.is_some() => {}
            Step::Draw { amount, .. } => *amount = None,
            Step::Hold { from, .. } => from.clear(),
            _ => {}
        }
    }

    /// Removes the account at fault from the failure of a step that may have several sources, unless the token may see
    /// that account.
    fn redact_blamed_source(&self, transaction: &mut Transaction) {
        let Some(failure) = &mut transaction.failure else { return };
        let step = transaction.steps.get(usize::from(failure.step));
        if step.is_some_and(|step| sources_of(step).is_some() || is_by_id(step)) {
            failure.account.take_if(|account| !self.sees(account));
        }
    }

    /// Reduces the draws and holds of a payment that a refund quotes. `is_refused` is about the refund.
    fn redact_original(&self, original: &mut Original, is_refused: bool) {
        let Operation::Transaction(paid) = &mut original.operation else { return };
        for step in paid.steps.iter_mut().filter(|step| self.hides_sources(step)) {
            if let Step::Hold { from, .. } = step {
                from.clear();
            }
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

/// Rewrites a draw or a hold as the one that would have caused only the effects in `shown`, and adapts those to match.
fn reduce_to(step: &mut Step, shown: &mut Vec<Effect>) {
    let sources = shown.iter().map(|effect| effect.from.clone()).collect();
    match step {
        Step::Draw { from, amount, .. } => {
            *from = sources;
            *amount = sum(shown);
            for (position, effect) in (0..).zip(shown) {
                effect.part = position;
            }
        }
        Step::Hold { from, amount, .. } => {
            *from = sources;
            *amount = sum(shown).unwrap_or(*amount);
            // A hold on one account has no effects.
            if shown.len() == 1 {
                shown.clear();
            }
        }
        _ => {}
    }
}

fn sum(effects: &[Effect]) -> Option<Money> {
    let amount = Amount::new(effects.iter().map(|effect| effect.amount.amount.get()).sum()).ok()?;
    Some(Money { amount, ..effects.first()?.amount })
}
