//! A page of an account's history, in one round trip.

use raftbank_api::{ApiError, HistoryPageReply, HistoryQuery, NodeReply, Posting, Query, When, codes};
use raftbank_ledger::{Account, Asset};
use raftbank_query::{Report, wire};

use crate::transport::{answer, damaged};
use crate::{NodeClient, Span, boxed};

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
            let reply = match self.read(Query::History(query)).await {
                // Only a report can split the rows of one request.
                Err(error) if error.code == codes::REPLY_TOO_LONG => {
                    return self.history_from_reports(account, is_reverse, after, rows).await;
                }
                reply => reply?,
            };
            let HistoryPageReply { asset, rows: more, next } = answer!(reply, NodeReply::HistoryPage(page) => page)?;
            postings.extend(more);
            if next.is_none() || postings.len() >= rows {
                return Ok(HistoryPage { asset: wire::asset(&asset).map_err(damaged)?, postings, next });
            }
            cursor = next;
        }
    }

    /// The same page from several reports, for a request whose rows do not fit into one reply.
    #[boxed(Sync)]
    async fn history_from_reports(
        &self,
        account: &Account,
        is_reverse: bool,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<HistoryPage, ApiError> {
        let node = self.sharing_confirmation().await?;
        let asset = node.balance(account.as_str(), false).await?.state.asset;
        if !is_reverse {
            let (postings, next) = node.history(account, after, rows).await?;
            return Ok(HistoryPage { asset, postings, next });
        }
        let position = |posting: &Posting| (posting.height, posting.index);
        let span = Span { from: None, to: after.map(|(height, _)| When::Height(height)) };
        // A window ends with a whole block, whose newer postings are on earlier pages. Its size bounds this loop.
        let mut window = rows.saturating_add(8).saturating_mul(2);
        loop {
            let Report { mut postings, left_out, .. } =
                node.newest_postings(account.clone(), span, window, |_, _| {}).await?;
            postings.retain(|posting| after.is_none_or(|after| position(posting) < after));
            postings.reverse();
            let last = postings.get(rows - 1).map(position);
            let end = last.and_then(|last| postings.iter().position(|posting| position(posting) < last));
            if end.is_some() || left_out == 0 {
                postings.truncate(end.unwrap_or(postings.len()));
                return Ok(HistoryPage { asset, postings, next: end.and(last) });
            }
            window *= 4;
        }
    }
}
