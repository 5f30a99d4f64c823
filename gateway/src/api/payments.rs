//! Payments: transfers alone, in batches and linked, cash, and what goes back.

use std::sync::Arc;

use axum::extract::{self, DefaultBodyLimit, FromRequest, Path, State};
use axum::response::Response;
use raftbank_client::ApiError;
use raftbank_client::api::{FailKind, Many, WriteResult};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::ledger::{Account, LEGS_MAX, Leg, Money, Operation, Request};
use raftbank_client::request_id;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::answers::{IdHeader, Problems, Writes};
use super::input::{Amount, Body, Checked, Key, day};
use super::json;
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

/// What became of a payment of a batch.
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
    /// How much; if not given, all that has not gone back yet. Linked transfers only go back as a whole.
    pub amount: Option<Amount>,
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
    Key(id): Key,
    Body(body): Body<Transfer>,
) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    let (from, to, amount) = money_between(&app, &body.from, &body.to, &body.amount).await?;
    write::send(&caller, id, date, Operation::Transfer { from, to, amount, memo: body.memo }, None).await
}

/// Pay many times at once.
///
/// Each payment has an id and an outcome of its own. 503 and 504 speak of the whole batch: send it again as it is.
#[utoipa::path(post, path = "/v1/transfers/batch", tag = "payments", request_body = Batch,
    responses((status = 200, description = "What became of each of them.", body = Results), Problems))]
async fn batch(State(app): State<Arc<App>>, caller: Caller, mut body: extract::Request) -> Result<Response, Problem> {
    // The place first, then the memory.
    let place = caller.large()?;
    DefaultBodyLimit::max(BATCH_BYTES_MAX).apply(&mut body);
    let Body(Batch { transfers: rows }) = Body::from_request(body, &app).await?;
    if !(1..=BATCH_MAX).contains(&rows.len()) {
        let why = format!("a batch has 1 to {BATCH_MAX} transfers, and this one has {}", rows.len());
        return Err(Problem::usage("bad_batch", why));
    }
    caller.send_many(rows.len())?;
    let assets = app.assets.of(rows.iter().map(|row| [&*row.from, &*row.to])).await?;
    let (mut parts, mut problems) = (vec![Many::default()], Vec::with_capacity(rows.len()));
    for row in &rows {
        let request = row.request(&assets, &caller).map(|request| request.encode());
        if let Ok(request) = &request
            && !parts.last_mut().is_some_and(|part| part.push(request))
        {
            // A node takes fewer bytes at a time than we do.
            let mut part = Many::default();
            part.push(request);
            parts.push(part);
        }
        problems.push(request.err());
    }
    // One answer for each that was sent.
    let mut sent = send(&caller, parts).await?.into_iter();
    let mut results = Vec::with_capacity(rows.len());
    for (row, problem) in rows.iter().zip(problems) {
        let outcome = match problem {
            Some(problem) => Err(problem),
            None => sent.next().map_or_else(|| Err(Problem::from(missing())), |result| outcome(&row.id, result)),
        };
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
            false => caller.bank().write_many(part).await,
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

fn outcome(id: &str, result: WriteResult) -> Result<WrittenBody, Problem> {
    let written = result?;
    Problem::unless_committed(&written)?;
    Ok(WrittenBody::new(id, &written, &[]))
}

impl Row {
    fn request(&self, assets: &AssetsOf, caller: &Caller) -> Result<Request, Problem> {
        let (id, date) = (request_id(&self.id)?, day(self.date.as_deref())?);
        let (from, to, amount) = assets.money_between(&self.from, &self.to, &self.amount.0)?;
        write::request(caller, id, date, Operation::Transfer { from, to, amount, memo: self.memo.clone() }, None)
    }
}

/// Pay several times, or not at all.
#[utoipa::path(post, path = "/v1/transfers/linked", tag = "payments", request_body = Linked, params(IdHeader),
    responses(Writes))]
async fn linked(
    State(app): State<Arc<App>>,
    caller: Caller,
    Key(id): Key,
    Body(body): Body<Linked>,
) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    if body.transfers.len() > LEGS_MAX {
        return Err(Problem::usage("bad_argument", format!("at most {LEGS_MAX} transfers can be linked")));
    }
    let assets = app.assets.of(body.transfers.iter().map(|leg| [&*leg.from, &*leg.to])).await?;
    let mut legs = Vec::with_capacity(body.transfers.len());
    for LinkedLeg { from, to, amount, memo } in body.transfers {
        let (from, to, amount) = assets.money_between(&from, &to, &amount.0)?;
        legs.push(Leg { from, to, amount, memo });
    }
    write::send(&caller, id, date, Operation::Linked { legs }, None).await
}

/// Take cash in.
#[utoipa::path(post, path = "/v1/credits", tag = "payments", request_body = Cash, params(IdHeader), responses(Writes))]
async fn credit(
    State(app): State<Arc<App>>,
    caller: Caller,
    Key(id): Key,
    Body(body): Body<Cash>,
) -> Result<Done, Problem> {
    let (date, (account, amount)) = (day(body.date.as_deref())?, body.read(&app).await?);
    write::send(&caller, id, date, Operation::Credit { account, amount, memo: body.memo }, None).await
}

/// Pay cash out.
#[utoipa::path(post, path = "/v1/debits", tag = "payments", request_body = Cash, params(IdHeader), responses(Writes))]
async fn debit(
    State(app): State<Arc<App>>,
    caller: Caller,
    Key(id): Key,
    Body(body): Body<Cash>,
) -> Result<Done, Problem> {
    let (date, (account, amount)) = (day(body.date.as_deref())?, body.read(&app).await?);
    write::send(&caller, id, date, Operation::Debit { account, amount, memo: body.memo }, None).await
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
    params(("id" = String, Path, description = "The payment's id."), IdHeader), responses(Writes))]
async fn reverse(
    caller: Caller,
    Checked(Path(payment)): Checked<Path<String>>,
    Key(id): Key,
    Body(body): Body<Reversal>,
) -> Result<Done, Problem> {
    let (payment, date) = (request_id(&payment)?, day(body.date.as_deref())?);
    let amount = body.amount.as_ref().map(|amount| amount.0.as_str());
    let operation = caller.bank().reversal(Some(&id), &payment, amount, body.memo).await;
    let operation = operation.map_err(|error| Problem::from(error).of_lookup().of(id.as_str()))?;
    write::send(&caller, id, date, operation, None).await
}
