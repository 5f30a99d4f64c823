//! The pages of the web UI. Each module has the routes of one page, and a folder also has the parts that only this
//! page uses.

pub mod accounts;
pub mod chain;
pub mod check;
pub mod cluster;
pub mod holds;
pub mod month_end;
pub mod pay;
pub mod payment;
pub mod payments;
pub mod proofs;
pub mod refund;
pub mod search;

use std::sync::Arc;

use axum::Router;

use crate::app::App;

/// The routes of all pages.
pub fn router() -> Router<Arc<App>> {
    Router::new()
        .merge(cluster::router())
        .merge(cluster::fault_controls::router())
        .merge(accounts::router())
        .merge(accounts::account::router())
        .merge(accounts::open::router())
        .merge(accounts::statement::router())
        .merge(payments::router())
        .merge(search::router())
        .merge(chain::router())
        .merge(proofs::router())
        .merge(payment::router())
        .merge(refund::router())
        .merge(month_end::router())
        .merge(month_end::trial_balance::router())
        .merge(month_end::turnover::router())
        .merge(month_end::period::router())
        .merge(month_end::totals::router())
        .merge(pay::router())
        .merge(holds::router())
        .merge(holds::actions::router())
        .merge(check::router())
}
