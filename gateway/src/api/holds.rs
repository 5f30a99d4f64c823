//! Payments in two steps: the money is held first, and moved or freed later.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use raftbank_client::bodies::HoldsBody;
use raftbank_client::ledger::{Account, Operation, Pending, RequestId};
use raftbank_client::{Held, account, money, request_id};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::answers::{IdHeader, Lookups, Writes};
use super::input::{Amount, Body, Checked, Key, Segment, day};
use super::payments::money_between;
use super::query::NoQuery;
use super::write::{self, Done};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// All of this file.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(hold, list)).routes(routes!(post)).routes(routes!(void))
}

/// Money that is held for a payment.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewHold {
    /// Who will pay.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// Who will be paid.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// At most how much.
    pub amount: Amount,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// Seconds until the money is free again by itself: up to 366 days.
    #[schema(minimum = 1, maximum = 31622400)]
    pub expires_in_s: u64,
    /// What it is for: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Somebody else has to post it.
    #[serde(default)]
    pub four_eyes: bool,
}

/// How a hold becomes a payment.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Posting {
    /// How much. If absent or `null`: all of it. The rest is free again.
    pub amount: Option<Amount>,
    /// The asset that the amount is meant to be in, such as `EUR`. If it is another one, nothing is executed.
    pub asset: Option<String>,
    /// What it is for, if not what the hold says: up to 256 bytes.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub memo: String,
    /// The day that it counts for, such as 2026-11-30. If not given: the day on which it is done, in UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
}

/// Nothing has to be said.
#[derive(Clone, Copy, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Nothing {}

/// Which holds.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Holds {
    /// Only those from or to this account.
    account: Option<String>,
    /// Only what is behind this place: `next` of the page before.
    after: Option<String>,
}

/// A page of holds.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct HoldsPage {
    /// Those that are open.
    #[serde(flatten)]
    pub page: HoldsBody,
    /// There may be more: ask with `after` set to this.
    pub next: Option<String>,
}

/// Hold money for a payment.
///
/// The id is that of the hold from then on: post or void it, or its time runs out.
#[utoipa::path(post, path = "/v1/holds", tag = "holds", request_body = NewHold, params(IdHeader), responses(Writes))]
async fn hold(
    State(app): State<Arc<App>>,
    caller: Caller,
    _: NoQuery,
    Key(id): Key,
    Body(body): Body<NewHold>,
) -> Result<Done, Problem> {
    let (from, to, amount) = money_between(&app, &body.from, &body.to, &body.amount).await?;
    let timeout_ms = body.expires_in_s.saturating_mul(1_000);
    let NewHold { asset, memo, four_eyes, .. } = body;
    let operation = Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes };
    write::check_asset(&caller, &id, asset.as_deref(), &operation, None)?;
    write::send(&caller, id, None, operation, None).await
}

/// List the holds that are open.
#[utoipa::path(get, path = "/v1/holds", tag = "holds", params(Holds),
    responses((status = 200, description = "In the order in which they expire.", body = HoldsPage), Lookups))]
async fn list(caller: Caller, Checked(Query(query)): Checked<Query<Holds>>) -> Result<Json<HoldsPage>, Problem> {
    let of = query.account.as_deref().map(account).transpose()?;
    if let Some(account) = &of {
        caller.see(account)?;
    }
    let after = match query.after.as_deref().map(|text| (text, text.split_once('-'))) {
        None => None,
        Some((text, parts)) => {
            let place = parts.and_then(|(ms, id)| Some((ms.parse().ok()?, RequestId::parse(id).ok()?.to_string())));
            let wrong =
                || Problem::usage("bad_cursor", format!("{text:?} is no place: take it from the answer before"));
            Some(place.ok_or_else(wrong)?)
        }
    };
    let held = open_holds(&caller, of.as_ref(), after).await?;
    let next = held.next.as_ref().map(|(ms, id)| format!("{ms}-{id}"));
    Ok(Json(HoldsPage { page: HoldsBody::new(&held, of.as_ref()), next }))
}

/// The open holds that the caller may see, behind the place where the page before ended.
///
/// # Errors
/// There is no such account, or nobody answers.
pub async fn open_holds(
    caller: &Caller,
    of: Option<&Account>,
    mut after: Option<(u64, String)>,
) -> Result<Held, Problem> {
    let (bank, rights) = (caller.bank(), &caller.token.rights);
    bank.catch_up().await?;
    loop {
        let held = bank.held(of.map(ToString::to_string), after).await;
        let mut held = held.map_err(|error| Problem::from(error).of_lookup())?;
        held.rows.retain(|(_, pending)| rights.sees(&pending.from) || rights.sees(&pending.to));
        if !held.rows.is_empty() || held.next.is_none() {
            // The last one that the caller may see: what lies behind it is nobody else's business.
            let last = held.rows.last().filter(|_| held.next.is_some());
            held.next = last.map(|(id, pending)| (pending.expires_ms, id.to_string()));
            return Ok(held);
        }
        after = held.next;
    }
}

/// Move the money that is held.
#[utoipa::path(post, path = "/v1/holds/{id}/post", tag = "holds", request_body = Posting,
    params(("id" = String, Path, description = "The hold's id. Write `.` as `~.` and `..` as `~..`."), IdHeader), responses(Writes))]
async fn post(
    caller: Caller,
    _: NoQuery,
    Segment(hold): Segment,
    Key(id): Key,
    Body(body): Body<Posting>,
) -> Result<Done, Problem> {
    let (pending, date) = (request_id(&hold)?, day(body.date.as_deref())?);
    let hold = held(&caller, &pending).await.map_err(|problem| problem.of(id.as_str()))?;
    let amount = body.amount.map(|amount| money::read(&amount.0, hold.amount.asset)).transpose()?;
    let operation = Operation::Post { pending, amount, memo: body.memo };
    write::check_asset(&caller, &id, body.asset.as_deref(), &operation, Some(&hold))?;
    write::send(&caller, id, date, operation, Some(&hold)).await
}

/// Free the money that is held.
#[utoipa::path(post, path = "/v1/holds/{id}/void", tag = "holds", request_body = Nothing,
    params(("id" = String, Path, description = "The hold's id. Write `.` as `~.` and `..` as `~..`."), IdHeader), responses(Writes))]
async fn void(
    caller: Caller,
    _: NoQuery,
    Segment(hold): Segment,
    Key(id): Key,
    Body(Nothing {}): Body<Nothing>,
) -> Result<Done, Problem> {
    let pending = request_id(&hold)?;
    let hold = held(&caller, &pending).await.map_err(|problem| problem.of(id.as_str()))?;
    write::send(&caller, id, None, Operation::Void { pending }, Some(&hold)).await
}

/// The pending transfer with this id, whatever became of it: it says whose money a post or a void is about.
///
/// # Errors
/// There is none.
pub async fn held(caller: &Caller, id: &RequestId) -> Result<Pending, Problem> {
    let bank = caller.bank();
    let look = async || Ok::<_, Problem>(bank.held_by_id(vec![id.to_string()]).await?.rows.pop());
    let mut found = look().await?;
    if found.is_none() {
        // The node may be behind. Only one that is not can say that there is none.
        bank.catch_up().await?;
        found = look().await?;
    }
    let none =
        || Problem::new(axum::http::StatusCode::NOT_FOUND, "unknown_pending", format!("no hold has the id {id}"));
    found.map(|(_, pending)| pending).ok_or_else(none)
}
