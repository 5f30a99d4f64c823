//! Looks up requests by an id that the caller has supplied.
//!
//! Anyone can guess an id, so nothing is said about a request until the caller is known to have access to it.

use raftbank_client::api::{FailKind, codes};
use raftbank_client::ledger::{EntryLine, Outcome, Pending, Request, RequestId};
use raftbank_client::payment::Progress;
use raftbank_client::{
    ApiError, Consistency, Found, Moved, NodeClient, PaymentDetails, RequestDetails, Shown, request_id,
};

use crate::app::App;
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
    let read = |client: NodeClient| async move {
        let found = client.look_up_entry(id).await?;
        Ok((visibility(caller, id, &found).await?, found))
    };
    settle(caller, id, None, read).await
}

/// As [`found`], with its hold and refunds, and the input of its summary, which is not redacted. `freshness` is the
/// result of the quorum check that this call has made already, if any.
///
/// # Errors
/// As [`found`].
pub async fn shown(caller: &Caller, id: &str, freshness: Option<Consistency>) -> Result<(Shown, Progress), Problem> {
    let id = request_id(id)?;
    let _turn = caller.short_read().await?;
    let details = settle(caller, &id, freshness, |client| read_details(caller, client, &id)).await?;
    show(caller, details).await
}

/// As [`shown`], but it includes every write that was acknowledged before the call, unless its freshness is stale.
///
/// A quorum check costs the cluster as much as many reads. Reading first delays the check, so that more lookups share
/// it. That read is wasted if a block is committed meanwhile, so it is made only while the ledger is quiet.
///
/// # Errors
/// As [`found`].
pub async fn shown_now(app: &App, caller: &Caller, id: &str) -> Result<(Shown, Progress, Consistency), Problem> {
    let id = request_id(id)?;
    let check = app.read_barrier.join();
    let early = if app.read_barrier.is_quiet() { early_details(caller, &id).await? } else { None };
    let freshness = app.read_barrier.pass(check, &app.client).await;
    let _turn = caller.short_read().await?;
    let details = match early {
        Some(details) if !freshness.is_stale() && !freshness.needs_quorum(details.height) => details,
        _ => settle(caller, &id, Some(freshness), |client| read_details(caller, client, &id)).await?,
    };
    let (shown, progress) = show(caller, details).await?;
    Ok((shown, progress, freshness))
}

/// `None` for a foreign id as for an unused one, so that both take the same path afterwards.
async fn early_details(caller: &Caller, id: &RequestId) -> Result<Option<RequestDetails>, Problem> {
    let _turn = caller.short_read().await?;
    match read_details(caller, caller.client().local(), id).await {
        Ok((Visibility::Visible, details)) => Ok(Some(details)),
        Err(error) if !is_absence(&error) => Err(Problem::from(error).of_lookup()),
        _ => Ok(None),
    }
}

async fn read_details(
    caller: &Caller,
    client: NodeClient,
    id: &RequestId,
) -> Result<(Visibility, RequestDetails), ApiError> {
    let details = client.details(id).await?;
    Ok((visibility(caller, id, &details.found).await?, details))
}

async fn show(caller: &Caller, details: RequestDetails) -> Result<(Shown, Progress), Problem> {
    let (mut shown, progress) = caller.client().show_with_progress(details, |_, _| {}).await?;
    caller.token.rights.redact_control(&mut shown.found.entry.request);
    caller.token.rights.redact_refundable(&mut shown);
    Ok((shown, progress))
}

/// A request with the requests around it. Only [`PaymentDetails::found`] is not redacted, because receipts are made
/// from it. `freshness` is as in [`shown`].
///
/// # Errors
/// As [`found`].
pub async fn payment(caller: &Caller, id: &str, freshness: Option<Consistency>) -> Result<PaymentDetails, Problem> {
    let id = request_id(id)?;
    let rights = &caller.token.rights;
    let patterns = &rights.patterns();
    let id = &id;
    let _turn = caller.short_read().await?;
    let read = |client: NodeClient| async move {
        let mut payment = client.payment(id, patterns).await?;
        for row in payment.related.iter_mut().chain([&mut payment.request]) {
            rights.redact_row(row);
        }
        let visibility = match access(caller, &payment.found) {
            Access::Granted => Visibility::Visible,
            Access::ByRow => Visibility::of(rights.sees_row(&payment.request)),
            Access::ByEntry => {
                let hold = payment.hold.as_ref().and_then(|hold| payment.holds.get(hold));
                Visibility::of(caller.sees_entry(id, &payment.found.entry, hold.cloned()))
            }
        };
        Ok((visibility, payment))
    };
    let mut payment = settle(caller, id, freshness, read).await?;
    rights.redact_shares(&mut payment.refundable);
    Ok(payment)
}

/// A request with the holds that it depends on, redacted for the caller.
///
/// # Errors
/// No node responds.
pub async fn row(caller: &Caller, found: &Found) -> Result<Moved, ApiError> {
    let mut row = caller.client().resolved(found).await?;
    caller.token.rights.redact_row(&mut row);
    Ok(row)
}

/// Whether the caller may see a request that was found under `id`: it is about one of its accounts, or its own. It
/// makes no quorum check, so a node that is behind may deny a request whose hold it lacks.
///
/// # Errors
/// No node responds.
pub async fn has_access(caller: &Caller, id: &RequestId, found: &Found) -> Result<bool, Problem> {
    Ok(visibility(caller, id, found).await? == Visibility::Visible)
}

/// Repeats `read` until its result can be given to the caller.
///
/// Only a node that has caught up can tell that an id is unused. For a caller that may not learn that, a foreign
/// request takes the same quorum checks, and so fails in the same way without a quorum.
async fn settle<T, F: Future<Output = Result<(Visibility, T), ApiError>>>(
    caller: &Caller,
    id: &RequestId,
    freshness: Option<Consistency>,
    read: impl Fn(NodeClient) -> F,
) -> Result<T, Problem> {
    let denial =
        || Problem::from(Denied::Id(format!("request {id} does not exist, or your token has no access to it")));
    let mut consistency = freshness.unwrap_or(caller.consistency).without_quorum();
    loop {
        let problem = match read(caller.client().reading(consistency)).await {
            Ok((Visibility::Visible, found)) => return Ok(found),
            Ok((Visibility::Foreign, _)) if caller.may_learn_is_unused(id) => return Err(denial()),
            Ok((Visibility::Foreign | Visibility::HoldMissing, _)) => denial(),
            Err(error) if error.code == codes::UNKNOWN_REQUEST && !caller.may_learn_is_unused(id) => denial(),
            Err(error) if is_absence(&error) => Problem::from(error).of_lookup(),
            Err(error) => return Err(Problem::from(error).of_lookup()),
        };
        if !consistency.is_stale() {
            return Err(problem);
        }
        consistency = Consistency::AtLeast(caller.client().caught_up_height().await?);
    }
}

/// Whether a node could report this error only because it is behind.
fn is_absence(error: &ApiError) -> bool {
    error.kind == FailKind::Refused || error.code == codes::UNKNOWN_BLOCK
}

/// What one node's state says about a caller's access to a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Visibility {
    Visible,
    Foreign,
    /// Only the hold that the request names could make it visible, and the node does not have that hold.
    HoldMissing,
}

impl Visibility {
    fn of(is_visible: bool) -> Self {
        if is_visible { Self::Visible } else { Self::Foreign }
    }
}

async fn visibility(caller: &Caller, id: &RequestId, found: &Found) -> Result<Visibility, ApiError> {
    match access(caller, found) {
        Access::Granted => Ok(Visibility::Visible),
        Access::ByRow => Ok(Visibility::of(caller.token.rights.sees_row(&row(caller, found).await?))),
        Access::ByEntry => {
            let Some(hold_id) = found.entry.request.operation.ended_hold_of_single_verb() else {
                return Ok(Visibility::of(caller.sees_entry(id, &found.entry, None)));
            };
            let hold = read_hold(&caller.client().local(), hold_id).await?;
            let otherwise = if hold.is_some() { Visibility::Foreign } else { Visibility::HoldMissing };
            Ok(if caller.sees_entry(id, &found.entry, hold) { Visibility::Visible } else { otherwise })
        }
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

/// The hold that a single post or void names, whether or not the caller may see it. It may make a quorum check, so
/// call it only for a request that the caller has access to.
pub(super) async fn ended_hold(caller: &Caller, request: &Request) -> Result<Option<Pending>, Problem> {
    let Some(id) = request.operation.ended_hold_of_single_verb() else { return Ok(None) };
    if let Some(hold) = read_hold(&caller.client().local(), id).await? {
        return Ok(Some(hold));
    }
    // Only an up-to-date node can tell that a hold does not exist.
    Ok(read_hold(&caller.client(), id).await?)
}

async fn read_hold(client: &NodeClient, id: &RequestId) -> Result<Option<Pending>, ApiError> {
    let mut held = client.held_by_id(vec![id.to_string()]).await?;
    Ok(held.rows.pop().map(|(_, pending)| pending))
}

/// The lines that touch an account that the caller may see.
pub fn visible_lines<'a>(caller: &Caller, moved: &'a Moved) -> Vec<EntryLine<'a>> {
    let mut lines = moved.lines();
    lines.retain(|line| caller.token.rights.sees_line(line));
    lines
}
