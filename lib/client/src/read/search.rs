//! Searches by text, account, amount and metadata.

use std::collections::HashMap;

use raftbank_api::{
    ApiError, IndexQuery, LineSearch, NodeReply, NodeRequest, RelatedHoldRow, SearchEnd, SearchQuery, TaggedSearch,
};
use raftbank_ledger::{Metadata, Pending, RelatedHold};

use crate::read::accounts::moved;
use crate::transport::{answer, damaged};
use crate::{Moved, NodeClient, Stream, boxed, request_id};

/// One page of a search.
#[derive(Clone, Debug)]
pub struct SearchPage {
    /// The matching requests, newest first. Refused ones, and those that move no money, are among them.
    pub rows: Vec<Moved>,
    /// How far the node has looked.
    pub end: SearchEnd,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// One page of a search. A page can be empty and still have a `next`.
    /// Captures, voids and refunds also match the metadata of their hold or payment.
    pub async fn search(&self, query: SearchQuery) -> Result<SearchPage, ApiError> {
        self.search_tagged(LineSearch::from(query).into()).await
    }

    /// [`NodeClient::search`], narrowed by kind, asset, amount and outcome, and with requests that the node may skip. The caller must still test each
    /// row.
    #[boxed(Sync)]
    pub async fn search_tagged(&self, tagged: TaggedSearch) -> Result<SearchPage, ApiError> {
        tagged.search.query.amount.as_deref().map_or(Ok(()), crate::money::check)?;
        let responses = self.read_stream(IndexQuery::Search(Box::new(tagged))).await?;
        let (rows, last) = Self::read_rows(responses, unless_progress).await?;
        Ok(SearchPage { rows, end: answer!(last, NodeReply::Searched(end) => end)? })
    }

    /// Collects the requests of a stream with their holds. Any other message goes to `on_other`, which returns the last.
    pub(crate) async fn read_rows(
        mut stream: Stream<NodeRequest>,
        mut on_other: impl FnMut(NodeReply) -> Option<NodeReply>,
    ) -> Result<(Vec<Moved>, NodeReply), ApiError> {
        let mut rows = Vec::new();
        let mut holds: HashMap<(u64, u32), Vec<RelatedHold>> = HashMap::new();
        loop {
            match stream.next().await? {
                NodeReply::Movements { rows: more } => {
                    rows.extend(more.into_iter().map(moved).collect::<Result<Vec<_>, _>>()?);
                }
                NodeReply::RelatedHolds { rows } => {
                    for row in rows {
                        holds.entry((row.height, row.index)).or_default().push(related_hold(row)?);
                    }
                }
                other => {
                    if let Some(last) = on_other(other) {
                        for row in &mut rows {
                            row.related = holds.remove(&(row.height, row.index)).unwrap_or_default();
                        }
                        return Ok((rows, last));
                    }
                }
            }
        }
    }
}

pub(crate) fn unless_progress(reply: NodeReply) -> Option<NodeReply> {
    Some(reply).filter(|reply| !matches!(reply, NodeReply::Progress { .. }))
}

fn related_hold(row: RelatedHoldRow) -> Result<RelatedHold, ApiError> {
    Ok(RelatedHold {
        id: request_id(&row.id)?,
        pending: Pending::decode(&row.pending).map_err(damaged)?,
        memo: row.memo,
        metadata: Metadata::new(row.metadata).map_err(damaged)?,
        capture_metadata: Metadata::new(row.capture_metadata).map_err(damaged)?,
    })
}
