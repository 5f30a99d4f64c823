//! What people look at: the bank, its accounts and payments, in any browser.
//!
//! All pages are drawn here and work without scripts. Scripts only keep the first page true (`bank`), and check
//! receipts (`check`). Whatever a page shows or does goes the way that programs go, with the same rights.
//!
//! - `session`: who looks, and forms that only our own pages can send; `frame`: what all pages have in common.
//! - `bank`, `pulse`, `picture`, `links`: nodes and relays, how quick they are, and the links between them.
//! - `accounts`, `month`, `curve`: accounts, their statements, and lines that show how something went.
//! - `chain`, `pay`, `holds`, `check`: payments, their blocks, and their receipts; `form_id`: why a form pays once.

mod accounts;
mod bank;
mod chain;
mod check;
mod curve;
mod form_id;
mod frame;
mod holds;
mod links;
mod month;
mod pay;
mod picture;
mod pulse;
mod session;

use std::sync::Arc;

use axum::http::header::{CONTENT_SECURITY_POLICY, REFERRER_POLICY};
use axum::http::{HeaderName, HeaderValue};
use axum::{Extension, Router};
use tower_http::set_header::SetResponseHeaderLayer;

use crate::app::App;

/// Nothing is loaded from elsewhere, no script stands in a page, and nobody can put a page into a frame.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Longest form, in bytes. Whoever logs in has no token yet.
const FORM_BYTES_MAX: usize = 16 << 10;

/// Everything that people look at.
pub fn router() -> Router<Arc<App>> {
    let header =
        |name: HeaderName, value| SetResponseHeaderLayer::if_not_present(name, HeaderValue::from_static(value));
    Router::new()
        .merge(session::router())
        .merge(bank::router())
        .merge(links::router())
        .merge(accounts::router())
        .merge(chain::router())
        .merge(pay::router())
        .merge(holds::router())
        .merge(check::router())
        .merge(frame::assets())
        .layer(axum::Extension(crate::api::input::BodyLimit(FORM_BYTES_MAX)))
        .layer(Extension(Arc::<pulse::Pulse>::default()))
        .layer(header(CONTENT_SECURITY_POLICY, POLICY))
        // With `no-referrer`, browsers would also hide the `Origin` of the login form, which tells HTTP from HTTPS.
        .layer(header(REFERRER_POLICY, "same-origin"))
}
