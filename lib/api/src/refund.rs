//! Resolution of a refund, for `NodeRequest::ResolveRefund`.

use serde::{Deserialize, Serialize};

use crate::HeldRow;

/// Names the payment to refund.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefundQuery {
    /// The id of a payment, a hold or a capture.
    pub payment: String,
    /// Only this zero-based step or leg of it.
    pub step: Option<u8>,
    /// Return a transaction of one step even where the single verb would do. Implied by `step`.
    pub as_step: bool,
    /// The id of a refund of the remainder. If an earlier attempt is recorded under it, the reply repeats that one.
    pub id: Option<String>,
}

/// The response to a [`RefundQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefundReply {
    /// A canonically encoded request that refunds the remainder. The client sets its id and memo, and a partial amount.
    #[serde(with = "serde_bytes")]
    pub request: Vec<u8>,
    /// The holds whose captures it refunds.
    pub holds: Vec<HeldRow>,
    /// Whether the chain has a request with the query's `id`.
    pub is_recorded: bool,
}
