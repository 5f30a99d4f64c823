//! Logging in and out.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use serde::Deserialize;

use super::document::bare;
use super::error_page::{Params, problem_alert};
use super::layout::{hidden, with_pair};
use super::session::{self, COOKIE_NAME, Submitted, UNSENT, home, is_from_another_site, local_path, peer, set_cookie};
use crate::api::input::Whole;
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Login {
    token: String,
    /// The page to return to.
    to: String,
    /// Not empty if a form was posted after the session had ended.
    unsent: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/login", get(form).post(log_in)).route("/logout", post(log_out))
}

async fn form(State(app): State<Arc<App>>, Params(login): Params<Login>, parts: Parts) -> Response {
    // Another site could prefill a payment in `to`.
    let login = if is_from_another_site(&parts.headers) { Login::default() } else { login };
    if let Some(secret) = session::secret(&parts.headers)
        && let Err(problem) = Caller::with_secret(&app, secret, peer(&parts)).await
        && problem.status == 401
    {
        let ended =
            Problem::usage("unauthorized", "your session has ended, because its token has expired or was revoked");
        return (cookie(&app, &parts, ""), page(&login, Some(&ended))).into_response();
    }
    page(&login, None).into_response()
}

async fn log_in(State(app): State<Arc<App>>, parts: Parts, Whole(body): Whole) -> Result<Response, Problem> {
    let login: Login = session::parse(&body)?;
    let token = login.token.trim();
    let caller = match is_from_another_site(&parts.headers) {
        // Prevents login CSRF: an attacker could watch what a victim does under the attacker's token.
        true => Err(Problem::new(StatusCode::FORBIDDEN, "foreign_form", "cross-site login rejected")),
        false => Caller::with_secret(&app, token, peer(&parts)).await,
    };
    Ok(match caller {
        Ok(caller) => {
            let to = Some(local_path(&login.to)).filter(|to| *to != "/").unwrap_or(home(&caller.token.rights));
            let to = if login.unsent.is_empty() { to.to_owned() } else { with_pair(to, UNSENT, "true") };
            (cookie(&app, &parts, token), Redirect::to(&to)).into_response()
        }
        Err(problem) => (problem.code(), page(&login, Some(&problem))).into_response(),
    })
}

async fn log_out(State(app): State<Arc<App>>, parts: Parts, _: Submitted<Login>) -> Response {
    (cookie(&app, &parts, ""), Redirect::to("/login")).into_response()
}

fn cookie(app: &App, parts: &Parts, token: &str) -> impl axum::response::IntoResponseParts + use<> {
    [(SET_COOKIE, set_cookie(COOKIE_NAME, token, session::is_https(app, parts)))]
}

fn page(Login { to, unsent, .. }: &Login, problem: Option<&Problem>) -> Markup {
    let body = html! {
        @if let Some(problem) = problem { (problem_alert(problem)) }
        @if !unsent.is_empty() {
            p.says.open role="status" {
                "You are logged out, so your last click was not executed. Log in to return to it."
            }
        }
        form.card.fields method="post" action="/login" {
            (hidden(&[("to", local_path(to)), (UNSENT, unsent)]))
            label { "API token" input type="password" name="token" required autofocus autocomplete="current-password"; }
            button.main { "Log in" }
            p.faint { "An operator can create a token with " code { "raftbank-httpd token add NAME --role read" } }
        }
        p { a href="/check" { "Verify a receipt" } " without logging in." }
    };
    bare("Log in", &body)
}
