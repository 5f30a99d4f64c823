//! Endpoints for Prometheus and load balancers: `/metrics`, `/healthz` and `/readyz`, and the middleware that measures
//! every request.

mod cluster;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use utoipa::openapi::{OpenApi, PathItem};

use crate::app::App;
use crate::caller::{Caller, Peer};
use crate::problem::Problem;
use crate::proxy;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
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
        Caller::check_any_token(&app, &parts)?;
    }
    let cluster = cluster::collect(&app).await;
    app.metrics.sample(app.limits.connections(), app.events.listeners(), !app.tokens_file.has_failed());
    let mut text = String::new();
    let written = encode_registry(&mut text, app.metrics.registry())
        .and_then(|()| encode_registry(&mut text, &cluster))
        .and_then(|()| encode_eof(&mut text));
    written.expect("writing to a String cannot fail");
    Ok(([(CONTENT_TYPE, OPEN_METRICS)], text).into_response())
}

/// Ready means that a quorum confirms a read.
async fn ready(State(app): State<Arc<App>>) -> Response {
    match app.client.within(READY_TIMEOUT).newest_height().await {
        Ok(height) => format!("ready at height {height}\n").into_response(),
        Err(error) => Problem::new(StatusCode::SERVICE_UNAVAILABLE, &error.code, error.message).into_response(),
    }
}

/// The operation ids by path and method. They are the values of the `verb` label.
#[derive(Clone, Debug)]
pub struct OperationIds(Arc<HashMap<String, ByMethod>>);

type ByMethod = Vec<(Method, Arc<str>)>;

impl OperationIds {
    /// Reads them from the OpenAPI document.
    pub fn of(description: &OpenApi) -> Self {
        let named = |item: &PathItem| {
            let verbs = [(Method::GET, &item.get), (Method::POST, &item.post)].into_iter();
            verbs.filter_map(|(method, verb)| Some((method, verb.as_ref()?.operation_id.as_deref()?.into()))).collect()
        };
        Self(Arc::new(description.paths.paths.iter().map(|(path, item)| (path.clone(), named(item))).collect()))
    }

    fn find(&self, request: &Request) -> Option<Arc<str>> {
        let verbs = self.0.get(request.extensions().get::<MatchedPath>()?.as_str())?;
        verbs.iter().find(|(method, _)| method == request.method()).map(|(_, verb)| Arc::clone(verb))
    }
}

/// Middleware that counts and times every response.
pub async fn measure(State((app, ids)): State<(Arc<App>, OperationIds)>, request: Request, next: Next) -> Response {
    let (start, verb) = (Instant::now(), ids.find(&request));
    let response = next.run(request).await;
    app.metrics.response(verb, response.status().as_u16(), start.elapsed());
    response
}
