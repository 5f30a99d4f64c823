//! The pages of the web UI. Each module has the routes of one page, and a folder also has the parts that only this
//! page uses.

mod accounts;
mod chain;
mod check;
pub mod cluster;
mod holds;
mod month_end;
mod pay;
mod payment;
mod payments;
pub mod proofs;
mod refund;
mod search;

use std::sync::Arc;

use axum::Router;

use crate::app::App;
use crate::ui::shared::form;

/// The routes of all pages.
pub fn router() -> Router<Arc<App>> {
    Router::new()
        .merge(cluster::router())
        .merge(accounts::router())
        .merge(payments::router())
        .merge(search::router())
        .merge(chain::router())
        .merge(proofs::router())
        .merge(payment::router())
        .merge(form::routes::<refund::Refund>())
        .merge(month_end::router())
        .merge(form::routes::<pay::Transfer>())
        .merge(holds::router())
        .merge(check::router())
}
