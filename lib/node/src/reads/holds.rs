//! Lists holds from the applied state.

use std::collections::BTreeSet;

use raftbank_api::{FailKind, HELD_ACCOUNTS_MAX, HELD_ROWS_MAX, HeldReply, HeldRow, NodeReply};
use raftbank_ledger::{Account, HoldList, Pending, RequestId};

use crate::context::failed;
use crate::node::Node;

/// The most holds that one query scans, since it blocks the node's thread.
const SCANNED_MAX: usize = 10_000;

impl Node {
    /// Lists the open holds after `after` in order of expiry, optionally only those of some payers or payees, or
    /// those that need approval.
    pub(crate) fn list_holds(
        &self,
        accounts: &[String],
        needs_approval: bool,
        after: Option<(u64, String)>,
    ) -> NodeReply {
        if accounts.len() > HELD_ACCOUNTS_MAX {
            let message = format!("{} accounts; at most {HELD_ACCOUNTS_MAX} at a time", accounts.len());
            return failed(FailKind::Usage, "too_many", &message);
        }
        let accounts: BTreeSet<_> = match accounts.iter().map(|name| Account::parse(name)).collect() {
            Ok(accounts) => accounts,
            Err(error) => return failed(FailKind::Usage, "bad_name", &error.to_string()),
        };
        if let Some(account) = accounts.iter().find(|account| self.chain.state().balance(account).is_none()) {
            let message = format!("account {account} does not exist; open it first");
            return failed(FailKind::Refused, "unknown_account", &message);
        }
        let after = match after.map(|(at, id)| RequestId::parse(&id).map(|id| (at, id))).transpose() {
            Ok(after) => after,
            Err(error) => return failed(FailKind::Usage, "bad_id", &error.to_string()),
        };
        let mut rows = Vec::new();
        let mut next = None;
        let holds = self.chain.state().pendings();
        let lists: Vec<_> = accounts.iter().cloned().map(HoldList::Of).collect();
        let candidates: Box<dyn Iterator<Item = _>> = match &lists[..] {
            [] if needs_approval => Box::new(holds.candidates(&[HoldList::AwaitingApproval], after.as_ref())),
            [] => Box::new(holds.open_after(after.as_ref())),
            lists => Box::new(holds.candidates(lists, after.as_ref())),
        };
        for (scanned, (id, hold)) in candidates.enumerate() {
            if rows.len() == HELD_ROWS_MAX || scanned == SCANNED_MAX {
                return self.holds_page(rows, next);
            }
            next = Some((hold.expires_ms, id.as_str().to_owned()));
            let is_party = accounts.is_empty() || hold.parties().any(|party| accounts.contains(party));
            if is_party && (!needs_approval || hold.not_by.is_some()) {
                rows.push(row(id, hold));
            }
        }
        self.holds_page(rows, None)
    }

    /// Lists the holds that expired after `after` and up to `until_ms`. Omits those that are evicted: the caller adds
    /// them from the archive.
    pub(crate) fn expired_holds(&self, (after_ms, id): (u64, String), until_ms: u64) -> NodeReply {
        let id = match Some(id).filter(|id| !id.is_empty()).map(|id| RequestId::parse(&id)).transpose() {
            Ok(id) => id,
            Err(error) => return failed(FailKind::Usage, "bad_id", &error.to_string()),
        };
        let state = self.chain.state();
        let mut expired = state.pendings().expired((after_ms, id), until_ms.min(state.tip().time_ms));
        let page: Vec<_> = expired.by_ref().take(HELD_ROWS_MAX).collect();
        let next = expired.next().and(page.last()).map(|(id, last)| (last.expires_ms, id.as_str().to_owned()));
        self.holds_page(page.into_iter().map(|(id, hold)| row(id, hold)).collect(), next)
    }

    fn holds_page(&self, rows: Vec<HeldRow>, next: Option<(u64, String)>) -> NodeReply {
        let tip = self.chain.state().tip();
        NodeReply::Held(HeldReply { height: tip.height, time_ms: tip.time_ms, rows, next })
    }
}

fn row(id: &RequestId, hold: &Pending) -> HeldRow {
    HeldRow { id: id.as_str().to_owned(), pending: hold.encode() }
}
