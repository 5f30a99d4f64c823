//! Mounts the API, the web UI and the monitoring endpoints, and does what all their requests have in common.

use std::net::IpAddr;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, LazyLock};
use std::time::Instant;

use axum::Router;
use axum::extract::Request;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderValue, StatusCode, Uri, Version};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::FutureExt;
use tower_service::Service;

use crate::access_log::{self, Line};
use crate::app::App;
use crate::caller::{Peer, bearer_secret};
use crate::identity::{self, Identity};
use crate::operations::{Operation, Operations};
use crate::problem::Problem;
use crate::{admission, api, monitoring, streaming, ui};

/// Every route that the gateway serves.
#[derive(Debug)]
pub struct Routes {
    app: Arc<App>,
    router: Router,
    operations: Operations,
    identity: Identity,
}

impl Routes {
    /// Mounts the routes.
    pub fn new(app: &Arc<App>) -> Self {
        let (routes, description) = api::routes().split_for_parts();
        // Few gateways are ever asked for it, and writing it would delay every start.
        static DOCUMENT: LazyLock<String> = LazyLock::new(api::openapi_json);
        let router = routes
            .route("/openapi.json", get(async || ([(CONTENT_TYPE, "application/json")], DOCUMENT.as_str())))
            .merge(monitoring::router())
            .merge(ui::router())
            .fallback(not_found)
            .method_not_allowed_fallback(async || {
                let why = "this route does not support that HTTP method; see /openapi.json";
                Problem::new(StatusCode::METHOD_NOT_ALLOWED, "wrong_method", why)
            })
            .with_state(Arc::clone(app));
        Self { app: Arc::clone(app), router, identity: Identity::default(), operations: Operations::of(&description) }
    }

    /// Runs a request's handler, adds the default headers, and counts, times and logs the response. As layers of the
    /// router, these steps would box and clone the handler for each request.
    pub async fn respond(&self, request: Request, peer: IpAddr) -> Response {
        let logs_all = self.app.config.http.access_log;
        if !logs_all && !access_log::is_audited(&request) {
            return self.respond_unlogged(request, peer).await;
        }
        let line = Line::new(&request, peer, self.operations.template(request.uri().path()), logs_all);
        Box::pin(line.around(self.respond_unlogged(request, peer))).await
    }

    async fn respond_unlogged(&self, mut request: Request, peer: IpAddr) -> Response {
        let start = Instant::now();
        let operation = self.operations.find(request.method(), request.uri().path());
        request.extensions_mut().insert(Peer(peer));
        let mut page = None;
        if operation.is_none() && !request.uri().path().starts_with("/v1/") && ui::is_browser(request.headers()) {
            let (parts, body) = request.into_parts();
            page = Some(Box::new(parts.clone()));
            request = Request::from_parts(parts, body);
        }
        let follower = &self.app.token_follower;
        let secret = if follower.is_current() { None } else { secret_of(&request) };
        let mismatch = match request.headers().get(identity::HEADER) {
            Some(expected) => self.identity.check(&self.app.client, expected).await.err().map(Box::new),
            None => None,
        };
        let mut response = match (mismatch, secret) {
            (Some(problem), _) => problem.into_response(),
            (None, None) => self.handle(operation, request).await,
            (None, Some(secret)) => {
                let is_read = request.method().is_safe();
                Box::pin(follower.guard(&secret, is_read, self.handle(operation, request))).await.into_response()
            }
        };
        if let Some(parts) = page {
            response = Box::pin(ui::present(&self.app, *parts, response)).await;
        }
        if let Some(id) = self.identity.get(&self.app.client) {
            response.headers_mut().insert(identity::HEADER, id.clone());
        }
        response.headers_mut().entry(CACHE_CONTROL).or_insert(const { HeaderValue::from_static("no-store") });
        response.headers_mut().entry(X_CONTENT_TYPE_OPTIONS).or_insert(const { HeaderValue::from_static("nosniff") });
        let verb = operation.and_then(|operation| operation.id.clone());
        self.app.metrics.response(verb, response.status().as_u16(), start.elapsed());
        response
    }

    async fn handle(&self, operation: Option<&Operation>, mut request: Request) -> Response {
        if let Some(operation) = operation {
            request = match admission::admit(&self.app, operation, request).await {
                Ok(request) => request,
                Err(problem) => return problem.into_response(),
            };
        }
        let has_chunks = request.version() >= Version::HTTP_11;
        let handling = AssertUnwindSafe(self.router.clone().call(request)).catch_unwind();
        let Ok(response) = handling.await.unwrap_or_else(|_| Ok(panicked()));
        if has_chunks { response } else { Box::pin(streaming::delimited(response)).await.into_response() }
    }
}

async fn not_found(uri: Uri) -> Response {
    let advice = route_meant(uri.path()).unwrap_or("see /openapi.json");
    Problem::new(StatusCode::NOT_FOUND, "not_found", format!("no such route; {advice}")).into_response()
}

/// The docs, the clients and other APIs have other words for these than the routes do.
fn route_meant(path: &str) -> Option<&'static str> {
    path.rsplit('/').find_map(|segment| match segment.trim_end_matches('s') {
        "capture" => Some("to capture a hold, use POST /v1/holds/{id}/post"),
        "refund" => Some("to refund a payment, use POST /v1/requests/{id}/reverse"),
        "release" | "cancel" => Some("to release a hold, use POST /v1/holds/{id}/void"),
        "transfer" | "transaction" | "payment" => {
            Some("to pay, use POST /v1/transfers, and to look a payment up, GET /v1/requests/{id}")
        }
        "balance" => Some("for a balance, use GET /v1/accounts/{account}"),
        "deposit" => Some("to deposit, use POST /v1/credits"),
        "withdraw" | "withdrawal" => Some("to withdraw, use POST /v1/debits"),
        step if path.starts_with("/v1/requests/") && step.parse::<u32>().is_ok() => {
            Some("the id of a step's event is no request id, so use the event's field `transaction`")
        }
        _ => None,
    })
}

/// The secret that authenticates a request: the API reads the header, and the web UI its cookie.
fn secret_of(request: &Request) -> Option<String> {
    let path = request.uri().path();
    // Checking a secret may poll the nodes, and these pages are public.
    if matches!(path, "/check" | "/keys.txt") {
        return None;
    }
    let is_api = path.starts_with("/v1/") || path == "/metrics";
    let secret = if is_api { bearer_secret(request.headers()) } else { ui::shared::session::secret(request.headers()) };
    secret.map(str::to_owned)
}

/// A panic fails its own request and no other.
fn panicked() -> Response {
    tracing::error!("a request handler panicked; this is a bug, and the preceding lines show where");
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", "internal error in the gateway; see its log")
        .into_response()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;

    use axum::body::{Body, to_bytes};
    use raftbank_service::config::Settings;
    use utoipa::openapi::OpenApi;

    use super::*;
    use crate::config::Config;
    use crate::tokens::TokenStore;

    /// A gateway whose node is down.
    fn app() -> Arc<App> {
        let text = "http.tokens = '/nowhere/tokens.toml'\nbank.nodes = ['/nowhere/n1.sock']";
        let config = Config::parse(Path::new(""), text, &[]).unwrap();
        let tokens = TokenStore::open(&config.http).unwrap();
        App::new(config, tokens)
    }

    #[tokio::test]
    async fn panic_fails_its_request_and_default_headers_do_not_override() {
        async fn buggy() -> Response {
            panic!("a bug")
        }
        let app = app();
        let cached = get(async || ([(CACHE_CONTROL, "max-age=1")], ""));
        let router = Router::new().route("/bug", get(buggy)).route("/cached", cached);
        let router = router.merge(monitoring::router()).with_state(Arc::clone(&app));
        let routes =
            Routes { app, router, identity: Identity::default(), operations: Operations::of(&OpenApi::default()) };
        for (path, status, cache) in [("/bug", 500, "no-store"), ("/cached", 200, "max-age=1")] {
            let response = routes.respond(Request::get(path).body(Body::empty()).unwrap(), [10, 0, 0, 1].into()).await;
            assert_eq!(response.status(), status);
            assert_eq!(response.headers()[CACHE_CONTROL], cache);
            assert_eq!(response.headers()[X_CONTENT_TYPE_OPTIONS], "nosniff");
        }
        let metrics =
            routes.respond(Request::get("/metrics").body(Body::empty()).unwrap(), [127, 0, 0, 1].into()).await;
        let text = String::from_utf8(to_bytes(metrics.into_body(), 1 << 20).await.unwrap().to_vec()).unwrap();
        assert!(text.contains("raftbank_http_answers_total{outcome=\"failed\"} 1\n"), "{text}");
    }
}
