//! Dry runs: a write is executed on this node's applied state as if it were the next block, and the result is dropped.

use std::collections::BTreeMap;

use raftbank_api::{BalanceAfter, ExecutedReply, FailKind, NodeReply, RefusalCause, UPGRADE_REQUIRED, WriteOutcome};
use raftbank_ledger::{Account, Adjustments, Fetched, Request};

use crate::archive::lookups::IdQuery;
use crate::node::Node;
use crate::reads::refusals::cause;
use crate::requests::details::holds_behind;
use crate::requests::kind::{DryRun, level_too_low};
use crate::requests::responses::{affected_accounts, balances, decided};

impl Node {
    /// Starts a dry run, after the same checks as for the write itself.
    pub(crate) fn begin_dry_run(&mut self, token: u64, run: Box<DryRun>) {
        let state = self.chain.state();
        let needed = run.kind.level();
        if needed > state.level() {
            return self.cx.fail(token, FailKind::Refused, UPGRADE_REQUIRED, &level_too_low(needed, state.level()));
        }
        if run.kind.attests() {
            let is_admitted = self.batcher.attestations.admits_dry_run(self.cx.now_ms(), state.account_count());
            if !is_admitted {
                let message = "this node has just summed all accounts for another dry run; retry shortly";
                return self.cx.fail(token, FailKind::NotExecuted, "overloaded", message);
            }
        }
        self.dry_run(token, run);
    }

    pub(crate) fn dry_run(&mut self, token: u64, run: Box<DryRun>) {
        let ids = self.chain.state().lookup(run.kind.requests().iter());
        self.query(token, IdQuery::DryRun(run), ids);
    }

    /// `fetched` must cover the request.
    pub(crate) fn answer_dry_run(&self, run: DryRun, fetched: &Fetched) -> NodeReply {
        let state = self.chain.state();
        let DryRun { kind, is_remainder } = run;
        let kind = &kind;
        let remainders = is_remainder.then_some(0);
        let time_ms = self.expected_clock_ms();
        let is_new = |request: &Request| state.request_with(fetched, &request.id).is_none();
        if let Some(error) = self.calendar_objection(kind.requests()).filter(|_| kind.requests().iter().all(is_new)) {
            return error.into();
        }
        let adjustments = Adjustments { remainders: remainders.as_slice(), default_date: self.default_date(time_ms) };
        let executed = state.execute_adjusted(fetched, &[], kind.requests(), adjustments, time_ms);
        let written = match decided(kind, state.tip().height + 1, &executed.decisions) {
            NodeReply::Written(written) => written,
            refusal => return refusal,
        };
        let request = &kind.requests()[0];
        let is_committed = written.outcome == WriteOutcome::Committed;
        let accounts = if is_committed { affected_accounts(request, state, fetched) } else { Default::default() };
        let cause = executed.blames.first().map_or_else(RefusalCause::default, |(_, blame)| cause(blame));
        let reply = |entry: Vec<u8>, balances| {
            let mut reply = ExecutedReply::partial(written, balances);
            reply.is_partial = entry.is_empty();
            reply.entry = entry;
            reply.holds = holds_behind(request, state, fetched);
            reply.cause = cause;
            NodeReply::Executed(reply)
        };
        let Some(entry) = executed.entries().pop() else { return reply(Vec::new(), balances(accounts, state)) };
        let changed: BTreeMap<_, _> = executed.accounts_changed().map(|(account, _, after)| (account, after)).collect();
        let row = |account: Account| {
            let after = changed.get(&account).copied().or_else(|| state.account(&account))?;
            let held = executed.held(&account).unwrap_or_else(|| state.pendings().held(&account));
            Some(BalanceAfter { account: account.to_string(), state: after.encode(), held })
        };
        reply(entry.encode(), accounts.into_iter().filter_map(row).collect())
    }
}
