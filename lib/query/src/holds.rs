//! Expired holds, of which the node keeps only the recent ones in memory.

use std::collections::BTreeMap;

use raftbank_api::{HELD_ROWS_MAX, HeldReply, HeldRow, NodeReply};
use raftbank_ledger::Pending;

use crate::{Error, Source};

/// Adds the archived holds to `recent`, the node's own response to `NodeRequest::Expired`.
///
/// # Errors
/// See [`Error`].
pub fn expired(
    source: &impl Source,
    recent: HeldReply,
    after: &(u64, String),
    until_ms: u64,
) -> Result<NodeReply, Error> {
    let archived = source.expired(after, until_ms.min(recent.time_ms), recent.height, HELD_ROWS_MAX + 1)?;
    let mut all: BTreeMap<_, _> =
        archived.into_iter().map(|(id, hold)| ((hold.expires_ms, id.to_string()), hold.encode())).collect();
    for HeldRow { id, pending } in recent.rows {
        let expires_ms = Pending::decode(&pending).map_err(|error| Error::Corrupt(error.to_string()))?.expires_ms;
        all.insert((expires_ms, id), pending);
    }
    let has_more = recent.next.is_some() || all.len() > HELD_ROWS_MAX;
    let next = all.keys().nth(HELD_ROWS_MAX - 1).filter(|_| has_more).cloned();
    let rows = all.into_iter().take(HELD_ROWS_MAX).map(|((_, id), pending)| HeldRow { id, pending }).collect();
    Ok(NodeReply::Held(HeldReply { rows, next, ..recent }))
}
