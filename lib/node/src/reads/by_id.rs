//! Queries by request id, which may need the archive.

use raftbank_api::{FailKind, HELD_ROWS_MAX, IdRow, IdsReply, NodeReply};
use raftbank_ledger::{Fetched, Pending, RequestId, Returned};

use crate::archive::lookups::IdQuery;
use crate::context::failed;
use crate::node::Node;

impl Node {
    /// Starts a query for what the state records under these ids.
    pub(crate) fn query_ids(&mut self, token: u64, ids: &[String]) {
        if ids.len() > HELD_ROWS_MAX {
            let message = format!("{} ids; at most {HELD_ROWS_MAX} at a time", ids.len());
            return self.cx.reply(token, failed(FailKind::Usage, "too_many", &message));
        }
        // An invalid id keeps its position in the response, under an id that no request can have.
        let ids = ids.iter().map(|id| RequestId::parse(id).unwrap_or(RequestId::BEFORE_ALL));
        self.query(token, IdQuery::Ids, ids.collect());
    }

    /// `fetched` must cover the ids.
    pub(crate) fn answer_query(&self, query: IdQuery, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        match query {
            IdQuery::Ids => self.recorded_under(ids, fetched),
            IdQuery::DryRun(run) => self.answer_dry_run(*run, fetched),
        }
    }

    fn recorded_under(&self, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        let state = self.chain.state();
        let row = |id| IdRow {
            position: state.request_with(fetched, id).map(|record| (record.height, record.index)),
            hold: state.hold_with(fetched, id).map(Pending::encode),
            refunded: state.returned_with(fetched, id).map(Returned::encode),
        };
        let tip = state.tip();
        NodeReply::Ids(IdsReply { height: tip.height, time_ms: tip.time_ms, rows: ids.iter().map(row).collect() })
    }
}
