//! Mounts the API, the web UI and the monitoring endpoints, and wraps them in middleware.

use std::sync::Arc;

use axum::Router;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::set_header::SetResponseHeaderLayer;

use crate::app::App;
use crate::monitoring::OperationIds;
use crate::problem::Problem;
use crate::{api, monitoring, ui};

/// Every route that the gateway serves.
pub fn router(app: &Arc<App>) -> Router {
    let (routes, description) = api::routes().split_for_parts();
    let operation_ids = OperationIds::of(&description);
    let document: Arc<str> = api::openapi_json().into();
    let no_store = SetResponseHeaderLayer::if_not_present(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let no_sniff = SetResponseHeaderLayer::if_not_present(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    routes
        .route("/openapi.json", get(async move || ([(CONTENT_TYPE, "application/json")], document.to_string())))
        .merge(monitoring::router())
        .merge(ui::router())
        .fallback(async || Problem::new(StatusCode::NOT_FOUND, "not_found", "no such route; see /openapi.json"))
        .method_not_allowed_fallback(async || {
            let why = "this route does not support that HTTP method; see /openapi.json";
            Problem::new(StatusCode::METHOD_NOT_ALLOWED, "wrong_method", why)
        })
        // Outermost first. Separate `layer` calls would cost every request one allocation each.
        .layer((
            from_fn_with_state((Arc::clone(app), operation_ids), monitoring::measure),
            CatchPanicLayer::custom(panicked),
            no_sniff,
            no_store,
        ))
        .with_state(Arc::clone(app))
}

/// A panic fails its own request and no other.
fn panicked(_: Box<dyn std::any::Any + Send>) -> Response {
    tracing::error!("a request handler panicked; this is a bug, and the preceding lines show where");
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", "internal error in the gateway; see its log")
        .into_response()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::net::IpAddr;
    use std::path::Path;

    use axum::body::{Body, to_bytes};
    use axum::extract::Request;
    use raftbank_service::config::Settings;
    use tower_service::Service;

    use super::*;
    use crate::caller::Peer;
    use crate::config::Config;
    use crate::tokens::Tokens;

    /// A gateway whose node is down.
    fn app() -> Arc<App> {
        let config = Config::parse(Path::new(""), "[bank]\nnodes = [\"/nowhere/n1.sock\"]", &[]).unwrap();
        App::new(config, Tokens::default())
    }

    async fn fetch(app: &Arc<App>, path: &str, peer: &str) -> (StatusCode, String) {
        let mut request = Request::get(path).body(Body::empty()).unwrap();
        request.extensions_mut().insert(Peer(peer.parse::<IpAddr>().unwrap()));
        let response = router(app).call(request).await.unwrap();
        let status = response.status();
        (status, String::from_utf8(to_bytes(response.into_body(), 1 << 20).await.unwrap().to_vec()).unwrap())
    }

    #[tokio::test]
    async fn loopback_needs_no_token_and_a_dead_node_is_reported() {
        let app = app();
        for (peer, allowed) in [("127.0.0.1", true), ("::ffff:127.0.0.1", true), ("::1", true), ("10.0.0.1", false)] {
            let (status, text) = fetch(&app, "/metrics", peer).await;
            assert_eq!(status.is_success(), allowed, "{peer}: {text}");
            assert_eq!(text.contains("raftbank_node_up{socket=\"/nowhere/n1.sock\"} 0.0\n"), allowed, "{text}");
        }
    }

    #[tokio::test]
    async fn responses_are_counted_by_operation_and_outcome() {
        let app = app();
        for path in ["/v1/accounts/alice", "/v1/accounts/bob", "/nothing/here"] {
            fetch(&app, path, "10.0.0.1").await;
        }
        let (_, text) = fetch(&app, "/metrics", "127.0.0.1").await;
        for line in [
            "raftbank_http_request_duration_seconds_count{verb=\"balance\",outcome=\"denied\"} 2",
            "raftbank_http_request_duration_seconds_count{verb=\"other\",outcome=\"not_found\"} 1",
            "raftbank_http_answers_total{outcome=\"denied\"} 2",
            "raftbank_http_answers_total{outcome=\"failed\"} 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
        assert!(text.ends_with("# EOF\n") && !text.contains("alice"), "{text}");
    }
}
