//! Which receipts of a request a token may get, and issuing them, for the API and the web UI.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use raftbank_client::bodies::ReceiptBody;
use raftbank_client::ledger::{Account, Entry, MovementRecord, Pending};
use raftbank_client::{Found, account, request_id};
use serde::Serialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::Segment;
use super::lookup::{ended_hold, unredacted};
use super::proofs::witnessed_checkpoint;
use super::query::{flag, only};
use super::responses::Receipts;
use crate::app::App;
use crate::caller::Caller;
use crate::link::Link;
use crate::problem::Problem;
use crate::rights::Denied;

/// The most accounts that a denial lists, so that it fits into a problem's `detail`.
const NAMED_MAX: usize = 6;

/// The response of the route. `description` adds `link` to the schema of `ReceiptBody`.
#[derive(Serialize)]
struct ReceiptWithLink {
    #[serde(flatten)]
    receipt: ReceiptBody,
    link: Option<String>,
}

/// The route of receipts.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(receipt))
}

/// The parameters of a receipt.
#[derive(Clone, Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReceiptQuery {
    /// If true, use a checkpoint that enough witnesses have cosigned. Waits up to 5 seconds for one that is new enough.
    #[param(required = false)]
    pub witnessed: bool,
    /// Prove all of this account's movements in the request, and disclose no others.
    pub account: Option<String>,
}

impl<S: Send + Sync> FromRequestParts<S> for ReceiptQuery {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let [witnessed, account] = only(parts, ["witnessed", "account"])?;
        Ok(Self { witnessed: flag("witnessed", witnessed)?, account })
    }
}

/// Issues a receipt that discloses nothing that is hidden from the caller.
///
/// # Errors
/// The caller has no access, there is no such receipt, or no node or too few witnesses respond.
pub async fn issue(app: &App, caller: &Caller, id: &str, query: ReceiptQuery) -> Result<ReceiptBody, Problem> {
    let id = request_id(id)?;
    let named = query.account.as_deref().map(account).transpose()?;
    if let Some(account) = &named {
        caller.see(account)?;
    }
    let found = unredacted(caller, &id).await?;
    let account = match (named, caller.check_receipt(&found)) {
        (None, Err(denied)) => Some(only_account(caller, &found, denied).await?),
        (named, _) => named,
    };
    let height = found.block.header.height;
    let witnessed = if query.witnessed { Some(witnessed_checkpoint(app, height).await?) } else { None };

    // Unless it is cached, the movement tree is rebuilt from the whole block and the holds of all its single captures.
    let is_capture = found.entry.request.operation.single_capture().is_some();
    let needs_tree = found.entry.has_movement_leaves() && (account.is_some() || is_capture);
    let _turn = if needs_tree { Some(caller.long_read().await?) } else { None };
    let checkpoint = witnessed.as_ref().map(|witnessed| witnessed.checkpoint.clone());
    let receipt = caller.client().receipt_for(&found, account.as_ref(), checkpoint).await;
    let mut receipt = receipt.map_err(|error| Problem::from(error).of_lookup())?;
    // Even for an account, the receipt of a plain payment is that of the whole request.
    if receipt.account().is_none() {
        caller.see_receipt(&found)?;
    }
    if let Some(witnessed) = witnessed {
        witnessed.trim(&mut receipt);
    }
    Ok(ReceiptBody::of(&found, &receipt))
}

/// The caller's accounts that have a receipt of their own in an unredacted request.
///
/// # Errors
/// No node responds, or the caller has too many reads in flight.
async fn accounts_with_receipts(caller: &Caller, found: &Found) -> Result<Vec<Account>, Problem> {
    let Found { block, entry, .. } = found;
    if !entry.has_movement_leaves() || block.header.blinding_hash.is_none() {
        return Ok(Vec::new());
    }
    let client = caller.client();
    let _turn = caller.short_read().await?;
    // A header alone does not tell feature level 4 from 3.
    if client.block_prefix(block.header.height).await?.movement_root().is_none() {
        return Ok(Vec::new());
    }
    let hold = ended_hold(caller, &entry.request).await?;
    Ok(visible_parties(caller, entry, hold.as_ref()))
}

/// The accounts with movements in an entry that the caller may read. `hold` is that of a single capture.
pub fn visible_parties(caller: &Caller, entry: &Entry, hold: Option<&Pending>) -> Vec<Account> {
    let movements = MovementRecord::all_of(entry, hold).into_iter();
    let parties: BTreeSet<_> = movements.flat_map(|MovementRecord { leg, .. }| [leg.from, leg.to]).collect();
    parties.into_iter().filter(|account| caller.token.rights.sees(account)).collect()
}

/// Get a receipt.
///
/// A receipt never expires, and can be verified offline with only the cluster's public keys. A token from which parts
/// of the request are hidden gets the receipt of its account; if several of its accounts have movements, it must name
/// one. It gets 403 if none has, or below feature level 4. So does a token that is restricted to accounts, if the
/// block is not blinded.
#[utoipa::path(get, path = "/v1/requests/{id}/receipt", tag = "proofs",
    params(("id" = String, Path, description = "Request id. Write `.` as `~.` and `..` as `~..`."), ReceiptQuery),
    responses((status = 200, description = "Proof of the request and its outcome, or of one account's movements.", body = ReceiptBody), Receipts))]
async fn receipt(
    State(app): State<Arc<App>>,
    caller: Caller,
    query: ReceiptQuery,
    Segment(id): Segment,
) -> Result<Json<ReceiptWithLink>, Problem> {
    let receipt = issue(&app, &caller, &id, query).await?;
    let link = Link::of_receipt(&receipt).complete().map(|path| app.config.http.url_of(&path));
    Ok(Json(ReceiptWithLink { receipt, link }))
}

/// The account whose receipt takes the place of the whole request's, which was `denied`.
async fn only_account(caller: &Caller, found: &Found, denied: Denied) -> Result<Account, Problem> {
    match &accounts_with_receipts(caller, found).await?[..] {
        [] => Err(caller.deny(denied)),
        [only] => Ok(only.clone()),
        several => {
            let mut names = several.iter().take(NAMED_MAX).map(Account::as_str).collect::<Vec<_>>().join(", ");
            if several.len() > NAMED_MAX {
                names = format!("{names} and {} more", several.len() - NAMED_MAX);
            }
            let detail = format!(
                "your token gets this receipt for one account at a time: add ?account=NAME, with one of {names}"
            );
            Err(Problem { detail, ..caller.deny(denied) })
        }
    }
}
