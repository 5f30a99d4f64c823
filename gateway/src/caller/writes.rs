//! Authorizes a caller's writes: applies its [`Rights`](crate::rights::Rights) to steps, and checks the id.
//!
//! Anyone can guess a name or an id. So nothing is said about an account, hold or payment, not even why it cannot be
//! refunded or which asset it has, until the caller is known to have access to it.

use axum::http::StatusCode;
use raftbank_client::api::{FactsQuery, codes};
use raftbank_client::bodies::NewStep;
use raftbank_client::ledger::{
    Account, AmountLimit, Entry, Metadata, Operation, Pending, RelatedHold, RequestId, Step,
};
use raftbank_client::{Built, Draft, Facts, Form, Freshness, RecordedEntry, request_id};

use super::Caller;
use crate::problem::Problem;
use crate::rights::{Denied, Hold, Role};

impl Caller {
    /// Checks that the token may write under this id.
    ///
    /// # Errors
    /// The id is reserved for another token, or lacks this one's prefix.
    pub fn may_use(&self, id: &RequestId) -> Result<(), Problem> {
        crate::access_log::note_key(id);
        self.enforce(self.app.tokens.borrow().check_id(&self.token, id))
    }

    /// Checks that the token may submit this operation, which is not made of steps, under this id.
    ///
    /// # Errors
    /// Access is denied.
    pub fn may(&self, id: &RequestId, operation: &Operation) -> Result<(), Problem> {
        self.may_use(id)?;
        self.enforce(self.token.rights.check_control(operation))
    }

    /// Runs `decide` with all that it takes to build and authorize a draft.
    ///
    /// # Errors
    /// That of `decide`, or no node responds.
    pub async fn with_facts<T>(
        &self,
        draft: Draft<'_>,
        decide: impl FnMut(&Facts) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        self.app.assets.with_facts(|freshness| self.query(draft, freshness), decide).await
    }

    fn query(&self, draft: Draft<'_>, freshness: Freshness) -> FactsQuery {
        let mut query = draft.query(freshness);
        let rights = &self.token.rights;
        if rights.has(Role::Spend) {
            query.entries.extend(query.holds.clone());
        }
        query
    }

    /// Precedes building a step, whose errors would describe what it names. Malformed names pass, and are refused there.
    ///
    /// # Errors
    /// It names something foreign.
    pub fn may_name(&self, step: &NewStep, earlier: &[NewStep], facts: &Facts) -> Result<(), Problem> {
        let rights = &self.token.rights;
        let is_placed = |hold: &str| earlier.iter().any(|step| matches!(step, NewStep::Hold { id, .. } if id == hold));
        let may_pay = |from: &str, to: &str| match (Account::parse(from), Account::parse(to)) {
            (Ok(from), Ok(to)) => self.enforce(rights.check_payment(&from, &to)),
            _ => Ok(()),
        };
        match step {
            _ if rights.sees_all() => Ok(()),
            NewStep::Transfer { from, to, .. } => may_pay(from, to),
            NewStep::Draw { from, to, .. } | NewStep::Sweep { from, to, .. } | NewStep::Hold { from, to, .. } => {
                from.0.iter().try_for_each(|source| may_pay(source, to))
            }
            NewStep::Open { account, .. } => {
                Account::parse(account).map_or(Ok(()), |account| self.enforce(rights.check_open(&account, 0)))
            }
            NewStep::Post { hold, .. } | NewStep::Adjust { hold, .. } | NewStep::Void { hold } => {
                if is_placed(hold) {
                    Ok(())
                } else {
                    self.visible_hold(&request_id(hold)?, facts).map(drop)
                }
            }
            NewStep::Reverse { request, step, .. } => {
                if is_placed(request) {
                    Ok(())
                } else {
                    self.see_refunded(&request_id(request)?, step.number(), facts)
                }
            }
        }
    }

    /// Checks that the token may take these steps under this id, apart from [their sum](Caller::within_limit).
    ///
    /// # Errors
    /// Access is denied, and the problem names the step.
    pub fn may_take(&self, id: &RequestId, built: &Built, facts: &Facts) -> Result<(), Problem> {
        self.may_use(id)?;
        for (number, step) in built.transaction.steps.iter().enumerate() {
            if let Step::Hold { id, .. } = step {
                self.may_use(id).map_err(|problem| problem.in_step(number))?;
            }
        }
        let own = built.holds.iter().filter(|(id, hold)| self.has_placed(id, hold, facts));
        let own = own.map(|(id, _)| id.clone()).collect();
        let checked = self.token.rights.check_steps(&self.token.name, &own, &built.transaction, &built.holds);
        checked.map_err(|(step, denied)| self.deny(denied).in_step(step))
    }

    /// Checks the steps' sum against the token's limit. Returns the limit that the ledger must enforce on the rest.
    ///
    /// # Errors
    /// They exceed it, and the problem names the step.
    pub fn within_limit(&self, id: &RequestId, built: &Built, facts: &Facts) -> Result<Option<AmountLimit>, Problem> {
        if !self.token.rights.is_limited() {
            return Ok(None);
        }
        let budget = self.token.rights.budget(&built.transaction, &built.holds, &facts.refunded);
        if budget.excess.is_some() && budget.stated_amounts_fit {
            // The excess rests on a read. The node may be behind, or the state has changed since the first attempt.
            facts.require(Freshness::Current)?;
            if facts.entries.get(id).is_some_and(|first| self.is_author(first)) {
                return Ok(budget.limit);
            }
        }
        budget.excess.map_or(Ok(budget.limit), |(step, denied)| Err(self.deny(denied).in_step(step)))
    }

    /// A hold that the caller wants to end, in any status.
    ///
    /// # Errors
    /// It does not exist, or the caller has no access to it.
    pub async fn hold(&self, id: &RequestId) -> Result<Hold, Problem> {
        let read = |facts: &Facts| {
            let pending = self.visible_hold(id, facts)?.clone();
            Ok(Hold { is_own: self.has_placed(id, &pending, facts), pending })
        };
        self.with_facts(Draft::new(&[NewStep::Void { hold: id.to_string() }], Form::Single), read).await
    }

    /// Whether an entry that was found under `id` is about one of its accounts. `hold` is that of a single post or void.
    pub fn sees_entry(&self, id: &RequestId, entry: &Entry, hold: Option<Pending>) -> bool {
        let request = &entry.request;
        let rights = &self.token.rights;
        let hold = request.operation.ended_hold_of_single_verb().zip(hold);
        let holds = Vec::from_iter(hold.map(|(id, hold)| RelatedHold::new(id.clone(), hold)));
        let lines = entry.lines(&holds);
        // The id of a transaction's hold leads to the transaction, of which a restricted token sees only some steps.
        if !rights.sees_all() && request.id != *id {
            return lines.iter().any(|line| line.hold == Some(id) && rights.sees_line(line));
        }
        rights.sees_request(request, &lines)
    }

    /// The current state of a hold as the token may see it, and its metadata. It fails where a capture would, so that
    /// it discloses no more.
    ///
    /// # Errors
    /// It does not exist, the caller has no access to it, or no node responds.
    pub async fn current_hold(&self, id: &RequestId) -> Result<(Pending, Metadata), Problem> {
        let _turn = self.short_read().await?;
        let mut query = FactsQuery::default();
        query.holds.push(id.to_string());
        query.entries.push(id.to_string());
        let facts = self.client().facts(query, Freshness::Current).await?;
        let hold = match self.visible_hold(id, &facts) {
            Err(problem) if problem.status == StatusCode::FORBIDDEN => {
                return Err(
                    Denied::Id(format!("request {id} does not exist, or your token has no access to it")).into()
                );
            }
            hold => hold?,
        };
        let metadata = facts.entries.get(id).map(|placing| placing.entry.request.metadata.clone());
        let hold = self.token.rights.visible_hold(hold).expect("the token sees one of its parties");
        Ok((hold, metadata.unwrap_or_default()))
    }

    fn visible_hold<'a>(&self, id: &RequestId, facts: &'a Facts) -> Result<&'a Pending, Problem> {
        let rights = &self.token.rights;
        if let Some(hold) = facts.holds.get(id) {
            let is_visible = hold.parties().any(|account| rights.sees(account));
            return if is_visible { Ok(hold) } else { Err(self.deny_foreign(id, facts)) };
        }
        // That a foreign request is no hold would say what kind it is.
        match self.visible_entry(id, facts) {
            Err(problem) if problem.status != StatusCode::NOT_FOUND => Err(problem),
            _ => Err(Problem::new(StatusCode::NOT_FOUND, "unknown_pending", format!("hold {id} does not exist"))),
        }
    }

    fn see_refunded(&self, id: &RequestId, step: Option<u8>, facts: &Facts) -> Result<(), Problem> {
        let entry = self.visible_entry(id, facts)?;
        let rights = &self.token.rights;
        if rights.sees_all() || entry.request.id != *id || !entry.request.operation.has_steps() {
            return Ok(());
        }
        let mut lines = entry.lines(&[]);
        lines.retain(|line| step.is_none_or(|step| usize::from(step) == line.step));
        let sees_all = !lines.is_empty() && lines.iter().all(|line| rights.sees_line(line));
        if sees_all { Ok(()) } else { Err(self.deny(Denied::Foreign)) }
    }

    fn visible_entry<'a>(&self, id: &RequestId, facts: &'a Facts) -> Result<&'a Entry, Problem> {
        let recorded = facts.entry(id).map_err(|error| match error.code.as_str() {
            codes::UNKNOWN_REQUEST if !self.may_learn_is_unused(id) => self.deny(Denied::Foreign),
            _ => Problem::from(error).of_lookup(),
        })?;
        let entry = &recorded.entry;
        let hold = entry.request.operation.ended_hold_of_single_verb().and_then(|id| facts.holds.get(id)).cloned();
        let has_access = self.token.rights.sees_all() || self.is_author(recorded) || self.sees_entry(id, entry, hold);
        if has_access { Ok(entry) } else { Err(self.deny_foreign(id, facts)) }
    }

    /// An unused id is denied only after a quorum check. Where the caller may not learn that an id is unused, a foreign
    /// one must wait for that check too.
    fn deny_foreign(&self, id: &RequestId, facts: &Facts) -> Problem {
        match facts.require(Freshness::Current) {
            Err(stale) if !self.may_learn_is_unused(id) => stale.into(),
            _ => self.deny(Denied::Foreign),
        }
    }

    /// As in [`Hold::is_own`].
    fn has_placed(&self, id: &RequestId, hold: &Pending, facts: &Facts) -> bool {
        if self.token.rights.has(Role::Spend) {
            facts.entries.get(id).is_some_and(|placing| self.is_author(placing))
        } else {
            hold.not_by.as_ref() == Some(&self.token.name)
        }
    }

    /// Whether it wrote this request.
    pub fn is_author(&self, recorded: &RecordedEntry) -> bool {
        self.token.is_author(recorded.entry.request.by.as_ref(), recorded.time_ms)
    }
}
