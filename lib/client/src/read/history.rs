//! A page of an account's history, in one round trip.

use raftbank_api::{ApiError, HistoryPageReply, HistoryQuery, NodeReply, NodeRequest, UNSUPPORTED, codes};
use raftbank_ledger::{Account, Asset};
use raftbank_query::{Posting, wire};

use crate::NodeClient;
use crate::transport::{answer, damaged};

/// A page of an account's history.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct HistoryPage {
    /// The account's asset.
    pub asset: Asset,
    /// The postings of whole requests, including refused ones.
    pub postings: Vec<Posting>,
    /// The cursor of the next page, if there is one.
    pub next: Option<(u64, u32)>,
}

impl NodeClient {
    /// At least `rows` postings after a cursor, if there are as many: the oldest first, unless `is_reverse`.
    /// They reflect every write that was acknowledged before this call.
    ///
    /// # Errors
    /// `unknown_account`. As [`Client::ask`](crate::Client::ask).
    pub async fn history_page(
        &self,
        account: &Account,
        is_reverse: bool,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<HistoryPage, ApiError> {
        let mut postings = Vec::new();
        let mut cursor = after;
        let rows = rows.max(1);
        loop {
            let limit = u32::try_from(rows - postings.len()).unwrap_or(u32::MAX);
            let query = HistoryQuery { account: account.to_string(), is_reverse, after: cursor, limit };
            let reply = match self.ask(NodeRequest::HistoryPage { query, timeout_ms: 0 }).await {
                // Only a report can split the rows of one request.
                Err(error) if error.code == UNSUPPORTED || error.code == codes::REPLY_TOO_LONG => {
                    return self.history_from_reports(account, is_reverse, after, rows).await;
                }
                reply => reply?,
            };
            let HistoryPageReply { asset, rows: more, next } = answer!(reply, NodeReply::HistoryPage(page) => page)?;
            postings.reserve(more.len());
            for row in more {
                postings.push(Posting::try_from(row).map_err(damaged)?);
            }
            if next.is_none() || postings.len() >= rows {
                return Ok(HistoryPage { asset: wire::asset(&asset).map_err(damaged)?, postings, next });
            }
            cursor = next;
        }
    }
}
