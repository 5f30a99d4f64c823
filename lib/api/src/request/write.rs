//! The one message that executes ledger requests.

use serde::{Deserialize, Serialize};

use super::Consistency;

/// Executes requests, each exactly once per id.
///
/// The response to one request is `Written`, or `Executed` with its details. That to a batch is `WrittenMany`, or
/// `Failed` for the whole batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The requests. Their author fields are ignored.
    pub requests: Requests,
    /// The author, if the caller may act on behalf of others. Empty means the caller.
    pub by: String,
    /// Also return what a request did, and the cause of each refusal.
    pub with_details: bool,
    /// The request refunds whatever is left of a payment. If other refunds commit first, the leader reduces it to what
    /// they leave, and a retry then gets `id_reused`.
    pub is_remainder: bool,
    /// Skip the leader's safety checks of a membership change.
    pub force: bool,
    /// The leader refuses the write with `setting_exists` if it has applied the setting with this key. This is how a
    /// revocation stops the writes of a gateway that has not heard of it.
    #[serde(with = "serde_bytes")]
    pub unless: Option<Vec<u8>>,
    /// Execute one request on a state of this consistency, record nothing, and return its details.
    pub dry_run: Option<Consistency>,
}

/// The canonically encoded requests of a [`Write`], including their ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Requests {
    /// One request.
    One(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A batch, in which each request has its own outcome; see [`crate::Many`].
    Many(#[serde(with = "serde_bytes")] Vec<u8>),
}

impl Write {
    /// Executes one encoded request, and returns only its outcome.
    pub fn one(request: Vec<u8>) -> Self {
        Self::of(Requests::One(request))
    }

    /// Executes an encoded batch, and returns only the outcomes.
    pub fn many(requests: Vec<u8>) -> Self {
        Self::of(Requests::Many(requests))
    }

    fn of(requests: Requests) -> Self {
        Self {
            requests,
            by: String::new(),
            with_details: false,
            is_remainder: false,
            force: false,
            unless: None,
            dry_run: None,
        }
    }
}
