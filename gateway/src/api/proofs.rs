//! What can be verified offline besides receipts: balance proofs, checkpoints, consistency proofs and keys.

use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequestParts, Query, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use raftbank_client::bodies::{BalanceProofBody, CheckpointBody, KeysBody};
use raftbank_client::{account, keys_of, when};
use raftbank_proofs::{Checkpoint, ConsistencyProof};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::chain::reach;
use super::input::{Checked, Segment};
use super::query::{flag, only};
use super::responses::{Lookups, Problems};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::witness::Witnessed;

/// The routes of proofs.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(proof))
        .routes(routes!(checkpoint))
        .routes(routes!(consistency))
        .routes(routes!(keys))
}

/// Selects the checkpoint that a proof leads to.
#[derive(Clone, Copy, Debug, IntoParams)]
#[into_params(parameter_in = Query)]
struct Anchor {
    /// If true, use a checkpoint that enough witnesses have cosigned. Waits up to 5 seconds for one that is new enough.
    #[param(required = false)]
    witnessed: bool,
}

impl<S: Send + Sync> FromRequestParts<S> for Anchor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let [witnessed] = only(parts, ["witnessed"])?;
        Ok(Self { witnessed: flag("witnessed", witnessed)? })
    }
}

/// The parameters of a balance proof.
#[derive(Clone, Copy, Debug, IntoParams)]
#[into_params(parameter_in = Query)]
struct ProofAt {
    /// A block height. Default: a block that covers all acknowledged writes.
    at: Option<u64>,
    /// If true, use a checkpoint that enough witnesses have cosigned. Waits up to 5 seconds for one that is new enough.
    #[param(required = false)]
    witnessed: bool,
}

impl<S: Send + Sync> FromRequestParts<S> for ProofAt {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let [at, witnessed] = only(parts, ["at", "witnessed"])?;
        let at = at.as_deref().map(proof_height).transpose()?;
        Ok(Self { at, witnessed: flag("witnessed", witnessed)? })
    }
}

/// Get a balance proof.
///
/// Proves the balance, or that the account does not exist. Verifying it requires only the cluster's public keys. At a
/// height whose state is not fully blinded, a token that is restricted to accounts gets 403.
#[utoipa::path(get, path = "/v1/accounts/{account}/proof", tag = "proofs",
    params(("account" = String, Path, description = "Account name. Write `.` as `~.` and `..` as `~..`."), ProofAt),
    responses((status = 200, description = "The proof.", body = BalanceProofBody), Lookups))]
async fn proof(
    State(app): State<Arc<App>>,
    caller: Caller,
    query: ProofAt,
    Segment(name): Segment,
) -> Result<Json<BalanceProofBody>, Problem> {
    balance_proof(&app, &caller, &name, query.at, query.witnessed).await.map(Json)
}

/// Parses the height of a balance proof.
///
/// # Errors
/// It is not a number.
pub fn proof_height(at: &str) -> Result<u64, Problem> {
    when::height(at).ok_or_else(|| Problem::usage("bad_request", format!("at must be a block height, but is {at:?}")))
}

/// Issues a balance proof that discloses nothing that is hidden from the caller.
///
/// # Errors
/// The caller has no access, there is no such block, or no node or too few witnesses respond.
pub async fn balance_proof(
    app: &App,
    caller: &Caller,
    name: &str,
    at: Option<u64>,
    witnessed: bool,
) -> Result<BalanceProofBody, Problem> {
    let account = account(name)?;
    let client = caller.client();
    let rights = &caller.token.rights;
    caller.see(&account)?;
    let _permit = caller.long_read().await?;
    if let Some(height) = at {
        reach(&client, height).await?;
        let block = client.local().block_prefix(height).await.map_err(|error| Problem::from(error).of_lookup())?;
        if !rights.sees_all() {
            caller.see_blinded(&block)?;
        }
    }
    let checkpoint = match (witnessed, at) {
        (false, _) => None,
        (true, Some(height)) => Some(witnessed_checkpoint(app, height).await?.checkpoint),
        (true, None) => Some(witnessed_checkpoint(app, client.newest_height().await?).await?.checkpoint),
    };
    let proof = client.balance_proof(account, at, checkpoint, |_, _| {}).await?;
    if at.is_none() && !rights.sees_all() {
        caller.see_blinded(&client.block_prefix(proof.header.height).await?)?;
    }
    Ok(BalanceProofBody::from(&proof))
}

/// Get the latest checkpoint.
///
/// A checkpoint is a head of the chain signed by a quorum. Store one periodically to prove later that history was not
/// rewritten. It covers every write that was acknowledged before the request.
#[utoipa::path(get, path = "/v1/checkpoint", tag = "proofs", params(Anchor),
    responses((status = 200, description = "The checkpoint.", body = CheckpointBody), Problems))]
async fn checkpoint(
    State(app): State<Arc<App>>,
    caller: Caller,
    anchor: Anchor,
) -> Result<Json<CheckpointBody>, Problem> {
    let checkpoint = newest_checkpoint(&app, &caller, anchor.witnessed, 0).await?;
    Ok(Json(CheckpointBody::from(&checkpoint)))
}

/// The parameters of a consistency proof.
#[derive(Clone, Copy, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Since {
    /// Size of the older checkpoint.
    #[param(minimum = 1)]
    old: u64,
    /// If true, lead to a checkpoint that enough witnesses have cosigned.
    witnessed: Option<bool>,
}

/// Proof that a checkpoint extends an older one.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct ConsistencyBody {
    /// Number of blocks covered by the older checkpoint.
    pub old_size: u64,
    /// Number of blocks covered by the newer checkpoint.
    pub size: u64,
    /// Merkle root of the newer checkpoint.
    pub root: String,
    /// The proof in its file format, which includes the newer checkpoint.
    pub proof: String,
}

/// Get a consistency proof.
///
/// Proves that the latest checkpoint extends one that you have stored. Verify it against that checkpoint: the gateway
/// knows only its size. A token that is restricted to accounts gets 403 if the blocks that follow the older checkpoint
/// are not blinded.
#[utoipa::path(get, path = "/v1/consistency", tag = "proofs", params(Since),
    responses((status = 200, description = "The proof.", body = ConsistencyBody), Lookups))]
async fn consistency(
    State(app): State<Arc<App>>,
    caller: Caller,
    Checked(Query(Since { old, witnessed })): Checked<Query<Since>>,
) -> Result<Json<ConsistencyBody>, Problem> {
    if old == 0 {
        return Err(Problem::usage("bad_range", "old is the size of a checkpoint, which is at least 1"));
    }
    let client = caller.client();
    let blocks = reach(&client, old - 1).await? + 1;
    if blocks < old {
        let why = format!(
            "the chain has only {blocks} blocks. If you hold a valid checkpoint of {old}, the ledger was rolled back: \
             keep it as evidence"
        );
        return Err(Problem::new(StatusCode::NOT_FOUND, "unknown_block", why));
    }
    let new = newest_checkpoint(&app, &caller, witnessed == Some(true), old).await?;
    let size = new.head.size;
    let root = new.head.root.to_string();
    let mut proof = ConsistencyProof { old_size: old, hashes: Vec::new(), new };
    if old < size {
        reach(&client, size - 1).await?;
        if !caller.token.rights.sees_all() {
            caller.see_block_hashes(&client.block_prefix(old).await?)?;
        }
        proof.hashes = client.consistency(old, size).await?;
    }
    Ok(Json(ConsistencyBody { old_size: old, size, root, proof: proof.to_string() }))
}

/// The response of `/v1/keys`. `description` adds `history` to the schema of `KeysBody`.
#[derive(Serialize)]
struct KeysWithHistory {
    #[serde(flatten)]
    current: KeysBody,
    history: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    stale: bool,
}

/// Get the voters' public keys.
///
/// These keys are the trust anchor for receipts and proofs, so confirm them over a channel that you trust. `keys` has
/// only today's voters. Store `history`, which also verifies the proofs from before a change of voters.
#[utoipa::path(get, path = "/v1/keys", tag = "proofs",
    responses((status = 200, description = "The keys, also as a keys file.", body = KeysBody), Problems))]
async fn keys(State(app): State<Arc<App>>, caller: Caller) -> Result<Json<KeysWithHistory>, Problem> {
    let freshness = app.try_catch_up().await;
    let status = caller.client().status().await?;
    let current = KeysBody::from(&keys_of(&status)?);
    // The other fields do not depend on it, so its absence is no error.
    let is_ready = status.change_under_way || app.keys.reach(status.members_version).await;
    let history = app.keys.file(&app.witnesses).ok().filter(|_| is_ready);
    Ok(Json(KeysWithHistory { current, history, stale: freshness.is_stale() }))
}

/// A witnessed checkpoint that covers this block, and whose blocks the node has.
pub(super) async fn witnessed_checkpoint(app: &App, height: u64) -> Result<Witnessed, Problem> {
    let witnessed = app.witnesses.covering(height).await?;
    reach(&app.client, witnessed.checkpoint.head.size - 1).await?;
    Ok(witnessed)
}

/// A checkpoint of at least `size_min` blocks that covers every write acknowledged before the call.
async fn newest_checkpoint(app: &App, caller: &Caller, witnessed: bool, size_min: u64) -> Result<Checkpoint, Problem> {
    if !witnessed {
        return Ok(caller.client().current_checkpoint(size_min).await?);
    }
    let height = caller.client().newest_height().await?;
    Ok(app.witnesses.covering(height.max(size_min.saturating_sub(1))).await?.checkpoint)
}
