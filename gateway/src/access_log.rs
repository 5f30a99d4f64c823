//! The access log: one line for each request with `http.access_log`, and always for logins and bulk reads.
//!
//! A line has no query, body or cookie, and a route in place of the path, because any of them may hold a secret or a
//! receipt. The few values that a caller chooses are shortened, quoted and escaped.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use axum::extract::Request;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use raftbank_client::ledger::{Author, RequestId};
use raftbank_service::log::ACCESS;

use crate::api::input::KEY;
use crate::tokens::SECRET_PREFIX;

/// A caller's value is cut off after this many characters.
const VALUE_CHARS_MAX: usize = 128;
/// The longest path of the web UI.
const PAGE_PATH_BYTES_MAX: usize = 20;
/// As in nginx: the client left before the response was ready. A write may have been executed all the same.
const CLIENT_LEFT: u16 = 499;

tokio::task_local! {
    static NOTES: Arc<Notes>;
}

/// What only a request's handler finds out.
#[derive(Default)]
struct Notes {
    token: OnceLock<Author>,
    key: OnceLock<RequestId>,
}

/// Names the token of the current request, if that is being logged.
pub fn note_token(name: &Author) {
    _ = NOTES.try_with(|notes| notes.token.set(name.clone()));
}

/// Likewise for the idempotency key that a form has in its body.
pub fn note_key(key: &RequestId) {
    _ = NOTES.try_with(|notes| notes.key.set(key.clone()));
}

/// Whether a request is logged even without `http.access_log`: a login, or a read that can return payments in bulk.
pub fn is_audited(request: &Request) -> bool {
    let path = request.uri().path();
    let is_login = path == "/login" && request.method() == Method::POST;
    let is_account_report = [".csv", "/statement", "/history"].iter().any(|end| path.ends_with(end));
    let resource = path.strip_prefix("/v1").unwrap_or(path).split('/').nth(1).unwrap_or_default();
    is_login || is_account_report || ["export", "events", "blocks", "block", "search", "payments"].contains(&resource)
}

/// The line of one request. It is logged when it is dropped, so also if the client leaves.
pub struct Line {
    begun: Instant,
    address: IpAddr,
    method: Method,
    route: String,
    key: Option<String>,
    forwarded_for: Option<String>,
    request_id: Option<String>,
    trace_id: Option<String>,
    notes: Arc<Notes>,
    status: u16,
    /// Whether all requests are logged, and not only the audited ones.
    logs_all: bool,
}

impl Line {
    /// `template` is the request's path template, if it belongs to the API.
    pub fn new(request: &Request, address: IpAddr, template: Option<&str>, logs_all: bool) -> Self {
        let headers = request.headers();
        // The nearest proxy has added the last address. The caller may have forged the others.
        let forwarded_for = headers.get_all("x-forwarded-for").iter().next_back().and_then(|line| {
            let last = line.to_str().ok()?.rsplit(',').next()?;
            Some(forwarded_address(last.trim())?.to_string())
        });
        Self {
            begun: Instant::now(),
            address: address.to_canonical(),
            method: request.method().clone(),
            route: template.unwrap_or_else(|| page_route(request.uri().path())).to_owned(),
            key: header(headers, KEY),
            forwarded_for,
            request_id: header(headers, "x-request-id"),
            trace_id: trace_id(headers),
            notes: Arc::default(),
            status: CLIENT_LEFT,
            logs_all,
        }
    }

    /// Runs the request's handler, and logs the line once the response begins.
    pub async fn around(mut self, handler: impl Future<Output = Response>) -> Response {
        let response = NOTES.scope(Arc::clone(&self.notes), handler).await;
        self.status = response.status().as_u16();
        response
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let token = self.notes.token.get();
        // Otherwise a stranger could fill the log. Failed logins count until the limit on wrong secrets is reached.
        let is_failed_login = self.route == "/login" && self.status == StatusCode::UNAUTHORIZED;
        if !self.logs_all && token.is_none() && !is_failed_login {
            return;
        }
        // Each transfer of a batch has its own key.
        let form_key = if self.route.starts_with("/v1/") { None } else { self.notes.key.get() };
        let key = self.key.take().or_else(|| form_key.map(|key| harmless(key.as_str())));
        let is_known_method = [Method::GET, Method::HEAD, Method::POST].contains(&self.method);
        tracing::info!(
            target: ACCESS,
            token = token.map(|name| debug(name.as_str())),
            address = %self.address,
            forwarded_for = self.forwarded_for.as_ref().map(display),
            method = %if is_known_method { self.method.as_str() } else { "other" },
            route = %self.route,
            status = self.status,
            duration_ms = %format_args!("{:.1}", self.begun.elapsed().as_secs_f64() * 1_000.0),
            key = key.as_ref().map(debug),
            request_id = self.request_id.as_ref().map(debug),
            trace_id = self.trace_id.as_ref().map(display),
            "request"
        );
    }
}

/// Some proxies add the client's port, and put an IPv6 address in brackets.
fn forwarded_address(text: &str) -> Option<IpAddr> {
    text.parse().map(|address: SocketAddr| address.ip()).or_else(|_| text.trim_matches(['[', ']']).parse()).ok()
}

/// The path of a page, which has no parameters. A path that could hide anything is not repeated.
fn page_route(path: &str) -> &str {
    let is_plain = path.bytes().all(|byte| byte.is_ascii_lowercase() || b"/.-".contains(&byte));
    match path {
        _ if path.starts_with("/assets/") => "/assets/{file}",
        _ if is_plain && path.len() <= PAGE_PATH_BYTES_MAX => path,
        _ => "unknown",
    }
}

fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    Some(harmless(&String::from_utf8_lossy(headers.get(name)?.as_bytes())))
}

/// Shortens a caller's value, and withholds one that was mistaken for the place of a secret.
fn harmless(value: &str) -> String {
    if value.contains(SECRET_PREFIX) { "(a secret)".to_owned() } else { value.chars().take(VALUE_CHARS_MAX).collect() }
}

/// The trace id in the W3C header `traceparent`: `VERSION-TRACE-PARENT-FLAGS`.
fn trace_id(headers: &HeaderMap) -> Option<String> {
    let id = headers.get("traceparent")?.to_str().ok()?.split('-').nth(1)?;
    (id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| id.to_owned())
}
