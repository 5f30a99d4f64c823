//! A request with the requests around it, as one node had them at one height.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, IndexQuery, NodeReply, PaymentQuery, PaymentScope};
use raftbank_ledger::{Pending, RequestId, Returned};

use super::search::unless_progress;
use crate::transport::{answer, unexpected};
use crate::{Found, Moved, NodeClient, RefundablePart, RequestDetails, boxed, request_id};

/// The result of [`NodeClient::payment`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PaymentDetails {
    /// The request. For the id of a hold that a transaction placed, that transaction.
    pub found: Found,
    /// The same with the holds that its lines depend on.
    pub request: Moved,
    /// The hold that was asked for, or that a single capture or void names, if it exists.
    pub hold: Option<RequestId>,
    /// That hold, or else all that the request places, adjusts or ends.
    pub holds: BTreeMap<RequestId, Pending>,
    /// The refund totals of the request, its holds and their captures.
    pub totals: BTreeMap<RequestId, Returned>,
    /// Each movement that can be refunded, in order.
    pub refundable: Vec<RefundablePart>,
    /// The requests that placed, changed or ended its holds, its refunds, and the payments that it refunds, in chain
    /// order. Their lines inherit no metadata.
    pub related: Vec<Moved>,
    /// The first few holds, whose changes are among `related`, each with whether older changes were left out.
    pub followed_holds: BTreeMap<RequestId, bool>,
    /// The number of other related requests that were left out.
    pub left_out: u64,
    /// Whether each of its accounts can get a receipt for its own movements.
    pub has_movement_receipts: bool,
}

impl NodeClient {
    /// Reads a request with its holds, captures and refunds. Unless
    /// `patterns` is empty, it follows only what concerns those accounts: each is a name, or a prefix and `*`.
    ///
    /// # Errors
    /// `unknown_request`. As [`Client::ask`](crate::Client::ask).
    #[boxed(Sync)]
    pub async fn payment(&self, id: &RequestId, patterns: &[String]) -> Result<PaymentDetails, ApiError> {
        let query = PaymentQuery { id: id.to_string(), scope: PaymentScope::Related, patterns: patterns.to_vec() };
        let responses = self.read_stream(IndexQuery::Payment(Box::new(query))).await?;
        let (mut related, last) = Self::read_rows(responses, unless_progress).await?;
        let reply = answer!(last, NodeReply::Payment(reply) => *reply)?;
        let details = RequestDetails::decode(id, reply.details)?;
        let own = related.iter().position(|row| row.entry.request.id == details.found.entry.request.id);
        let followed = reply.followed_holds.iter().map(|(id, is_cut)| Ok((request_id(id)?, *is_cut)));
        Ok(PaymentDetails {
            request: related.remove(own.ok_or_else(|| unexpected(&"a payment without its request"))?),
            hold: details.hold_id().cloned(),
            refundable: details.refundable(),
            followed_holds: followed.collect::<Result<_, ApiError>>()?,
            found: details.found,
            holds: details.holds,
            totals: details.totals,
            related,
            left_out: reply.left_out,
            has_movement_receipts: reply.has_movement_tree,
        })
    }
}
