//! What a write would do, and what is odd about it.

use raftbank_api::{ApiError, NodeReply, NodeRequest, Written};
use raftbank_ledger::{Day, Entry, Operation, Request, RequestId};

use crate::accounts::{after, damaged};
use crate::client::{answer, unexpected};
use crate::{AccountAfter, Culprit, NodeClient};

/// Pages of open holds that are searched for a warning.
const HOLD_PAGES_MAX: usize = 20;

/// What a write would do if it were executed now. Another write may get in before the real one.
#[derive(Clone, Debug)]
pub struct DryRun {
    /// The outcome. The position is that of the next block, unless the id is recorded already.
    pub written: Written,
    /// The entry that would be recorded, or that is. That of a transaction has the amounts of its posts and refunds.
    pub entry: Entry,
    /// The accounts involved, afterwards; empty if it would be refused.
    pub balances: Vec<AccountAfter>,
    /// What a refusal would be about.
    pub culprit: Culprit,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Executes a write after everything that was acknowledged before this call, and records nothing: its id stays free.
    pub async fn dry_run(&self, request: &Request) -> Result<DryRun, ApiError> {
        let height_min = self.caught_up_height().await?;
        let reply = self.ask(NodeRequest::DryRun { request: request.encode(), by: String::new(), height_min }).await?;
        let (written, entry, balances) =
            answer!(reply, NodeReply::DryRun { written, entry, balances } => (written, entry, balances))?;
        let entry =
            if entry.is_empty() { self.recorded(&written).await? } else { Entry::decode(&entry).map_err(damaged)? };
        let culprit = self.culprit_of_dry_run(&entry, &written).await;
        Ok(DryRun { written, entry, balances: after(balances)?, culprit })
    }

    /// The entry that a write has left in the chain.
    pub async fn recorded(&self, written: &Written) -> Result<Entry, ApiError> {
        let block = self.current(|| self.block(written.height)).await?;
        let entry = block.entries.into_iter().nth(written.index as usize);
        entry.ok_or_else(|| unexpected(&NodeReply::Written(written.clone())))
    }

    /// Things that the ledger allows, but that are probably mistakes. What cannot be found out is left out.
    pub async fn warnings(&self, request: &Request) -> Vec<String> {
        let refunded: Vec<&RequestId> = match &request.operation {
            Operation::Close { account } => return Vec::from_iter(self.incoming_holds(account).await),
            Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. } => {
                let closed = self.closed_through(false).await;
                return Vec::from_iter(closed.ok().and_then(|closed| period_unchanged(&request.operation, closed)));
            }
            Operation::Reverse { original, .. } => vec![&original.id],
            Operation::Transaction(transaction) => transaction.refunded_ids(),
            _ => return Vec::new(),
        };
        let (date, mut warnings) = (request.date.unwrap_or_else(crate::when::today), Vec::new());
        for id in std::collections::BTreeSet::from_iter(refunded) {
            // A hold's money moved when it was posted.
            let hold = self.held_by_id(vec![id.to_string()]).await.ok().and_then(|mut held| held.rows.pop());
            let payment = hold.and_then(|(_, hold)| hold.ended_by).unwrap_or_else(|| id.clone());
            let Some(paid) = self.look_up(&payment).await.ok().map(|found| found.date()).filter(|paid| date < *paid)
            else {
                continue;
            };
            warnings.push(format!("the refund's value date {date} is before that of the payment {payment}, {paid}"));
        }
        warnings.sort();
        warnings.dedup();
        warnings
    }

    async fn incoming_holds(&self, account: &raftbank_ledger::Account) -> Option<String> {
        let (mut after, mut ids) = (None, Vec::new());
        for _ in 0..HOLD_PAGES_MAX {
            let page = self.held(Some(account.to_string()), after).await.ok()?;
            ids.extend(page.rows.into_iter().filter(|(_, hold)| hold.to == *account).map(|(id, _)| id.to_string()));
            after = page.next;
            if after.is_none() || !ids.is_empty() {
                break;
            }
        }
        let more = if ids.len() > 5 || after.is_some() { " and maybe more" } else { "" };
        ids.truncate(5);
        (!ids.is_empty()).then(|| {
            format!(
                "{account} has incoming holds ({}{more}): they cannot be posted while it is closed, and the payers' \
                 money stays held until they are voided or expire",
                ids.join(", ")
            )
        })
    }
}

/// Why closing or reopening has no effect. `closed` may be from before or after the request.
fn period_unchanged(operation: &Operation, closed: Option<Day>) -> Option<String> {
    match (operation, closed) {
        (Operation::ClosePeriod { through }, Some(closed)) if closed > *through => {
            Some(format!("the period stays closed through {closed}; to accept later dates again, reopen it"))
        }
        (Operation::ReopenPeriod { from }, closed) if closed < from.previous() => Some(match closed {
            Some(closed) => format!("{from} was not closed; the period stays closed through {closed}"),
            None => "no period was closed".to_owned(),
        }),
        _ => None,
    }
}
