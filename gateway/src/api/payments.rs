//! Payments: transfers alone, in batches and linked, cash, and what goes back.

use std::sync::Arc;

use axum::extract::{self, FromRequest, State};
use axum::response::Response;
use raftbank_client::api::{FailKind, Many, WriteOutcome, WriteResult, Written};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::ledger::{Account, LEGS_MAX, Leg, Money, Operation, Request};
use raftbank_client::{ApiError, Decided, money, request_id};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Amount, Body, BodyLimit, Key, Segment, day};
use super::json::json;
use super::query::NoQuery;
use super::responses::{IdHeader, Problems, Writes};
use super::write::{self, Done};
use crate::app::App;
use crate::assets::AssetsOf;
use crate::caller::Caller;
use crate::problem::Problem;

/// Most transfers of a batch.
const BATCH_MAX: usize = 8_192;
/// Longest body of a batch, in bytes.
const BATCH_BYTES_MAX: usize = 8 << 20;

/// All of this file.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(transfer))
        .routes(routes!(batch))
        .routes(routes!(linked))
        .routes(routes!(credit))
        .routes(routes!(debit))
        .routes(routes!(reverse))
}

/// A transfer between two accounts.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Transfer {
    /// The account to debit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// One transfer of a batch.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Row {
    /// The transfer's idempotency key.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub id: String,
    /// The account to debit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Independent transfers, each with its own outcome.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Batch {
    /// The transfers, in execution order.
    #[schema(min_items = 1, max_items = 8192)]
    pub transfers: Vec<Row>,
}

/// The outcomes of a batch.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Results {
    /// One result per transfer, in request order.
    pub results: Vec<RowResult>,
}

/// The outcome of one transfer of a batch: committed, or a problem with the `status` it would have had on its own.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum RowResult {
    /// Committed.
    Done(WrittenBody),
    /// Refused, not executed or unknown, as its `status` says.
    Problem(Problem),
}

/// One leg of a linked transfer.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkedLeg {
    /// The account to debit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
}

/// Transfers that commit atomically.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Linked {
    /// The legs, in execution order. Each sees the balances left by the previous ones.
    #[schema(min_items = 2, max_items = 128)]
    pub transfers: Vec<LinkedLeg>,
    /// Value date, such as 2026-11-30. Default: the day of execution, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// A deposit or a withdrawal.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Cash {
    /// Account name.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub account: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Options for a refund.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Reversal {
    /// The amount to refund. If absent or `null`: everything not yet refunded. A linked transfer can only be refunded
    /// in full.
    pub amount: Option<Amount>,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Reads an amount that goes from one account to the other.
///
/// # Errors
/// Name or amount are none, or the bank has no such account.
pub async fn money_between(
    app: &App,
    from: &str,
    to: &str,
    amount: &Amount,
) -> Result<(Account, Account, Money), Problem> {
    app.assets.of([[from, to]]).await?.money_between(from, to, &amount.0)
}

/// Transfer money.
///
/// A retry with the same `Idempotency-Key` and body is not executed again: it returns the original outcome, with
/// current balances. A 503 means that this attempt was not executed. A 504 means that the outcome is unknown: retry
/// with the same key until the status is 200, 201, 409 or 422.
#[utoipa::path(post, path = "/v1/transfers", tag = "payments", request_body = Transfer, params(IdHeader),
    responses(Writes))]
async fn transfer(
    State(app): State<Arc<App>>,
    caller: Caller,
    _: NoQuery,
    Key(id): Key,
    Body(body): Body<Transfer>,
) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    let (from, to, amount) = money_between(&app, &body.from, &body.to, &body.amount).await?;
    let operation = Operation::Transfer { from, to, amount, memo: body.memo };
    write::check_asset(&caller, &id, body.asset.as_deref(), &operation, None)?;
    write::send(&caller, id, date, operation, None).await
}

/// Submit a batch of transfers.
///
/// Each transfer has its own idempotency key and outcome. A 503 or 504 applies to the whole batch: resend it unchanged.
#[utoipa::path(post, path = "/v1/transfers/batch", tag = "payments", request_body = Batch,
    responses((status = 200, description = "The outcome of each transfer.", body = Results), Problems))]
async fn batch(
    State(app): State<Arc<App>>,
    caller: Caller,
    _: NoQuery,
    mut body: extract::Request,
) -> Result<Response, Problem> {
    // The place first, then the memory.
    let place = caller.large()?;
    body.extensions_mut().insert(BodyLimit(BATCH_BYTES_MAX));
    let Body(Batch { transfers: rows }) = Body::from_request(body, &app).await?;
    if !(1..=BATCH_MAX).contains(&rows.len()) {
        let why = format!("a batch must have 1 to {BATCH_MAX} transfers, but this one has {}", rows.len());
        return Err(Problem::usage("bad_batch", why));
    }
    caller.send_many(rows.len())?;
    let assets = app.assets.of(rows.iter().map(|row| [&*row.from, &*row.to])).await?;
    let requests: Vec<_> = rows.iter().map(|row| row.request(&assets, &caller)).collect();
    let mut parts = vec![Many::default()];
    for request in requests.iter().flatten().map(Request::encode) {
        if !parts.last_mut().is_some_and(|part| part.push(&request)) {
            // A node takes fewer bytes at a time than we do.
            let mut part = Many::default();
            part.push(&request);
            parts.push(part);
        }
    }
    // One answer for each that was sent.
    let sent = send(&caller, parts).await?;
    let mut refused = Vec::new();
    for (request, result) in requests.iter().flatten().zip(&sent) {
        if let Ok(written @ Written { outcome: WriteOutcome::Refused { .. }, .. }) = result {
            refused.push(Decided { operation: &request.operation, hold: None, written });
        }
    }
    let mut culprits = caller.bank().culprits(&refused).await.into_iter();
    let mut sent = sent.into_iter();
    let mut results = Vec::with_capacity(rows.len());
    for (row, request) in rows.iter().zip(requests) {
        let outcome = request.and_then(|_| {
            let written = sent.next().unwrap_or_else(|| Err(missing()))?;
            Problem::unless_committed(&written)
                .map_err(|problem| problem.blaming(&culprits.next().unwrap_or_default()))?;
            Ok(WrittenBody::new(&row.id, &written, &[]))
        });
        results.push(outcome.map_or_else(|problem| RowResult::Problem(problem.of(&row.id)), RowResult::Done));
    }
    app.metrics.batch(results.iter().map(RowResult::status));
    Ok(json(&Results { results }, Some(place)))
}

/// Sends the parts of a batch, one after the other. Behind one that fails no other is sent.
///
/// # Errors
/// The first one fails: nothing else was sent.
async fn send(caller: &Caller, parts: Vec<Many>) -> Result<Vec<WriteResult>, ApiError> {
    let (mut results, mut failed) = (Vec::new(), false);
    for part in parts.into_iter().filter(|part| !part.is_empty()) {
        let count = part.len();
        let sent = match failed {
            false => caller.bank().submit_many(part).await,
            true => Err(ApiError::new(
                FailKind::NotExecuted,
                "not_sent",
                "not sent because an earlier part of the batch failed",
            )),
        };
        match sent {
            Ok(sent) => results.extend(sent),
            Err(error) if results.is_empty() => return Err(error),
            Err(error) => {
                failed = true;
                results.resize(results.len() + count, Err(error));
            }
        }
    }
    Ok(results)
}

impl RowResult {
    /// The HTTP status that it would have had alone.
    fn status(&self) -> u16 {
        match self {
            Self::Done(written) if written.duplicate => 200,
            Self::Done(_) => 201,
            Self::Problem(problem) => problem.status,
        }
    }
}

/// The node has answered for fewer than it was asked.
fn missing() -> ApiError {
    ApiError::new(FailKind::Unknown, "outcome_unknown", "the node returned no result for this transfer")
}

impl Row {
    fn request(&self, assets: &AssetsOf, caller: &Caller) -> Result<Request, Problem> {
        let (id, date) = (request_id(&self.id)?, day(self.date.as_deref())?);
        let (from, to, amount) = assets.money_between(&self.from, &self.to, &self.amount.0)?;
        let operation = Operation::Transfer { from, to, amount, memo: self.memo.clone() };
        write::check_asset(caller, &id, self.asset.as_deref(), &operation, None)?;
        write::request(caller, id, date, operation, None)
    }
}

/// Submit a linked transfer.
///
/// The legs are atomic: either all commit or none does.
#[utoipa::path(post, path = "/v1/transfers/linked", tag = "payments", request_body = Linked, params(IdHeader),
    responses(Writes))]
async fn linked(
    State(app): State<Arc<App>>,
    caller: Caller,
    _: NoQuery,
    Key(id): Key,
    Body(body): Body<Linked>,
) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    if body.transfers.len() > LEGS_MAX {
        return Err(Problem::usage("bad_argument", format!("at most {LEGS_MAX} transfers can be linked")));
    }
    let assets = app.assets.of(body.transfers.iter().map(|leg| [&*leg.from, &*leg.to])).await?;
    let (mut legs, mut wrong_asset) = (Vec::with_capacity(body.transfers.len()), None);
    for (at, LinkedLeg { from, to, amount, asset, memo }) in body.transfers.into_iter().enumerate() {
        let (from, to, amount) = assets.money_between(&from, &to, &amount.0).map_err(|problem| problem.in_leg(at))?;
        if let Err(error) = money::check_asset(asset.as_deref(), amount.asset) {
            wrong_asset.get_or_insert(Problem::from(error).in_leg(at));
        }
        legs.push(Leg { from, to, amount, memo });
    }
    let operation = Operation::Linked { legs };
    if let Some(problem) = wrong_asset {
        // Rights first, as in `write::check_asset`.
        return Err(caller.may(&id, &operation, None).err().unwrap_or(problem).of(id.as_str()));
    }
    write::send(&caller, id, date, operation, None).await
}

/// Deposit money.
///
/// Credits the account from `world`. Requires the `cash` role.
#[utoipa::path(post, path = "/v1/credits", tag = "payments", request_body = Cash, params(IdHeader), responses(Writes))]
async fn credit(
    State(app): State<Arc<App>>,
    caller: Caller,
    _: NoQuery,
    Key(id): Key,
    Body(body): Body<Cash>,
) -> Result<Done, Problem> {
    let (date, (account, amount)) = (day(body.date.as_deref())?, body.read(&app).await?);
    let operation = Operation::Credit { account, amount, memo: body.memo };
    write::check_asset(&caller, &id, body.asset.as_deref(), &operation, None)?;
    write::send(&caller, id, date, operation, None).await
}

/// Withdraw money.
///
/// Debits the account to `world`. Requires the `cash` role.
#[utoipa::path(post, path = "/v1/debits", tag = "payments", request_body = Cash, params(IdHeader), responses(Writes))]
async fn debit(
    State(app): State<Arc<App>>,
    caller: Caller,
    _: NoQuery,
    Key(id): Key,
    Body(body): Body<Cash>,
) -> Result<Done, Problem> {
    let (date, (account, amount)) = (day(body.date.as_deref())?, body.read(&app).await?);
    let operation = Operation::Debit { account, amount, memo: body.memo };
    write::check_asset(&caller, &id, body.asset.as_deref(), &operation, None)?;
    write::send(&caller, id, date, operation, None).await
}

impl Cash {
    async fn read(&self, app: &App) -> Result<(Account, Money), Problem> {
        let (account, _, amount) = money_between(app, &self.account, &self.account, &self.amount).await?;
        Ok((account, amount))
    }
}

/// Refund a payment.
///
/// Returns money from the payee to the payer. Refunds cannot total more than the original amount.
#[utoipa::path(post, path = "/v1/requests/{id}/reverse", tag = "payments", request_body = Reversal,
    params(("id" = String, Path, description = "The payment's id. Write `.` as `~.` and `..` as `~..`."), IdHeader), responses(Writes))]
async fn reverse(
    caller: Caller,
    _: NoQuery,
    Segment(payment): Segment,
    Key(id): Key,
    Body(body): Body<Reversal>,
) -> Result<Done, Problem> {
    let (payment, date) = (request_id(&payment)?, day(body.date.as_deref())?);
    let amount = body.amount.as_ref().map(|amount| amount.0.as_str());
    let operation = caller.bank().reversal(Some(&id), &payment, amount, body.memo).await;
    let operation = operation.map_err(|error| Problem::from(error).of_lookup().of(id.as_str()))?;
    write::check_asset(&caller, &id, body.asset.as_deref(), &operation, None)?;
    write::submit(&caller, id, date, operation, None, amount.is_none()).await
}
