//! The details of one request: the state of its hold, and its refunds.
//!
//! One reply has the entry, its holds and all refund totals. Only if there are refunds or a hold has steps does a second
//! query read all of that again, together with those lists.

use std::collections::BTreeMap;

use raftbank_api::{
    ApiError, Consistency, DetailsReply, HELD_ROWS_MAX, HoldDetails, IndexQuery, NodeReply, PaymentQuery, PaymentScope,
};
use raftbank_ledger::{Pending, RequestId};
use raftbank_query::summary::Progress;
use raftbank_query::{RefundablePart, refundable_parts, refunded_amount};

use crate::read::lookup::Found;
use crate::transport::{answer, damaged};
use crate::{Hold, Moved, NodeClient, request_id};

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

/// A request with the state of its holds and refunds, for [`NodeClient::show_with_progress`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RequestDetails {
    /// The request.
    pub found: Found,
    /// The id under which it was found.
    pub(crate) id: RequestId,
    /// The node had applied at least this block.
    pub height: u64,
    pub(crate) holds: BTreeMap<RequestId, Pending>,
    pub(crate) totals: BTreeMap<RequestId, raftbank_ledger::Returned>,
    pub(crate) hold: Option<HoldDetails>,
}

impl RequestDetails {
    /// `id` is the one that was asked for.
    pub(crate) fn decode(id: &RequestId, reply: DetailsReply) -> Result<Self, ApiError> {
        let found = Found::decode(&reply.entry)?.having(id)?;
        let mut holds = BTreeMap::new();
        for row in &reply.holds {
            holds.insert(request_id(&row.id)?, Pending::decode(&row.pending).map_err(damaged)?);
        }
        let mut totals = BTreeMap::new();
        for (id, total) in &reply.totals {
            totals.insert(request_id(id)?, raftbank_ledger::Returned::decode(total).map_err(damaged)?);
        }
        Ok(Self { found, id: id.clone(), height: reply.height, holds, totals, hold: reply.hold })
    }

    /// What has happened to it since.
    fn progress(&self) -> Progress {
        Progress::of(&self.found.entry, self.holds.clone(), self.totals.clone())
    }

    /// The hold that it placed, captured or voided. A refused request may name one that does not exist.
    pub(crate) fn hold_id(&self) -> Option<&RequestId> {
        self.hold.as_ref().map(|_| self.found.entry.request.operation.ended_hold_of_single_verb().unwrap_or(&self.id))
    }

    pub(crate) fn refundable(&self) -> Vec<RefundablePart> {
        refundable_parts(&self.found.entry, &self.id, self.hold_id(), &self.holds, &self.totals)
    }

    /// `steps` are the newest adjustments and partial captures of its hold, and `refunds` as in [`Returned::parts`].
    pub(crate) fn into_shown(self, steps: &[Moved], refunds: Vec<(String, String)>) -> Result<Shown, ApiError> {
        let hold = Hold::of(&self, steps)?;
        let refundable = self.refundable();
        let returned = refunded_amount(&self.found.entry.request, &refundable).map(|amount| {
            let by = refunds.last().map(|(id, _)| id.clone()).unwrap_or_default();
            Returned { amount, by, parts: refunds }
        });
        Ok(Shown { found: self.found, hold, returned, refundable })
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

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// A request with its whole block, its hold and its refunds. `progress` receives the node's progress reports.
    /// [`NodeClient::details`] and [`NodeClient::show_with_progress`] do without the block.
    pub async fn show(&self, id: &RequestId, progress: impl FnMut(u64, u64)) -> Result<Shown, ApiError> {
        let shown = self.show_with_progress(self.details(id).await?, progress).await?.0;
        Ok(Shown { found: self.with_block(shown.found).await?, ..shown })
    }

    /// Like [`NodeClient::look_up_entry`], with the request's holds and refund totals in the same round trip.
    pub async fn details(&self, id: &RequestId) -> Result<RequestDetails, ApiError> {
        let query = PaymentQuery { id: id.to_string(), ..PaymentQuery::default() };
        let reply = self.read(IndexQuery::Payment(Box::new(query))).await?;
        RequestDetails::decode(id, answer!(reply, NodeReply::Payment(reply) => reply.details)?)
    }

    /// Adds the lists of a request's refunds and of its hold's steps, and reads nothing if there are none. Also returns
    /// what a payment's summary needs from the same state.
    pub async fn show_with_progress(
        &self,
        details: RequestDetails,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<(Shown, Progress), ApiError> {
        let since = details.progress();
        let has_steps = details.hold.as_ref().is_some_and(|hold| hold.has_steps);
        let has_refunds = !details.totals.is_empty() && details.refundable().iter().any(|part| part.refunded > 0);
        if !has_steps && !has_refunds {
            return Ok((details.into_shown(&[], Vec::new())?, since));
        }
        let query = PaymentQuery { id: details.id.to_string(), scope: PaymentScope::Lists, patterns: Vec::new() };
        let node = self.reading(Consistency::AtLeast(details.height));
        let responses = node.read_stream(IndexQuery::Payment(Box::new(query))).await?;
        let mut refunds = Vec::new();
        let on_other = |reply| match reply {
            NodeReply::Progress { done, total } => {
                progress(done, total);
                None
            }
            NodeReply::RefundList { rows } => {
                refunds.extend(rows);
                None
            }
            last => Some(last),
        };
        let (steps, last) = Self::read_rows(responses, on_other).await?;
        let reply = answer!(last, NodeReply::Payment(reply) => *reply)?;
        let details = RequestDetails::decode(&details.id, reply.details)?;
        let since = details.progress();
        Ok((details.into_shown(&steps, refunds)?, since))
    }

    /// The refund totals of these payments or holds.
    pub async fn refund_totals(&self, ids: &[RequestId]) -> Result<Vec<Option<raftbank_ledger::Returned>>, ApiError> {
        let mut found = Vec::with_capacity(ids.len());
        for part in ids.chunks(HELD_ROWS_MAX) {
            for row in self.ids(part.iter().map(ToString::to_string).collect()).await?.rows {
                found.push(
                    row.refunded.map(|bytes| raftbank_ledger::Returned::decode(&bytes)).transpose().map_err(damaged)?,
                );
            }
        }
        Ok(found)
    }
}
