//! Stands in for `Facts` and `Execute` at a node before 0.5.0.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::causes::THIS_NODE;
use raftbank_api::{
    ApiError, ExecutedReply, FactsQuery, FailKind, HELD_ROWS_MAX, HeldRow, NodeReply, NodeRequest, RefusalCause,
    UNSUPPORTED, WriteOutcome, codes,
};
use raftbank_ledger::{Entry, LEVEL_KEY, Operation, Outcome, Pending, Request, RequestId, Returned};
use raftbank_query::{Facts, recorded_cause, warnings};

use crate::transport::retry::Retry;
use crate::transport::{damaged, unexpected};
use crate::{NodeClient, WriteOptions, account, boxed, request_id, when};

/// Pages of open holds that are searched for a warning.
const HOLD_PAGES_MAX: usize = 20;

impl NodeClient {
    /// Sends the first of these forms of one request that the node knows.
    pub(crate) async fn ask_first_supported(
        &self,
        forms: Vec<NodeRequest>,
        retry: &mut Retry,
    ) -> Result<NodeReply, ApiError> {
        let mut forms = forms.into_iter();
        loop {
            match self.ask_until_settled(forms.next().expect("a form"), retry).await {
                Err(error) if error.code == UNSUPPORTED && forms.len() > 0 => {}
                reply => return reply,
            }
        }
    }

    #[boxed(Sync)]
    pub(crate) async fn facts_in_parts(&self, query: &FactsQuery) -> Result<Facts, ApiError> {
        let names = query.accounts.iter().map(|name| account(name)).collect::<Result<Vec<_>, _>>()?;
        let mut facts = Facts::default();
        let (assets, found) = self.assets(&Vec::from_iter(&names)).await?;
        facts.accounts = names.into_iter().zip(found).filter_map(|(name, asset)| Some((name, asset?))).collect();
        facts.assets = Some(assets);
        // A chain of level 1 does not have the key.
        facts.level = String::from_utf8_lossy(&self.value_or_empty(LEVEL_KEY, true).await?).parse().unwrap_or(1);
        let ids = |texts: &[String]| texts.iter().map(|id| request_id(id)).collect::<Result<BTreeSet<_>, _>>();
        let mut wanted = ids(&query.holds)?;
        let mut related = ids(&query.payments.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>())?;
        facts.holds = self.holds_by_id(wanted.iter().collect()).await?;
        wanted.retain(|id| !facts.holds.contains_key(id));
        wanted.extend(ids(&query.entries)?.union(&related).cloned());
        while let Some(id) = wanted.pop_first() {
            let found = match self.look_up(&id).await {
                Err(error) if error.code == codes::UNKNOWN_REQUEST => continue,
                found => found?,
            };
            let hold = found.entry.request.operation.ended_hold_of_single_verb().cloned();
            related.extend(hold.clone());
            if found.entry.outcome == Outcome::Committed {
                wanted.extend(hold);
            }
            facts.add_entry(id, found.block.header.time_ms, found.entry);
        }
        for (id, step) in &query.payments {
            related.extend(facts.refunded_holds(&request_id(id)?, *step));
        }
        facts.holds.extend(self.holds_by_id(related.iter().collect()).await?);
        // Last, so that they are no older than a recorded attempt.
        let related = Vec::from_iter(related);
        let totals = match self.refund_totals(&related).await {
            // The chain of a 0.2.0 node has no refunds of single steps or legs.
            Err(error) if error.code == UNSUPPORTED => {
                let total = |(amount, by): (u64, String)| request_id(&by).map(|by| Returned::new(amount, by));
                self.returned(&related).await?.into_iter().map(|row| row.map(total).transpose()).collect()
            }
            totals => totals,
        };
        facts.refunded = related.into_iter().zip(totals?).filter_map(|(id, total)| Some((id, total?))).collect();
        Ok(facts)
    }

    pub(crate) async fn holds_by_id(
        &self,
        ids: BTreeSet<&RequestId>,
    ) -> Result<BTreeMap<RequestId, Pending>, ApiError> {
        let ids = ids.into_iter().map(ToString::to_string).collect::<Vec<_>>();
        let mut holds = BTreeMap::new();
        for part in ids.chunks(HELD_ROWS_MAX) {
            holds.extend(self.held_by_id(part.to_vec()).await?.rows);
        }
        Ok(holds)
    }

    /// Returns a partial reply. Before 0.4.0, a refund of the remainder is refused instead of reduced if another refund
    /// commits first.
    #[boxed(Sync)]
    pub(crate) async fn legacy_execute(
        &self,
        request: &Request,
        options: WriteOptions,
        height_min: u64,
        retry: &mut Retry,
    ) -> Result<Box<ExecutedReply>, ApiError> {
        let bytes = || request.encode();
        let by = String::new;
        let is_remainder = options.is_remainder;
        let write = NodeRequest::WriteWithBalances { request: bytes(), by: by(), timeout_ms: 0 };
        let forms = if options.is_dry_run {
            vec![
                NodeRequest::ExplainedDryRun { request: bytes(), by: by(), height_min, is_remainder },
                NodeRequest::DryRun { request: bytes(), by: by(), height_min },
            ]
        } else if is_remainder {
            vec![NodeRequest::WriteRemainder { request: bytes(), by: by(), timeout_ms: 0 }, write]
        } else {
            vec![write]
        };
        let (written, entry, balances, cause) = match self.ask_first_supported(forms, retry).await? {
            NodeReply::ExplainedDryRun { written, entry, balances, cause } => (written, entry, balances, cause),
            NodeReply::DryRun { written, entry, balances } => (written, entry, balances, RefusalCause::default()),
            NodeReply::WrittenWithBalances { written, balances } => {
                (written, Vec::new(), balances, RefusalCause::default())
            }
            other => return Err(unexpected(&other)),
        };
        let entry =
            if options.is_dry_run && written.duplicate { self.recorded(&written).await?.encode() } else { entry };
        let mut reply = ExecutedReply::partial(written, balances);
        reply.entry = entry;
        reply.cause = cause;
        Ok(reply)
    }

    /// Reads what a partial reply lacks.
    #[boxed(Sync)]
    pub(crate) async fn complete_partial(&self, request: &Request, reply: &mut ExecutedReply) -> Result<(), ApiError> {
        let operation = &request.operation;
        let is_recorded = reply.entry.is_empty() || reply.written.duplicate;
        if reply.written.outcome != WriteOutcome::Committed {
            if request.transaction().is_some() && !reply.entry.is_empty() {
                reply.cause = recorded_cause(&Entry::decode(&reply.entry).map_err(damaged)?);
            } else if is_recorded {
                reply.cause = self.explain(&[&reply.written]).await.remove(0);
            }
            return Ok(());
        }
        if reply.entry.is_empty() && (operation.has_effects() || request.attestation().is_some()) {
            reply.entry = self.recorded(&reply.written).await?.encode();
        }
        let holds = self.holds_by_id(operation.holds_behind()).await?;
        // After a failover, a node that is behind would have an earlier amount.
        if is_recorded && operation.ended_hold_of_single_verb().is_some() && holds.values().any(Pending::is_open) {
            return Err(ApiError::new(FailKind::NotExecuted, "lagging", format!("{THIS_NODE} is behind")));
        }
        reply.holds = holds.iter().map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() }).collect();
        reply.warnings = self.read_warnings(request, &holds).await?;
        Ok(())
    }

    #[boxed(Sync)]
    pub(crate) async fn read_warnings(
        &self,
        request: &Request,
        holds: &BTreeMap<RequestId, Pending>,
    ) -> Result<Vec<String>, ApiError> {
        let mut found = Vec::new();
        let mut after = None;
        match &request.operation {
            Operation::Close { account } => {
                for _ in 0..HOLD_PAGES_MAX {
                    let page = self.held(Some(account.to_string()), after).await?;
                    after = page.next;
                    found.extend(warnings::incoming_holds(
                        account,
                        page.rows.iter().map(|(id, hold)| (id, hold)),
                        after.is_none(),
                    ));
                    if after.is_none() || !found.is_empty() {
                        break;
                    }
                }
            }
            period @ (Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. }) => {
                found.extend(warnings::period_unchanged(period, self.closed_through(false).await?));
            }
            _ => {}
        }
        for payment in warnings::possibly_later_payments(request, holds) {
            match self.look_up_entry(payment).await {
                // A dry run's own hold.
                Err(error) if error.code == codes::UNKNOWN_REQUEST => {}
                paid => found.extend(warnings::refund_predates(
                    request.date.unwrap_or_else(when::today),
                    payment,
                    paid?.date(),
                )),
            }
        }
        Ok(found)
    }
}
