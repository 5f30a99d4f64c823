//! Looks up requests and holds by an id that the caller has supplied.
//!
//! Anyone can guess an id. So every such lookup passes through here first, and nothing is said about a request or hold,
//! not even why it cannot be refunded or which asset it has, until the caller is known to have access to it.

use axum::http::StatusCode;
use raftbank_client::ledger::{Pending, RelatedHold, RequestId};
use raftbank_client::{Found, Shown, request_id};

use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::{Denied, Hold};

/// A request that the caller may see, without the parts that it may not.
///
/// # Errors
/// It does not exist, or the caller has no access to it.
pub async fn found(caller: &Caller, id: &RequestId) -> Result<Found, Problem> {
    let denied = || Denied::Id(format!("request {id} involves only accounts that your token has no access to"));
    let mut found = visible(caller, id).await?.ok_or_else(denied)?;
    caller.token.rights.redact_control(&mut found.entry.request);
    Ok(found)
}

/// As [`found`], with its hold and refunds.
///
/// # Errors
/// As [`found`].
pub async fn shown(caller: &Caller, id: &str) -> Result<Shown, Problem> {
    let id = request_id(id)?;
    let found = found(caller, &id).await?;
    let _permit = caller.report()?;
    let mut shown = Shown { found, ..caller.client().show(&id, |_, _| {}).await? };
    caller.token.rights.redact_refundable(&mut shown);
    Ok(shown)
}

/// Whether the caller may see a request that was found under `id`: it is about one of its accounts, or its own.
///
/// # Errors
/// No node responds.
pub async fn has_access(caller: &Caller, id: &RequestId, found: &Found) -> Result<bool, Problem> {
    let (request, rights) = (&found.entry.request, &caller.token.rights);
    if rights.sees_all() || caller.wrote(found) {
        return Ok(true);
    }
    let mut holds = Vec::new();
    if let Some(id) = request.operation.ended_hold_of_single_verb() {
        holds.extend(any_hold(caller, id).await?.map(|hold| RelatedHold::new(id.clone(), hold)));
    }
    let lines = found.entry.lines(&holds);
    // The id of a transaction's hold leads to the transaction, of which a confined token sees only some steps.
    if rights.is_confined() && request.id != *id {
        return Ok(lines.iter().any(|line| line.hold == Some(id) && rights.sees_line(line)));
    }
    Ok(rights.sees_request(request, &lines))
}

/// The hold that the caller wants to post, adjust or void, in any status.
///
/// # Errors
/// It does not exist, or the caller has no access to it.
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
    let entry = visible(caller, id).await?.ok_or_else(|| caller.deny(Denied::Foreign))?.entry;
    if !rights.is_confined() || entry.request.id != *id || !entry.request.operation.has_steps() {
        return Ok(());
    }
    let mut lines = entry.lines(&[]);
    lines.retain(|line| step.is_none_or(|step| usize::from(step) == line.step));
    let sees_all = !lines.is_empty() && lines.iter().all(|line| rights.sees_line(line));
    if sees_all { Ok(()) } else { Err(caller.deny(Denied::Foreign)) }
}

/// `None` if the caller has no access to it. It is not redacted.
async fn visible(caller: &Caller, id: &RequestId) -> Result<Option<Found>, Problem> {
    let found = match caller.look_up(id).await {
        Err(error) if error.code == "unknown_request" && !caller.may_learn_is_unused(id) => return Ok(None),
        found => found.map_err(|error| Problem::from(error).of_lookup())?,
    };
    Ok(has_access(caller, id, &found).await?.then_some(found))
}

async fn any_hold(caller: &Caller, id: &RequestId) -> Result<Option<Pending>, Problem> {
    let client = caller.client();
    let look = async || Ok::<_, Problem>(client.held_by_id(vec![id.to_string()]).await?.rows.pop());
    let mut found = look().await?;
    if found.is_none() {
        // Only an up-to-date node can tell that a hold does not exist.
        client.catch_up().await?;
        found = look().await?;
    }
    Ok(found.map(|(_, pending)| pending))
}
