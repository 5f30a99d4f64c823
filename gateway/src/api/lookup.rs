//! Looks up requests by an id that the caller has supplied.
//!
//! Anyone can guess an id, so nothing is said about a request until the caller is known to have access to it.

use raftbank_client::api::codes;
use raftbank_client::ledger::{EntryLine, Outcome, Pending, Request, RequestId};
use raftbank_client::{ApiError, Found, Moved, PaymentDetails, Shown, request_id};
use raftbank_frontend::payment::Progress;

use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::Denied;

/// A request that the caller may see, without the parts that it may not.
///
/// # Errors
/// It does not exist, or the caller has no access to it.
pub async fn found(caller: &Caller, id: &RequestId) -> Result<Found, Problem> {
    let mut found = unredacted(caller, id).await?;
    caller.token.rights.redact_control(&mut found.entry.request);
    Ok(found)
}

/// As [`found`], but with the parts that the caller may not see, from which receipts are made.
///
/// # Errors
/// As [`found`].
pub async fn unredacted(caller: &Caller, id: &RequestId) -> Result<Found, Problem> {
    match unless_hidden(caller, id, caller.look_up(id).await)? {
        Some(found) if has_access(caller, id, &found).await? => Ok(found),
        _ => Err(foreign(caller, id).await),
    }
}

/// As [`found`], with its hold and refunds, and the input of its summary, which is not redacted.
///
/// # Errors
/// As [`found`].
pub async fn shown(caller: &Caller, id: &str) -> Result<(Shown, Progress), Problem> {
    let (id, client) = (request_id(id)?, caller.client());
    let _turn = caller.short_read().await?;
    let details = match unless_hidden(caller, &id, client.details(&id).await)? {
        Some(details) if has_access(caller, &id, &details.found).await? => details,
        _ => return Err(foreign(caller, &id).await),
    };
    let (mut shown, progress) = client.show_with_progress(details, |_, _| {}).await?;
    caller.token.rights.redact_control(&mut shown.found.entry.request);
    caller.token.rights.redact_refundable(&mut shown);
    Ok((shown, progress))
}

/// A request with the requests around it. Only [`PaymentDetails::found`] is not redacted, because receipts are made
/// from it.
///
/// # Errors
/// As [`found`], or no node is of 0.6.0.
pub async fn payment(caller: &Caller, id: &str) -> Result<PaymentDetails, Problem> {
    let id = request_id(id)?;
    let client = caller.client();
    let rights = &caller.token.rights;
    let patterns = rights.patterns();
    let _turn = caller.short_read().await?;
    let found = unless_hidden(caller, &id, client.payment(&id, &patterns).await)?;
    let Some(mut payment) = found else { return Err(foreign(caller, &id).await) };
    for row in payment.related.iter_mut().chain([&mut payment.request]) {
        rights.redact_control(&mut row.entry.request);
    }
    let is_allowed = match access(caller, &payment.found) {
        Access::Granted => true,
        Access::ByRow => rights.sees_row(&payment.request),
        Access::ByEntry => {
            let hold = payment.hold.as_ref().and_then(|hold| payment.holds.get(hold));
            caller.sees_entry(&id, &payment.found.entry, hold.cloned())
        }
    };
    if !is_allowed {
        return Err(foreign(caller, &id).await);
    }
    rights.redact_drawn_parts(&payment.found.entry.request, &mut payment.refundable);
    Ok(payment)
}

/// Whether the caller may see a request that was found under `id`: it is about one of its accounts, or its own.
///
/// # Errors
/// No node responds.
pub async fn has_access(caller: &Caller, id: &RequestId, found: &Found) -> Result<bool, Problem> {
    match access(caller, found) {
        Access::Granted => Ok(true),
        Access::ByRow => {
            let mut row = caller.client().resolved(found).await?;
            caller.token.rights.redact_control(&mut row.entry.request);
            Ok(caller.token.rights.sees_row(&row))
        }
        Access::ByEntry => Ok(caller.sees_entry(id, &found.entry, ended_hold(caller, &found.entry.request).await?)),
    }
}

/// What decides whether a caller may see a request.
enum Access {
    Granted,
    /// Its redacted lines. The steps of a refused transaction take their accounts from holds, and from draws that the
    /// caller may not see.
    ByRow,
    /// Its entry, with the hold of a single capture or void.
    ByEntry,
}

fn access(caller: &Caller, found: &Found) -> Access {
    if caller.token.rights.sees_all() || caller.wrote(found) {
        Access::Granted
    } else if found.entry.request.transaction().is_some() && found.entry.outcome != Outcome::Committed {
        Access::ByRow
    } else {
        Access::ByEntry
    }
}

/// The result of a lookup; `None` if the id is unused and the caller may not learn that.
fn unless_hidden<T>(caller: &Caller, id: &RequestId, found: Result<T, ApiError>) -> Result<Option<T>, Problem> {
    match found {
        Err(error) if error.code == codes::UNKNOWN_REQUEST && !caller.may_learn_is_unused(id) => Ok(None),
        found => found.map(Some).map_err(|error| Problem::from(error).of_lookup()),
    }
}

/// Denies a lookup. Without a quorum, the lookup of an unused id fails, so a denial would reveal that the id is in use.
async fn foreign(caller: &Caller, id: &RequestId) -> Problem {
    if !caller.may_learn_is_unused(id)
        && let Err(error) = Box::pin(caller.client().catch_up()).await
    {
        return Problem::from(error).of_lookup();
    }
    Denied::Id(format!("request {id} does not exist, or your token has no access to it")).into()
}

/// The hold that a single post or void names, whether or not the caller may see it.
pub(super) async fn ended_hold(caller: &Caller, request: &Request) -> Result<Option<Pending>, Problem> {
    let Some(id) = request.operation.ended_hold_of_single_verb() else { return Ok(None) };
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

/// The lines that touch an account that the caller may see. A request's author sees all of its lines.
pub fn visible_lines<'a>(caller: &Caller, moved: &'a Moved) -> Vec<EntryLine<'a>> {
    let token = &caller.token;
    let is_author = token.is_author(moved.entry.request.by.as_ref(), moved.time_ms);
    let mut lines = token.rights.redacted_lines(moved);
    lines.retain(|line| is_author || token.rights.sees_line(line));
    lines
}
