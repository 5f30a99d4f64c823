//! Transactions: steps, such as transfers, draws, posts and refunds, that commit together or not at all.

use std::sync::Arc;

use raftbank_client::bodies::{NewStep, NewTransaction};
use raftbank_client::ledger::{Account, Asset, Operation, RequestId, STEPS_MAX};
use raftbank_client::{Prepared, StepError, request_id};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Body, Key, day};
use super::lookup;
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
/// The steps run in order, and either all commit or none does. Each step needs the rights of its own route, a draw
/// the right to pay from every source, and the token's limit applies to their sum. A problem names the `step` at fault,
/// counted from 0. Needs feature level 2; `draw`, `adjust`, `open`, `force` and `final` need level 3.
#[utoipa::path(post, path = "/v1/transactions", tag = "payments", request_body = NewTransaction, params(WriteParams),
    responses(Writes))]
async fn transaction(
    caller: Caller,
    mode: Mode,
    Key(id): Key,
    Body(body): Body<NewTransaction>,
) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    Write::transaction(&caller, id, date, &body.steps).await?.with_metadata(body.metadata)?.run(mode).await
}

/// Builds a transaction from steps that name nothing foreign. It still has to be authorized.
pub(super) async fn prepare(caller: &Caller, id: &RequestId, steps: &[NewStep]) -> Result<Prepared, Problem> {
    if !caller.token.rights.sees_all() && steps.len() <= STEPS_MAX {
        for (number, step) in steps.iter().enumerate() {
            let blame = |problem: Problem| if problem.status < 500 { problem.in_step(number) } else { problem };
            check_access(caller, id, step, &steps[..number]).await.map_err(blame)?;
        }
    }
    let client = caller.client();
    let StepError { step, error } = match client.transaction(steps).await {
        Ok(prepared) => return Ok(prepared),
        Err(failed) => failed,
    };
    let Some(step) = step else { return Err(error.into()) };
    if error.code == "wrong_asset" {
        // Authorize first, so that an error cannot disclose the asset of a foreign account.
        let mut steps = steps[..=step].to_vec();
        forget_asset(&mut steps[step]);
        let prepared = client.transaction(&steps).await.map_err(|failed| Problem::from(failed.error).in_step(step))?;
        caller.may_transact(id, &prepared).await?;
    }
    Err(Problem::from(error).of_lookup().in_step(step))
}

/// Building a step reads the accounts, hold or payment that it names, and an error would describe them.
async fn check_access(caller: &Caller, id: &RequestId, step: &NewStep, earlier: &[NewStep]) -> Result<(), Problem> {
    let is_placed = |hold: &str| earlier.iter().any(|step| matches!(step, NewStep::Hold { id, .. } if id == hold));
    match step {
        NewStep::Transfer { from, to, .. } | NewStep::Hold { from, to, .. } => caller.may_name_payer(from, to),
        NewStep::Draw { from, to, .. } => from.0.iter().try_for_each(|source| caller.may_name_payer(source, to)),
        // A malformed name is refused when the step is built.
        NewStep::Open { account, .. } => Account::parse(account).map_or(Ok(()), |account| {
            caller.may(id, &Operation::Open { account, asset: Asset::NONE, overdraft: 0 }, None)
        }),
        NewStep::Post { hold, .. }
        | NewStep::Adjust { hold, .. }
        | NewStep::Void { hold }
        | NewStep::Reverse { request: hold, .. }
            if is_placed(hold) =>
        {
            Ok(())
        }
        NewStep::Post { hold, .. } | NewStep::Adjust { hold, .. } | NewStep::Void { hold } => {
            lookup::hold(caller, &request_id(hold)?).await.map(drop)
        }
        NewStep::Reverse { request, step, .. } => lookup::check_refundable(caller, &request_id(request)?, *step).await,
    }
}

fn forget_asset(step: &mut NewStep) {
    match step {
        NewStep::Transfer { asset, .. }
        | NewStep::Draw { asset, .. }
        | NewStep::Hold { asset, .. }
        | NewStep::Post { asset, .. }
        | NewStep::Adjust { asset, .. }
        | NewStep::Open { asset, .. }
        | NewStep::Reverse { asset, .. } => *asset = None,
        NewStep::Void { .. } => {}
    }
}
