//! Turnover: money in and out of the accounts under a prefix, in a span of days.

use std::sync::Arc;

use axum::extract::Query;
use axum::response::Response;
use raftbank_client::api::TurnoverGroup;
use raftbank_client::bodies::TurnoverBody;
use raftbank_client::ledger::Account;
use raftbank_client::{Calendar, Span, TurnoverReport, account, count_accounts, prefix};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Checked, span_on, with_repeated};
use super::json;
use super::paging::limit;
use super::responses::Lookups;
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The default and the largest size of a page. Each page by counterpart reads the whole span, so pages are large.
const ROWS_MAX: usize = 10_000;

/// The route of turnover.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(turnover))
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct TurnoverParams {
    /// Sum these accounts: `sales` covers `sales:eu`, and `sales*` also `salestax`. Default: all accounts.
    prefix: Option<String>,
    /// Sum exactly this account, in place of `prefix`.
    account: Option<String>,
    /// Leave out the movements to and from this account, such as closing entries. Opening balances still include them.
    /// Repeatable.
    exclude: Option<Vec<String>>,
    /// The first value date, such as `2026-11-01`. Default: the start of the ledger.
    from: Option<String>,
    /// The last value date, inclusive. Default: today, or `from` if that is later.
    to: Option<String>,
    /// What the rows stand for: `account` (the default), `day`, `month` or `counterpart`.
    #[param(pattern = "^(account|day|month|counterpart)$")]
    group: Option<String>,
    /// Page size. Default: 10000.
    #[param(minimum = 1, maximum = 10000)]
    limit: Option<usize>,
    /// Cursor: `next` from the previous page, which had the same other parameters.
    after: Option<String>,
}

/// The report over those of the accounts that the caller may read: the ones `under` a prefix, or `only` that one.
/// An empty `group` is the default.
///
/// # Errors
/// The prefix, the span or the group is invalid, or the account does not exist or is not the caller's.
pub async fn report(
    caller: &Caller,
    under: Option<&str>,
    only: Option<&str>,
    span: Span,
    group: &str,
    calendar: &Calendar,
) -> Result<TurnoverReport, Problem> {
    let group = if group.is_empty() { Ok(TurnoverGroup::default()) } else { group.parse() };
    let group = group.map_err(|why| Problem::usage("bad_argument", why))?;
    let only = only.map(account).transpose()?;
    let prefix = only.as_ref().map(Account::as_str).or(under).map(prefix).transpose()?.unwrap_or_default();
    let mut report = TurnoverReport::new(prefix, span, group, calendar)?;
    report.patterns = caller.token.rights.patterns();
    if let Some(only) = only {
        if under.is_some() {
            return Err(Problem::usage("bad_argument", "give a prefix or an account, not both"));
        }
        caller.see(&only)?;
        caller.client().account_details(&only, true).await.map_err(|error| Problem::from(error).of_lookup())?;
        report.patterns = vec![only.to_string()];
    }
    Ok(report)
}

/// Reads the accounts that a report leaves out.
///
/// # Errors
/// A name is invalid, or is one that the caller may see and that no account has.
pub async fn excluded(caller: &Caller, names: Vec<&str>) -> Result<Vec<Account>, Problem> {
    let accounts = names.into_iter().map(account).collect::<Result<Vec<_>, _>>()?;
    for name in accounts.iter().filter(|name| caller.token.rights.sees(name)) {
        caller.client().account_details(name, true).await.map_err(|error| Problem::from(error).of_lookup())?;
    }
    Ok(accounts)
}

/// Sum money in and out for a period.
///
/// Payments count on their value date. A payment between two of the selected accounts counts as money out and as money
/// in. A token that is restricted to accounts gets the sums of those alone. All pages show the ledger as it was at the
/// first one.
#[utoipa::path(get, path = "/v1/turnover", tag = "reports", params(TurnoverParams),
    responses((status = 200, description = "One page of rows.", body = TurnoverBody), Lookups))]
async fn turnover(
    caller: Caller,
    Checked(Query(pairs)): Checked<Query<Vec<(String, String)>>>,
) -> Result<Response, Problem> {
    let (query, exclude) = with_repeated(pairs, "exclude")?;
    let query = TurnoverParams { exclude: Some(exclude), ..query };
    let limit = limit(query.limit, ROWS_MAX, ROWS_MAX)?;
    let client = caller.client();
    let permit = caller.long_read().await?;
    let client = client.catch_up().await?;
    let calendar = client.calendar().await?;
    let span = span_on(&calendar, query.from.as_deref(), query.to.as_deref())?;
    let group = query.group.unwrap_or_default();
    let mut report =
        report(&caller, query.prefix.as_deref(), query.account.as_deref(), span, &group, &calendar).await?;
    report.excluded = excluded(&caller, query.exclude.iter().flatten().map(String::as_str).collect()).await?;
    let page = client.turnover(&report, query.after.as_deref(), limit, |_, _| {}).await?;
    let mut body = TurnoverBody::new(&report, page.height, &page.rows, page.next);
    body.account = query.account;
    // Counting reads every account of the report, so later pages do not repeat it.
    if query.after.is_none() {
        body.accounts = Some(count_accounts(&client, &report, page.height).await?);
    }
    Ok(json::report(&body, permit))
}
