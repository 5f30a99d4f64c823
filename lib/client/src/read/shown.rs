//! The details of one request: the state of its hold, and its refunds.
//!
//! They take several reads. All refund totals come in one reply, and each list of refunds ends with the last one that
//! its total counts. An open hold may change between the reads.

mod refunds;

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, HELD_ROWS_MAX, NodeReply, NodeRequest};
use raftbank_ledger::{
    Account, Amount, Asset, Balance, Money, Original, Outcome, Pending, RefundBalance, Refundable, RequestId,
};

use crate::boxed;
use crate::read::lookup::Found;
use crate::transport::{answer, damaged};
use crate::{Hold, NodeClient};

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

/// One movement of a payment, and how much of it was refunded. A draw has one for each source that paid.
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
    /// The amount refunded, in minor units. Refunds that name a hold count towards its oldest captures.
    pub refunded: u64,
    /// The payment or hold under which its refunds are counted, or both, each with its latest refund.
    counted: Vec<(RequestId, RequestId)>,
    /// Whether it is one of several captures of a hold.
    is_one_of_several: bool,
}

impl RefundablePart {
    /// The amount that can still be refunded, in minor units.
    pub fn left(&self) -> u64 {
        self.amount.amount.get().saturating_sub(self.refunded)
    }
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
            let parts = self.refunds(request, &refundable, (found.block.header.height, found.index), progress).await?;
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

    #[boxed(Sync)]
    async fn refundable_parts(
        &self,
        found: &Found,
        wanted: &RequestId,
        hold: Option<&Hold>,
    ) -> Result<Vec<RefundablePart>, ApiError> {
        let original = Original::of(&found.entry.request);
        let is_payment = found.entry.outcome == Outcome::Committed && *wanted == original.id;
        let own = if is_payment { original.refundable(None) } else { Vec::new() };
        let (original, parts) = match hold {
            // Any other request that names a hold shows the hold's refunds.
            Some(hold) if own.is_empty() => (None, vec![(0, Refundable::Hold(&hold.id))]),
            _ => (Some(&original), own),
        };
        let hold_ids = BTreeSet::from_iter(parts.iter().filter_map(|(_, part)| part.hold()));
        let holds: BTreeMap<RequestId, Pending> = match hold {
            Some(hold) => [(hold.id.clone(), hold.pending.clone())].into(),
            None if hold_ids.is_empty() => BTreeMap::new(),
            None => {
                BTreeMap::from_iter(self.held_by_id(hold_ids.iter().map(ToString::to_string).collect()).await?.rows)
            }
        };
        let own_id = original.map(|original| &original.id).filter(|_| !parts.is_empty());
        let ids = Vec::from_iter(BTreeSet::from_iter(hold_ids.into_iter().chain(own_id).cloned()));
        let totals = ids.iter().cloned().zip(self.refund_totals(&ids).await?);
        let totals = BTreeMap::from_iter(totals.filter_map(|(id, total)| Some((id, total?))));
        Ok(refundable_parts(original, &parts, &holds, &totals))
    }
}

/// The movements behind `parts`, which are in the order of a full refund. The result is in the order of payment.
fn refundable_parts(
    original: Option<&Original>,
    parts: &[(u8, Refundable<'_>)],
    holds: &BTreeMap<RequestId, Pending>,
    totals: &BTreeMap<RequestId, raftbank_ledger::Returned>,
) -> Vec<RefundablePart> {
    // The parts can share what is left of a hold, so each is what a refund of all of them would find.
    let (mut movements, mut rest) = (Vec::new(), totals.clone());
    for part in parts {
        let Some(balance) = RefundBalance::of(original, part, |id| holds.get(id), |id| rest.get(id)) else { continue };
        balance.count(balance.left, &RequestId::BEFORE_ALL, &mut rest);
        let own = &balance.caps[0];
        let own_total = totals.get(own.id).filter(|total| total.of(own.position, balance.whole()) > 0);
        let mut counted = Vec::from_iter(own_total.map(|total| (own.id.clone(), total.by.clone())));
        if let Some(hold) = part.1.hold().filter(|_| balance.reduced_by.is_some()) {
            counted.extend(totals.get(hold).map(|total| (hold.clone(), total.by.clone())));
        }
        let owed = BTreeMap::from_iter(balance.split(balance.left));
        for (payer, paid) in balance.paid.iter().rev() {
            let Ok(amount) = Amount::new(*paid) else { continue };
            movements.push(RefundablePart {
                step: part.0,
                from: payer.clone(),
                to: balance.payee.clone(),
                amount: Money { amount, asset: balance.asset },
                refunded: paid - owed.get(payer).map_or(0, |owed| owed.amount.get()),
                counted: counted.clone(),
                is_one_of_several: balance.caps.len() > 1,
            });
        }
    }
    movements.reverse();
    movements
}

/// The sum of amounts, unless their assets differ.
fn sum(amounts: impl Iterator<Item = (Asset, u64)>) -> Option<String> {
    let amounts: Vec<_> = amounts.filter(|(_, units)| *units > 0).collect();
    let asset = amounts.first()?.0;
    let units = amounts.iter().map(|(other, units)| (*other == asset).then_some(Balance::from(*units)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}
