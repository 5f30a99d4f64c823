//! Dry runs: a write is executed on this node's applied state as if it were the next block, and the result is dropped.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, BalanceAfter, FailKind, NodeReply, NodeRequest, UPGRADE_REQUIRED};
use raftbank_ledger::{Fetched, Outcome, accounts_named};

use crate::archive::lookups::IdQuery;
use crate::node::Node;
use crate::requests::kind::{RequestKind, level_too_low};
use crate::requests::parse::ParsedRequest;
use crate::requests::responses::{balances, decided};

impl Node {
    /// Starts a dry run, after the same checks as for a write.
    pub(crate) fn begin_dry_run(&mut self, token: u64, request: Vec<u8>, by: String, height_min: u64) {
        let checked = ParsedRequest::parse(NodeRequest::Write { request, by, timeout_ms: 0 }).and_then(
            |ParsedRequest { kind, .. }| {
                ApiError::unless_reached(self.chain.height(), height_min)?;
                let (needed, level) = (kind.level(), self.chain.state().level());
                if needed > level {
                    return Err(ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, level_too_low(needed, level)));
                }
                let accounts = self.chain.state().account_count();
                if kind.attests() && !self.batcher.attestations.admits_dry_run(self.cx.now_ms(), accounts) {
                    let message = "this node has just summed all accounts for another dry run; retry shortly";
                    return Err(ApiError::new(FailKind::NotExecuted, "overloaded", message));
                }
                Ok(kind)
            },
        );
        match checked {
            Ok(kind) => self.dry_run(token, Box::new(kind)),
            Err(error) => self.cx.reply(token, error.into()),
        }
    }

    pub(crate) fn dry_run(&mut self, token: u64, kind: Box<RequestKind>) {
        let ids = self.chain.state().lookup(kind.requests().iter());
        self.query(token, IdQuery::DryRun(kind), ids);
    }

    /// `fetched` must cover the request.
    pub(crate) fn answer_dry_run(&self, kind: &RequestKind, fetched: &Fetched) -> NodeReply {
        let state = self.chain.state();
        let executed = state.execute_with(fetched, kind.requests(), self.cx.wall_ms());
        let written = match decided(kind, state.tip().height + 1, &executed.decisions) {
            NodeReply::Written(written) => written,
            refusal => return refusal,
        };
        let Some(entry) = executed.entries().pop() else {
            return NodeReply::DryRun {
                written,
                entry: Vec::new(),
                balances: balances(kind, state, fetched).unwrap_or_default(),
            };
        };
        let changed: BTreeMap<_, _> = executed.accounts_changed().map(|(account, _, after)| (account, after)).collect();
        let mut rows = BTreeMap::new();
        if entry.outcome == Outcome::Committed {
            let hold = entry.request.operation.ended_hold().and_then(|id| state.hold_with(fetched, id));
            accounts_named(&entry.request.operation, hold, |account| {
                let Some(after) = changed.get(account).copied().or_else(|| state.account(account)) else { return };
                let held = executed.held(account).unwrap_or_else(|| state.pendings().held(account));
                rows.insert(
                    account.clone(),
                    BalanceAfter { account: account.to_string(), state: after.encode(), held },
                );
            });
        }
        NodeReply::DryRun { written, entry: entry.encode(), balances: rows.into_values().collect() }
    }
}
