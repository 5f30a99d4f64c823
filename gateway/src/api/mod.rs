//! The JSON API below `/v1`, and its OpenAPI document.
//!
//! Each handler validates its input, calls the cluster through `raftbank-client`, and responds with the same body that
//! `bankctl -o json` prints. Authorization is decided in [`rights`](crate::rights). Every write is authorized as a
//! [`write::Write`], and every lookup by id goes through [`lookup`].

pub mod accounts;
pub mod batch;
pub mod chain;
mod controls;
mod description;
mod events;
pub mod export;
mod generators;
pub mod holds;
pub(crate) mod input;
mod json;
pub mod lookup;
pub mod paging;
pub mod payments;
pub mod proofs;
pub mod query;
pub mod receipts;
mod responses;
pub mod search;
mod search_match;
pub mod statement;
pub mod totals;
mod transactions;
pub mod turnover;
pub mod write;

use std::sync::Arc;

use utoipa::OpenApi;
use utoipa_axum::router::OpenApiRouter;

use crate::app::App;
use crate::proxy;

/// All routes below `/v1`.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::with_openapi(description::Description::openapi())
        .merge(accounts::routes())
        .merge(statement::routes())
        .merge(payments::routes())
        .merge(batch::routes())
        .merge(transactions::routes())
        .merge(holds::routes())
        .merge(controls::routes())
        .merge(search::routes())
        .merge(totals::routes())
        .merge(turnover::routes())
        .merge(export::routes())
        .merge(chain::routes())
        .merge(proofs::routes())
        .merge(receipts::routes())
        .merge(events::routes().layer(proxy::unbuffered()))
}

/// The text of `/openapi.json`.
pub fn openapi_json() -> String {
    description::document(routes().get_openapi())
}
