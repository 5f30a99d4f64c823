//! Looks up the holds that the lines of a block's entries depend on. Committed entries and finished holds never change,
//! so these reads need no common state.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, Consistency, HELD_ROWS_MAX, IndexQuery, NodeReply};
use raftbank_ledger::{Entry, Header, Outcome, Pending, RelatedHold, RequestId};

use crate::transport::answer;
use crate::{Found, Moved, NodeClient, boxed};

/// A block's height and an index in it.
type Position = (u64, u32);

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// A request that was looked up, with the holds that its [lines](Moved::lines) depend on.
    pub async fn resolved(&self, found: &Found) -> Result<Moved, ApiError> {
        let Header { height, time_ms, .. } = &found.block.header;
        let entry = found.entry.clone();
        let related = Vec::new();
        let mut row = Moved { height: *height, index: found.index, time_ms: *time_ms, entry, related };
        if !row.entry.related_holds().is_empty() {
            Box::pin(self.resolve_holds(std::slice::from_mut(&mut row))).await?;
        }
        Ok(row)
    }

    /// Fills in [`Moved::related`], as [`raftbank_query::related_holds`] does in a node.
    pub async fn resolve_holds(&self, rows: &mut [Moved]) -> Result<(), ApiError> {
        // A node below the rows' height might show a hold before it ended.
        let node = self.reading(Consistency::AtLeast(rows.iter().map(|row| row.height).max().unwrap_or(0)));
        let ids = rows.iter().flat_map(|row| row.entry.related_holds()).cloned().collect();
        let placed = node.read_entries(ids, |id, entry, time_ms| RelatedHold::placed_by(entry, id, time_ms)).await?;

        let refunded: BTreeSet<_> = rows.iter().flat_map(|row| row.entry.refunded_holds()).cloned().collect();
        let ids = rows.iter().filter_map(|row| ended_by_single_verb(&row.entry)).chain(&refunded);
        let ids = Vec::from_iter(ids.map(ToString::to_string).collect::<BTreeSet<_>>());
        let current = node.holds_with_ids(&ids).await?;

        let only_capture = |id: &RequestId| {
            current.get(id).filter(|hold| hold.posted > 0 && hold.partial == 0).and_then(|hold| hold.ended_by.as_ref())
        };
        let ids = refunded.iter().filter_map(only_capture).cloned().collect();
        let captures = node.read_entries(ids, |_, entry, _| Some(entry.request.metadata.clone())).await?;

        for row in rows {
            // A refused request may name a hold that was placed or captured only later.
            let at = (row.height, row.index);
            let refunded = row.entry.refunded_holds();
            let related = row.entry.related_holds().into_iter().filter_map(|id| {
                let (_, hold) = placed.get(id).filter(|(position, _)| *position <= at)?;
                let mut hold = hold.clone();
                if let Some(finished) = ended_by_single_verb(&row.entry).and_then(|id| current.get(id)) {
                    hold.pending.amount = finished.amount;
                }
                if refunded.contains(id)
                    && let Some(capture) = only_capture(id)
                    && let Some((position, metadata)) = captures.get(capture)
                    && *position <= at
                {
                    hold.capture_metadata = metadata.clone();
                }
                Some(hold)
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

    #[boxed(Sync)]
    pub(super) async fn holds_with_ids(&self, ids: &[String]) -> Result<BTreeMap<RequestId, Pending>, ApiError> {
        let mut holds = BTreeMap::new();
        for part in ids.chunks(HELD_ROWS_MAX) {
            holds.extend(self.held_by_id(part.to_vec()).await?.rows);
        }
        Ok(holds)
    }

    /// Calls `read` with each known id, its entry and its block's time.
    async fn read_entries<T>(
        &self,
        mut ids: BTreeSet<RequestId>,
        read: impl Fn(&RequestId, &Entry, u64) -> Option<T>,
    ) -> Result<BTreeMap<RequestId, (Position, T)>, ApiError> {
        let mut values = BTreeMap::new();
        while !ids.is_empty() {
            let query = IndexQuery::Entries(ids.iter().take(HELD_ROWS_MAX).map(ToString::to_string).collect());
            let reply = answer!(self.read(query).await?, NodeReply::Entries(reply) if reply.done > 0 => reply)?;
            let mut asked: BTreeSet<_> = (0..reply.done).map_while(|_| ids.pop_first()).collect();
            for row in &reply.rows {
                let Found { block, index, entry } = Found::decode(row)?;
                let Header { height, time_ms, .. } = block.header;
                for id in entry.ids().filter_map(|id| asked.take(id).or_else(|| ids.take(id))) {
                    values.extend(read(&id, &entry, time_ms).map(|value| (id, ((height, index), value))));
                }
            }
        }
        Ok(values)
    }
}

/// The hold of a committed single post or void, whose entry does not record what was still held.
pub(super) fn ended_by_single_verb(entry: &Entry) -> Option<&RequestId> {
    if entry.outcome == Outcome::Committed { entry.request.operation.ended_hold_of_single_verb() } else { None }
}
