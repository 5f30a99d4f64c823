//! Authorizes a caller's writes: fetches what [`Rights`](crate::rights::Rights) needs to decide, and checks the id.

use std::collections::BTreeSet;

use raftbank_client::api::HELD_ROWS_MAX;
use raftbank_client::ledger::{Account, AmountLimit, LineKind, Operation, RequestId, Step, StepSummary};
use raftbank_client::{ApiError, Prepared};

use super::Caller;
use crate::problem::Problem;
use crate::rights::{Budget, Denied, Hold, Refunded};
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

    /// Checks that the token may post this hold under this id, apart from its limit.
    ///
    /// # Errors
    /// Access is denied.
    pub fn may_post(&self, id: &RequestId, hold: &Hold) -> Result<(), Problem> {
        self.may_use(id)?;
        self.enforce(match self.token.rights.check_post(hold) {
            Err(Denied::Account(_)) => Err(Denied::Foreign),
            allowed => allowed,
        })
    }

    /// Checks that the token may take these steps under this id, apart from [their sum](Caller::within_limit).
    ///
    /// # Errors
    /// Access is denied, and the problem names the step. Or no node responds.
    pub async fn may_transact(&self, id: &RequestId, prepared: &Prepared) -> Result<(), Problem> {
        let (Token { name, rights, .. }, transaction) = (&*self.token, &prepared.transaction);
        self.may_use(id)?;
        for (number, step) in transaction.steps.iter().enumerate() {
            if let StepSummary { kind: LineKind::Hold, related: Some(id) } = step.summary() {
                self.may_use(id).map_err(|problem| problem.in_step(number))?;
            }
        }
        let mut own_holds = BTreeSet::new();
        let existing = transaction.used_holds().filter(|id| transaction.hold_ids().all(|placed| placed != *id));
        for id in BTreeSet::from_iter(existing) {
            if let Some(hold) = prepared.holds.get(id)
                && self.created(id, hold).await?
            {
                own_holds.insert(id.clone());
            }
        }
        rights.check_steps(name, &own_holds, prepared).map_err(|(step, denied)| self.deny(denied).in_step(step))
    }

    /// Checks the steps' sum against the token's limit. Returns the limit that the ledger must enforce on the rest.
    ///
    /// # Errors
    /// They exceed it, and the problem names the step. Or no node responds.
    pub async fn within_limit(&self, id: &RequestId, prepared: &Prepared) -> Result<Option<AmountLimit>, Problem> {
        if !self.token.rights.is_limited() {
            return Ok(None);
        }
        let mut budget = self.budget(prepared).await?;
        if budget.excess.is_some() && budget.stated_amounts_fit {
            // The excess rests on a read. The node may be behind, or the state has changed since the first attempt.
            let (client, mut current) = (self.client(), prepared.clone());
            client.catch_up().await?;
            if self.has_written(id).await? {
                return Ok(budget.limit);
            }
            for holds in Vec::from_iter(prepared.holds.keys().map(ToString::to_string)).chunks(HELD_ROWS_MAX) {
                current.holds.extend(client.held_by_id(holds.to_vec()).await?.rows);
            }
            budget = self.budget(&current).await?;
        }
        budget.excess.map_or(Ok(budget.limit), |(step, denied)| Err(self.deny(denied).in_step(step)))
    }

    async fn budget(&self, prepared: &Prepared) -> Result<Budget, ApiError> {
        let (transaction, mut refunded) = (&prepared.transaction, Refunded::new());
        if transaction.steps.iter().any(|step| matches!(step, Step::Refund { amount: None, .. })) {
            let ids = Vec::from_iter(BTreeSet::from_iter(transaction.refunded_ids()).into_iter().cloned());
            let totals = self.client().refund_totals(&ids).await?;
            refunded.extend(ids.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))));
        }
        Ok(self.token.rights.budget(prepared, &refunded))
    }

    /// Whether the chain has a request of the token's under this id. Nothing can execute under it any more.
    async fn has_written(&self, id: &RequestId) -> Result<bool, ApiError> {
        match self.client().look_up(id).await {
            Err(error) if error.code == "unknown_request" => Ok(false),
            found => Ok(self.wrote(&found?)),
        }
    }
}
