//! The path of every write: its steps are built and authorized, it is sent or dry-run under its id, and the node's reply
//! becomes the response.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use raftbank_client::api::codes;
use raftbank_client::bodies::{NewMetadata, NewStep, WrittenBody};
use raftbank_client::ledger::{Day, LineKind, Operation, Request, RequestId, STEPS_MAX, WALLET_LEVEL};
use raftbank_client::{Culprit, Draft, Facts, Form, Freshness, StepError, WriteOptions, WriteReport};

use super::json::json;
use super::query::Mode;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::is_by_id;

/// A write that committed: 201, or 200 for a duplicate or a dry run.
pub struct Done(pub WrittenBody);

impl IntoResponse for Done {
    fn into_response(self) -> Response {
        let is_new = !self.0.duplicate && self.0.dry_run.is_none();
        (if is_new { StatusCode::CREATED } else { StatusCode::OK }, json(&self.0, None)).into_response()
    }
}

/// A write that the caller may make, ready for [`Write::send`] or [`Write::dry_run`].
#[derive(Debug)]
pub struct Write<'a> {
    caller: &'a Caller,
    /// The request.
    pub request: Request,
    /// The leader may reduce it to what is left of the payment that it refunds.
    pub is_remainder: bool,
    /// Unless the caller wrote a transaction, a step number would only confuse.
    form: Form,
}

impl<'a> Write<'a> {
    /// An operation that is not made of steps, such as a freeze.
    ///
    /// # Errors
    /// The caller may not make it, or an argument is too long.
    pub fn control(caller: &'a Caller, id: RequestId, operation: Operation) -> Result<Self, Problem> {
        let request =
            caller.may(&id, &operation).and_then(|()| Ok(raftbank_client::request(id.clone(), None, operation)?));
        let request = request.map_err(|problem| problem.of(id.as_str()))?;
        Ok(Self { caller, request, is_remainder: false, form: Form::Single })
    }

    /// Builds and authorizes steps, with at most one read unless they name something that the node lacks.
    ///
    /// # Errors
    /// A step is malformed, refers to nothing, or is not allowed. Or no node responds.
    pub async fn of(
        caller: &'a Caller,
        id: RequestId,
        date: Option<Day>,
        steps: &[NewStep],
        form: Form,
    ) -> Result<Self, Problem> {
        let build = |facts: &Facts| Self::from_facts(caller, &id, date, steps, form, facts);
        caller.with_facts(draft(&id, date, steps, form), build).await.map_err(|problem| problem.of(id.as_str()))
    }

    /// [`Write::of`] with facts that were read already.
    ///
    /// # Errors
    /// As [`Write::of`], or the facts are stale.
    pub fn from_facts(
        caller: &'a Caller,
        id: &RequestId,
        date: Option<Day>,
        steps: &[NewStep],
        form: Form,
        facts: &Facts,
    ) -> Result<Self, Problem> {
        let denial = |problem: Problem| if form == Form::Transaction { problem } else { problem.without_step() };
        let invalid = |failed| invalid_step(failed, steps, form);
        if form == Form::Single && matches!(steps, [NewStep::Reverse { .. } | NewStep::Open { .. }]) {
            caller.may_use(id)?;
        }
        // Too many steps are not worth checking, because the draft refuses them.
        if steps.len() <= STEPS_MAX {
            for (number, step) in steps.iter().enumerate() {
                caller.may_name(step, &steps[..number], facts).map_err(|problem| denial(problem.in_step(number)))?;
            }
        }
        let built = draft(id, date, steps, form).build(facts).map_err(invalid)?;
        caller.may_take(id, &built, facts).map_err(denial)?;
        caller.token.rights.check_date(date).map_err(|denied| caller.deny(denied))?;
        let limit = caller.within_limit(id, &built, facts).map_err(denial);
        let is_remainder = built.is_remainder;
        let operation = built.into_operation().map_err(invalid);
        // Routes differ in which of two mistakes they report.
        let (limit, operation) = match (limit, operation) {
            (_, Err(objection)) if form == Form::Transaction => return Err(objection),
            (limit, operation) => (limit?, operation?),
        };
        // The single verb of a refund states its amount.
        let limit = limit.filter(|_| operation.single_kind() != Some(LineKind::Refund));
        let mut request = raftbank_client::request(id.clone(), date, operation)?;
        match limit {
            Some(limit) if facts.level >= WALLET_LEVEL => {
                request =
                    request.with_limit(limit).map_err(|error| Problem::usage("bad_argument", error.to_string()))?;
            }
            // The level never decreases, so any node can vouch for a high one, but only a quorum for a low one.
            Some(_) => facts.require(Freshness::Current)?,
            None => {}
        }
        Ok(Self { caller, request, is_remainder, form })
    }

    /// Adds metadata.
    ///
    /// # Errors
    /// `bad_metadata`.
    pub fn with_metadata(self, metadata: NewMetadata) -> Result<Self, Problem> {
        if metadata.0.is_empty() {
            return Ok(self);
        }
        let id = self.request.id.clone();
        let request = raftbank_client::with_metadata(self.request, metadata);
        Ok(Self { request: request.map_err(|error| Problem::from(error).of(id.as_str()))?, ..self })
    }

    /// Sends it or dry-runs it, as the query string says.
    ///
    /// # Errors
    /// As [`Write::send`].
    pub async fn run(&self, mode: Mode) -> Result<Done, Problem> {
        Ok(Done(WrittenBody::from(&self.execute(mode.is_dry_run).await?)))
    }

    /// Sends it, and waits for its outcome.
    ///
    /// # Errors
    /// The ledger refuses it, or there is no outcome.
    pub async fn send(&self) -> Result<Done, Problem> {
        self.run(Mode::default()).await
    }

    /// The report that [`Write::send`] would lead to.
    ///
    /// # Errors
    /// The refusal that it would get, or no node responds.
    pub async fn dry_run(&self) -> Result<WriteReport, Problem> {
        self.execute(true).await
    }

    /// Runs the client's write pipeline, and removes what the caller may not see.
    async fn execute(&self, is_dry_run: bool) -> Result<WriteReport, Problem> {
        let Self { caller, request, is_remainder, .. } = self;
        let in_request = |problem: Problem| {
            let problem = problem.of(request.id.as_str());
            if is_dry_run { problem.of_dry_run() } else { problem }
        };
        let options = WriteOptions { is_dry_run, is_remainder: *is_remainder, has_generated_id: false };
        let mut report = match caller.client().execute(request, options).await {
            Ok(report) => report,
            Err(mut error) => {
                if error.code == codes::ID_REUSED {
                    // Boxed, so that it does not enlarge the future of every payment.
                    let mut messages = Box::pin(explain_reuse(caller, vec![request.id.to_string()])).await;
                    error.message = messages.remove(request.id.as_str()).unwrap_or(error.message);
                }
                return Err(in_request(error.into()));
            }
        };
        if let Err(problem) = Problem::unless_committed(&report.written) {
            return Err(in_request(problem.blaming(&self.visible(report.culprit))));
        }
        // A payer does not learn the payee's balance.
        report.balances.retain(|after| caller.token.rights.sees(&after.name));
        Ok(report)
    }

    /// A write that refers to another one by id does not reveal that one's accounts to a token without access to them.
    fn visible(&self, culprit: Culprit) -> Culprit {
        let steps = self.request.steps();
        let is_by_id = match culprit.step.and_then(|step| steps.get(step)) {
            Some(step) => is_by_id(step),
            None => self.request.transaction().is_some() || steps.iter().any(is_by_id),
        };
        let account = culprit.account.filter(|account| !is_by_id || self.caller.token.rights.sees(account));
        let step = if self.form == Form::Transaction { culprit.step } else { None };
        Culprit { account, step, ..culprit }
    }
}

/// Better messages for `id_reused`, by id. A token with limited access learns only the outcomes of its own requests.
pub async fn explain_reuse(caller: &Caller, ids: Vec<String>) -> BTreeMap<String, String> {
    caller.client().explain_reuse(ids, |recorded| caller.token.rights.sees_all() || caller.is_author(recorded)).await
}

fn draft<'a>(id: &'a RequestId, date: Option<Day>, steps: &'a [NewStep], form: Form) -> Draft<'a> {
    let mut draft = Draft::new(steps, form);
    draft.id = Some(id);
    draft.date = date;
    draft.needs_accounts = form != Form::Transaction;
    draft
}

fn invalid_step(StepError { step, error }: StepError, steps: &[NewStep], form: Form) -> Problem {
    let Some(number) = step else { return error.into() };
    let mut problem = Problem::from(error).of_lookup();
    if problem.code == codes::UNKNOWN_ACCOUNT {
        problem.account = match &steps[number] {
            NewStep::Transfer { to, .. } if form == Form::Deposit => Some(to.clone()),
            NewStep::Transfer { from, .. } => Some(from.clone()),
            NewStep::Hold { from, .. } => from.0.first().cloned(),
            _ => problem.account,
        };
    }
    match form {
        Form::Transaction => problem.in_step(number),
        Form::Linked => problem.in_leg(number),
        _ => problem,
    }
}
