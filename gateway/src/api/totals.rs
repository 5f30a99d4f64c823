//! The sums of the balances under a prefix: read, or attested in the chain.

use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use raftbank_client::api::When;
use raftbank_client::bodies::{NewMetadata, TotalsBody};
use raftbank_client::ledger::RequestId;
use raftbank_client::{ReportPrefix, TotalsAt, prefix};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Body, Checked, Key, past_moment};
use super::query::Mode;
use super::responses::{Problems, WriteParams, Writes};
use super::write::{Done, Write};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::Denied;

/// The routes of totals and attestations.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(totals)).routes(routes!(attest))
}

/// The parameters of a sum.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Summed {
    /// Sum these accounts: `sales` covers `sales:eu`, and `sales*` also `salestax`. Default: all accounts.
    prefix: Option<String>,
    /// Sum the balances as they were then: a value date such as `2026-11-30`, a time, or a height (`block:120`). A time
    /// or a height selects by commit.
    at: Option<String>,
}

/// The accounts whose totals are to be attested.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAttestation {
    /// Their prefix, such as `customer:`, or `*` for all accounts. If the ledger has a name such as `salestax`, then
    /// `sales` is refused, because an attestation cannot leave that name out: write `sales:` or `sales*`.
    #[schema(min_length = 1, pattern = "^[A-Za-z0-9._:-]{0,64}\\*?$")]
    pub prefix: String,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// The totals under a prefix, now or at a past point.
///
/// # Errors
/// The caller may not read every account that could have the prefix, or no node responds.
pub async fn read(caller: &Caller, prefix: &ReportPrefix, at: Option<When>) -> Result<TotalsAt, Problem> {
    if !caller.token.rights.sees_prefix(prefix.start()) {
        return Err(caller.deny(Denied::Prefix(prefix.start().clone())));
    }
    let _permit = caller.long_read().await?;
    Ok(caller.client().totals(prefix, at, |_, _| {}).await?)
}

/// The attestation of a prefix, ready to be sent.
///
/// # Errors
/// The caller may not attest it, it is empty or would sum other accounts too, or no node responds.
pub async fn attestation<'a>(caller: &'a Caller, id: RequestId, prefix: &str) -> Result<Write<'a>, Problem> {
    // The rights come first, because the check's error names an account.
    let write = Write::control(caller, id.clone(), raftbank_client::attest(prefix)?)?;
    let checked = caller.client().check_attestation(Some(id.as_str()), prefix).await;
    checked.map_err(|error| Problem::from(error).of(id.as_str()))?;
    Ok(write)
}

/// Sum the balances under a prefix.
///
/// Positive and negative balances are summed separately, for each asset. Nothing is recorded. Requires a token that can
/// read every name with the prefix: `customer:*` covers `customer:` and `customer:eu:`, but not `cust`.
#[utoipa::path(get, path = "/v1/totals", tag = "reports", params(Summed),
    responses((status = 200, description = "The totals.", body = TotalsBody), Problems))]
async fn totals(caller: Caller, Checked(Query(query)): Checked<Query<Summed>>) -> Result<Json<TotalsBody>, Problem> {
    let prefix = query.prefix.as_deref().map(prefix).transpose()?.unwrap_or_default();
    let at = past_moment(&caller, query.at.as_deref()).await?;
    Ok(Json(TotalsBody::new(&prefix, &read(&caller, &prefix, at).await?)))
}

/// Attest the totals under a prefix.
///
/// Every node sums the balances and the result is recorded, so the request's receipt is the quorum's statement of the
/// `totals`. They describe the state at height `as_of`, and a balance proof at that height shows what was counted for
/// an account. A retry returns the recorded totals. Requires the `operate` role on every name with the prefix, and
/// feature level 3.
#[utoipa::path(post, path = "/v1/attestations", tag = "proofs", request_body = NewAttestation, params(WriteParams),
    responses(Writes))]
async fn attest(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<NewAttestation>) -> Result<Done, Problem> {
    attestation(&caller, id, &body.prefix).await?.with_metadata(body.metadata)?.run(mode).await
}
