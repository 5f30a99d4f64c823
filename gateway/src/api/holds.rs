//! Holds: funds are reserved first, and captured, adjusted or released later.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::Query;
use raftbank_client::api::{AccountQuery, HELD_ACCOUNTS_MAX, HELD_ROWS_MAX};
use raftbank_client::bodies::{
    HoldBody, HoldsBody, NewMetadata, NewStep, Sources, null_as_default, optional_amount, pairs,
};
use raftbank_client::ledger::{HoldList, Pending, RequestId};
use raftbank_client::{Form, Held, NodeClient, account, request_id};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Amount, Body, Checked, Key, MetadataOnly, Segment, day};
use super::query::Mode;
use super::responses::{Lookups, WriteParams, Writes};
use super::write::{Done, Write};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The routes of holds.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(hold, list))
        .routes(routes!(get_hold))
        .routes(routes!(post))
        .routes(routes!(adjust))
        .routes(routes!(void))
}

/// A hold (pending transfer) to create.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewHold {
    /// The account to debit, or several in order.
    #[schema(schema_with = Sources::name_or_list)]
    pub from: Sources,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// The amount to reserve, which is the most that can be posted.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Seconds until the hold expires and releases its funds, up to 366 days.
    #[schema(minimum = 1, maximum = 31622400)]
    pub expires_in_s: u64,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
    /// If true, the hold must be posted by someone other than its creator.
    #[serde(default, deserialize_with = "null_as_default")]
    pub four_eyes: bool,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// Options for posting a hold.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Posting {
    /// The amount to post. If absent: all that is held.
    #[serde(default, deserialize_with = "optional_amount")]
    #[schema(nullable = false)]
    pub amount: Option<Amount>,
    /// If false, the remainder stays held instead of being released. That needs an `amount`, and feature level 3.
    #[serde(rename = "final")]
    pub is_final: Option<bool>,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Replaces the hold's memo. Up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// The new terms of a hold: an amount, an expiry, or both.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Adjustment {
    /// The amount to hold from now on, apart from what was posted already.
    #[serde(default, deserialize_with = "optional_amount")]
    #[schema(nullable = false)]
    pub amount: Option<Amount>,
    /// The expected asset, such as `EUR`. If the hold is in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Seconds from now until the hold expires, up to 366 days.
    #[schema(minimum = 1, maximum = 31622400)]
    pub expires_in_s: Option<u64>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// The parameters of a page of holds.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Holds {
    /// Return only holds from or to this account.
    account: Option<String>,
    /// Cursor: `next` from the previous page.
    after: Option<String>,
}

/// A page of open holds.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct HoldsPage {
    /// The holds on this page.
    #[serde(flatten)]
    pub page: HoldsBody,
    /// Cursor of the next page, to pass as `after`; `null` on the last page.
    pub next: Option<String>,
}

/// Create a hold.
///
/// Reserves funds until the hold is posted, is voided or expires. The idempotency key becomes the hold's id. With
/// several accounts in `from`, it reserves the whole amount or nothing, and `effects` has the part of each.
#[utoipa::path(post, path = "/v1/holds", tag = "holds", request_body = NewHold, params(WriteParams), responses(Writes))]
async fn hold(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<NewHold>) -> Result<Done, Problem> {
    let NewHold { from, to, amount, asset, expires_in_s, memo, four_eyes, metadata } = body;
    let expires_in = Duration::from_secs(expires_in_s);
    let step = NewStep::Hold { id: id.to_string(), from, to, amount, asset, expires_in, memo, four_eyes };
    Write::of(&caller, id, None, &[step], Form::Single).await?.with_metadata(metadata)?.run(mode).await
}

/// List open holds.
#[utoipa::path(get, path = "/v1/holds", tag = "holds", params(Holds),
    responses((status = 200, description = "Holds, sorted by expiry.", body = HoldsPage), Lookups))]
async fn list(caller: Caller, Checked(Query(query)): Checked<Query<Holds>>) -> Result<Json<HoldsPage>, Problem> {
    let of = query.account.as_deref().map(account).transpose()?;
    if let Some(account) = &of {
        caller.see(account)?;
    }
    let after = match query.after.as_deref().map(|text| (text, text.split_once('-'))) {
        None => None,
        Some((text, parts)) => {
            let cursor = parts.and_then(|(ms, id)| Some((ms.parse().ok()?, RequestId::parse(id).ok()?.to_string())));
            let wrong =
                || Problem::usage("bad_cursor", format!("invalid cursor {text:?}; use `next` from the previous page"));
            Some(cursor.ok_or_else(wrong)?)
        }
    };
    let page = open_holds(&caller, of.clone().map(HoldList::Of).as_ref(), after, HELD_ROWS_MAX).await?;
    let next = page.next.as_ref().map(|(ms, id)| format!("{ms}-{id}"));
    Ok(Json(HoldsPage { page: HoldsBody::new(&page, of.as_ref()), next }))
}

/// Get a hold.
///
/// Returns a hold whether it is open or has ended, as of every write that was acknowledged before the call.
#[utoipa::path(get, path = "/v1/holds/{id}", tag = "holds",
    params(("id" = String, Path, description = "The hold's id. Write `.` as `~.` and `..` as `~..`.")),
    responses((status = 200, description = "The hold.", body = HoldBody), Lookups))]
async fn get_hold(caller: Caller, Segment(id): Segment) -> Result<Json<HoldBody>, Problem> {
    let id = request_id(&id)?;
    let (hold, metadata) = caller.current_hold(&id).await?;
    Ok(Json(HoldBody { metadata: pairs(&metadata), ..HoldBody::new(&id, &hold) }))
}

/// Up to `limit` open holds that the caller may see, after a cursor.
///
/// # Errors
/// The account does not exist, or no node responds.
pub async fn open_holds(
    caller: &Caller,
    list: Option<&HoldList>,
    mut after: Option<(u64, String)>,
    limit: usize,
) -> Result<Held, Problem> {
    let client = caller.client();
    let rights = &caller.token.rights;
    let client = client.catch_up().await?;
    let accounts = match list {
        Some(HoldList::Of(account)) => vec![account.to_string()],
        None if !rights.sees_all() => few_accounts(&client, rights.patterns()).await?,
        _ => Vec::new(),
    };
    let mut rows = Vec::new();
    loop {
        let page = match list {
            Some(HoldList::AwaitingApproval) => client.awaiting_approval(after).await,
            _ => client.held_among(accounts.clone(), after).await,
        };
        let page = page.map_err(|error| Problem::from(error).of_lookup())?;
        // A hold on several accounts has ended for those whose parts are captured.
        let still_open = |(id, hold)| Some((id, rights.visible_hold(&hold).filter(Pending::is_open)?));
        rows.extend(page.rows.into_iter().filter_map(still_open));
        // The node's pages and cursors also count foreign holds, so neither may show in this page.
        let has_more = rows.len() > limit || rows.len() == limit && rights.sees_all() && page.next.is_some();
        if has_more || page.next.is_none() {
            rows.truncate(limit);
            let next = rows.last().filter(|_| has_more).map(|(id, hold)| (hold.expires_ms, id.to_string()));
            return Ok(Held { rows, next, ..page });
        }
        after = page.next;
    }
}

/// The accounts that match these patterns, or none if they are too many to look up their holds one by one.
async fn few_accounts(client: &NodeClient, patterns: Vec<String>) -> Result<Vec<String>, Problem> {
    let page =
        client.account_page(AccountQuery { patterns, limit: HELD_ACCOUNTS_MAX as u32, ..Default::default() }).await?;
    Ok(if page.more == 0 { page.rows.iter().map(|(account, _)| account.to_string()).collect() } else { Vec::new() })
}

/// Post a hold.
///
/// Transfers all or part of the reserved funds, and releases the rest unless `final` is false. A `spend` token can post
/// only an ordinary hold that it created.
#[utoipa::path(post, path = "/v1/holds/{id}/post", tag = "holds", request_body = Posting,
    params(("id" = String, Path, description = "The hold's id. Write `.` as `~.` and `..` as `~..`."), WriteParams), responses(Writes))]
async fn post(
    caller: Caller,
    mode: Mode,
    Segment(hold): Segment,
    Key(id): Key,
    Body(body): Body<Posting>,
) -> Result<Done, Problem> {
    let Posting { amount, is_final, asset, memo, date, metadata } = body;
    let hold = request_id(&hold)?.to_string();
    let date = day(date.as_deref())?;
    let form = if is_final == Some(false) { Form::Transaction } else { Form::Single };
    let step = NewStep::Post { hold, amount, asset, memo, is_final };
    Write::of(&caller, id, date, &[step], form).await?.with_metadata(metadata)?.run(mode).await
}

/// Adjust a hold.
///
/// Raises, lowers, extends or shortens an open hold under the same id. Neither a four-eyes hold nor a hold on a frozen
/// account can be raised or extended. A `spend` token can adjust only a hold that it created. Needs feature level 3.
#[utoipa::path(post, path = "/v1/holds/{id}/adjust", tag = "holds", request_body = Adjustment,
    params(("id" = String, Path, description = "The hold's id. Write `.` as `~.` and `..` as `~..`."), WriteParams), responses(Writes))]
async fn adjust(
    caller: Caller,
    mode: Mode,
    Segment(hold): Segment,
    Key(id): Key,
    Body(body): Body<Adjustment>,
) -> Result<Done, Problem> {
    let Adjustment { amount, asset, expires_in_s, metadata } = body;
    let steps = [NewStep::Adjust { hold, amount, asset, expires_in: expires_in_s.map(Duration::from_secs) }];
    Write::of(&caller, id, None, &steps, Form::Transaction).await?.with_metadata(metadata)?.run(mode).await
}

/// Void a hold.
///
/// Releases the reserved funds. A `spend` token can void only a hold that it created or that pays it.
#[utoipa::path(post, path = "/v1/holds/{id}/void", tag = "holds", request_body = MetadataOnly,
    params(("id" = String, Path, description = "The hold's id. Write `.` as `~.` and `..` as `~..`."), WriteParams), responses(Writes))]
async fn void(
    caller: Caller,
    mode: Mode,
    Segment(hold): Segment,
    Key(id): Key,
    Body(body): Body<MetadataOnly>,
) -> Result<Done, Problem> {
    let step = NewStep::Void { hold };
    Write::of(&caller, id, None, &[step], Form::Single).await?.with_metadata(body.metadata)?.run(mode).await
}
