//! Stand-ins for the short reads that an older node answers with `unsupported`. They take several round trips without a
//! common height, and read whole blocks.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{
    ApiError, DetailsReply, EntriesReply, EntryRow, HeldRow, HoldDetails, NodeReply, NodeRequest, When, codes,
};
use raftbank_ledger::{Account, RelatedHold, RequestId};
use raftbank_query::{DetailIds, HOLD_CHANGES_MAX, Position, Posting, RefundList, Report};

use crate::boxed;
use crate::{Found, HistoryPage, NodeClient, RequestDetails, Shown, Span, request_id};

pub(super) fn entry_row(Found { block, index, entry }: &Found) -> EntryRow {
    EntryRow { header: block.header.encode(), index: *index, entry: entry.encode() }
}

impl NodeClient {
    /// Stands in for `Entries`: looks up the first id, and returns the entries of its block that have any of them.
    #[boxed(Sync)]
    pub(super) async fn legacy_entries(&self, ids: &[String]) -> Result<NodeReply, ApiError> {
        let mut reply = EntriesReply { height: 0, done: 1, rows: Vec::new() };
        match self.look_up(&request_id(ids.first().map_or("", String::as_str))?).await {
            Err(error) if error.code == codes::UNKNOWN_REQUEST => reply.height = self.status().await?.height,
            found => {
                let block = found?.block;
                let ids: BTreeSet<_> = ids.iter().map(String::as_str).collect();
                let wanted =
                    (0..).zip(&block.entries).filter(|(_, entry)| entry.ids().any(|id| ids.contains(id.as_str())));
                let header = block.header.encode();
                reply.rows = wanted
                    .map(|(index, entry)| EntryRow { header: header.clone(), index, entry: entry.encode() })
                    .collect();
                reply.height = block.header.height;
            }
        }
        Ok(NodeReply::Entries(reply))
    }

    /// Stands in for `Details`. An open hold may change between the reads.
    #[boxed(Sync)]
    pub(super) async fn legacy_details(&self, wanted: &RequestId) -> Result<NodeReply, ApiError> {
        let found = self.look_up(wanted).await?;
        let ids = DetailIds::of(&found.entry, wanted);
        let mut holds = BTreeMap::new();
        for part in ids.holds.iter().map(ToString::to_string).collect::<Vec<_>>().chunks(raftbank_api::HELD_ROWS_MAX) {
            holds.extend(self.held_by_id(part.to_vec()).await?.rows);
        }
        let mut hold = None;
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
        let totals = self.totals_by_id(holds.keys().chain(ids.payment).cloned().collect()).await?;
        Ok(NodeReply::Details(Box::new(DetailsReply {
            height: found.block.header.height,
            entry: entry_row(&found),
            holds: holds.iter().map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() }).collect(),
            totals: totals.iter().map(|(id, total)| (id.to_string(), total.encode())).collect(),
            hold,
        })))
    }

    /// Stands in for `Payment` without the related requests. The refunds end with those that `details` count.
    pub(crate) async fn legacy_shown(
        &self,
        details: RequestDetails,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Shown, ApiError> {
        let steps = match details.hold_id() {
            Some(hold) => self.unresolved_hold_steps(hold, None, HOLD_CHANGES_MAX + 1).await?,
            None => Vec::new(),
        };
        let parts = details.refundable();
        let Found { block, index, entry } = &details.found;
        let mut list = RefundList::new(&entry.request, Position::new(block.header.height, *index), &parts);
        for (id, last) in list.sources() {
            let mut rows = self.rows(NodeRequest::Refunds { payment: id.to_string() }, &mut progress).await?;
            while let Ok(refund) = rows.next().await? {
                list.add(&refund);
                if refund.entry.request.id == *last {
                    break;
                }
            }
        }
        let mut totals = self.totals_by_id(list.other_captures().into_iter().collect()).await?;
        totals.extend(details.totals.clone());
        let refunds = list.finish(&details.holds, &totals).map(|(_, id, amount)| (id.to_string(), amount)).collect();
        details.into_shown(&steps, refunds)
    }

    async fn totals_by_id(
        &self,
        ids: Vec<RequestId>,
    ) -> Result<BTreeMap<RequestId, raftbank_ledger::Returned>, ApiError> {
        let totals = self.refund_totals(&ids).await?;
        Ok(ids.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))).collect())
    }

    /// Stands in for `HistoryPage`.
    #[boxed(Sync)]
    pub(crate) async fn history_from_reports(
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
