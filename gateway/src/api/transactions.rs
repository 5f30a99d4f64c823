//! Transactions: steps, such as transfers, draws, posts and refunds, that commit together or not at all.

use std::sync::Arc;

use raftbank_client::Form;
use raftbank_client::bodies::NewTransaction;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Body, Key, day};
use super::query::Mode;
use super::responses::{WriteParams, Writes};
use super::write::{Done, Write};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The route of transactions.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(transaction))
}

/// Submit a transaction.
///
/// The steps run in order, and either all commit or none does. Each step needs the rights of its own route, a draw or
/// sweep the right to pay from every source, and the token's limit applies to their sum. A problem names the `step` at
/// fault, counted from 0. Needs feature level 2; `draw`, `sweep`, `adjust`, `open`, `force` and `final` need level 3.
#[utoipa::path(post, path = "/v1/transactions", tag = "payments", request_body = NewTransaction, params(WriteParams),
    responses(Writes))]
async fn transaction(
    caller: Caller,
    mode: Mode,
    Key(id): Key,
    Body(body): Body<NewTransaction>,
) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    Write::of(&caller, id, date, &body.steps, Form::Transaction).await?.with_metadata(body.metadata)?.run(mode).await
}
