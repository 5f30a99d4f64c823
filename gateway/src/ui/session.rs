//! Who looks: a token in a cookie that no script can read. What a page sends back carries a second secret, so that no
//! other site can send it in somebody's name.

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
use raftbank_client::ledger::Hash;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::document::bare;
use super::error_page::{ErrorPage, alert};
use super::layout::home;
use crate::api::input::Whole;
use crate::app::App;
use crate::caller::{Caller, Peer};
use crate::problem::Problem;
use crate::proxy;

/// The cookie with the token. It ends with the browser.
const NAME: &str = "raftbank";

/// Somebody who has logged in.
pub struct Visitor {
    /// With the rights of the token.
    pub caller: Caller,
    /// What forms carry: only who knows the token can make it.
    pub guard: String,
}

/// A form of ours, and who has sent it.
pub struct Sent<T>(pub Visitor, pub T);

#[derive(Deserialize)]
struct Guard {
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
struct Nothing {}

#[derive(Deserialize)]
struct To {
    #[serde(default)]
    to: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/login", get(ask).post(log_in)).route("/logout", post(log_out))
}

impl FromRequestParts<Arc<App>> for Visitor {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Response> {
        let here = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        let Some(secret) = secret(&parts.headers) else {
            // Browsers keep the cookie back if a link on another site leads here. Then the page asks for itself again, but
            // without what that link has filled in: nobody else prepares a payment.
            if parts.method == Method::GET && fetch_site(&parts.headers) == Some("cross-site") {
                let again = html! { (DOCTYPE) meta http-equiv="refresh" content={ "0;url=" (parts.uri.path()) }; };
                return Err(again.into_response());
            }
            return Err(to_log_in(if parts.method == Method::GET { here } else { "/" }));
        };
        match Caller::with_secret(app, secret, peer(parts.extensions.get())) {
            Ok(caller) => Ok(Self { caller, guard: guard(secret) }),
            Err(problem) if problem.status == StatusCode::UNAUTHORIZED => Err(to_log_in(here)),
            Err(problem) => Err(ErrorPage(problem).into_response()),
        }
    }
}

impl<T: DeserializeOwned> FromRequest<Arc<App>> for Sent<T> {
    type Rejection = Response;

    async fn from_request(request: Request, app: &Arc<App>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        let visitor = Visitor::from_request_parts(&mut parts, app).await?;
        let body = Whole::from_request(Request::from_parts(parts, body), app).await;
        let Whole(body) = body.map_err(|problem| ErrorPage(problem).into_response())?;
        // Their hashes are compared: how long that takes says nothing about them.
        let given = form::<Guard>(&body).map_or(Hash::ZERO, |form| Hash::of(&[form.guard.as_bytes()]));
        if given != Hash::of(&[visitor.guard.as_bytes()]) {
            tracing::warn!(token = %visitor.caller.token.name, "form rejected: invalid CSRF token");
            let why = "invalid CSRF token: the form is stale or came from another site. Log in and try again";
            return Err(ErrorPage(Problem::new(StatusCode::FORBIDDEN, "foreign_form", why)).into_response());
        }
        Ok(Self(visitor, form(&body).map_err(IntoResponse::into_response)?))
    }
}

/// Reads the fields of a form. Those that nobody asks for do not matter.
fn form<T: DeserializeOwned>(body: &[u8]) -> Result<T, ErrorPage> {
    serde_urlencoded::from_bytes(body).map_err(|error| Problem::usage("bad_form", error.to_string()).into())
}

fn guard(secret: &str) -> String {
    Hash::of(&[b"raftbank/page/1\n", secret.as_bytes()]).to_string()
}

fn secret(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(';'));
    let mut pairs = cookies.filter_map(|cookie| cookie.trim().split_once('='));
    pairs.find(|(name, value)| *name == NAME && !value.is_empty()).map(|(_, value)| value)
}

/// Where a request comes from, as newer browsers say.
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

/// A place of ours. Anything else could lead away.
fn ours(to: &str) -> &str {
    let is_ours =
        to.starts_with('/') && !to.starts_with("//") && to.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_ours { to } else { "/" }
}

fn cookie(is_https: bool, value: &str, age: &str) -> String {
    let secure = if is_https { "; Secure" } else { "" };
    format!("{NAME}={value}; Path=/; HttpOnly; SameSite=Strict{secure}{age}")
}

async fn ask(Query(To { to }): Query<To>) -> Markup {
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
        Err(trouble) => return trouble.into_response(),
    };
    let token = token.trim();
    let caller = match fetch_site(&headers) {
        // Whoever is logged in with somebody else's token tells that one what they do.
        Some("cross-site" | "same-site") => {
            Err(Problem::new(StatusCode::FORBIDDEN, "foreign_form", "cross-site login rejected"))
        }
        _ => Caller::with_secret(&app, token, self::peer(peer.as_deref())),
    };
    match caller {
        Ok(caller) => {
            let to = Some(ours(&to)).filter(|to| *to != "/").unwrap_or(home(&caller.token.rights));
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
    Sent(..): Sent<Nothing>,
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
                input type="hidden" name="to" value=(ours(to));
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

#[cfg(test)]
mod tests {
    use axum::http::header::{COOKIE, HeaderMap, HeaderValue};

    use super::{guard, ours, secret};

    #[test]
    fn the_token_is_found_among_other_cookies() {
        let mut headers = HeaderMap::new();
        assert_eq!(secret(&headers), None);
        headers.append(COOKIE, HeaderValue::from_static("a=b; xraftbank=no; raftbank="));
        headers.append(COOKIE, HeaderValue::from_static("raftbank=raftbank_x;c"));
        assert_eq!(secret(&headers), Some("raftbank_x"));
        assert_ne!(guard("raftbank_x"), guard("raftbank_y"));
    }

    #[test]
    fn nobody_is_led_away() {
        for to in ["//evil.example", "https://evil.example", "/\\evil.example", "", "/a\nSet-Cookie: a", "/a b"] {
            assert_eq!(ours(to), "/", "{to}");
        }
        assert_eq!(ours("/account?name=a%20b"), "/account?name=a%20b");
    }
}
