//! Queries by request id, which may need the archive.

use raftbank_api::{FailKind, HELD_ROWS_MAX, NodeReply};
use raftbank_ledger::{Fetched, RequestId, Returned};

use crate::archive::lookups::IdQuery;
use crate::context::failed;
use crate::node::Node;

impl Node {
    /// Starts a query for the holds or refunds with these ids.
    pub(crate) fn query_ids(&mut self, token: u64, query: IdQuery, ids: &[String]) {
        if ids.len() > HELD_ROWS_MAX {
            let message = format!("{} ids; at most {HELD_ROWS_MAX} at a time", ids.len());
            return self.cx.reply(token, failed(FailKind::Usage, "too_many", &message));
        }
        // An invalid id keeps its position in the response, under an id that no request can have.
        let ids = ids.iter().map(|id| RequestId::parse(id).unwrap_or(RequestId::BEFORE_ALL));
        self.query(token, query, ids.collect());
    }

    /// `fetched` must cover the ids.
    pub(crate) fn answer_query(&self, query: IdQuery, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        match query {
            IdQuery::Position => self.position(&ids[0], fetched),
            IdQuery::Holds => self.holds_by_id(ids, fetched),
            IdQuery::Refunds => self.refunds(ids, fetched),
            IdQuery::RefundTotals => {
                let totals = |id| self.chain.state().returned_with(fetched, id).map(Returned::encode);
                NodeReply::RefundTotals { rows: ids.iter().map(totals).collect() }
            }
            IdQuery::DryRun(run) => self.answer_dry_run(*run, fetched),
        }
    }

    /// Returns how much of each payment was refunded.
    pub(crate) fn refunds(&self, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        let refund = |id| self.chain.state().returned_with(fetched, id).filter(|total| total.is_refunded());
        let rows = ids.iter().map(|id| refund(id).map(|refund| (refund.amount, refund.by.as_str().to_owned())));
        NodeReply::Returned { rows: rows.collect() }
    }

    /// Returns a request's position in the applied chain.
    pub(crate) fn position(&self, id: &RequestId, fetched: &Fetched) -> NodeReply {
        match self.chain.state().request_with(fetched, id) {
            Some(record) => NodeReply::Found { height: record.height, index: record.index },
            None => {
                let message = format!("request id {id} was not found in the chain up to block {}", self.chain.height());
                failed(FailKind::Refused, "unknown_request", &message)
            }
        }
    }
}
