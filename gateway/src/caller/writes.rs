//! Authorizes a caller's writes: fetches what [`Rights`](crate::rights::Rights) needs to decide, and checks the id.

use std::collections::BTreeSet;

use raftbank_client::Prepared;
use raftbank_client::ledger::{Account, LineKind, Operation, RequestId, StepSummary};

use super::Caller;
use crate::problem::Problem;
use crate::rights::{Denied, Hold, Refunded};
use crate::tokens::Token;

impl Caller {
    /// Checks that the token may write under this id.
    ///
    /// # Errors
    /// The id is reserved for another token, or lacks this one's prefix.
    pub fn may_use(&self, id: &RequestId) -> Result<(), Problem> {
        self.enforce(self.app.tokens.borrow().check_id(&self.token, id))
    }

    /// Precedes reading the amount of a payment, which would tell whether a foreign payer exists and what it holds.
    /// Malformed names pass, and are refused there.
    ///
    /// # Errors
    /// It is restricted to accounts, and may not pay this way.
    pub fn may_name_payer(&self, from: &str, to: &str) -> Result<(), Problem> {
        if self.token.rights.sees_all() {
            return Ok(());
        }
        let (Ok(from), Ok(to)) = (Account::parse(from), Account::parse(to)) else { return Ok(()) };
        self.enforce(self.token.rights.check_payment(&from, &to))
    }

    /// Checks that the token may submit this operation under this id. `hold` is the hold that a post or void ends.
    ///
    /// # Errors
    /// Access is denied.
    pub fn may(&self, id: &RequestId, operation: &Operation, hold: Option<&Hold>) -> Result<(), Problem> {
        let id = self.app.tokens.borrow().check_id(&self.token, id);
        let by_id = operation.single_step().is_some_and(|step| step.related.is_some());
        self.enforce(match id.and_then(|()| self.token.rights.check(operation, hold)) {
            // Guessing an id must not reveal whose payment it is.
            Err(Denied::Account(_)) if by_id => Err(Denied::Foreign),
            allowed => allowed,
        })
    }

    /// Checks that the token may submit this transaction under this id.
    ///
    /// # Errors
    /// Access is denied, and the problem names the step. Or no node reports how much is left to refund.
    pub async fn may_transact(&self, id: &RequestId, prepared: &Prepared) -> Result<(), Problem> {
        let (Token { name, rights, .. }, transaction) = (&*self.token, &prepared.transaction);
        let mut own_holds = BTreeSet::new();
        for id in transaction.ended_holds().filter(|id| transaction.hold_ids().all(|placed| placed != *id)) {
            if let Some(hold) = prepared.holds.get(id)
                && self.created(id, hold).await?
            {
                own_holds.insert(id.clone());
            }
        }
        let mut allowed = rights.check_transaction(name, &own_holds, prepared, &Refunded::new());
        let payments: Vec<RequestId> = transaction.refunded_ids().into_iter().cloned().collect();
        if matches!(allowed, Err((_, Denied::RefundOrPostLimit(_) | Denied::StepsLimit(_)))) && !payments.is_empty() {
            // What is left of the payments may be within the limit although they are not.
            let client = self.client();
            client.catch_up().await?;
            let totals = client.refund_totals(&payments).await?;
            let refunded = payments.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))).collect();
            allowed = rights.check_transaction(name, &own_holds, prepared, &refunded);
        }
        self.may_use(id)?;
        for (number, step) in transaction.steps.iter().enumerate() {
            if let StepSummary { kind: LineKind::Hold, related: Some(id) } = step.summary() {
                self.may_use(id).map_err(|problem| problem.in_step(number))?;
            }
        }
        allowed.or_else(|(step, denied)| self.enforce(Err(denied)).map_err(|problem| problem.in_step(step)))
    }
}
