use std::path::Path;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::header::{CACHE_CONTROL, X_CONTENT_TYPE_OPTIONS};
use axum::response::Response;
use axum::routing::get;
use raftbank_httpd::internals::app::App;
use raftbank_httpd::internals::config::Config;
use raftbank_httpd::internals::identity::Identity;
use raftbank_httpd::internals::monitoring;
use raftbank_httpd::internals::monitoring::OperationIds;
use raftbank_httpd::internals::router::*;
use raftbank_httpd::internals::tokens::TokenStore;
use raftbank_service::config::Settings;
use utoipa::openapi::OpenApi;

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
        Routes { app, router, identity: Identity::default(), operation_ids: OperationIds::of(&OpenApi::default()) };
    for (path, status, cache) in [("/bug", 500, "no-store"), ("/cached", 200, "max-age=1")] {
        let response = routes.respond(Request::get(path).body(Body::empty()).unwrap(), [10, 0, 0, 1].into()).await;
        assert_eq!(response.status(), status);
        assert_eq!(response.headers()[CACHE_CONTROL], cache);
        assert_eq!(response.headers()[X_CONTENT_TYPE_OPTIONS], "nosniff");
    }
    let metrics = routes.respond(Request::get("/metrics").body(Body::empty()).unwrap(), [127, 0, 0, 1].into()).await;
    let text = String::from_utf8(to_bytes(metrics.into_body(), 1 << 20).await.unwrap().to_vec()).unwrap();
    assert!(text.contains("raftbank_http_answers_total{outcome=\"failed\"} 1\n"), "{text}");
}
