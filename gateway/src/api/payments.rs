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

use super::answers::{IdHeader, Problems, Writes};
use super::input::{Amount, Body, BodyLimit, Key, Segment, day};
use super::json;
use super::query::NoQuery;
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

/// A payment from one account to another.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Transfer {
    /// Who pays.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// Who is paid.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// How much.
    pub amount: Amount,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// What it is for: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// The day that it counts for, such as 2026-11-30. If not given: the day on which it is done, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// A payment of a batch.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Row {
    /// Its id: the same one executes only once.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub id: String,
    /// Who pays.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// Who is paid.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// How much.
    pub amount: Amount,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// What it is for: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// The day that it counts for, such as 2026-11-30. If not given: the day on which it is done, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Many payments, each with an outcome of its own.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Batch {
    /// In the order in which they are done.
    #[schema(min_items = 1, max_items = 8192)]
    pub transfers: Vec<Row>,
}

/// What became of a batch.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Results {
    /// One for each payment, in their order.
    pub results: Vec<RowResult>,
}

/// What became of a payment of a batch: it was done, or it is a problem whose `status` is what it would have had alone.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum RowResult {
    /// It was done.
    Done(WrittenBody),
    /// It was refused, or has no outcome: `status` says which, as for a payment of its own.
    Problem(Problem),
}

/// A transfer that is done with others, or not at all.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkedLeg {
    /// Who pays.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// Who is paid.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// How much.
    pub amount: Amount,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// What it is for: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
}

/// Several transfers: all of them or none.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Linked {
    /// Each is done on what those before it left.
    #[schema(min_items = 2, max_items = 128)]
    pub transfers: Vec<LinkedLeg>,
    /// The day that they count for, such as 2026-11-30. If not given: the day on which they are done, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Cash that comes in or goes out.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Cash {
    /// Whose money it is.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub account: String,
    /// How much.
    pub amount: Amount,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// What it is for: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// The day that it counts for, such as 2026-11-30. If not given: the day on which it is done, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Money that goes back.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Reversal {
    /// How much. If absent or `null`: all that has not been refunded yet. Linked transfers only go back as a whole.
    pub amount: Option<Amount>,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// Why: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// The day that it counts for, such as 2026-11-30. If not given: the day on which it is done, in UTC.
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

/// Pay.
///
/// The header `Idempotency-Key` is the payment's id for ever. Sent again with the same content it is not executed again, and
/// answered as before, but with the balances of now. After a 503 this attempt did nothing. After a 504 nobody knows yet:
/// send it again with the same id until the answer is 200, 201, 409 or 422.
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

/// Pay many times at once.
///
/// Each payment has an id and an outcome of its own. 503 and 504 speak of the whole batch: send it again as it is.
#[utoipa::path(post, path = "/v1/transfers/batch", tag = "payments", request_body = Batch,
    responses((status = 200, description = "What became of each of them.", body = Results), Problems))]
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
        let why = format!("a batch has 1 to {BATCH_MAX} transfers, and this one has {}", rows.len());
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
            true => {
                Err(ApiError::new(FailKind::NotExecuted, "not_sent", "an earlier part of the batch has no outcome"))
            }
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
    ApiError::new(FailKind::Unknown, "outcome_unknown", "the node did not answer for this transfer")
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

/// Pay several times, or not at all.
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

/// Take cash in.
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

/// Pay cash out.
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

/// Give money back.
///
/// It goes back to whoever paid it, from whoever was paid, and never more than went.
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
