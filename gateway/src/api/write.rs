//! The one way on which a write goes to the bank: judged by what it does, sent under its id, answered with its outcome.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::ledger::{Day, Operation, Pending, Request, RequestId};

use super::json;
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
    let name = id.as_str().to_owned();
    let sent = async {
        let request = request(caller, id, date, operation, hold)?;
        let (written, mut balances) = caller.bank().write_with_balances(&request).await?;
        // Whoever pays somebody does not learn what that one has.
        balances.retain(|after| caller.token.rights.sees(&after.name));
        Problem::unless_committed(&written)?;
        Ok(Done(WrittenBody::new(&name, &written, &balances)))
    };
    sent.await.map_err(|problem: Problem| problem.of(&name))
}
