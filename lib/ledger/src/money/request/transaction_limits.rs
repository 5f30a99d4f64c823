//! The limits on a transaction that its types do not enforce.

use super::limits::{bounded, check_timeout};
use super::transaction::EFFECT_BYTES_MAX;
use super::{
    MEMO_BYTES_MAX, Operation, RefundedParts, Request, SOURCES_MAX, STEPS_MAX, Step, TRANSACTION_BYTES_MAX, Transaction,
};
use crate::bytes::DecodeError;
use crate::names::Account;

/// Room for the longest author, whom the node fills in, and for a value date.
const ENVELOPE_BYTES_MAX: usize = 256;

impl Step {
    /// Checks the limits that do not depend on the other steps.
    ///
    /// # Errors
    /// Its memo, timeout or overdraft is out of range, its sources are invalid, or an adjustment changes nothing.
    pub fn check(&self) -> Result<(), DecodeError> {
        if let Some(operation) = self.operation() {
            return operation.check();
        }
        match self {
            Self::Draw { from, to, amount, .. } => check_sources(from, to, amount.is_none())?,
            Self::Hold { from, to, timeout_ms, .. } => {
                check_sources(from, to, false)?;
                check_timeout(*timeout_ms)?;
            }
            Self::Adjust { amount: None, timeout_ms: None, .. } => {
                return Err(DecodeError::field("adjust", "give an amount, an expiry or both"));
            }
            Self::Adjust { timeout_ms: Some(timeout_ms), .. } => check_timeout(*timeout_ms)?,
            _ => {}
        }
        bounded("memo", self.memo().len(), 0, MEMO_BYTES_MAX, "bytes")
    }
}

fn check_sources(from: &[Account], to: &Account, is_sweep: bool) -> Result<(), DecodeError> {
    bounded("from", from.len(), 1, SOURCES_MAX, "sources")?;
    for (position, source) in from.iter().enumerate() {
        let why = match source {
            _ if source == to => "is also the payee",
            _ if from[..position].contains(source) => "is listed twice",
            _ if source.is_world() && is_sweep => "has no balance to sweep",
            _ if source.is_world() && position + 1 < from.len() => "never runs out, so it can only be the last source",
            _ => continue,
        };
        return Err(DecodeError::field("from", format!("{source} {why}")));
    }
    Ok(())
}

impl Transaction {
    pub(super) fn check(&self) -> Result<(), DecodeError> {
        bounded("steps", self.steps.len(), 1, STEPS_MAX, "steps")?;
        let parts = self.refunded_parts();
        let is_sorted = self.originals.is_sorted_by(|one, other| one.id < other.id);
        if !is_sorted || !self.originals.iter().all(|original| parts.names(&original.id)) {
            return Err(DecodeError::field("originals", "they must be sorted by id, and each be refunded by a step"));
        }
        for original in &self.originals {
            original.check_limits()?;
            let is_bare =
                |inner: &Self| inner.originals.is_empty() && inner.effects.is_empty() && inner.failure.is_none();
            if matches!(&original.operation, Operation::Transaction(inner) if !is_bare(inner)) {
                return Err(DecodeError::field("originals", "an original carries only its steps"));
            }
        }
        for (number, step) in self.steps.iter().enumerate() {
            self.check_step(step, &parts)
                .map_err(|error| DecodeError::field("steps", format!("step {number}: {error}")))?;
        }
        let is_step = |step: u8| usize::from(step) < self.steps.len();
        let is_plausible = self.effects.len() <= self.effects_max(&parts, SOURCES_MAX)
            && self.effects.is_sorted_by_key(|effect| effect.step)
            && self.effects.iter().all(|effect| is_step(effect.step))
            && self.failure.as_ref().is_none_or(|failure| is_step(failure.step) && self.effects.is_empty());
        if is_plausible { Ok(()) } else { Err(DecodeError::field("effects", "they do not fit the steps")) }
    }

    fn check_step<'a>(&self, step: &'a Step, parts: &RefundedParts<'a>) -> Result<(), DecodeError> {
        step.check()?;
        let Step::Refund { request, step: only, amount, .. } = step else { return Ok(()) };
        let why = match (only, self.original(request).map(|_| parts.of(request, *only).len())) {
            (Some(only), _) if usize::from(*only) >= STEPS_MAX => format!("no payment has a step {only}"),
            (Some(only), Some(0)) => format!("{request} has no step {only} that can be refunded"),
            (None, Some(0)) => format!("{request} moved no money that can be refunded"),
            (None, Some(2..)) if amount.is_some() => {
                format!("{request} moved money several times, so a partial refund must name its step")
            }
            _ => return Ok(()),
        };
        Err(DecodeError::field("refund", why))
    }
}

impl Request {
    /// The limits that concern a transaction together with its request. Requires [`Transaction::check`].
    pub(super) fn check_transaction(&self) -> Result<(), DecodeError> {
        let Operation::Transaction(transaction) = &self.operation else { return Ok(()) };
        let is_lone_hold = matches!(&transaction.steps[..], [Step::Hold { from, .. }] if from.len() > 1);
        if !is_lone_hold && transaction.hold_ids().any(|id| *id == self.id) {
            return Err(DecodeError::field("steps", "a hold needs an id of its own, other than the transaction's"));
        }
        let effects = transaction.effects_expected(&transaction.refunded_parts()).max(transaction.effects.len());
        let size = self.size_with(effects);
        if size > TRANSACTION_BYTES_MAX {
            let why = format!(
                "with the payments that it refunds, it takes {size} bytes; at most {TRANSACTION_BYTES_MAX} are allowed"
            );
            return Err(DecodeError::field("transaction", why));
        }
        Ok(())
    }

    /// Whether its transaction can record so many effects.
    pub(crate) fn has_room_for(&self, effects: usize) -> bool {
        self.size_with(effects) <= TRANSACTION_BYTES_MAX
    }

    /// Without the actual author and result, so that what a client may send stays valid when the node has added them.
    fn size_with(&self, effects: usize) -> usize {
        let mut bytes = Vec::new();
        self.operation.put_content(None, &self.metadata, &mut bytes);
        for original in self.operation.originals() {
            original.encode_into(&mut bytes);
        }
        if let Some(limit) = &self.limit {
            limit.encode_into(&mut bytes);
        }
        ENVELOPE_BYTES_MAX + bytes.len() + effects * EFFECT_BYTES_MAX
    }
}
