//! The two public pages. `/check` is `verifier/verify.html` unchanged, so that anyone can compare it with a copy from
//! another source. `/keys.txt` has the keys that it uses.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;

use super::document::download;
use crate::app::App;
use crate::problem::Problem;

pub const PAGE: &str = include_str!("../../../verifier/verify.html");

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/check", get(check)).route("/keys.txt", get(keys))
}

async fn keys(State(app): State<Arc<App>>) -> Result<Response, Problem> {
    // Just after its start, the gateway is still reading them.
    app.keys.reach(0).await;
    Ok(download("keys.txt", app.keys.file(&app.witnesses)?))
}

/// Needs no login, because it contains no ledger data.
async fn check() -> Response {
    ([(CONTENT_SECURITY_POLICY, policy())], Html(PAGE)).into_response()
}

/// The page's own policy, plus `frame-ancestors`, which browsers ignore in a `meta` element.
pub fn policy() -> String {
    let own = PAGE.split('"').find(|value| value.starts_with("default-src ")).unwrap_or("default-src 'none'");
    format!("{own}; frame-ancestors 'none'")
}
