//! Sessions and CSRF protection. The token is kept in an `HttpOnly` cookie. Every form carries a CSRF token that is
//! derived from it, so no other site can submit one in the user's name.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::header::{COOKIE, HeaderMap, REFERER};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use raftbank_client::Calendar;
use raftbank_client::ledger::Hash;
use serde::de::DeserializeOwned;

use super::document::refresh;
use super::layout::url;
use super::{form, quorum};
use crate::api::input::Whole;
use crate::app::App;
use crate::caller::{Caller, Peer};
use crate::problem::Problem;
use crate::proxy;
use crate::rights::{Rights, Role};

/// The name of the session cookie, which holds the token.
pub const COOKIE_NAME: &str = "raftbank";
/// The query parameter that makes a page say that the last click was lost to an ended session.
pub const UNSENT: &str = "unsent";
/// The query parameter with the id that a page confirms.
pub const DONE: &str = "done";
/// The same, if that request had been executed before the last click.
pub const REPEATED: &str = "repeated";

/// A logged-in user. As an extractor, it also waits until the node has every acknowledged write, or fails at once.
pub struct Visitor {
    /// The user's token and its permissions.
    pub caller: Caller,
    /// The CSRF token, which only the holder of the API token can derive.
    pub guard: String,
    /// Pages show dates and times by the ledger's calendar.
    pub calendar: Calendar,
    /// What has become of the last click, for the top of the page.
    pub notice: Markup,
    /// The URLs of the forms whose outcome is unknown.
    pub doubts: Vec<String>,
    is_https: bool,
}

/// The visitor of a page that has something to show even without a quorum.
pub struct LoggedIn(pub Visitor);

/// A submitted form with a valid CSRF token, and its sender.
pub struct Submitted<T>(pub Visitor, pub T);

impl Visitor {
    /// The `Set-Cookie` header that adds the form with this id to [`Visitor::doubts`], or with an empty URL removes it.
    pub fn doubt_cookie(&self, id: &str, url: &str) -> String {
        set_cookie(&(doubt_prefix(&self.guard) + &digest(id)), url, self.is_https)
    }
}

impl FromRequestParts<Arc<App>> for Visitor {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Response> {
        let LoggedIn(mut visitor) = LoggedIn::from_request_parts(parts, app).await?;
        visitor.caller.consistency = quorum::catch_up(app).await.map_err(IntoResponse::into_response)?;
        Ok(visitor)
    }
}

impl FromRequestParts<Arc<App>> for LoggedIn {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Response> {
        let Some(secret) = secret(&parts.headers) else {
            // Browsers withhold the cookie after a link from another site, so the page reloads itself.
            let is_link = parts.method == Method::GET && is_from_another_site(&parts.headers);
            return Err(if is_link { refresh(&without_notices(&parts.uri)) } else { to_log_in(parts) });
        };
        let caller = Caller::with_secret(app, secret, peer(parts)).await.map_err(|problem| match problem.status {
            401 => to_log_in(parts),
            _ => problem.into_response(),
        })?;
        let guard = guard(secret);
        let prefix = doubt_prefix(&guard);
        let doubts = cookies(&parts.headers).filter(|(name, _)| name.starts_with(&prefix));
        let doubts = doubts.map(|(_, url)| local_path(url).to_owned()).collect();
        let is_https = is_https(app, parts);
        let mut visitor = Visitor { caller, guard, calendar: app.calendar().await, notice: html! {}, doubts, is_https };
        let query: BTreeMap<String, String> =
            parse(parts.uri.query().unwrap_or_default().as_bytes()).unwrap_or_default();
        if query.contains_key(UNSENT) {
            visitor.notice = html! { p #unsent .says.open role="status" {
                "Your session had ended, so your last click was not executed."
            } };
        } else if let Some(id) = query.get(DONE).or(query.get(REPEATED)) {
            visitor.notice = form::confirmation(&visitor, id, query.contains_key(REPEATED)).await.unwrap_or_default();
        }
        Ok(Self(visitor))
    }
}

impl<T: DeserializeOwned> FromRequest<Arc<App>> for Submitted<T> {
    type Rejection = Response;

    async fn from_request(request: Request, app: &Arc<App>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        let LoggedIn(visitor) = LoggedIn::from_request_parts(&mut parts, app).await?;
        let body = Whole::from_request(Request::from_parts(parts, body), app).await;
        let Whole(body) = body.map_err(IntoResponse::into_response)?;
        let given = parse::<BTreeMap<String, String>>(&body).unwrap_or_default().remove("guard").unwrap_or_default();
        // Comparing hashes makes the timing independent of the secret.
        if Hash::of(&[given.as_bytes()]) != Hash::of(&[visitor.guard.as_bytes()]) {
            tracing::warn!(token = %visitor.caller.token.name, "form rejected: invalid CSRF token");
            let why = "this click was not executed: its page belongs to an earlier login or to another site, so its \
                       CSRF token is invalid. Go back, reload the page, and try again";
            return Err(Problem::new(StatusCode::FORBIDDEN, "foreign_form", why).into_response());
        }
        Ok(Self(visitor, parse(&body).map_err(IntoResponse::into_response)?))
    }
}

/// Parses a form, ignoring unknown fields.
pub fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_urlencoded::from_bytes(body).map_err(|error| Problem::usage("bad_form", error.to_string()))
}

fn guard(secret: &str) -> String {
    Hash::of(&[b"raftbank/page/1\n", secret.as_bytes()]).to_string()
}

/// It depends on the token, because a colleague may log in at the same browser.
fn doubt_prefix(guard: &str) -> String {
    format!("{COOKIE_NAME}-doubt-{}-", digest(guard))
}

fn digest(text: &str) -> String {
    Hash::of(&[text.as_bytes()]).to_string()[..8].to_owned()
}

/// The secret in the session cookie.
pub fn secret(headers: &HeaderMap) -> Option<&str> {
    cookies(headers).find(|(name, _)| *name == COOKIE_NAME).map(|(_, value)| value)
}

fn cookies(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(';'));
    cookies.filter_map(|cookie| cookie.trim().split_once('=')).filter(|(_, value)| !value.is_empty())
}

/// A `Set-Cookie` header. An empty value removes the cookie.
pub fn set_cookie(name: &str, value: &str, is_https: bool) -> String {
    let secure = if is_https { "; Secure" } else { "" };
    let age = if value.is_empty() { "; Max-Age=0" } else { "" };
    format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict{secure}{age}")
}

pub fn is_https(app: &App, parts: &Parts) -> bool {
    proxy::is_https(&app.config.http, parts.version, &parts.headers)
}

/// Whether another site has caused a request. Browsers tell this only over HTTPS and to `localhost`.
pub fn is_from_another_site(headers: &HeaderMap) -> bool {
    headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site" || site == "same-site")
}

pub fn peer(parts: &Parts) -> IpAddr {
    parts.extensions.get::<Peer>().map_or(IpAddr::from([0, 0, 0, 0]), |peer| peer.0)
}

/// The page on which the visitor has clicked.
pub fn previous_page(headers: &HeaderMap) -> Option<String> {
    let referrer = headers.get(REFERER).filter(|_| !is_from_another_site(headers))?;
    Some(without_notices(&Uri::try_from(referrer.as_bytes()).ok()?))
}

/// The path and the query of a page, without what it has said about an earlier click.
fn without_notices(uri: &Uri) -> String {
    let pairs: Vec<(String, String)> = parse(uri.query().unwrap_or_default().as_bytes()).unwrap_or_default();
    let pairs = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    url(local_path(uri.path()), &pairs.filter(|(name, _)| ![DONE, REPEATED, UNSENT].contains(name)).collect::<Vec<_>>())
}

/// A form cannot be posted again after the login, so the visitor returns to its page.
fn to_log_in(parts: &Parts) -> Response {
    let to = match (&parts.method, parts.uri.path()) {
        (_, "/logout") => "/login".to_owned(),
        (&Method::POST, _) => {
            url("/login", &[("to", &previous_page(&parts.headers).unwrap_or_default()), (UNSENT, "true")])
        }
        _ => url("/login", &[("to", &without_notices(&parts.uri))]),
    };
    Redirect::to(&to).into_response()
}

/// Returns `to` if it is a local path, or else `/`, to prevent open redirects.
pub fn local_path(to: &str) -> &str {
    let is_local =
        to.starts_with('/') && !to.starts_with("//") && to.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_local { to } else { "/" }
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
