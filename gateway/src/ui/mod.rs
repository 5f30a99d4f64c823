//! The web UI: a console for support and accounting, and the cluster's status.
//!
//! Pages are rendered on the server and work without JavaScript. Scripts only refresh the overview and verify receipts.
//! Every read and write takes the same path as the API, with the same permissions.
//!
//! `pages/` has the routes, and `shared/` has what several pages use.

mod pages;
pub(crate) mod shared;

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::{ACCEPT, CONTENT_SECURITY_POLICY, REFERRER_POLICY};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use maud::html;
use tower_http::set_header::SetResponseHeaderLayer;

use self::pages::cluster::status_poller::StatusPoller;
use self::shared::{document, error_page, login, session};
use crate::app::App;
use crate::problem::Problem;

/// Forbids resources from other origins, inline scripts and framing.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The maximum size of a form, in bytes. It is small because the login form needs no token.
const FORM_BYTES_MAX: usize = 16 << 10;

/// All routes of the web UI.
pub fn router() -> Router<Arc<App>> {
    let header =
        |name: HeaderName, value| SetResponseHeaderLayer::if_not_present(name, HeaderValue::from_static(value));
    Router::new()
        .merge(login::router())
        .merge(pages::router())
        .merge(document::assets())
        .layer(axum::middleware::map_response(crate::streaming::frame::on_request))
        .layer(axum::Extension(crate::api::input::BodyLimit(FORM_BYTES_MAX)))
        .layer(Extension(Arc::<StatusPoller>::default()))
        .layer(header(CONTENT_SECURITY_POLICY, POLICY))
        // With `no-referrer`, browsers would also hide the `Origin` of the login form, which tells HTTP from HTTPS.
        .layer(header(REFERRER_POLICY, "same-origin"))
}

/// Whether a request outside the API comes from a browser.
pub fn is_browser(headers: &HeaderMap) -> bool {
    let accept = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    accept.contains("text/html") || session::secret(headers).is_some()
}

/// Turns a response that is a problem into a page. It has the navigation if the visitor is logged in.
pub async fn present(app: &Arc<App>, mut parts: Parts, mut response: Response) -> Response {
    let Some(problem) = response.extensions_mut().remove::<Problem>() else { return response };
    if let Some(link) = crate::link::mended(parts.uri.path()) {
        return ([(CONTENT_SECURITY_POLICY, POLICY), (REFERRER_POLICY, "no-referrer")], pages::proofs::redirect(&link))
            .into_response();
    }
    let page = match session::LoggedIn::from_request_parts(&mut parts, app).await {
        Ok(session::LoggedIn(visitor)) => {
            error_page::page(&visitor, "", &problem, &error_page::links(&visitor, &parts, &problem))
        }
        Err(to_login) if problem.status == 401 => to_login,
        Err(_) => {
            let links =
                html! { @if problem.may_pass() { a.button href="" { "Try again" } } a href="/login" { "Log in" } };
            let body = html! { (error_page::problem_alert(&problem)) div.row { (links) } };
            (problem.code(), document::bare(error_page::title(&problem), &body)).into_response()
        }
    };
    ([(CONTENT_SECURITY_POLICY, POLICY), (REFERRER_POLICY, "same-origin")], page).into_response()
}
