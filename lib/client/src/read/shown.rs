//! The details of one request: the state of its hold, and its refunds.
//!
//! They take several reads, yet describe one state: a hold has refunds only once it is final, all refund totals come
//! in one reply, and each list of refunds ends with the last one that its total counts.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, HELD_ROWS_MAX, NodeReply, NodeRequest};
use raftbank_ledger::{
    Account, Amount, Asset, Balance, EntryLine, LineKind, Money, Original, Outcome, Pending, Refundable, RelatedHold,
    RequestId,
};

use crate::read::lookup::Found;
use crate::transport::{answer, damaged};
use crate::{Moved, NodeClient};

/// A request with its hold and its refunds.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The request. For the id of a hold that a transaction placed, that transaction.
    pub found: Found,
    /// The hold that it placed, captured or voided. For a transaction, only a hold that was requested by its id.
    pub hold: Option<Hold>,
    /// Its refunds.
    pub returned: Option<Returned>,
    /// Each movement that can be refunded, in order.
    pub refundable: Vec<RefundablePart>,
}

/// A hold in its current state.
#[derive(Clone, Debug)]
pub struct Hold {
    /// Its id.
    pub id: RequestId,
    /// Its accounts, amount and status.
    pub pending: Pending,
    /// Its memo.
    pub memo: String,
    /// Height and time of the block in which it was captured or voided.
    pub ended: Option<(u64, u64)>,
}

/// The refunds of a payment.
#[derive(Clone, Debug)]
pub struct Returned {
    /// The total: a number, `all` for a linked transfer that was refunded in full, or `all` or `part` if assets differ.
    pub amount: String,
    /// The id of the latest refund.
    pub by: String,
    /// The id and amount of each refund, in chain order. Amounts are as above.
    pub parts: Vec<(String, String)>,
}

/// One movement of a payment, and how much of it was refunded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefundablePart {
    /// Its step or leg; 0 in a payment that has none.
    pub step: u8,
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount moved.
    pub amount: Money,
    /// The amount refunded, in minor units.
    pub refunded: u64,
    /// Where its refunds are counted: under a hold's id, or under the payment's at this step or leg.
    counted: (RequestId, Option<usize>),
    /// The latest refund under that id.
    last_refund: Option<RequestId>,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// A request with its hold and its refunds. `progress` receives the node's progress reports.
    pub async fn show(&self, id: &RequestId, progress: impl FnMut(u64, u64)) -> Result<Shown, ApiError> {
        let found = self.look_up(id).await?;
        let hold = self.hold(&found, id).await?;
        let refundable = self.refundable_parts(&found, id, hold.as_ref()).await?;
        let mut returned = None;
        if refundable.iter().any(|part| part.refunded > 0) {
            let is_all = refundable.iter().all(|part| part.refunded == part.amount.amount.get());
            let sum = sum(refundable.iter().map(|part| (part.amount.asset, part.refunded)));
            let request = &found.entry.request;
            let is_linked = request.operation.has_steps() && request.transaction().is_none();
            let amount = if is_all && (is_linked || sum.is_none()) {
                "all".to_owned()
            } else {
                sum.unwrap_or("part".to_owned())
            };
            let parts = self.refunds(&refundable, progress).await?;
            returned = Some(Returned { amount, by: parts.last().map(|(id, _)| id.clone()).unwrap_or_default(), parts });
        }
        Ok(Shown { found, hold, returned, refundable })
    }

    /// The refund totals of these payments or holds.
    pub async fn refund_totals(&self, ids: &[RequestId]) -> Result<Vec<Option<raftbank_ledger::Returned>>, ApiError> {
        let mut found = Vec::with_capacity(ids.len());
        for part in ids.chunks(HELD_ROWS_MAX) {
            let reply =
                self.ask(NodeRequest::RefundTotals { ids: part.iter().map(ToString::to_string).collect() }).await?;
            for row in answer!(reply, NodeReply::RefundTotals { rows } if rows.len() == part.len() => rows)? {
                found.push(row.map(|bytes| raftbank_ledger::Returned::decode(&bytes)).transpose().map_err(damaged)?);
            }
        }
        Ok(found)
    }

    /// The hold that a request placed, captured or voided. A refused request may name one that does not exist.
    async fn hold(&self, found: &Found, wanted: &RequestId) -> Result<Option<Hold>, ApiError> {
        let request = &found.entry.request;
        let places_it =
            *wanted != request.id || request.operation.single_step().is_some_and(|step| step.kind == LineKind::Hold);
        let Some(id) = request.operation.ended_hold_of_single_verb().or(places_it.then_some(wanted)) else {
            return Ok(None);
        };
        let Some((id, pending)) = self.held_by_id(vec![id.to_string()]).await?.rows.pop() else { return Ok(None) };
        let placing = if places_it { None } else { Some(self.look_up(&id).await?) };
        let Found { entry, block, .. } = placing.as_ref().unwrap_or(found);
        let memo = RelatedHold::placed_by(entry, &id, block.header.time_ms).map(|hold| hold.memo).unwrap_or_default();
        let ended = match &pending.ended_by {
            Some(by) => {
                let header = self.look_up(by).await?.block.header;
                Some((header.height, header.time_ms))
            }
            None => None,
        };
        Ok(Some(Hold { id, pending, memo, ended }))
    }

    async fn refundable_parts(
        &self,
        found: &Found,
        wanted: &RequestId,
        hold: Option<&Hold>,
    ) -> Result<Vec<RefundablePart>, ApiError> {
        let original = Original::of(&found.entry.request);
        let parts = match hold {
            // Whichever request names a hold shows the hold's refunds.
            Some(hold) => vec![(0, Refundable::Hold(&hold.id))],
            None if found.entry.outcome == Outcome::Committed && *wanted == original.id => original.refundable(None),
            None => Vec::new(),
        };
        let holds = parts
            .iter()
            .filter_map(|(_, part)| if let Refundable::Hold(id) = part { Some(id.to_string()) } else { None });
        let holds: BTreeMap<RequestId, Pending> = match (hold, holds.collect::<Vec<_>>()) {
            (Some(hold), _) => [(hold.id.clone(), hold.pending.clone())].into(),
            (None, ids) if ids.is_empty() => BTreeMap::new(),
            (None, ids) => self.held_by_id(ids).await?.rows.into_iter().collect(),
        };
        let part = |(step, part): (u8, Refundable<'_>)| match part {
            Refundable::Moved { from, to, amount, .. } => {
                let counted = (original.id.clone(), original.has_parts().then_some(step.into()));
                Some(RefundablePart { step, from, to, amount, refunded: 0, counted, last_refund: None })
            }
            Refundable::PartialCapture { .. } | Refundable::Drawn { .. } => None,
            Refundable::Hold(id) => {
                let Pending { from, to, amount, posted, .. } = holds.get(id)?.clone();
                let amount = Money { amount: Amount::new(posted).ok()?, ..amount };
                Some(RefundablePart {
                    step,
                    from,
                    to,
                    amount,
                    refunded: 0,
                    counted: (id.clone(), None),
                    last_refund: None,
                })
            }
        };
        let mut parts: Vec<RefundablePart> = parts.into_iter().rev().filter_map(part).collect();
        let ids: Vec<RequestId> = parts.iter().map(|part| part.counted.0.clone()).collect();
        for (part, total) in parts.iter_mut().zip(self.refund_totals(&ids).await?) {
            let Some(total) = total else { continue };
            part.refunded = total.of(part.counted.1, part.amount.amount.get());
            part.last_refund = Some(total.by);
        }
        Ok(parts)
    }

    /// The ids and amounts of all requests that refunded one of these parts.
    async fn refunds(
        &self,
        parts: &[RefundablePart],
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Vec<(String, String)>, ApiError> {
        let refunded = parts.iter().filter(|part| part.refunded > 0);
        let last_refunds = BTreeMap::from_iter(refunded.map(|part| (&part.counted.0, part.last_refund.as_ref())));
        let mut refunds = BTreeMap::new();
        for (id, last) in &last_refunds {
            let mut rows = self.rows(NodeRequest::Refunds { payment: id.to_string() }, &mut progress).await?;
            while let Ok(moved) = rows.next().await? {
                let refund = &moved.entry.request.id;
                if let Some(amount) = refunded_by(&moved, |id| last_refunds.contains_key(id)) {
                    refunds.insert((moved.height, moved.index), (refund.to_string(), amount));
                }
                if Some(refund) == *last {
                    break;
                }
            }
        }
        Ok(refunds.into_values().collect())
    }
}

/// The amount that a request refunds of the payments and holds that `is_wanted` accepts.
fn refunded_by(moved: &Moved, is_wanted: impl Fn(&RequestId) -> bool) -> Option<String> {
    // The refunds of a capture are counted under its hold.
    let counts = |line: &EntryLine<'_>| line.refunds.is_some_and(|payment| is_wanted(line.hold.unwrap_or(payment)));
    let lines = Vec::from_iter(moved.lines().into_iter().filter(|line| line.moved && counts(line)));
    // A single verb refunds all legs of a linked transfer at once.
    if lines.first()?.refunded_step.is_some() && !moved.entry.request.operation.has_steps() {
        return Some("all".to_owned());
    }
    Some(sum(lines.iter().map(|line| (line.amount.asset, line.amount.amount.get()))).unwrap_or("part".to_owned()))
}

/// The sum of amounts, unless their assets differ.
fn sum(amounts: impl Iterator<Item = (Asset, u64)>) -> Option<String> {
    let amounts: Vec<_> = amounts.filter(|(_, units)| *units > 0).collect();
    let asset = amounts.first()?.0;
    let units = amounts.iter().map(|(other, units)| (*other == asset).then_some(Balance::from(*units)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}
