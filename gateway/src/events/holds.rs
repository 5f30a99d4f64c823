//! Reads the holds that a block's events describe.

use std::collections::{BTreeSet, HashMap};

use raftbank_client::api::{FailKind, HELD_ROWS_MAX};
use raftbank_client::ledger::{Block, LineKind, Outcome, Pending, RequestId};
use raftbank_client::{ApiError, NodeClient};

/// Holds by id, each with its memo if a movement inherits that.
pub(super) type Holds = HashMap<RequestId, (Pending, String)>;

/// The holds that a block captures, adjusts, voids or refunds.
pub(super) async fn of_block(node: &NodeClient, block: &Block) -> Result<Holds, ApiError> {
    let committed = || block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed);
    let mut ids = BTreeSet::new();
    for entry in committed() {
        ids.extend(entry.request.operation.ended_hold_of_single_verb());
        entry.for_each_line(|_| None, |line| ids.extend(line.hold.filter(|_| line.kind != LineKind::Hold)));
    }
    let mut holds = Holds::new();
    for part in Vec::from_iter(ids).chunks(HELD_ROWS_MAX) {
        let found = node.held_by_id(part.iter().map(ToString::to_string).collect()).await?;
        // The node has restarted since it sent the block.
        if found.height < block.header.height {
            return Err(behind());
        }
        holds.extend(found.rows.into_iter().map(|(id, pending)| (id, (pending, String::new()))));
    }
    // A memo costs the read of an older block.
    let mut inherited = BTreeSet::new();
    for entry in committed() {
        entry.for_each_line(
            |id| holds.get(id).map(Into::into),
            |line| inherited.extend(line.hold.filter(|_| line.moved && line.memo.is_empty()).cloned()),
        );
    }
    let mut placed = node.placed_holds(inherited.clone()).await?;
    for id in inherited {
        let memo = placed.remove(&id).ok_or_else(behind)?.memo;
        holds.entry(id).and_modify(|hold| hold.1 = memo);
    }
    Ok(holds)
}

/// The holds that expired between the times of two blocks, in order of expiry.
pub(super) async fn expired(
    node: &NodeClient,
    before_ms: u64,
    until_ms: u64,
) -> Result<Vec<(RequestId, Pending)>, ApiError> {
    let (mut all, mut after) = (Vec::new(), (before_ms < until_ms).then(|| (before_ms, String::new())));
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
