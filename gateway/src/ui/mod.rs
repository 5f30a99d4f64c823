//! The web UI: a console for support and accounting, and the cluster's status.
//!
//! Pages are rendered on the server and work without JavaScript. Scripts only refresh the overview and verify receipts.
//! Every read and write takes the same path as the API, with the same permissions.
//!
//! - `document`, `layout`, `error_page`, `amounts`, `activity`: shared markup. `session`: login and CSRF protection.
//! - `overview`, `chart`, `topology`, `logs`, `status_poller`, `consensus_history`: the cluster's state.
//!   `fault_controls`: fault injection.
//! - `payments`, `search`, `chain`: finding requests. `payment_summary`: words for the amount and state of one.
//! - `payment`, `movements`, `hold_history`, `timeline`: its page.
//! - `receipts`, `proofs`, `check`: offering, issuing and verifying receipts and balance proofs.
//! - `accounts`, `account`, `open_account`, `statement`, `balance_chart`, `month`: accounts and their statements.
//! - `pay`, `refund`, `review`, `holds`, `hold_actions`: moving money. `form_id`: the idempotency keys of forms.
//! - `month_end`, `turnover`, `trial_balance`, `period`, `totals`: reports, closing the books, and attestations.

mod account;
mod accounts;
mod activity;
mod amounts;
mod balance_chart;
mod chain;
mod chart;
mod check;
mod consensus_history;
mod document;
mod error_page;
mod fault_controls;
mod form_id;
mod hold_actions;
mod hold_history;
mod holds;
mod layout;
mod logs;
mod month;
mod month_end;
mod movements;
mod open_account;
mod overview;
mod pay;
mod payment;
mod payment_summary;
mod payments;
mod period;
mod proofs;
mod receipts;
mod refund;
mod review;
mod search;
mod search_progress;
pub(crate) mod session;
mod statement;
mod status_poller;
mod timeline;
mod topology;
mod totals;
mod trial_balance;
mod turnover;

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::{CONTENT_SECURITY_POLICY, REFERRER_POLICY};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use maud::html;
use tower_http::set_header::SetResponseHeaderLayer;

use crate::app::App;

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
        .merge(session::router())
        .merge(overview::router())
        .merge(fault_controls::router())
        .merge(accounts::router())
        .merge(account::router())
        .merge(open_account::router())
        .merge(statement::router())
        .merge(payments::router())
        .merge(search::router())
        .merge(chain::router())
        .merge(proofs::router())
        .merge(payment::router())
        .merge(refund::router())
        .merge(month_end::router())
        .merge(trial_balance::router())
        .merge(turnover::router())
        .merge(period::router())
        .merge(totals::router())
        .merge(pay::router())
        .merge(holds::router())
        .merge(hold_actions::router())
        .merge(check::router())
        .merge(document::assets())
        .layer(axum::middleware::map_response(crate::streaming::frame::on_request))
        .layer(axum::Extension(crate::api::input::BodyLimit(FORM_BYTES_MAX)))
        .layer(Extension(Arc::<status_poller::StatusPoller>::default()))
        .layer(header(CONTENT_SECURITY_POLICY, POLICY))
        // With `no-referrer`, browsers would also hide the `Origin` of the login form, which tells HTTP from HTTPS.
        .layer(header(REFERRER_POLICY, "same-origin"))
}

/// The page for an unknown address. It has the navigation if the visitor is logged in.
pub async fn not_found(app: &Arc<App>, mut parts: Parts) -> Response {
    if let Some(link) = crate::link::mended(parts.uri.path()) {
        return ([(CONTENT_SECURITY_POLICY, POLICY), (REFERRER_POLICY, "no-referrer")], proofs::redirect(&link))
            .into_response();
    }
    let title = "Page not found";
    let body =
        html! { section.card { p { "There is no page at this address. " a href="/" { "Back to the overview" } } } };
    let page = match session::Visitor::from_request_parts(&mut parts, app).await {
        Ok(visitor) => layout::page(&visitor, "", title, &body),
        Err(_) => document::bare(title, &body),
    };
    (StatusCode::NOT_FOUND, [(CONTENT_SECURITY_POLICY, POLICY), (REFERRER_POLICY, "same-origin")], page).into_response()
}
