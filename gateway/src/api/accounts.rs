//! Accounts: opened, looked at, and proven.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use axum::response::Response;
use raftbank_client::api::AccountQuery;
use raftbank_client::bodies::{AccountsBody, BalanceBody, BalanceProofBody, PostingBody, StatementBody};
use raftbank_client::ledger::{Account, Author, Operation};
use raftbank_client::{AccountPage, Report, Span, TrialBalance, account, money, when};
use serde::{Deserialize, Serialize};
use tokio::task::block_in_place;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::answers::{IdHeader, Lookups, Problems, Writes};
use super::input::{Body, Checked, Key, Segment};
use super::json;
use super::paging::{Place, limit};
use super::query::NoQuery;
use super::write::{self, Done};
use crate::app::App;
use crate::caller::Caller;
use crate::limits;
use crate::problem::Problem;

/// Accounts, or postings, of a page: if nobody says so, and at most.
const ROWS: usize = 100;
const ROWS_MAX: usize = 1_000;

/// All of this file.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(open, list))
        .routes(routes!(balance))
        .routes(routes!(history))
        .routes(routes!(statement))
        .routes(routes!(proof))
}

/// A new account.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAccount {
    /// Its name.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub account: String,
    /// What it counts, for ever; may be left out if the bank has one asset, or none.
    pub asset: Option<String>,
    /// How far below 0 payments may take it: an amount, or `unlimited`.
    pub overdraft: Option<String>,
}

/// A page of the accounts.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct AccountsPage {
    /// Those of this page. Sums are those of all accounts, for who may see all of them.
    #[serde(flatten)]
    pub page: AccountsBody,
    /// There are more: ask with `after` set to this.
    pub next: Option<String>,
}

/// Which accounts.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Accounts {
    /// Only those behind this name.
    after: Option<String>,
    /// Most accounts of a page.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// A page of what happened to an account, the oldest first.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct HistoryPage {
    /// Its name.
    pub account: String,
    /// Refused requests are among them.
    pub postings: Vec<PostingBody>,
    /// There are more: ask with `after` set to this.
    pub next: Option<String>,
}

/// Which postings.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Postings {
    /// Only what is behind this place: `next` of the page before.
    after: Option<String>,
    /// Most postings of a page; one with linked transfers can have more.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// A span of time.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Between {
    /// Where it begins: a date such as `2026-11-01`, a time, a while back such as `-7d`, or the height of a block.
    from: Option<String>,
    /// Where it ends; now if not given.
    to: Option<String>,
}

/// Open an account.
#[utoipa::path(post, path = "/v1/accounts", tag = "accounts", request_body = NewAccount, params(IdHeader),
    responses(Writes))]
async fn open(caller: Caller, _: NoQuery, Key(id): Key, Body(body): Body<NewAccount>) -> Result<Done, Problem> {
    let account = account(&body.account)?;
    let asset = caller.bank().asset_to_open(&account, body.asset.as_deref()).await?;
    let overdraft = body.overdraft.as_deref().map_or(Ok(0), |text| money::overdraft(text, asset))?;
    write::send(&caller, id, None, Operation::Open { account, asset, overdraft }, None).await
}

/// List accounts with their balances.
#[utoipa::path(get, path = "/v1/accounts", tag = "accounts", params(Accounts),
    responses((status = 200, description = "In order of their names.", body = AccountsPage), Problems))]
async fn list(
    State(app): State<Arc<App>>,
    caller: Caller,
    Checked(Query(query)): Checked<Query<Accounts>>,
) -> Result<Json<AccountsPage>, Problem> {
    let limit = limit(query.limit, ROWS, ROWS_MAX)?;
    let after = query.after.as_deref().map(account).transpose()?.map(|name| name.to_string()).unwrap_or_default();
    let (limit, rights) = (u32::try_from(limit).unwrap_or(u32::MAX), &caller.token.rights);
    let query = AccountQuery { after, limit, ..AccountQuery::default() };
    let AccountPage { height, rows, more, sums } = app.accounts(query, rights).await?;
    let next = rows.last().filter(|_| more > 0).map(|(name, _)| name.to_string());
    let sums = if rights.sees_all() { sums } else { BTreeMap::new() };
    Ok(Json(AccountsPage { page: AccountsBody::from(&TrialBalance { height, rows, sums }), next }))
}

/// Look at an account.
///
/// The balance has all that was confirmed before you ask.
#[utoipa::path(get, path = "/v1/accounts/{account}", tag = "accounts",
    params(("account" = String, Path, description = "Its name. Write `.` as `~.` and `..` as `~..`.")),
    responses((status = 200, description = "What it has now.", body = BalanceBody), Lookups))]
async fn balance(caller: Caller, _: NoQuery, Segment(name): Segment) -> Result<Json<BalanceBody>, Problem> {
    let account = account(&name)?;
    caller.see(&account)?;
    let now = caller.bank().balance(account.as_str(), false).await;
    Ok(Json(BalanceBody::from(&now.map_err(|error| Problem::from(error).of_lookup())?)))
}

/// Read what happened to an account.
#[utoipa::path(get, path = "/v1/accounts/{account}/history", tag = "accounts",
    params(("account" = String, Path, description = "Its name. Write `.` as `~.` and `..` as `~..`."), Postings),
    responses((status = 200, description = "The oldest first.", body = HistoryPage), Lookups))]
async fn history(
    caller: Caller,
    Segment(name): Segment,
    Checked(Query(query)): Checked<Query<Postings>>,
) -> Result<Json<HistoryPage>, Problem> {
    let account = account(&name)?;
    caller.see(&account)?;
    let _place = caller.report()?;
    let limit = limit(query.limit, ROWS, ROWS_MAX)?;
    let after = query.after.as_deref().map(str::parse::<Place>).transpose()?;
    let lookup = |error| Problem::from(error).of_lookup();
    let bank = caller.bank();
    bank.catch_up().await?;
    let asset = bank.balance(account.as_str(), true).await.map_err(lookup)?.state.asset;
    let page = bank.history(&account, asset, after.map(|place| (place.height, place.index)), limit).await;
    let (postings, next) = page.map_err(lookup)?;
    let postings = postings.iter().map(|posting| PostingBody::new(posting, asset)).collect();
    let next = next.map(|(height, index)| Place { height, index }.to_string());
    Ok(Json(HistoryPage { account: name, postings, next }))
}

/// Get a statement of an account.
#[utoipa::path(get, path = "/v1/accounts/{account}/statement", tag = "accounts",
    params(("account" = String, Path, description = "Its name. Write `.` as `~.` and `..` as `~..`."), Between),
    responses((status = 200, description = "With opening and closing balance.", body = StatementBody), Lookups))]
async fn statement(
    caller: Caller,
    Segment(name): Segment,
    Checked(Query(query)): Checked<Query<Between>>,
) -> Result<Response, Problem> {
    let account = account(&name)?;
    let moment = |text: Option<&str>| {
        let wrong = |why| Problem::usage("bad_range", why);
        text.map(when::when).transpose().map_err(wrong)
    };
    let span = Span { from: moment(query.from.as_deref())?, to: moment(query.to.as_deref())? };
    let (report, place) = report(&caller, account, span).await?;
    // It can be long: others are served meanwhile.
    Ok(block_in_place(|| json(&StatementBody::from(&report), Some(place))))
}

/// Reads what happened to an account, if the caller may see it. The place is to be kept as long as the report.
///
/// # Errors
/// It may not, it has too many reports under way, there is no such account, or nobody answers.
pub async fn report(caller: &Caller, account: Account, span: Span) -> Result<(Report, limits::Place<Author>), Problem> {
    caller.see(&account)?;
    let place = caller.report()?;
    let bank = caller.bank();
    bank.catch_up().await?;
    let report = bank.report(account, span, |_, _| {}).await.map_err(|error| Problem::from(error).of_lookup())?;
    Ok((report, place))
}

/// Prove what an account has.
///
/// Anyone can check the proof, or that there is no such account, with the bank's public keys alone.
#[utoipa::path(get, path = "/v1/accounts/{account}/proof", tag = "proofs",
    params(("account" = String, Path, description = "Its name. Write `.` as `~.` and `..` as `~..`.")),
    responses((status = 200, description = "With what was confirmed before.", body = BalanceProofBody), Problems))]
async fn proof(caller: Caller, _: NoQuery, Segment(name): Segment) -> Result<Json<BalanceProofBody>, Problem> {
    let account = account(&name)?;
    caller.see(&account)?;
    let _place = caller.report()?;
    let proof = caller.bank().balance_proof(account, None, None, |_, _| {}).await?;
    Ok(Json(BalanceProofBody::from(&proof)))
}
