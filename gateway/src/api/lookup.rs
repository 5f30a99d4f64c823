//! Looks up requests and holds by an id that the caller has supplied.
//!
//! Anyone can guess an id. So every such lookup passes through here first, and nothing is said about a request or hold,
//! not even why it cannot be refunded or which asset it has, until the caller is known to have access to it.

use axum::http::StatusCode;
use raftbank_client::ledger::{Account, Operation, Pending, RequestId, accounts_named};
use raftbank_client::{Found, Shown, request_id};

use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::{Denied, Hold};

/// A request that the caller may see, without the author and metadata that it may not.
///
/// # Errors
/// There is none, or the caller has no access to it.
pub async fn found(caller: &Caller, id: &RequestId) -> Result<Found, Problem> {
    let denied = || Denied::Id(format!("request {id} involves only accounts that your token has no access to")).into();
    visible(caller, id).await?.ok_or_else(denied)
}

/// The same with what came of it later, for which the chain may have to be read.
///
/// # Errors
/// As [`found`].
pub async fn shown(caller: &Caller, id: &str) -> Result<Shown, Problem> {
    let id = request_id(id)?;
    let found = found(caller, &id).await?;
    let _place = caller.report()?;
    Ok(Shown { found, ..caller.bank().show(&id, |_, _| {}).await? })
}

/// Whether the caller may see a request that was found under `id`: it is about one of its accounts, or its own.
///
/// # Errors
/// No node answers.
pub async fn has_access(caller: &Caller, id: &RequestId, found: &Found) -> Result<bool, Problem> {
    let (request, rights) = (&found.entry.request, &caller.token.rights);
    if rights.sees_all() || caller.wrote(found) {
        return Ok(true);
    }
    let hold = match &request.operation {
        Operation::Attest(attestation) => return Ok(rights.sees_prefix(&attestation.prefix)),
        Operation::Post { pending, .. } | Operation::Void { pending } => any_hold(caller, pending).await?,
        _ => None,
    };
    // The id of a transaction's hold leads to the transaction, of which a confined token sees only some steps.
    let step = request.placed_hold(id).filter(|_| rights.is_confined());
    let mut sees = false;
    accounts_named(step.as_ref().unwrap_or(&request.operation), hold.as_ref(), |account| sees |= rights.sees(account));
    Ok(sees)
}

/// The hold that the caller wants to post or void, in any status.
///
/// # Errors
/// There is none, or the caller has no access to it.
pub async fn hold(caller: &Caller, id: &RequestId) -> Result<Hold, Problem> {
    let rights = &caller.token.rights;
    match any_hold(caller, id).await? {
        Some(pending) if rights.sees(&pending.from) || rights.sees(&pending.to) => {
            Ok(Hold { is_own: caller.created(id, &pending).await?, pending })
        }
        Some(_) => Err(caller.deny(Denied::Foreign)),
        None => match visible(caller, id).await {
            // That a foreign request is no hold would say what kind it is.
            Ok(None) => Err(caller.deny(Denied::Foreign)),
            Err(problem) if problem.status != StatusCode::NOT_FOUND => Err(problem),
            _ => Err(Problem::new(StatusCode::NOT_FOUND, "unknown_pending", format!("hold {id} does not exist"))),
        },
    }
}

/// Checks that the caller may see what it wants to refund: a payment, or one step or leg of it.
///
/// # Errors
/// There is no such request, or the caller has no access to it.
pub async fn check_refundable(caller: &Caller, id: &RequestId, step: Option<u8>) -> Result<(), Problem> {
    let rights = &caller.token.rights;
    if rights.sees_all() {
        return Ok(());
    }
    let request = visible(caller, id).await?.ok_or_else(|| caller.deny(Denied::Foreign))?.entry.request;
    let sees = |from: &Account, to: &Account| rights.sees(from) || rights.sees(to);
    let mut parts: Vec<(usize, bool)> = match &request.operation {
        _ if !rights.is_confined() || request.id != *id => return Ok(()),
        Operation::Linked { legs } => legs.iter().map(|leg| sees(&leg.from, &leg.to)).enumerate().collect(),
        Operation::Transaction(all) => all.lines().iter().map(|line| (line.number, sees(line.from, line.to))).collect(),
        _ => return Ok(()),
    };
    parts.retain(|(number, _)| step.is_none_or(|step| usize::from(step) == *number));
    if !parts.is_empty() && parts.iter().all(|(_, sees)| *sees) { Ok(()) } else { Err(caller.deny(Denied::Foreign)) }
}

/// `None` if the caller has no access to it.
async fn visible(caller: &Caller, id: &RequestId) -> Result<Option<Found>, Problem> {
    let mut found = match caller.look_up(id).await {
        Err(error) if error.code == "unknown_request" && !caller.may_learn_is_unused(id) => return Ok(None),
        found => found.map_err(|error| Problem::from(error).of_lookup())?,
    };
    let has_access = has_access(caller, id, &found).await?;
    caller.token.rights.redact_control(&mut found.entry.request);
    Ok(has_access.then_some(found))
}

async fn any_hold(caller: &Caller, id: &RequestId) -> Result<Option<Pending>, Problem> {
    let bank = caller.bank();
    let look = async || Ok::<_, Problem>(bank.held_by_id(vec![id.to_string()]).await?.rows.pop());
    let mut found = look().await?;
    if found.is_none() {
        // Only a node that is not behind can say that there is none.
        bank.catch_up().await?;
        found = look().await?;
    }
    Ok(found.map(|(_, pending)| pending))
}
