//! Searches by text, account, amount and metadata.

use raftbank_api::{ACCOUNT_METADATA_KEY, ApiError, NodeReply, NodeRequest, SearchEnd, SearchQuery, UNSUPPORTED};
use raftbank_ledger::{Account, Metadata};

use crate::accounts::moved;
use crate::client::unexpected;
use crate::{Moved, NodeClient};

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
    /// One page of a search at this node, which may be behind. A page can be empty and still have a `next`.
    pub async fn search(&self, query: SearchQuery) -> Result<SearchPage, ApiError> {
        query.amount.as_deref().map_or(Ok(()), crate::money::check)?;
        let (mut stream, mut rows) = (self.stream(NodeRequest::Search(Box::new(query))).await?, Vec::new());
        loop {
            match stream.next().await? {
                NodeReply::Progress { .. } => {}
                NodeReply::Movements { rows: more } => {
                    rows.extend(more.into_iter().map(moved).collect::<Result<Vec<_>, _>>()?);
                }
                NodeReply::Searched(end) => return Ok(SearchPage { rows, end }),
                other => return Err(unexpected(&other)),
            }
        }
    }

    /// The metadata that an account was opened with. Reopening it with other metadata replaces that.
    pub async fn account_metadata(&self, account: &Account) -> Result<Metadata, ApiError> {
        let metadata = vec![(ACCOUNT_METADATA_KEY.to_owned(), account.to_string())];
        match self.search(SearchQuery { metadata, limit: 1, ..SearchQuery::default() }).await {
            Ok(mut page) => Ok(page.rows.pop().map(|row| row.entry.request.metadata).unwrap_or_default()),
            // A 0.2.0 node has a chain without metadata.
            Err(error) if error.code == UNSUPPORTED => Ok(Metadata::default()),
            Err(error) => Err(error),
        }
    }
}
