//! What accounts hold for pending transfers, as this node's applied state has it.

use raftbank_api::{ASSETS_ASKED_MAX, FailKind, HELD_ROWS_MAX, HeldReply, HeldRow, NodeReply};
use raftbank_ledger::{Account, Fetched, Pending, RequestId};

use super::Node;
use super::answers::failed;
use super::lookups::Query;

/// Most pending transfers that one question looks at: the node answers nobody else meanwhile.
const LOOKED_AT_MAX: usize = 10_000;

impl Node {
    /// The open ones, of this payer or payee or of all, in the order in which they expire, behind `after`.
    pub(super) fn held(&self, account: Option<&str>, after: Option<(u64, String)>) -> NodeReply {
        let account = match account.map(Account::parse).transpose() {
            Ok(account) => account,
            Err(error) => return failed(FailKind::Usage, "bad_name", &error.to_string()),
        };
        if let Some(account) = account.as_ref().filter(|account| self.chain.state().balance(account).is_none()) {
            let message = format!("account {account} does not exist; open it first");
            return failed(FailKind::Refused, "unknown_account", &message);
        }
        let after = match after.map(|(at, id)| RequestId::parse(&id).map(|id| (at, id))).transpose() {
            Ok(after) => after,
            Err(error) => return failed(FailKind::Usage, "bad_id", &error.to_string()),
        };
        let (mut rows, mut next) = (Vec::new(), None);
        for (looked_at, (id, pending)) in self.chain.state().pendings().open_after(after.as_ref()).enumerate() {
            if rows.len() == HELD_ROWS_MAX || looked_at == LOOKED_AT_MAX {
                return self.listed(rows, next);
            }
            next = Some((pending.expires_ms, id.as_str().to_owned()));
            if account.as_ref().is_none_or(|account| [&pending.from, &pending.to].contains(&account)) {
                rows.push(row(id, pending));
            }
        }
        self.listed(rows, None)
    }

    /// Those whose time ended before anybody posted or voided them, behind `after` up to `until_ms`.
    /// Omits those that are evicted: the caller adds them from the archive.
    pub fn expired(&self, (after_ms, id): (u64, String), until_ms: u64) -> NodeReply {
        let id = match Some(id).filter(|id| !id.is_empty()).map(|id| RequestId::parse(&id)).transpose() {
            Ok(id) => id,
            Err(error) => return failed(FailKind::Usage, "bad_id", &error.to_string()),
        };
        let state = self.chain.state();
        let mut expired = state.pendings().expired((after_ms, id), until_ms.min(state.tip().time_ms));
        let page: Vec<_> = expired.by_ref().take(HELD_ROWS_MAX).collect();
        let next = expired.next().and(page.last()).map(|(id, last)| (last.expires_ms, id.as_str().to_owned()));
        self.listed(page.into_iter().map(|(id, pending)| row(id, pending)).collect(), next)
    }

    /// Begins a read of the holds or refunds with these ids.
    pub(super) fn query_ids(&mut self, token: u64, query: Query, ids: &[String]) {
        if ids.len() > HELD_ROWS_MAX {
            let message = format!("{} ids; at most {HELD_ROWS_MAX} at a time", ids.len());
            return self.cx.reply(token, failed(FailKind::Usage, "too_many", &message));
        }
        // An invalid id keeps its place in the answer, under an id that no request can have.
        let ids = ids.iter().map(|id| RequestId::parse(id).unwrap_or(RequestId::BEFORE_ALL));
        self.query(token, query, ids.collect());
    }

    /// The holds with these ids, open or finished.
    pub(super) fn holds(&self, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        let rows = ids.iter().filter_map(|id| self.chain.state().hold_with(fetched, id).map(|hold| row(id, hold)));
        self.listed(rows.collect(), None)
    }

    /// What the bank counts, and what these accounts do.
    pub(super) fn assets(&self, accounts: &[String]) -> NodeReply {
        if accounts.len() > ASSETS_ASKED_MAX {
            let message = format!("{} accounts; at most {ASSETS_ASKED_MAX} at a time", accounts.len());
            return failed(FailKind::Usage, "too_many", &message);
        }
        let state = self.chain.state();
        let code = |name: &String| Some(state.account(&Account::parse(name).ok()?)?.asset.to_string());
        NodeReply::Assets { assets: state.assets().encode(), of: accounts.iter().map(code).collect() }
    }

    /// How much of these payments was refunded.
    pub(super) fn refunds(&self, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        let refund = |id| self.chain.state().returned_with(fetched, id);
        let rows = ids.iter().map(|id| refund(id).map(|refund| (refund.amount, refund.by.as_str().to_owned())));
        NodeReply::Returned { rows: rows.collect() }
    }

    fn listed(&self, rows: Vec<HeldRow>, next: Option<(u64, String)>) -> NodeReply {
        let tip = self.chain.state().tip();
        NodeReply::Held(HeldReply { height: tip.height, time_ms: tip.time_ms, rows, next })
    }
}

fn row(id: &RequestId, pending: &Pending) -> HeldRow {
    HeldRow { id: id.as_str().to_owned(), pending: pending.encode() }
}
