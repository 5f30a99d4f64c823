//! The one way on which a write goes to the bank: judged by what it does, sent under its id, answered with its outcome.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::ledger::{Day, Operation, Pending, Request, RequestId};
use raftbank_client::{Culprit, Decided, money};

use super::json::json;
use crate::caller::Caller;
use crate::problem::Problem;

/// A write that was done: 201, or 200 if it had been done before.
pub struct Done(pub WrittenBody);

impl IntoResponse for Done {
    fn into_response(self) -> Response {
        let status = if self.0.duplicate { StatusCode::OK } else { StatusCode::CREATED };
        (status, json(&self.0, None)).into_response()
    }
}

/// Makes a request, if the caller may ask for it. `hold` is the pending transfer that a post or a void is about.
///
/// # Errors
/// It may not, or an argument is too long.
pub fn request(
    caller: &Caller,
    id: RequestId,
    date: Option<Day>,
    operation: Operation,
    hold: Option<&Pending>,
) -> Result<Request, Problem> {
    caller.may(&id, &operation, hold)?;
    Ok(raftbank_client::request(id, date, operation)?)
}

/// Sends a write, and waits for its outcome.
///
/// # Errors
/// The caller may not ask for it, the bank refuses, or there is no outcome.
pub async fn send(
    caller: &Caller,
    id: RequestId,
    date: Option<Day>,
    operation: Operation,
    hold: Option<&Pending>,
) -> Result<Done, Problem> {
    submit(caller, id, date, operation, hold, false).await
}

/// As [`send`]. `is_remainder`: the operation is a refund for which the caller gave no amount.
///
/// # Errors
/// As [`send`].
pub async fn submit(
    caller: &Caller,
    id: RequestId,
    date: Option<Day>,
    operation: Operation,
    hold: Option<&Pending>,
    is_remainder: bool,
) -> Result<Done, Problem> {
    let name = id.as_str().to_owned();
    let sent = async {
        let request = request(caller, id, date, operation, hold)?;
        let bank = caller.bank();
        // Boxed, so that the rare cases do not enlarge the future of every payment.
        let (written, mut balances) = match is_remainder {
            true => Box::pin(bank.submit_remainder(&request)).await?,
            false => bank.submit(&request).await?,
        };
        if let Err(problem) = Problem::unless_committed(&written) {
            let operation = &request.operation;
            let culprit = Box::pin(bank.culprit(Decided { operation, hold, written: &written })).await;
            return Err(problem.blaming(&visible(caller, operation, culprit)));
        }
        // Whoever pays somebody does not learn what that one has.
        balances.retain(|after| caller.token.rights.sees(&after.name));
        Ok(Done(WrittenBody::new(&name, &written, &balances)))
    };
    sent.await.map_err(|problem: Problem| problem.of(&name))
}

/// Checks the asset that the caller has stated, if any.
///
/// # Errors
/// `wrong_asset`. A caller that may not make the write hears that instead, and not what a foreign account holds.
pub fn check_asset(
    caller: &Caller,
    id: &RequestId,
    stated: Option<&str>,
    operation: &Operation,
    hold: Option<&Pending>,
) -> Result<(), Problem> {
    let Err(wrong) = money::check_assets(stated, operation, hold) else { return Ok(()) };
    Err(caller.may(id, operation, hold).err().unwrap_or_else(|| wrong.into()).of(id.as_str()))
}

/// A write that refers to another one by id does not reveal that one's accounts to a token that is not for them.
fn visible(caller: &Caller, operation: &Operation, culprit: Culprit) -> Culprit {
    let is_by_id = matches!(operation, Operation::Post { .. } | Operation::Void { .. } | Operation::Reverse { .. });
    Culprit { account: culprit.account.filter(|account| !is_by_id || caller.token.rights.sees(account)), ..culprit }
}
