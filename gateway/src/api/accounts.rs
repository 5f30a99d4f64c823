//! Opening and listing accounts, and reading their balances and histories.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use axum::response::Response;
use raftbank_client::api::{AccountQuery, When};
use raftbank_client::bodies::{
    AccountBody, AccountsBody, Amount, BalanceBody, BalanceThenBody, NewMetadata, NewStep, PostingBody,
};
use raftbank_client::{AccountPage, Form, ReportPrefix, TrialBalance, account, balance_range, prefix};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Body, Checked, Key, Segment, past_moment};
use super::json::json;
use super::paging::limit;
use super::query::{At, Mode};
use super::responses::{Lookups, Problems, WriteParams, Writes};
use super::write::{Done, Write};
use crate::app::App;
use crate::caller::Caller;
use crate::position::Position;
use crate::problem::Problem;
use crate::rights::Rights;

/// The default and the maximum number of accounts or postings in a page.
const ROWS: usize = 100;
const ROWS_MAX: usize = 1_000;

/// The routes of accounts.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(open, list)).routes(routes!(balance)).routes(routes!(history))
}

/// An account to open.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAccount {
    /// Account name.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub account: String,
    /// The account's asset, which cannot be changed later. Optional if the ledger has at most one asset.
    pub asset: Option<String>,
    /// How far the balance may go below 0: an amount, or `unlimited`.
    pub overdraft: Option<String>,
    /// Up to 16 pairs of text, returned with the account.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// A page of accounts.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct AccountsPage {
    /// The accounts on this page. The sums cover all accounts, and require a token that can read all of them.
    #[serde(flatten)]
    pub page: AccountsBody,
    /// Cursor of the next page, to pass as `after`; `null` on the last page.
    pub next: Option<String>,
}

/// The parameters of a page of accounts.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Accounts {
    /// Return only accounts whose names sort after this one.
    after: Option<String>,
    /// Page size. Default: 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
    /// Return only these accounts: `sales` covers `sales:eu`, and `sales*` also `salestax`.
    prefix: Option<String>,
    /// Return only accounts with at least this balance, such as `-20` or `5.00`, in whichever asset.
    #[param(pattern = "^-?[0-9]{1,19}(\\.[0-9]{1,18})?$")]
    min_balance: Option<String>,
    /// Return only accounts with at most this balance.
    #[param(pattern = "^-?[0-9]{1,19}(\\.[0-9]{1,18})?$")]
    max_balance: Option<String>,
    /// Return the balances as they were then: a value date such as `2026-11-30`, a time, or a height (`block:120`).
    at: Option<String>,
}

/// A page of an account's history.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct HistoryPage {
    /// Account name.
    pub account: String,
    /// The postings, including refused requests.
    pub postings: Vec<PostingBody>,
    /// Cursor of the next page, to pass as `after`; `null` on the last page.
    pub next: Option<String>,
}

/// The parameters of a page of history.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Postings {
    /// Cursor: `next` from the previous page.
    after: Option<String>,
    /// Page size. Default: 100. A page with linked transfers can exceed it.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
    /// `asc` for the oldest first, which is the default, or `desc` for the newest first.
    #[param(inline)]
    order: Option<Order>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Order {
    Asc,
    Desc,
}

/// Open an account.
#[utoipa::path(post, path = "/v1/accounts", tag = "accounts", request_body = NewAccount, params(WriteParams),
    responses(Writes))]
async fn open(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<NewAccount>) -> Result<Done, Problem> {
    let step = NewStep::Open { account: body.account, asset: body.asset, overdraft: body.overdraft.map(Amount::from) };
    Write::of(&caller, id, None, &[step], Form::Single).await?.with_metadata(body.metadata)?.run(mode).await
}

/// List accounts with their balances.
///
/// With `at`, this is the trial balance at that point, and does not say which accounts are frozen.
#[utoipa::path(get, path = "/v1/accounts", tag = "accounts", params(Accounts),
    responses((status = 200, description = "Accounts, sorted by name.", body = AccountsPage), Problems))]
async fn list(
    State(app): State<Arc<App>>,
    caller: Caller,
    Checked(Query(query)): Checked<Query<Accounts>>,
) -> Result<Json<AccountsPage>, Problem> {
    let limit = limit(query.limit, ROWS, ROWS_MAX)?;
    let after = query.after.as_deref().map(account).transpose()?.map(|name| name.to_string()).unwrap_or_default();
    let limit = u32::try_from(limit).unwrap_or(u32::MAX);
    let rights = &caller.token.rights;
    let at = past_moment(&caller, query.at.as_deref()).await?;
    let prefix = query.prefix.as_deref().map(prefix).transpose()?;
    let patterns = prefix.as_ref().map(ReportPrefix::patterns).unwrap_or_default();
    let balances = balance_range(query.min_balance.as_deref(), query.max_balance.as_deref())?;
    let query = AccountQuery { after, limit, patterns, balances, ..AccountQuery::default() };
    let AccountPage { height, rows, more, sums, frozen } = match at {
        None => app.accounts(query, rights).await?,
        Some(at) => accounts_at(&caller, query, at).await?,
    };
    let next = if more > 0 { rows.last().map(|(name, _)| name.to_string()) } else { None };
    let sums = if rights.sees_all() { sums } else { BTreeMap::new() };
    let balances = TrialBalance { height, rows, sums };
    let mut page = AccountsBody::from(&balances);
    for (body, (name, _)) in page.accounts.iter_mut().zip(&balances.rows) {
        body.frozen = frozen.contains(name).then_some(true);
    }
    Ok(Json(AccountsPage { page, next }))
}

/// One page of the trial balance at a point in the past.
async fn accounts_at(caller: &Caller, query: AccountQuery, at: When) -> Result<AccountPage, Problem> {
    let rights = &caller.token.rights;
    let _permit = caller.long_read().await?;
    let patterns = rights.patterns_within(&query.patterns);
    let mut page = caller.client().account_page_at(AccountQuery { patterns, ..query }, at).await?;
    // The node has filtered already, but access is this gateway's decision.
    page.rows.retain(|(name, _)| rights.sees(name));
    Ok(page)
}

/// Get a balance.
///
/// The read is linearizable: it reflects every write acknowledged before the request.
///
/// With `?at=` and a value date such as `2026-11-30`, a time or a height, the response is a `BalanceThenBody`:
/// the balance as it was then, without `held`, `available`, `pending` and `local`.
// OpenAPI cannot make the schema depend on `at`, and a union would break released clients.
#[utoipa::path(get, path = "/v1/accounts/{account}", tag = "accounts",
    params(("account" = String, Path, description = "Account name. Write `.` as `~.` and `..` as `~..`."),
        ("at" = Option<String>, Query, nullable = false,
            description = "Return the balance as it was then: a value date such as `2026-11-30`, a time, or \
                a height (`block:120`).")),
    responses((status = 200, description = "The current balance.", body = BalanceBody), Lookups))]
async fn balance(caller: Caller, At(at): At, Segment(name): Segment) -> Result<Response, Problem> {
    let account = account(&name)?;
    caller.see(&account)?;
    let client = caller.client();
    let lookup = |error| Problem::from(error).of_lookup();
    let Some(at) = past_moment(&caller, at.as_deref()).await? else {
        let mut body = BalanceBody::from(&client.account_details(&account, false).await.map_err(lookup)?);
        // An account's metadata comes from control requests.
        if !caller.token.rights.sees_all() {
            body.metadata = None;
        }
        return Ok(json(&body, None));
    };
    let _turn = caller.short_read().await?;
    let client = client.catch_up().await?;
    let (state, height) = client.balance_then(&account, at, |_, _| {}).await.map_err(lookup)?;
    Ok(json(&BalanceThenBody { account: AccountBody::new(&account, &state), height }, None))
}

/// List an account's history.
#[utoipa::path(get, path = "/v1/accounts/{account}/history", tag = "accounts",
    params(("account" = String, Path, description = "Account name. Write `.` as `~.` and `..` as `~..`."), Postings),
    responses((status = 200, description = "Postings, oldest first unless `order=desc`.", body = HistoryPage), Lookups))]
async fn history(
    caller: Caller,
    Segment(name): Segment,
    Checked(Query(query)): Checked<Query<Postings>>,
) -> Result<Response, Problem> {
    let account = account(&name)?;
    caller.see(&account)?;
    let limit = limit(query.limit, ROWS, ROWS_MAX)?;
    let after = query.after.as_deref().map(str::parse::<Position>).transpose()?.map(|at| (at.height, at.index));
    let _turn = caller.short_read().await?;
    let page = caller.client().history_page(&account, query.order == Some(Order::Desc), after, limit).await;
    let mut page = page.map_err(|error| Problem::from(error).of_lookup())?;
    caller.token.rights.redact_postings(&mut page.postings);
    let mut postings: Vec<_> = page.postings.iter().map(|posting| PostingBody::new(posting, page.asset)).collect();
    Rights::tidy_postings(&mut postings);
    let next = page.next.map(|(height, index)| Position { height, index }.to_string());
    Ok(json(&HistoryPage { account: name, postings, next }, None))
}
