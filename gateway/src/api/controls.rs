//! Controls for operators: freezing, closing and annotating accounts, overdrafts, and the closed accounting period.

use std::sync::Arc;

use axum::Json;
use raftbank_client::bodies::NewMetadata;
use raftbank_client::ledger::{Account, Asset, Day, Operation, RequestId};
use raftbank_client::{account, money, when};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Amount, Body, Key, MetadataOnly, Segment};
use super::query::Mode;
use super::responses::{Problems, WriteParams, Writes};
use super::write::{Done, Write};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The routes of the controls.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(freeze))
        .routes(routes!(unfreeze))
        .routes(routes!(close_account))
        .routes(routes!(set_overdraft))
        .routes(routes!(annotate))
        .routes(routes!(period))
        .routes(routes!(close_period))
        .routes(routes!(reopen_period))
}

#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "it only describes the parameter")]
struct Name {
    /// Account name. Write `.` as `~.` and `..` as `~..`.
    account: String,
}

/// A new overdraft limit.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewOverdraft {
    /// How far the balance may go below 0: an amount, `0`, or `unlimited`.
    #[schema(value_type = String)]
    pub overdraft: Amount,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// Changes to an account's metadata.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Annotation {
    /// The keys to set. An empty value removes its key.
    pub metadata: NewMetadata,
}

/// The day at which the closed period is to end.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PeriodChange {
    /// To close: the last closed day. To reopen: the first open day. It must have ended in UTC, and to close it also in the
    /// ledger's time zone.
    #[schema(format = Date)]
    pub day: String,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

impl PeriodChange {
    fn day(&self) -> Result<Day, Problem> {
        when::day(&self.day).map_err(|why| Problem::usage("bad_date", why))
    }
}

async fn run(
    caller: &Caller,
    mode: Mode,
    id: RequestId,
    operation: Operation,
    metadata: NewMetadata,
) -> Result<Done, Problem> {
    Write::control(caller, id, operation)?.with_metadata(metadata)?.run(mode).await
}

/// Freeze an account.
///
/// No money can leave it by transfer, hold, post or refund; money can still come in. Requires the `operate` role and
/// feature level 2.
#[utoipa::path(post, path = "/v1/accounts/{account}/freeze", tag = "accounts", request_body = MetadataOnly,
    params(Name, WriteParams), responses(Writes))]
async fn freeze(
    caller: Caller,
    mode: Mode,
    Segment(name): Segment,
    Key(id): Key,
    Body(body): Body<MetadataOnly>,
) -> Result<Done, Problem> {
    run(&caller, mode, id, Operation::Freeze { account: account(&name)? }, body.metadata).await
}

/// Unfreeze an account.
///
/// Requires the `operate` role and feature level 2.
#[utoipa::path(post, path = "/v1/accounts/{account}/unfreeze", tag = "accounts", request_body = MetadataOnly,
    params(Name, WriteParams), responses(Writes))]
async fn unfreeze(
    caller: Caller,
    mode: Mode,
    Segment(name): Segment,
    Key(id): Key,
    Body(body): Body<MetadataOnly>,
) -> Result<Done, Problem> {
    run(&caller, mode, id, Operation::Unfreeze { account: account(&name)? }, body.metadata).await
}

/// Close an account.
///
/// It must have a zero balance and no open holds. Opening it again reopens it. Requires the `operate` role.
#[utoipa::path(post, path = "/v1/accounts/{account}/close", tag = "accounts", request_body = MetadataOnly,
    params(Name, WriteParams), responses(Writes))]
async fn close_account(
    caller: Caller,
    mode: Mode,
    Segment(name): Segment,
    Key(id): Key,
    Body(body): Body<MetadataOnly>,
) -> Result<Done, Problem> {
    run(&caller, mode, id, Operation::Close { account: account(&name)? }, body.metadata).await
}

/// Change an account's overdraft.
///
/// A balance that is already below the new limit stays as it is. Requires the `operate` role.
#[utoipa::path(post, path = "/v1/accounts/{account}/overdraft", tag = "accounts", request_body = NewOverdraft,
    params(Name, WriteParams), responses(Writes))]
async fn set_overdraft(
    caller: Caller,
    mode: Mode,
    Segment(name): Segment,
    Key(id): Key,
    Body(body): Body<NewOverdraft>,
) -> Result<Done, Problem> {
    let account = account(&name)?;
    let operation = overdraft(&caller, &id, account, &body.overdraft).await.map_err(|why| why.of(id.as_str()))?;
    run(&caller, mode, id, operation, body.metadata).await
}

async fn overdraft(caller: &Caller, id: &RequestId, account: Account, limit: &Amount) -> Result<Operation, Problem> {
    // Rights first: the lookup would tell whether a foreign account exists.
    caller.may(id, &Operation::Overdraft { account: account.clone(), asset: Asset::NONE, overdraft: 0 })?;
    let asset = caller.client().asset_of(&account, None).await.map_err(|error| Problem::from(error).of_lookup())?;
    if let Some(doubt) = limit.doubt(asset) {
        caller.client().refuse_unless_recorded(Some(id), doubt).await?;
    }
    Ok(Operation::Overdraft { account, asset, overdraft: money::overdraft(limit.text(), asset)? })
}

/// Change an account's metadata.
///
/// Sets the given keys, removes those with an empty value, and keeps the others. An account has up to 16. Requires the
/// `operate` role and feature level 3.
#[utoipa::path(post, path = "/v1/accounts/{account}/metadata", tag = "accounts", request_body = Annotation,
    params(Name, WriteParams), responses(Writes))]
async fn annotate(
    caller: Caller,
    mode: Mode,
    Segment(name): Segment,
    Key(id): Key,
    Body(body): Body<Annotation>,
) -> Result<Done, Problem> {
    let operation = Operation::Annotate { account: account(&name)? };
    if body.metadata.0.is_empty() {
        return Err(
            Problem::usage("bad_metadata", "metadata must have at least one key to set or remove").of(id.as_str())
        );
    }
    run(&caller, mode, id, operation, body.metadata).await
}

/// The closed accounting period.
#[derive(Serialize, ToSchema)]
struct PeriodBody {
    /// The last closed day, or `null`. No payment can have a value date on or before it.
    closed_through: Option<String>,
    /// The ledger's time zone, such as `Europe/Berlin`; `null` if its days are those of UTC.
    time_zone: Option<String>,
    /// The ledger's day: the value date of a payment that is made now and states none.
    #[schema(required = false)]
    today: String,
}

/// Get the closed period.
///
/// Also returns the ledger's time zone and its current day.
#[utoipa::path(get, path = "/v1/period", tag = "reports",
    responses((status = 200, description = "The last closed day.", body = PeriodBody), Problems))]
async fn period(caller: Caller) -> Result<Json<PeriodBody>, Problem> {
    let client = caller.client();
    let day = client.closed_through(false).await?;
    let calendar = client.local().calendar().await?;
    Ok(Json(PeriodBody {
        closed_through: day.map(|day| day.to_string()),
        time_zone: calendar.time_zone().map(str::to_owned),
        today: calendar.today().to_string(),
    }))
}

/// Close the period.
///
/// Afterwards no payment can have a value date on or before `day`. Requires the `operate` role on all accounts, and
/// feature level 2.
#[utoipa::path(post, path = "/v1/period/close", tag = "reports", request_body = PeriodChange, params(WriteParams),
    responses(Writes))]
async fn close_period(
    caller: Caller,
    mode: Mode,
    Key(id): Key,
    Body(body): Body<PeriodChange>,
) -> Result<Done, Problem> {
    run(&caller, mode, id, Operation::ClosePeriod { through: body.day()? }, body.metadata).await
}

/// Reopen the period.
///
/// Value dates from `day` on are accepted again. Requires the `operate` role on all accounts, and feature level 2.
#[utoipa::path(post, path = "/v1/period/reopen", tag = "reports", request_body = PeriodChange, params(WriteParams),
    responses(Writes))]
async fn reopen_period(
    caller: Caller,
    mode: Mode,
    Key(id): Key,
    Body(body): Body<PeriodChange>,
) -> Result<Done, Problem> {
    run(&caller, mode, id, Operation::ReopenPeriod { from: body.day()? }, body.metadata).await
}
