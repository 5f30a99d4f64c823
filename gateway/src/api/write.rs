//! The path of every write: it is authorized by its effect, sent or dry-run under its id, and its outcome becomes the
//! response.

use std::borrow::Cow;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use raftbank_client::bodies::{Amount, NewMetadata, NewStep, WrittenBody};
use raftbank_client::ledger::{
    AmountLimit, Day, LEVEL_KEY, Money, Operation, Request, RequestId, Step, Transaction, WALLET_LEVEL,
};
use raftbank_client::{ApiError, Culprit, NodeClient, Prepared, WriteOptions, WriteReport, money};

use super::json::json;
use super::query::Mode;
use super::{lookup, transactions};
use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::{Hold, is_by_id};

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
    /// What the token's limit leaves for the amounts that the request does not state.
    limit: Option<AmountLimit>,
    /// Whether it is a refund without an amount.
    is_remainder: bool,
    /// The caller did not write it as a transaction, so a step number would only confuse.
    hides_step: bool,
}

/// A refund as a caller asks for it.
#[derive(Clone, Debug)]
pub struct Refund {
    /// The id of the payment, or of a hold that was posted.
    pub payment: RequestId,
    /// One step or leg of it, from 0.
    pub step: Option<u8>,
    /// `None`: whatever has not been refunded yet.
    pub amount: Option<Amount>,
    /// The expected asset.
    pub asset: Option<String>,
    /// Free text.
    pub memo: String,
}

impl<'a> Write<'a> {
    /// Any operation but a transaction. `hold` is the hold that a post or a void ends.
    ///
    /// # Errors
    /// The caller may not make it, or an argument is too long.
    pub fn new(
        caller: &'a Caller,
        id: RequestId,
        date: Option<Day>,
        operation: Operation,
        hold: Option<&Hold>,
    ) -> Result<Self, Problem> {
        caller.may(&id, &operation, hold).map_err(|problem| problem.of(id.as_str()))?;
        let is_open_ended = matches!(operation, Operation::Post { amount: None, .. });
        let limit = hold.filter(|_| is_open_ended).and_then(|hold| caller.token.rights.limit_of_post(&hold.pending));
        Ok(Self { limit, ..Self::authorized(caller, id, date, operation)? })
    }

    /// A single post. Unlike [`Write::new`], it lets a retry through after the hold has outgrown the token's limit.
    ///
    /// # Errors
    /// As [`Write::new`]. Or no node responds.
    pub async fn post(
        caller: &'a Caller,
        id: RequestId,
        date: Option<Day>,
        (pending, hold): (RequestId, &Hold),
        amount: Option<Money>,
        memo: String,
    ) -> Result<Self, Problem> {
        let step = Step::Post { hold: pending.clone(), amount, memo: memo.clone() };
        let holds = [(pending.clone(), hold.pending.clone())].into();
        let as_step = Prepared { transaction: Transaction::new(vec![step], Vec::new()), holds };
        let limit = async {
            caller.may_post(&id, hold)?;
            caller.within_limit(&id, &as_step).await
        };
        let limit = limit.await.map_err(|problem| problem.without_step().of(id.as_str()))?;
        Ok(Self { limit, ..Self::authorized(caller, id, date, Operation::Post { pending, amount, memo })? })
    }

    /// A transaction from its steps.
    ///
    /// # Errors
    /// A step is malformed, refers to nothing, or is not allowed. The problem names it.
    pub async fn transaction(
        caller: &'a Caller,
        id: RequestId,
        date: Option<Day>,
        steps: &[NewStep],
    ) -> Result<Self, Problem> {
        let prepared = transactions::prepare(caller, &id, steps).await.map_err(|problem| problem.of(id.as_str()))?;
        Self::prepared(caller, id, date, prepared).await
    }

    /// A transaction that [`NodeClient::transaction`](raftbank_client::NodeClient::transaction) has built.
    ///
    /// # Errors
    /// A step is not allowed.
    pub async fn prepared(
        caller: &'a Caller,
        id: RequestId,
        date: Option<Day>,
        prepared: Prepared,
    ) -> Result<Self, Problem> {
        let in_request = |problem: Problem| problem.of(id.as_str());
        caller.may_transact(&id, &prepared).await.map_err(in_request)?;
        let limit = caller.within_limit(&id, &prepared).await.map_err(in_request)?;
        let operation = Operation::Transaction(Box::new(prepared.transaction));
        Ok(Self { limit, ..Self::authorized(caller, id, date, operation)? })
    }

    /// A refund: the single verb where that can do it, so that it works at feature level 1, and else a transaction.
    ///
    /// # Errors
    /// There is no such payment, it cannot be refunded, or not by this caller.
    pub async fn refund(caller: &'a Caller, id: RequestId, date: Option<Day>, refund: Refund) -> Result<Self, Problem> {
        let Refund { payment, step, amount, asset, memo } = refund;
        let in_request = |problem: Problem| problem.of(id.as_str());
        caller.may_use(&id).map_err(in_request)?;
        lookup::check_refundable(caller, &payment, step).await.map_err(in_request)?;
        let amount = amount.as_ref().map(|amount| amount.0.as_str());
        let refund = caller.client().refund(Some(&id), &payment, step, amount, memo).await;
        let refund = refund.map_err(|error| in_request(Problem::from(error).of_lookup()))?;
        let wrong_asset = refund.check_asset(asset.as_deref()).map_err(|error| in_request(error.into()));
        let write = match refund.operation {
            Operation::Transaction(transaction) => {
                let prepared = Prepared { transaction: *transaction, holds: refund.holds };
                Self::prepared(caller, id, date, prepared).await.map_err(Problem::without_step)?
            }
            single => Self::new(caller, id, date, single, None)?,
        };
        // Authorize first, so that an error cannot disclose the asset of a foreign account.
        wrong_asset?;
        Ok(Self { is_remainder: refund.is_remainder, hides_step: true, ..write })
    }

    fn authorized(caller: &'a Caller, id: RequestId, date: Option<Day>, operation: Operation) -> Result<Self, Problem> {
        caller.token.rights.check_date(date).map_err(|denied| caller.deny(denied).of(id.as_str()))?;
        let request = raftbank_client::request(id.clone(), date, operation);
        let request = request.map_err(|error| Problem::from(error).of(id.as_str()))?;
        Ok(Self { caller, request, limit: None, is_remainder: false, hides_step: false })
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
        Ok(Done(WrittenBody::from(&self.execute(mode == Mode::DryRun).await?)))
    }

    /// Sends it, and waits for its outcome.
    ///
    /// # Errors
    /// The ledger refuses it, or there is no outcome.
    pub async fn send(&self) -> Result<Done, Problem> {
        self.run(Mode::Commit).await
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
        let Self { caller, request, limit, is_remainder, .. } = self;
        let in_request = |problem: Problem| {
            let problem = problem.of(request.id.as_str());
            if is_dry_run { problem.of_dry_run() } else { problem }
        };
        let options = WriteOptions { is_dry_run, is_remainder: *is_remainder, has_generated_id: false };
        let (client, mut sent) = (caller.client(), Cow::Borrowed(request));
        if let Some(limit) = limit {
            // Boxed, so that the rare path does not enlarge the future of every payment.
            sent = Box::pin(limited(&client, request, limit)).await.map_err(in_request)?;
        }
        let mut report = client.execute(&sent, options).await.map_err(|error| in_request(error.into()))?;
        if let Err(problem) = Problem::unless_committed(&report.written) {
            return Err(in_request(problem.blaming(&self.visible(report.culprit))));
        }
        // A payer does not learn the payee's balance.
        report.balances.retain(|after| caller.token.rights.sees(&after.name));
        Ok(report)
    }

    /// A write that refers to another one by id does not reveal that one's accounts to a token without access to them.
    fn visible(&self, culprit: Culprit) -> Culprit {
        let is_by_id = match &self.request.operation {
            Operation::Transaction(all) => culprit.step.and_then(|step| all.steps.get(step)).is_none_or(is_by_id),
            single => matches!(single, Operation::Post { .. } | Operation::Void { .. } | Operation::Reverse { .. }),
        };
        let account = culprit.account.filter(|account| !is_by_id || self.caller.token.rights.sees(account));
        Culprit { account, step: culprit.step.filter(|_| !self.hides_step), ..culprit }
    }
}

/// The request with its limit, if the chain's feature level allows one.
async fn limited<'r>(
    client: &NodeClient,
    request: &'r Request,
    limit: &AmountLimit,
) -> Result<Cow<'r, Request>, Problem> {
    // The level never decreases, so any node can vouch for a high one, but only a quorum for a low one.
    if !takes_limits(client, true).await? && !takes_limits(client, false).await? {
        return Ok(Cow::Borrowed(request));
    }
    let limited = request.clone().with_limit(limit.clone());
    limited.map(Cow::Owned).map_err(|error| Problem::usage("bad_argument", error.to_string()))
}

async fn takes_limits(client: &NodeClient, local: bool) -> Result<bool, ApiError> {
    match client.get(LEVEL_KEY, local).await {
        Err(error) if error.code == "unknown_key" => Ok(false),
        found => Ok(String::from_utf8_lossy(&found?.value).parse().is_ok_and(|level: u32| level >= WALLET_LEVEL)),
    }
}

/// [`Write::new`] and [`Write::send`] in one.
///
/// # Errors
/// As [`Write::new`] and [`Write::send`].
pub async fn send(
    caller: &Caller,
    id: RequestId,
    date: Option<Day>,
    operation: Operation,
    hold: Option<&Hold>,
) -> Result<Done, Problem> {
    Write::new(caller, id, date, operation, hold)?.send().await
}

/// Checks the asset that the caller has stated, if any.
///
/// # Errors
/// `wrong_asset`. A caller that may not make the write is denied first, and does not learn a foreign account's asset.
pub fn check_asset(
    caller: &Caller,
    id: &RequestId,
    stated: Option<&str>,
    operation: &Operation,
    hold: Option<&Hold>,
) -> Result<(), Problem> {
    let Err(wrong) = money::check_assets(stated, operation, hold.map(|hold| &hold.pending)) else { return Ok(()) };
    Err(caller.may(id, operation, hold).err().unwrap_or_else(|| wrong.into()).of(id.as_str()))
}
