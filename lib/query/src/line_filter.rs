//! Applies a [`LineFilter`], so that a list of rare payments need not fetch all the others.

use raftbank_api::{FailKind, LineFilter};
use raftbank_ledger::{Entry, LineKind, Money, Outcome, RelatedHold};

use crate::{Decimal, Error, headline_amounts, principal_lines};

/// A filter, validated.
pub struct Sieve<'a> {
    filter: &'a LineFilter,
    /// Indexed by a kind's number.
    kinds: [bool; 256],
    min: Option<Decimal>,
    max: Option<Decimal>,
}

impl<'a> Sieve<'a> {
    pub fn new(filter: &'a LineFilter) -> Result<Self, Error> {
        let bound = |text: &Option<String>| {
            let wrong =
                || Error::failed(FailKind::Usage, "bad_amount", "the minimum or maximum amount is not a number");
            text.as_deref().map(|text| Decimal::readings(text).next().ok_or_else(wrong)).transpose()
        };
        let mut kinds = [false; 256];
        for number in &filter.kinds {
            kinds[usize::from(*number)] = true;
        }
        Ok(Self { filter, kinds, min: bound(&filter.amount_min)?, max: bound(&filter.amount_max)? })
    }

    /// The criteria that need no lookup.
    pub fn admits_steps(&self, entry: &Entry) -> bool {
        let LineFilter { kinds, is_refused, only_forced, .. } = self.filter;
        let operation = &entry.request.operation;
        is_refused.is_none_or(|wanted| wanted == (entry.outcome != Outcome::Committed))
            && (!only_forced || operation.is_forced())
            && (kinds.is_empty() || operation.steps().any(|step| self.kinds[step.kind as usize]))
    }

    /// The others.
    pub fn admits_lines(&self, entry: &Entry, holds: &[RelatedHold]) -> bool {
        let asset = self.filter.asset.as_deref();
        if asset.is_none() && self.min.is_none() && self.max.is_none() {
            return true;
        }
        let lines = principal_lines(&entry.lines(holds));
        let may_have_changed = lines.iter().any(|line| line.kind == LineKind::Hold);
        let is_match = |amount: Money| {
            asset.is_none_or(|code| code == amount.asset.code())
                && (may_have_changed || Decimal::from(amount).is_between(self.min, self.max))
        };
        headline_amounts(&lines).into_iter().any(is_match)
    }
}
