//! Login and CSRF protection. The token is kept in an `HttpOnly` cookie. Every form carries a CSRF token that is
//! derived from it, so no other site can submit one in the user's name.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{FromRequest, FromRequestParts, Query, Request, State};
use axum::http::header::{COOKIE, HeaderMap, LOCATION, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use maud::{DOCTYPE, Markup, html};
use raftbank_client::Calendar;
use raftbank_client::ledger::Hash;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::document::bare;
use super::error_page::{ErrorPage, alert};
use crate::api::input::Whole;
use crate::app::App;
use crate::caller::{Caller, Peer};
use crate::problem::Problem;
use crate::proxy;
use crate::rights::{Rights, Role};

/// The name of the session cookie, which holds the token.
const COOKIE_NAME: &str = "raftbank";

/// A logged-in user.
pub struct Visitor {
    /// The user's token and its permissions.
    pub caller: Caller,
    /// The CSRF token, which only the holder of the API token can derive.
    pub guard: String,
    /// Pages show dates and times by the ledger's calendar.
    pub calendar: Calendar,
}

/// A submitted form with a valid CSRF token, and its sender.
pub struct Submitted<T>(pub Visitor, pub T);

#[derive(Deserialize)]
struct CsrfField {
    #[serde(default)]
    guard: String,
}

#[derive(Deserialize)]
struct LogIn {
    token: String,
    #[serde(default)]
    to: String,
}

#[derive(Deserialize)]
struct LogOut {}

#[derive(Deserialize)]
struct LoginParams {
    #[serde(default)]
    to: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/login", get(login_form).post(log_in)).route("/logout", post(log_out))
}

impl FromRequestParts<Arc<App>> for Visitor {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Response> {
        let here = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        let Some(secret) = secret(&parts.headers) else {
            // Browsers withhold the cookie after a link from another site. So the page reloads itself, but without the
            // link's query: no other site may prefill a payment.
            if parts.method == Method::GET && fetch_site(&parts.headers) == Some("cross-site") {
                let again = html! { (DOCTYPE) meta http-equiv="refresh" content={ "0;url=" (parts.uri.path()) }; };
                return Err(again.into_response());
            }
            return Err(to_log_in(if parts.method == Method::GET { here } else { "/" }));
        };
        match Caller::with_secret(app, secret, peer(parts.extensions.get())).await {
            Ok(caller) => Ok(Self { caller, guard: guard(secret), calendar: app.calendar().await }),
            Err(problem) if problem.status == StatusCode::UNAUTHORIZED => Err(to_log_in(here)),
            Err(problem) => Err(ErrorPage(problem).into_response()),
        }
    }
}

impl<T: DeserializeOwned> FromRequest<Arc<App>> for Submitted<T> {
    type Rejection = Response;

    async fn from_request(request: Request, app: &Arc<App>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        let visitor = Visitor::from_request_parts(&mut parts, app).await?;
        let body = Whole::from_request(Request::from_parts(parts, body), app).await;
        let Whole(body) = body.map_err(|problem| ErrorPage(problem).into_response())?;
        // Comparing hashes makes the timing independent of the secret.
        let given = form::<CsrfField>(&body).map_or(Hash::ZERO, |form| Hash::of(&[form.guard.as_bytes()]));
        if given != Hash::of(&[visitor.guard.as_bytes()]) {
            tracing::warn!(token = %visitor.caller.token.name, "form rejected: invalid CSRF token");
            let why = "invalid CSRF token: the form is stale or came from another site. Log in and try again";
            return Err(ErrorPage(Problem::new(StatusCode::FORBIDDEN, "foreign_form", why)).into_response());
        }
        Ok(Self(visitor, form(&body).map_err(IntoResponse::into_response)?))
    }
}

/// Parses a form, ignoring unknown fields.
fn form<T: DeserializeOwned>(body: &[u8]) -> Result<T, ErrorPage> {
    serde_urlencoded::from_bytes(body).map_err(|error| Problem::usage("bad_form", error.to_string()).into())
}

fn guard(secret: &str) -> String {
    Hash::of(&[b"raftbank/page/1\n", secret.as_bytes()]).to_string()
}

/// The secret in the session cookie.
pub fn secret(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(';'));
    let mut pairs = cookies.filter_map(|cookie| cookie.trim().split_once('='));
    pairs.find(|(name, value)| *name == COOKIE_NAME && !value.is_empty()).map(|(_, value)| value)
}

/// The `Sec-Fetch-Site` header of newer browsers.
fn fetch_site(headers: &HeaderMap) -> Option<&str> {
    headers.get("sec-fetch-site")?.to_str().ok()
}

fn peer(peer: Option<&Peer>) -> IpAddr {
    peer.map_or(IpAddr::from([0, 0, 0, 0]), |peer| peer.0)
}

fn to_log_in(to: &str) -> Response {
    let to = serde_urlencoded::to_string([("to", to)]).unwrap_or_default();
    (StatusCode::SEE_OTHER, [(LOCATION, format!("/login?{to}"))]).into_response()
}

/// Returns `to` if it is a local path, or else `/`, to prevent open redirects.
fn local_path(to: &str) -> &str {
    let is_local =
        to.starts_with('/') && !to.starts_with("//") && to.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_local { to } else { "/" }
}

fn cookie(is_https: bool, value: &str, age: &str) -> String {
    let secure = if is_https { "; Secure" } else { "" };
    format!("{COOKIE_NAME}={value}; Path=/; HttpOnly; SameSite=Strict{secure}{age}")
}

async fn login_form(Query(LoginParams { to }): Query<LoginParams>) -> Markup {
    page(&to, None)
}

async fn log_in(
    State(app): State<Arc<App>>,
    peer: Option<Extension<Peer>>,
    version: Version,
    headers: HeaderMap,
    Whole(body): Whole,
) -> Response {
    let LogIn { token, to } = match form(&body) {
        Ok(form) => form,
        Err(error) => return error.into_response(),
    };
    let token = token.trim();
    let caller = match fetch_site(&headers) {
        // Prevents login CSRF: an attacker could watch what a victim does under the attacker's token.
        Some("cross-site" | "same-site") => {
            Err(Problem::new(StatusCode::FORBIDDEN, "foreign_form", "cross-site login rejected"))
        }
        _ => Caller::with_secret(&app, token, self::peer(peer.as_deref())).await,
    };
    match caller {
        Ok(caller) => {
            let to = Some(local_path(&to)).filter(|to| *to != "/").unwrap_or(home(&caller.token.rights));
            let is_https = proxy::is_https(&app.config.http, version, &headers);
            let headers = [(SET_COOKIE, cookie(is_https, token, "")), (LOCATION, to.to_owned())];
            (StatusCode::SEE_OTHER, headers).into_response()
        }
        Err(problem) => (problem.code(), page(&to, Some(&problem))).into_response(),
    }
}

async fn log_out(
    State(app): State<Arc<App>>,
    version: Version,
    headers: HeaderMap,
    Submitted(..): Submitted<LogOut>,
) -> Response {
    let is_https = proxy::is_https(&app.config.http, version, &headers);
    let headers = [(SET_COOKIE, cookie(is_https, "", "; Max-Age=0")), (LOCATION, "/login".to_owned())];
    (StatusCode::SEE_OTHER, headers).into_response()
}

fn page(to: &str, problem: Option<&Problem>) -> Markup {
    bare(
        "Log in",
        &html! {
            @if let Some(problem) = problem { (alert(&problem.detail)) }
            form.card.fields method="post" action="/login" {
                input type="hidden" name="to" value=(local_path(to));
                label {
                    "API token"
                    input type="password" name="token" required autofocus autocomplete="current-password";
                }
                button.main { "Log in" }
                p.faint { "An operator can create a token with " code { "raftbank-httpd token add NAME --role read" } }
            }
            p { a href="/check" { "Verify a receipt" } " without logging in." }
        },
    )
}

/// The start page that suits a token's roles.
pub fn home(rights: &Rights) -> &'static str {
    let has = |role| rights.need(role).is_ok();
    if has(Role::Approve) && !has(Role::Operate) {
        "/approvals"
    } else if !rights.sees_all() {
        "/accounts"
    } else if has(Role::Operate) {
        "/"
    } else if has(Role::Audit) {
        "/month-end"
    } else {
        "/payments"
    }
}

#[cfg(test)]
mod tests {
    use axum::http::header::{COOKIE, HeaderMap, HeaderValue};

    use super::{guard, local_path, secret};

    #[test]
    fn token_is_found_among_other_cookies() {
        let mut headers = HeaderMap::new();
        assert_eq!(secret(&headers), None);
        headers.append(COOKIE, HeaderValue::from_static("a=b; xraftbank=no; raftbank="));
        headers.append(COOKIE, HeaderValue::from_static("raftbank=raftbank_x;c"));
        assert_eq!(secret(&headers), Some("raftbank_x"));
        assert_ne!(guard("raftbank_x"), guard("raftbank_y"));
    }

    #[test]
    fn login_redirects_only_to_local_paths() {
        for to in ["//evil.example", "https://evil.example", "/\\evil.example", "", "/a\nSet-Cookie: a", "/a b"] {
            assert_eq!(local_path(to), "/", "{to}");
        }
        assert_eq!(local_path("/account?name=a%20b"), "/account?name=a%20b");
    }
}
