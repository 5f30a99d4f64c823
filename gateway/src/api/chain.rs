//! The chain's blocks and requests, its assets, and the cluster's status.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use raftbank_client::api::When;
use raftbank_client::bodies::{AssetsBody, BlockBody, RequestBody, StatusBody};
use raftbank_client::ledger::{Entry, Outcome};
use raftbank_client::payment::{Summary, retain_lines_of};
use raftbank_client::{ApiError, Calendar, NodeClient, check_height};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Checked, Height, Segment};
use super::json::json;
use super::lookup::{shown_now, visible_lines};
use super::paging::limit;
use super::responses::{Lookups, Problems};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The default and the maximum number of blocks in a page.
const BLOCKS: usize = 20;
const BLOCKS_MAX: usize = 100;
/// A page ends with the block that brings it to this many requests.
const PAGE_REQUESTS: usize = 10_000;

/// The routes of blocks, requests, assets and status.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(blocks))
        .routes(routes!(block))
        .routes(routes!(request))
        .routes(routes!(assets))
        .routes(routes!(status))
}

/// The parameters of a page of blocks.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Blocks {
    /// Height of the first block. Default: 0.
    #[param(value_type = Option<u64>)]
    from: Option<Height>,
    /// Page size. Default: 20. A page ends early if its blocks hold many requests.
    #[param(minimum = 1, maximum = 100)]
    limit: Option<usize>,
}

/// A page of blocks.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct BlocksPage {
    /// Consecutive blocks.
    pub blocks: Vec<BlockBody>,
    /// Height of the next page's first block, to pass as `from`; `null` on the last page.
    pub next: Option<u64>,
}

/// List blocks.
///
/// Requires a token that can read all accounts.
#[utoipa::path(get, path = "/v1/blocks", tag = "chain", params(Blocks),
    responses((status = 200, description = "Blocks in ascending height.", body = BlocksPage), Problems))]
async fn blocks(caller: Caller, Checked(Query(query)): Checked<Query<Blocks>>) -> Result<Response, Problem> {
    caller.see_all()?;
    let permit = caller.large()?;
    let limit = limit(query.limit, BLOCKS, BLOCKS_MAX)?;
    let from = query.from.map_or(0, |Height(from)| from);
    let client = caller.client();
    let last = from.saturating_add(limit as u64 - 1);
    let head = reach(&client, last.saturating_add(1)).await?;
    check_height(from, head)?;
    let mut page = BlocksPage { blocks: Vec::new(), next: None };
    let mut requests = 0;
    if from > head {
        return Ok(json(&page, Some(permit)));
    }
    let mut blocks = client.local().blocks(from, Some(When::Height(last.min(head)))).await?;
    while let Some(block) = blocks.next().await? {
        requests += block.entries.len();
        page.blocks.push(BlockBody::from(&block));
        if requests >= PAGE_REQUESTS {
            break;
        }
    }
    page.next = page.blocks.last().map(|block| block.height + 1).filter(|next| *next <= head);
    Ok(json(&page, Some(permit)))
}

/// Get a block.
///
/// Requires a token that can read all accounts.
#[utoipa::path(get, path = "/v1/blocks/{height}", tag = "chain",
    params(("height" = u64, Path, description = "Block height; the genesis block is 0.")),
    responses((status = 200, description = "The block and its requests.", body = BlockBody), Lookups))]
async fn block(caller: Caller, Checked(Path(Height(height))): Checked<Path<Height>>) -> Result<Response, Problem> {
    caller.see_all()?;
    let permit = caller.large()?;
    let client = caller.client();
    reach(&client, height).await?;
    let block = client.local().block(height).await;
    Ok(json(&BlockBody::from(&block.map_err(|error| Problem::from(error).of_lookup())?), Some(permit)))
}

/// Returns the node's height, after catching up if it is below `wanted`: a lagging node cannot tell where the chain
/// ends. Fails at a forked or fenced node.
pub(super) async fn reach(client: &NodeClient, wanted: u64) -> Result<u64, Problem> {
    client.check_serving().await?;
    let height = client.status().await?.height;
    Ok(if height < wanted { client.caught_up_height().await? } else { height })
}

/// Get a request.
///
/// Returns its outcome, any refunds of it, and the current state of its hold. `payment` has its amount, state and
/// refunds. A token that is restricted to accounts gets only the steps and legs that touch them, and neither author nor
/// metadata of a control request.
#[utoipa::path(get, path = "/v1/requests/{id}", tag = "chain", params(("id" = String, Path, description = "Request id. Write `.` as `~.` and `..` as `~..`.")),
    responses((status = 200, description = "The request and its outcome.", body = RequestBody), Lookups))]
async fn request(State(app): State<Arc<App>>, caller: Caller, Segment(id): Segment) -> Result<Response, Problem> {
    let (shown, progress, freshness) = shown_now(&app, &caller, &id).await?;
    let client = caller.client().reading(freshness);
    let (row, calendar) =
        tokio::try_join!(super::lookup::row(&caller, &shown.found), calendar_for(&client, &shown.found.entry))?;
    let rights = &caller.token.rights;
    let mut lines = visible_lines(&caller, &row);
    retain_lines_of(&id, &row.entry.request.id, &mut lines);
    let summary = Summary::of(&row.entry, &lines, &progress, calendar.today(), |account| rights.sees(account));
    let mut body = RequestBody::with_payment(&shown, &summary, &calendar);
    let is_refused = body.entry.operation.failure.is_some();
    let lines = if is_refused { row.lines() } else { Vec::new() };
    rights.redact_request(&mut body, caller.wrote(&shown.found), &lines);
    body.stale = freshness.is_stale().then_some(true);
    Ok(json(&body, None))
}

/// Spares most lookups a round trip: a payment's day is in the chain, and no zone makes yesterday a future day.
async fn calendar_for(client: &NodeClient, entry: &Entry) -> Result<Calendar, ApiError> {
    let utc = Calendar::default();
    let is_payment = entry.outcome == Outcome::Committed && entry.request.operation.moves_money();
    if is_payment && entry.request.date.is_none_or(|date| date < utc.today()) {
        Ok(utc)
    } else {
        client.calendar().await
    }
}

/// List assets.
#[utoipa::path(get, path = "/v1/assets", tag = "accounts",
    responses((status = 200, description = "The assets; empty if the ledger has none.", body = AssetsBody), Problems))]
async fn assets(caller: Caller) -> Result<Json<AssetsBody>, Problem> {
    let client = caller.client();
    let (assets, _) = client.assets(&[]).await?;
    Ok(Json(AssetsBody::from(&assets)))
}

/// Get the cluster status.
///
/// Reports the responding node and its view of the other members.
#[utoipa::path(get, path = "/v1/status", tag = "chain",
    responses((status = 200, description = "The status, with any problems in `findings`.", body = StatusBody), Problems))]
async fn status(State(app): State<Arc<App>>, _caller: Caller) -> Result<Json<StatusBody>, Problem> {
    Ok(Json(StatusBody::from(&app.client.status().await?)))
}
