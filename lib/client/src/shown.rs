//! All that the ledger knows of one request: what became of its hold, and what was refunded.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, HELD_ROWS_MAX, NodeReply, NodeRequest};
use raftbank_ledger::{
    Account, Amount, Asset, Balance, Money, Operation, Original, Outcome, Pending, Refundable, RequestId, Step,
    Transaction,
};

use crate::accounts::damaged;
use crate::client::answer;
use crate::requests::Found;
use crate::{Moved, NodeClient};

/// A request with what came of it later.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The request. For the id of a hold that a transaction has created, that transaction.
    pub found: Found,
    /// The hold that it made, posted or voided. Of a transaction, only the hold that was asked for by its id.
    pub hold: Option<Hold>,
    /// What was refunded of it.
    pub returned: Option<Returned>,
    /// Each movement that can be refunded, in order.
    pub refundable: Vec<RefundablePart>,
}

/// A pending transfer, and what became of it.
#[derive(Clone, Debug)]
pub struct Hold {
    /// The id that it was made under.
    pub id: RequestId,
    /// What the bank keeps of it.
    pub pending: Pending,
    /// What it is for.
    pub memo: String,
    /// Height and time of the block that it was posted or voided in.
    pub ended: Option<(u64, u64)>,
}

/// What was refunded of a payment.
#[derive(Clone, Debug)]
pub struct Returned {
    /// In all: a number, `all` for a linked transfer that was refunded in full, or `all` or `part` if assets differ.
    pub amount: String,
    /// The last request that did so.
    pub by: String,
    /// Ids and amounts of all of them, in chain order. Amounts are as above.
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
    /// What was moved.
    pub amount: Money,
    /// What was refunded, in minor units.
    pub refunded: u64,
    /// Where its refunds are counted: under a hold's id, or under the payment's at this step or leg.
    counted: (RequestId, Option<usize>),
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// A request, and what came of it. `progress` is told how many blocks the node has looked through, and of how many.
    pub async fn show(&self, id: &RequestId, progress: impl FnMut(u64, u64)) -> Result<Shown, ApiError> {
        let found = self.look_up(id).await?;
        let hold = self.hold(&found, id).await?;
        let refundable = self.refundable_parts(&found, id, hold.as_ref()).await?;
        let mut returned = None;
        if refundable.iter().any(|part| part.refunded > 0) {
            let is_all = refundable.iter().all(|part| part.refunded == part.amount.amount.get());
            let sum = sum(refundable.iter().map(|part| (part.amount.asset, part.refunded)));
            let is_linked = matches!(found.entry.request.operation, Operation::Linked { .. });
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

    /// What was refunded of each of these payments or holds.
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

    /// The hold that a request made, posted or voided; a refused one may speak of none.
    async fn hold(&self, found: &Found, asked: &RequestId) -> Result<Option<Hold>, ApiError> {
        let request = &found.entry.request;
        let id = match &request.operation {
            Operation::Pending { .. } => asked,
            Operation::Transaction(_) if *asked != request.id => asked,
            Operation::Post { pending, .. } | Operation::Void { pending } => pending,
            _ => return Ok(None),
        };
        let Some((id, pending)) = self.held_by_id(vec![id.to_string()]).await?.rows.pop() else { return Ok(None) };
        let memo = match self.look_up(&id).await?.entry.request.placed_hold(&id) {
            Some(Operation::Pending { memo, .. }) => memo,
            _ => String::new(),
        };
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
        asked: &RequestId,
        hold: Option<&Hold>,
    ) -> Result<Vec<RefundablePart>, ApiError> {
        let original = Original::of(&found.entry.request);
        let parts = match hold {
            // Whichever request names a hold shows the hold's refunds.
            Some(hold) => vec![(0, Refundable::Hold(&hold.id))],
            None if found.entry.outcome == Outcome::Committed && *asked == original.id => original.refundable(None),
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
                Some(RefundablePart { step, from, to, amount, refunded: 0, counted })
            }
            Refundable::Hold(id) => {
                let Pending { from, to, amount, posted, .. } = holds.get(id)?.clone();
                let amount = Money { amount: Amount::new(posted).ok()?, ..amount };
                Some(RefundablePart { step, from, to, amount, refunded: 0, counted: (id.clone(), None) })
            }
        };
        let mut parts: Vec<RefundablePart> = parts.into_iter().rev().filter_map(part).collect();
        let ids: Vec<RequestId> = parts.iter().map(|part| part.counted.0.clone()).collect();
        for (part, total) in parts.iter_mut().zip(self.refund_totals(&ids).await?) {
            part.refunded = total.map_or(0, |total| total.of(part.counted.1, part.amount.amount.get()));
        }
        Ok(parts)
    }

    /// The ids and amounts of all requests that refunded one of these parts.
    async fn refunds(
        &self,
        parts: &[RefundablePart],
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Vec<(String, String)>, ApiError> {
        let ids: std::collections::BTreeSet<&RequestId> =
            parts.iter().filter(|part| part.refunded > 0).map(|part| &part.counted.0).collect();
        let mut refunds = BTreeMap::new();
        let mut add = |moved: Moved| {
            if let Some(amount) = refunded_by(&moved, &ids) {
                refunds.insert((moved.height, moved.index), (moved.entry.request.id.to_string(), amount));
            }
        };
        for id in &ids {
            let mut rows = self.rows(NodeRequest::Refunds { payment: id.to_string() }, &mut progress).await?;
            while let Ok(moved) = rows.next().await? {
                add(moved);
            }
        }
        Ok(refunds.into_values().collect())
    }
}

/// What a request has refunded of the payments and holds with these ids.
fn refunded_by(moved: &Moved, ids: &std::collections::BTreeSet<&RequestId>) -> Option<String> {
    let counts = |transaction: &Transaction, request: &RequestId, part: usize| {
        transaction.refunded(request, u8::try_from(part).ok()).iter().any(|(_, part)| match part {
            Refundable::Moved { .. } => ids.contains(request),
            Refundable::Hold(hold) => ids.contains(hold),
        })
    };
    match &moved.entry.request.operation {
        _ if moved.entry.outcome != Outcome::Committed => None,
        Operation::Reverse { original, amount, .. } if ids.contains(&original.id) => {
            Some(amount.map_or("all".to_owned(), |amount| amount.number()))
        }
        Operation::Transaction(transaction) => {
            let mut lines = transaction.lines();
            lines.retain(
                |line| matches!(line.step, Step::Refund { request, .. } if counts(transaction, request, line.part)),
            );
            let amounts = lines.iter().map(|line| (line.amount.asset, line.amount.amount.get()));
            (!lines.is_empty()).then(|| sum(amounts).unwrap_or("part".to_owned()))
        }
        _ => None,
    }
}

/// The sum of amounts, unless their assets differ.
fn sum(amounts: impl Iterator<Item = (Asset, u64)>) -> Option<String> {
    let amounts: Vec<_> = amounts.filter(|(_, units)| *units > 0).collect();
    let asset = amounts.first()?.0;
    let units = amounts.iter().map(|(other, units)| (*other == asset).then_some(Balance::from(*units)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}
