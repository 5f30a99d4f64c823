//! Warnings about writes that the ledger allows, but that are probably mistakes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raftbank_api::HELD_ROWS_MAX;
use raftbank_ledger::{Amount, Day, Money, Operation, Pending, Refundable, Request, RequestId, Step, Transaction};

use crate::NodeClient;
use crate::boxed;

/// Pages of open holds that are searched for a warning.
const HOLD_PAGES_MAX: usize = 20;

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
             as far as that is not refunded yet"
        )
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
        self.find_warnings(request).await.iter().map(Warning::to_string).collect()
    }

    #[boxed(Sync)]
    pub(super) async fn find_warnings(&self, request: &Request) -> Vec<Warning> {
        let refunded: Vec<&RequestId> = match &request.operation {
            Operation::Close { account } => {
                return Vec::from_iter(self.incoming_holds(account).await.map(Warning::Other));
            }
            Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. } => {
                let closed = self.closed_through(false).await;
                let unchanged = closed.ok().and_then(|closed| period_unchanged(&request.operation, closed));
                return Vec::from_iter(unchanged.map(Warning::Other));
            }
            Operation::Reverse { original, .. } => vec![&original.id],
            Operation::Transaction(transaction) => transaction.refunded_ids(),
            _ => return Vec::new(),
        };
        let (date, mut warnings) = (request.date.unwrap_or_else(crate::when::today), Vec::new());
        let (refunded, mut holds) = (BTreeSet::from_iter(refunded), BTreeMap::new());
        for ids in Vec::from_iter(refunded.iter().map(ToString::to_string)).chunks(HELD_ROWS_MAX) {
            holds.extend(self.held_by_id(ids.to_vec()).await.map(|held| held.rows).unwrap_or_default());
        }
        warnings.extend(request.transaction().into_iter().flat_map(|refund| later_captures(refund, &holds)));
        for id in refunded {
            // A hold's money moved when it was posted. Of several captures, the refunded one need not be the last.
            let hold = holds.get(id).filter(|hold| hold.posted > 0 && hold.partial == 0);
            let payment = hold.and_then(|hold| hold.ended_by.clone()).unwrap_or_else(|| id.clone());
            let Some(paid) = self.look_up(&payment).await.ok().map(|found| found.date()).filter(|paid| date < *paid)
            else {
                continue;
            };
            let text = format!("the refund's value date {date} is before that of the payment {payment}, {paid}");
            warnings.push(Warning::Other(text));
        }
        warnings.sort_by_cached_key(Warning::to_string);
        warnings.dedup();
        warnings
    }

    async fn incoming_holds(&self, account: &raftbank_ledger::Account) -> Option<String> {
        let (mut after, mut ids) = (None, Vec::new());
        for _ in 0..HOLD_PAGES_MAX {
            let page = self.held(Some(account.to_string()), after).await.ok()?;
            ids.extend(page.rows.into_iter().filter(|(_, hold)| hold.to == *account).map(|(id, _)| id.to_string()));
            after = page.next;
            if after.is_none() || !ids.is_empty() {
                break;
            }
        }
        let more = if ids.len() > 5 || after.is_some() { " and maybe more" } else { "" };
        ids.truncate(5);
        (!ids.is_empty()).then(|| {
            format!(
                "{account} has incoming holds ({}{more}): they cannot be posted while it is closed, and the payers' \
                 money stays held until they are voided or expire",
                ids.join(", ")
            )
        })
    }
}

/// A transaction's refund includes the holds that it placed, whichever request captures them. That surprises whoever
/// means only the money that it moved itself, as in `[post 60, hold 40]`.
fn later_captures(refund: &Transaction, holds: &BTreeMap<RequestId, Pending>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for step in &refund.steps {
        let Step::Refund { request, step: None, .. } = step else { continue };
        let Some(Operation::Transaction(paid)) = refund.original(request).map(|paid| &paid.operation) else { continue };
        let parts = refund.refunded(request, None);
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

/// Why closing or reopening has no effect. `closed` may be from before or after the request.
fn period_unchanged(operation: &Operation, closed: Option<Day>) -> Option<String> {
    match (operation, closed) {
        (Operation::ClosePeriod { through }, Some(closed)) if closed > *through => {
            Some(format!("the period stays closed through {closed}; to accept later dates again, reopen it"))
        }
        (Operation::ReopenPeriod { from }, closed) if closed < from.previous() => Some(match closed {
            Some(closed) => format!("{from} was not closed; the period stays closed through {closed}"),
            None => "no period was closed".to_owned(),
        }),
        _ => None,
    }
}
