//! All routes together, without a cluster. As unit tests, these would have every handler compiled a second time.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, Request};
use axum::http::{Method, StatusCode};
use axum::routing::any;
use raftbank_httpd::api;
use raftbank_httpd::app::App;
use raftbank_httpd::config::Config;
use raftbank_httpd::operations::Operations;
use raftbank_httpd::router::Routes;
use raftbank_httpd::tokens::TokenStore;
use raftbank_service::config::Settings;
use tower_service::Service;

/// A gateway whose node is down.
fn app() -> Arc<App> {
    let config = Config::parse(
        Path::new(""),
        "[bank]\nnodes = [\"/nowhere/n1.sock\"]\n[http]\ntokens = \"/nowhere/tokens.toml\"",
        &[],
    )
    .unwrap();
    let tokens = TokenStore::open(&config.http).unwrap();
    App::new(config, tokens)
}

async fn fetch(app: &Arc<App>, path: &str, peer: &str) -> (StatusCode, String) {
    let request = Request::get(path).body(Body::empty()).unwrap();
    let response = Routes::new(app).respond(request, peer.parse().unwrap()).await;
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
    assert!(!text.contains("alice"), "{text}");
}

#[tokio::test]
async fn the_format_of_the_metrics_follows_accept() {
    let routes = Routes::new(&app());
    for (accept, content_type, counter, has_end) in [
        ("*/*", "text/plain", "raftbank_http_answers_total", false),
        ("application/openmetrics-text", "application/openmetrics-text", "raftbank_http_answers", true),
    ] {
        let request = Request::get("/metrics").header("accept", accept).body(Body::empty()).unwrap();
        let response = routes.respond(request, [127, 0, 0, 1].into()).await;
        assert!(response.headers()["content-type"].to_str().unwrap().starts_with(content_type));
        let text = String::from_utf8(to_bytes(response.into_body(), 1 << 20).await.unwrap().to_vec()).unwrap();
        assert!(text.contains(&format!("# TYPE {counter} counter\n")), "{text}");
        assert!(text.contains("# TYPE raftbank_node_up gauge\n"), "{text}");
        assert_eq!((text.ends_with("# EOF\n"), text.contains("# UNIT")), (has_end, has_end), "{text}");
    }
}

#[tokio::test]
async fn every_path_is_attributed_to_the_route_that_axum_chooses() {
    let (_, description) = api::routes().split_for_parts();
    let ids = Operations::of(&description);
    let paths = &description.paths.paths;
    let echo = any(async |matched: MatchedPath| matched.as_str().to_owned());
    let mut router: Router = paths.keys().fold(Router::new(), |router, path| router.route(path, echo.clone()));
    let words: BTreeSet<_> = paths.keys().flat_map(|path| path.split('/')).collect();
    let mut found = 0;
    for template in paths.keys() {
        for word in words.iter().filter(|word| !word.starts_with('{')).chain(&["a%2Fb", "~.", "a/b"]) {
            let segments = template.split('/').map(|segment| if segment.starts_with('{') { *word } else { segment });
            let path = segments.collect::<Vec<_>>().join("/");
            for path in [format!("{path}/"), format!("{path}x"), path] {
                let response = router.call(Request::get(&path).body(Body::empty()).unwrap()).await.unwrap();
                let matched = to_bytes(response.into_body(), 1 << 10).await.unwrap();
                let item = paths.get(str::from_utf8(&matched).unwrap());
                let [get, post] = item.map_or([None, None], |item| [item.get.as_ref(), item.post.as_ref()]);
                for (method, operation) in [(Method::GET, get), (Method::POST, post), (Method::HEAD, get)] {
                    let expected = operation.and_then(|operation| operation.operation_id.as_deref());
                    assert_eq!(
                        ids.find(&method, &path).and_then(|operation| operation.id.as_deref()),
                        expected,
                        "{method} {path}"
                    );
                    found += usize::from(expected.is_some());
                }
            }
        }
    }
    assert!(found > paths.len());
}

#[test]
fn every_route_is_found_by_a_path() {
    let description = api::routes().into_openapi();
    let operations = Operations::of(&description);
    for template in description.paths.paths.keys() {
        assert_eq!(operations.template(&template.replace(['{', '}'], "~")), Some(template.as_str()));
    }
    assert_eq!(operations.template("/v1/accounts/a/b/c"), None);
}
