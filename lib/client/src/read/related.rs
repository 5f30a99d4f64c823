//! Looks up the holds that the lines of a block's entries depend on. Committed entries never change, so these reads
//! need no common state, and nodes of every release answer them.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, HELD_ROWS_MAX};
use raftbank_ledger::{Entry, Header, RelatedHold, RequestId};

use crate::{Found, Moved, NodeClient};

/// A block's height and an index in it.
type Position = (u64, u32);

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// A request that was looked up, with the holds that its [lines](Moved::lines) depend on.
    pub async fn resolved(&self, found: &Found) -> Result<Moved, ApiError> {
        let (Header { height, time_ms, .. }, entry) = (&found.block.header, found.entry.clone());
        let (hold, related) = (None, Vec::new());
        let mut row = Moved { height: *height, index: found.index, time_ms: *time_ms, entry, hold, related };
        self.resolve_holds(std::slice::from_mut(&mut row)).await?;
        Ok(row)
    }

    /// Fills in [`Moved::related`].
    pub async fn resolve_holds(&self, rows: &mut [Moved]) -> Result<(), ApiError> {
        let ids = rows.iter().flat_map(|row| row.entry.related_holds()).cloned().collect();
        let placed = self.read_entries(ids, |id, entry, time_ms| RelatedHold::placed_by(entry, id, time_ms)).await?;

        let refunded =
            BTreeSet::from_iter(rows.iter().flat_map(|row| row.entry.refunded_holds()).map(ToString::to_string));
        let mut ended_by = BTreeMap::new();
        for ids in Vec::from_iter(refunded).chunks(HELD_ROWS_MAX) {
            let captured = self.held_by_id(ids.to_vec()).await?.rows.into_iter().filter(|(_, hold)| hold.posted > 0);
            ended_by.extend(captured.filter_map(|(id, hold)| Some((id, hold.ended_by?))));
        }
        let ids = ended_by.values().cloned().collect();
        let captures = self.read_entries(ids, |_, entry, _| Some(entry.request.metadata.clone())).await?;

        for row in rows {
            // A refused request may name a hold that was placed or captured only later.
            let at = (row.height, row.index);
            let related = row.entry.related_holds().into_iter().filter_map(|id| {
                let (_, hold) = placed.get(id).filter(|(position, _)| *position <= at)?;
                let capture = ended_by.get(id).and_then(|by| captures.get(by)).filter(|(position, _)| *position <= at);
                let capture_metadata = capture.map(|(_, metadata)| metadata.clone()).unwrap_or_default();
                Some(RelatedHold { capture_metadata, ..hold.clone() })
            });
            row.related = related.collect();
        }
        Ok(())
    }

    /// The holds with these ids as they were placed, with their memos and metadata. Other ids are left out.
    pub async fn placed_holds(&self, ids: BTreeSet<RequestId>) -> Result<BTreeMap<RequestId, RelatedHold>, ApiError> {
        let placed = self.read_entries(ids, |id, entry, time_ms| RelatedHold::placed_by(entry, id, time_ms)).await?;
        Ok(placed.into_iter().map(|(id, (_, hold))| (id, hold)).collect())
    }

    /// Calls `read` with each known id, its entry and its block's time. Each block is fetched once.
    async fn read_entries<T>(
        &self,
        mut ids: BTreeSet<RequestId>,
        read: impl Fn(&RequestId, &Entry, u64) -> Option<T>,
    ) -> Result<BTreeMap<RequestId, (Position, T)>, ApiError> {
        let mut values = BTreeMap::new();
        while let Some(next) = ids.first().cloned() {
            match self.look_up(&next).await {
                Ok(Found { block, .. }) => {
                    let Header { height, time_ms, .. } = block.header;
                    for (index, entry) in (0..).zip(&block.entries) {
                        for id in entry.ids().filter_map(|id| ids.take(id)) {
                            values.extend(read(&id, entry, time_ms).map(|value| (id, ((height, index), value))));
                        }
                    }
                }
                Err(error) if error.code == "unknown_request" => {}
                Err(error) => return Err(error),
            }
            ids.remove(&next);
        }
        Ok(values)
    }
}
