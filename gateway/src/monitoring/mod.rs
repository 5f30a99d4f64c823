//! Endpoints for Prometheus and load balancers: `/metrics`, `/healthz` and `/readyz`.

mod cluster;
mod format;

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{Query, Request, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use raftbank_client::ledger::{Account, Asset, Hash};
use raftbank_client::{ApiError, NodeClient, OTHER_CLUSTER};
use serde::Deserialize;

use self::format::Format;
use crate::app::App;
use crate::caller::{Caller, Peer};
use crate::problem::Problem;
use crate::proxy;

/// Timeout of the linearizable read behind `/readyz`.
const READY_TIMEOUT: Duration = Duration::from_secs(2);

/// The monitoring endpoints.
pub fn router() -> Router<Arc<App>> {
    Router::new().route("/metrics", get(metrics)).route("/healthz", get(async || "ok\n")).route("/readyz", get(ready))
}

/// Open to direct loopback clients and to any token, because the metrics reveal nothing about accounts.
async fn metrics(State(app): State<Arc<App>>, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let is_loopback = parts.extensions.get::<Peer>().is_some_and(|peer| peer.0.to_canonical().is_loopback());
    if !is_loopback || proxy::is_proxied(&app.config.http, parts.version, &parts.headers) {
        Caller::check_any_token(&app, &parts).await?;
    }
    let cluster = cluster::collect(&app).await;
    app.metrics.sample(app.limits.connections.count(), app.events.listeners(), &app.tokens);
    let format = Format::preferred(&parts.headers);
    let text = format.encode([app.metrics.registry(), &cluster]).expect("writing to a String cannot fail");
    Ok(([(CONTENT_TYPE, format.content_type())], text).into_response())
}

#[derive(Deserialize)]
struct ReadyParams {
    /// The id of the ledger that the caller expects.
    cluster: Option<String>,
}

/// Ready means that a balance can be read, and with `?cluster=ID` that it is one of that ledger.
async fn ready(State(app): State<Arc<App>>, Query(params): Query<ReadyParams>) -> Result<String, Problem> {
    let unavailable = |code: &str, why: String| Problem::new(StatusCode::SERVICE_UNAVAILABLE, code, why);
    let height = read_balance(&app.client).await.map_err(|error| unavailable(&error.code, error.message))?;
    let Some(expected) = params.cluster else { return Ok(format!("ready at height {height}\n")) };
    // The client stays with the cluster that it reached first. The error names no id: a health check looks for it.
    match app.client.cluster().map(|id| Hash(id).to_string()) {
        Some(id) if id.eq_ignore_ascii_case(&expected) => Ok(format!("ready at height {height}, cluster {id}\n")),
        _ => Err(unavailable(OTHER_CLUSTER, "this gateway serves another ledger".to_owned())),
    }
}

/// Reads an account that every ledger has, and returns the height.
///
/// This is the read of `GET /v1/accounts/{account}`: it needs a quorum, and a local node whose state and index have
/// reached the quorum's height. It also shares that route's connection, so a failover here moves all requests.
async fn read_balance(client: &NodeClient) -> Result<u64, ApiError> {
    let begun = Instant::now();
    let (assets, _) = client.within(READY_TIMEOUT).local().assets(&[]).await?;
    let world = Account::world(assets.iter().next().unwrap_or(Asset::NONE));
    let left = READY_TIMEOUT.saturating_sub(begun.elapsed());
    Ok(client.within(left).account_details(&world, false).await?.balance.height)
}
