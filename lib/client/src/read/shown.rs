//! The details of one request: the state of its hold, and its refunds.
//!
//! One reply has the entry, its holds and all refund totals. The lists of refunds and of a hold's steps are read only
//! if there are any, and end at the state of that reply.

mod refunds;

use std::collections::BTreeMap;

use raftbank_api::{ApiError, HELD_ROWS_MAX, HoldDetails, NodeReply, NodeRequest, UNSUPPORTED};
use raftbank_ledger::{
    Account, Amount, Asset, Balance, Money, Original, Outcome, Pending, RefundBalance, Refundable, RequestId,
};

use crate::read::lookup::Found;
use crate::transport::{answer, damaged};
use crate::{Hold, NodeClient, request_id};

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

/// A request with the state of its holds and refunds, for [`NodeClient::show_details`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RequestDetails {
    /// The request.
    pub found: Found,
    /// The id under which it was found.
    pub(super) id: RequestId,
    /// The height of that state, unless it comes from several reads.
    pub(super) height: Option<u64>,
    pub(super) holds: BTreeMap<RequestId, Pending>,
    pub(super) totals: BTreeMap<RequestId, raftbank_ledger::Returned>,
    pub(super) hold: Option<HoldDetails>,
}

impl RequestDetails {
    fn refundable(&self, hold: Option<&Hold>) -> Vec<RefundablePart> {
        let original = Original::of(&self.found.entry.request);
        let is_payment = self.found.entry.outcome == Outcome::Committed && self.id == original.id;
        let own = if is_payment { original.refundable(None) } else { Vec::new() };
        let (original, parts) = match hold {
            // Any other request that names a hold shows the hold's refunds.
            Some(hold) if own.is_empty() => (None, vec![(0, Refundable::Hold(&hold.id))]),
            _ => (Some(&original), own),
        };
        refundable_parts(original, &parts, &self.holds, &self.totals)
    }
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
    /// A request with its whole block, its hold and its refunds. `progress` receives the node's progress reports.
    /// [`NodeClient::details`] and [`NodeClient::show_details`] do without the block.
    pub async fn show(&self, id: &RequestId, progress: impl FnMut(u64, u64)) -> Result<Shown, ApiError> {
        let shown = self.show_details(self.details(id).await?, progress).await?;
        Ok(Shown { found: self.with_block(shown.found).await?, ..shown })
    }

    /// Like [`NodeClient::look_up_entry`], with the request's holds and refund totals in the same round trip.
    pub async fn details(&self, id: &RequestId) -> Result<RequestDetails, ApiError> {
        let reply = match self.ask(NodeRequest::Details { id: id.to_string() }).await {
            Err(error) if error.code == UNSUPPORTED => return self.legacy_details(id).await,
            reply => answer!(reply?, NodeReply::Details(reply) => *reply)?,
        };
        let (found, mut holds, mut totals) =
            (Found::decode(&reply.entry)?.having(id)?, BTreeMap::new(), BTreeMap::new());
        for row in &reply.holds {
            holds.insert(request_id(&row.id)?, Pending::decode(&row.pending).map_err(damaged)?);
        }
        for (id, total) in &reply.totals {
            totals.insert(request_id(id)?, raftbank_ledger::Returned::decode(total).map_err(damaged)?);
        }
        Ok(RequestDetails { found, id: id.clone(), height: Some(reply.height), holds, totals, hold: reply.hold })
    }

    /// Adds the lists of a request's refunds and of its hold's steps. It reads nothing if there are none.
    pub async fn show_details(
        &self,
        details: RequestDetails,
        progress: impl FnMut(u64, u64),
    ) -> Result<Shown, ApiError> {
        let hold = self.hold(&details).await?;
        let (refundable, found) = (details.refundable(hold.as_ref()), details.found);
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
