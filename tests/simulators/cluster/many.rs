//! Writes sent as batches: a client's request, a second copy of it, and sometimes an old request of the same client.
//! The first counts as if it had been sent alone; the others must be reported as duplicates.

use raftbank_api::{Many, NodeReply, NodeRequest, Write, WriteResult, Written};
use raftbank_ledger::{Privilege, Request};

use crate::rules::{Violation, violated};

/// The batch that starts with this request.
pub(super) fn pack(request: &Request, old: Option<&Request>, timeout_ms: u32) -> NodeRequest {
    let mut many = Many::default();
    for request in [Some(request), Some(request), old].into_iter().flatten() {
        assert!(many.push(&request.encode()), "far below the bounds");
    }
    NodeRequest::from(Write { by: by(request), ..Write::many(many.into_bytes()) }).within(timeout_ms)
}

/// Transactions, attestations and privileged requests are sent one by one.
pub(super) fn may_have(request: &Request) -> bool {
    request.operation.privilege() == Privilege::User && request.result_bytes_max() == 0
}

/// The request's author.
pub(super) fn by(request: &Request) -> String {
    request.by.as_ref().map(ToString::to_string).unwrap_or_default()
}

/// Returns the result of a batch's first request, and checks that the others are duplicates.
pub(super) fn first(reply: NodeReply) -> Result<NodeReply, Violation> {
    let NodeReply::WrittenMany { results, .. } = reply else { return Ok(reply) };
    let [first, second, rest @ ..] = &results[..] else {
        violated!("a batch of at least two is answered by {results:?}");
    };
    let is_duplicate = match (first, second) {
        (
            Ok(Written { outcome, height, index, .. }),
            Ok(Written { outcome: again, height: at, index: place, duplicate: true }),
        ) => (outcome, height, index) == (again, at, place),
        (Err(_), _) => first == second,
        _ => false,
    };
    if !is_duplicate {
        violated!("the second of two equal requests of a batch is not a duplicate of the first: {results:?}");
    }
    let is_valid = |old: &&WriteResult| matches!(old, Ok(Written { duplicate: true, .. }));
    if let Some(old) = rest.iter().find(|old| !is_valid(old)) {
        violated!("an old request at the end of a batch is reported as {old:?}");
    }
    Ok(first.clone().into())
}
