//! Warnings about writes that the ledger allows, but that are probably mistakes.

use raftbank_ledger::{Day, Operation, Request, RequestId};

use crate::NodeClient;

/// Pages of open holds that are searched for a warning.
const HOLD_PAGES_MAX: usize = 20;

impl NodeClient {
    /// Returns the probable mistakes in a request. A check that the node does not answer is skipped.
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
