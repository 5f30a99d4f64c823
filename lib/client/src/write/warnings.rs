//! Warnings about writes that the ledger allows, but that are probably mistakes.

use std::collections::BTreeMap;
use std::fmt;

use raftbank_ledger::{Amount, Day, Money, Operation, Pending, Refundable, Request, RequestId, Step, Transaction};
use raftbank_os::time::now_ms;

use crate::NodeClient;

/// A value date further ahead is more likely a wrong year than a plan.
const DAYS_AHEAD_MAX: u64 = 90;
const DAY_MS: u64 = 86_400_000;

/// A probable mistake in a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// A refund of a whole transaction includes what another request captures of a hold that it placed.
    LaterCapture(Box<LaterCapture>),
    /// Any other, as a clause.
    Other(String),
}

/// See [`Warning::LaterCapture`]. It displays as a clause without advice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaterCapture {
    /// The transaction.
    pub payment: RequestId,
    /// The hold.
    pub hold: RequestId,
    /// The step that placed it.
    pub hold_step: u8,
    /// The first step that moved money itself.
    pub own_step: u8,
    /// `None` if the hold has no capture yet.
    pub captured: Option<Money>,
}

impl fmt::Display for LaterCapture {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { payment, hold, hold_step, captured, .. } = self;
        let what = captured.map_or("whatever is captured later".to_owned(), |captured| {
            format!("the {} that was captured later", captured.asset.tell(captured.into()))
        });
        write!(
            out,
            "refunding all of {payment} also returns {what} from the hold {hold}, which its step {hold_step} placed, \
             unless that money was refunded already"
        )
    }
}

impl Warning {
    /// Warns of a value date that is far ahead of `now_ms`.
    #[doc(hidden)]
    pub fn of_value_date(date: Option<Day>, now_ms: u64) -> Option<String> {
        let date = date.filter(|date| *date > Day::of(now_ms + DAYS_AHEAD_MAX * DAY_MS))?;
        Some(format!("the value date {date} is more than {DAYS_AHEAD_MAX} days ahead; check its year"))
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LaterCapture(later) => {
                let own = later.own_step;
                write!(out, "{later}; to refund only one step, name it: \"step\": {own}, or --step {own}")
            }
            Self::Other(text) => out.write_str(text),
        }
    }
}

impl NodeClient {
    /// Returns the probable mistakes in a request. A check that the node does not answer is skipped.
    pub async fn warnings(&self, request: &Request) -> Vec<String> {
        let holds = self.holds_by_id(request.operation.holds_behind()).await.unwrap_or_default();
        let others = self.read_warnings(request, &holds).await.unwrap_or_default();
        collect(request, &holds, others).iter().map(Warning::to_string).collect()
    }
}

/// The warnings that the holds of a reply show, and the `others` that it has.
pub(super) fn collect(request: &Request, holds: &BTreeMap<RequestId, Pending>, others: Vec<String>) -> Vec<Warning> {
    let mut warnings: Vec<_> = others.into_iter().map(Warning::Other).collect();
    warnings.extend(Warning::of_value_date(request.date, now_ms()).map(Warning::Other));
    warnings.extend(request.transaction().into_iter().flat_map(|refund| later_captures(refund, holds)));
    warnings.sort_by_cached_key(Warning::to_string);
    warnings.dedup();
    warnings
}

/// A transaction's refund includes the holds that it placed, whichever request captures them. That surprises whoever
/// means only the money that it moved itself, as in `[post 60, hold 40]`.
fn later_captures(refund: &Transaction, holds: &BTreeMap<RequestId, Pending>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    let refunded = refund.refunded_parts();
    for step in &refund.steps {
        let Step::Refund { request, step: None, .. } = step else { continue };
        let Some(Operation::Transaction(paid)) = refund.original(request).map(|paid| &paid.operation) else { continue };
        let parts = refunded.of(request, None);
        let is_placed = |number: u8| matches!(paid.steps.get(usize::from(number)), Some(Step::Hold { .. }));
        let Some((own, _)) = parts.iter().rev().find(|(number, _)| !is_placed(*number)) else { continue };
        for (number, part) in parts.iter().filter(|(number, _)| is_placed(*number)) {
            let Refundable::Hold(id) = part else { continue };
            let Some(hold) = holds.get(*id).filter(|hold| hold.posted > 0 || hold.is_open()) else { continue };
            warnings.push(Warning::LaterCapture(Box::new(LaterCapture {
                payment: request.clone(),
                hold: (*id).clone(),
                hold_step: *number,
                own_step: *own,
                captured: Amount::new(hold.posted).ok().map(|amount| Money { amount, ..hold.amount }),
            })));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::{DAY_MS, Day, Warning};

    #[test]
    fn value_date_may_be_90_days_ahead() {
        let now_ms = 20_000 * DAY_MS + 1;
        let warns = |days: u64| Warning::of_value_date(Some(Day::of(now_ms + days * DAY_MS)), now_ms).is_some();
        assert_eq!([0, 90, 91].map(warns), [false, false, true]);
    }
}
