//! Reads the holds that a block's events describe.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use raftbank_client::api::{FailKind, HELD_ROWS_MAX};
use raftbank_client::bodies::pairs;
use raftbank_client::ledger::{Block, LineKind, Outcome, Pending, RequestId};
use raftbank_client::{ApiError, NodeClient};
use serde_json::json;

/// The holds that the events of a block refer to.
#[derive(Default)]
pub(super) struct Holds {
    /// Each with its memo. A hold that the block only expires is not among them.
    pub states: HashMap<RequestId, (Pending, String)>,
    /// The metadata as JSON, if a hold has any. Holds with equal metadata, as from one transaction, share one copy.
    pub metadata: HashMap<RequestId, Arc<str>>,
}

/// The holds that a block expires, captures, adjusts, voids or refunds.
pub(super) async fn of_block(
    node: &NodeClient,
    block: &Block,
    expired: &[(RequestId, Pending)],
) -> Result<Holds, ApiError> {
    let committed = || block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed);
    let mut ids = BTreeSet::new();
    for entry in committed() {
        ids.extend(entry.request.operation.ended_hold_of_single_verb());
        entry.for_each_line(
            |_| None,
            |line| {
                if line.kind != LineKind::Hold {
                    ids.extend(line.hold);
                }
            },
        );
    }
    let mut holds = Holds::default();
    for part in Vec::from_iter(ids).chunks(HELD_ROWS_MAX) {
        let found = node.held_by_id(part.iter().map(ToString::to_string).collect()).await?;
        // The node has restarted since it sent the block.
        if found.height < block.header.height {
            return Err(behind());
        }
        holds.states.extend(found.rows.into_iter().map(|(id, pending)| (id, (pending, String::new()))));
    }
    // The memo and the metadata are in the older block that placed the hold.
    let mut all: BTreeSet<_> = holds.states.keys().cloned().collect();
    // A set, because a block can expire a hold and also refund its captures.
    all.extend(expired.iter().map(|(id, _)| id.clone()));
    let mut texts: HashSet<Arc<str>> = HashSet::new();
    for part in Vec::from_iter(all).chunks(HELD_ROWS_MAX) {
        let mut found = node.placed_holds(part.iter().cloned().collect()).await?;
        for id in part {
            let placed = found.remove(id).ok_or_else(behind)?;
            holds.states.entry(placed.id).and_modify(|hold| hold.1 = placed.memo);
            if let Some(pairs) = pairs(&placed.metadata) {
                let text: Arc<str> = json!(pairs).to_string().into();
                let shared = texts.get(&text).cloned().unwrap_or(text);
                texts.insert(Arc::clone(&shared));
                holds.metadata.insert(id.clone(), shared);
            }
        }
    }
    Ok(holds)
}

/// The holds that expired between the times of two blocks, in order of expiry.
pub(super) async fn expired(
    node: &NodeClient,
    before_ms: u64,
    until_ms: u64,
) -> Result<Vec<(RequestId, Pending)>, ApiError> {
    let mut all = Vec::new();
    let mut after = (before_ms < until_ms).then(|| (before_ms, String::new()));
    while let Some(cursor) = after {
        let page = node.expired(cursor, until_ms).await?;
        if page.time_ms < until_ms {
            return Err(behind());
        }
        all.extend(page.rows);
        after = page.next;
    }
    Ok(all)
}

fn behind() -> ApiError {
    ApiError::new(FailKind::NotExecuted, "behind", "the node has not caught up to this block yet")
}
