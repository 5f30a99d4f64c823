//! Stand-ins for the short reads that a node up to 0.4.0 answers with `unsupported`. They take several round trips, and
//! read whole blocks.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, HoldDetails, When};
use raftbank_ledger::{Account, RelatedHold, RequestId};
use raftbank_query::{DetailIds, Posting, Report};

use crate::boxed;
use crate::{Found, HistoryPage, NodeClient, RequestDetails, Span};

impl NodeClient {
    /// Stands in for `Entries`: looks up `first`, and returns the entries of its block that have one of the `ids`.
    #[boxed(Sync)]
    pub(super) async fn legacy_entries(
        &self,
        first: &RequestId,
        ids: &BTreeSet<RequestId>,
    ) -> Result<Vec<Found>, ApiError> {
        let block = match self.look_up(first).await {
            Err(error) if error.code == "unknown_request" => return Ok(Vec::new()),
            found => found?.block,
        };
        let wanted = (0..).zip(block.entries).filter(|(_, entry)| entry.ids().any(|id| ids.contains(id)));
        Ok(wanted.map(|(index, entry)| Found::alone(block.header.clone(), index, entry)).collect())
    }

    /// Stands in for `Details`. An open hold may change between the reads.
    #[boxed(Sync)]
    pub(super) async fn legacy_details(&self, wanted: &RequestId) -> Result<RequestDetails, ApiError> {
        let found = self.look_up(wanted).await?;
        let (ids, mut holds, mut hold) = (DetailIds::of(&found.entry, wanted), BTreeMap::new(), None);
        if !ids.holds.is_empty() {
            holds =
                BTreeMap::from_iter(self.held_by_id(ids.holds.iter().map(ToString::to_string).collect()).await?.rows);
        }
        if let Some((id, pending)) = ids.hold.and_then(|id| holds.get_key_value(id)) {
            let placing = if id == wanted { None } else { Some(self.look_up(id).await?) };
            let Found { entry, block, .. } = placing.as_ref().unwrap_or(&found);
            let memo =
                RelatedHold::placed_by(entry, id, block.header.time_ms).map(|hold| hold.memo).unwrap_or_default();
            let ended = match &pending.ended_by {
                Some(by) => Some(self.look_up(by).await?.block.header),
                None => None,
            };
            hold = Some(HoldDetails { memo, ended: ended.map(|at| (at.height, at.time_ms)), has_steps: true });
        }
        let ids = Vec::from_iter(holds.keys().chain(ids.payment).cloned());
        let totals = self.refund_totals(&ids).await?;
        let totals = ids.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))).collect();
        Ok(RequestDetails { found, id: wanted.clone(), height: None, holds, totals, hold })
    }

    /// Stands in for `HistoryPage`.
    #[boxed(Sync)]
    pub(super) async fn history_from_reports(
        &self,
        account: &Account,
        is_reverse: bool,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<HistoryPage, ApiError> {
        self.catch_up().await?;
        let asset = self.balance(account.as_str(), true).await?.state.asset;
        if !is_reverse {
            let (postings, next) = self.history(account, asset, after, rows).await?;
            return Ok(HistoryPage { asset, postings, next });
        }
        let position = |posting: &Posting| (posting.height, posting.index);
        let span = Span { from: None, to: after.map(|(height, _)| When::Height(height)) };
        // A window ends with a whole block, whose newer postings are on earlier pages. Its size bounds this loop.
        let mut window = rows.saturating_add(8).saturating_mul(2);
        loop {
            let Report { mut postings, left_out, .. } =
                self.newest_postings(account.clone(), span, window, |_, _| {}).await?;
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
