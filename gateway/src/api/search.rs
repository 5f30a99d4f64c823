//! `/v1/search`: requests by text, account, amount, author, period and metadata, newest first.

use std::sync::Arc;

use axum::extract::Query;
use axum::response::Response;
use raftbank_client::api::{SEARCH_ROWS_MAX, SearchQuery};
use raftbank_client::bodies::{EntryBody, LegBody};
use raftbank_client::payment::listed_day;
use raftbank_client::{Calendar, Moved, SearchPage, account};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Checked, span, with_repeated};
use super::json::json;
use super::paging::limit;
use super::responses::Problems;
use super::search_match::redact_and_match;
use crate::app::App;
use crate::caller::Caller;
use crate::position::Position;
use crate::problem::Problem;
use crate::tokens::Token;

const ROWS: usize = 50;
/// Pages of candidates that one call filters for a restricted token: about what a node examines in one call.
const CONFINED_PAGES: usize = 5;

/// The route of the search.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(search))
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Criteria {
    /// Words that must all match, in any letter case: part of an id, account name, memo or metadata value, an amount
    /// such as `1,500.00`, `15,07` or `$9.75`, its asset, a reference such as `#3002`, or `key:value`.
    /// Double quotes keep words together.
    q: Option<String>,
    /// An account that the request names. Served by an index.
    account: Option<String>,
    /// The request's total, or the amount of one of its steps, such as `12.50`.
    amount: Option<String>,
    /// The request's author: the name of a token.
    by: Option<String>,
    /// Start of the period: a date such as `2026-11-01`, a time, a relative time such as `-7d`, or `block:120`.
    from: Option<String>,
    /// End of the period, in the same formats.
    to: Option<String>,
    /// `KEY:VALUE`, a pair of the request's metadata. A capture, void or refund also matches the pairs of its hold or
    /// payment, unless it has its own value for that key. Repeatable. Served by an index.
    meta: Option<Vec<String>>,
    /// Page size. Default: 50.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
    /// Cursor: `next` from the previous page.
    after: Option<String>,
}

/// A page of search results, newest first.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct SearchResults {
    /// The matching requests, refused ones included.
    pub requests: Vec<SearchHit>,
    /// Cursor to pass as `after`; `null` once the search is complete. A page can be empty and still have one.
    pub next: Option<String>,
    /// How many requests were examined. For a token that is restricted to accounts, only those returned.
    pub examined: u64,
    /// Block time of the oldest request examined, in Unix milliseconds; `null` once the search is complete.
    pub searched_to_ms: Option<u64>,
}

/// A request that a search has found.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct SearchHit {
    /// The request. Its `date` is its value date or, if it moved no money, its block's day. A token that is
    /// restricted to accounts gets only the steps and legs that touch them.
    #[serde(flatten)]
    pub entry: EntryBody,
    /// Height of its block.
    pub height: u64,
    /// Zero-based index in that block.
    pub index: u32,
    /// Block time in Unix milliseconds.
    pub time_ms: u64,
    /// The money that it moved from or to the token's accounts; empty if it was refused.
    pub movements: Vec<LegBody>,
}

/// Search requests.
///
/// Every criterion must match. One call does a bounded amount of work, so go on until `next` is `null`. A token that
/// is restricted to accounts finds only their requests.
#[utoipa::path(get, path = "/v1/search", tag = "reports", params(Criteria),
    responses((status = 200, description = "Matching requests, newest first.", body = SearchResults), Problems))]
async fn search(
    caller: Caller,
    Checked(Query(pairs)): Checked<Query<Vec<(String, String)>>>,
) -> Result<Response, Problem> {
    let query = Criteria::of(pairs)?.query(&caller).await?;
    let permit = caller.large()?;
    let SearchPage { rows, end } = find(&caller, query).await?;
    let calendar = caller.client().local().calendar().await?;
    let results = SearchResults {
        requests: rows.iter().map(|row| SearchHit::new(row, &caller.token, &calendar)).collect(),
        next: end.next.map(|(height, index)| Position { height, index }.to_string()),
        examined: end.examined,
        searched_to_ms: end.next.map(|_| end.time_ms),
    };
    Ok(json(&results, Some(permit)))
}

/// One page of the matches that the caller may see, with every write acknowledged before the call.
///
/// # Errors
/// The caller may not see the account or has too many reports in flight, or no node responds.
pub async fn find(caller: &Caller, mut query: SearchQuery) -> Result<SearchPage, Problem> {
    let client = caller.client();
    let rights = &caller.token.rights;
    if let Some(name) = &query.account {
        caller.see(&account(name)?)?;
    }
    let _permit = caller.long_read().await?;
    let client = client.catch_up().await?;
    query.account = query.account.or_else(|| rights.only_account().map(str::to_owned));
    if rights.sees_all() {
        return Ok(client.search(query).await?);
    }
    let wanted = query.limit.max(1) as usize;
    // The node's cursor shows where its work ran out, and so would confirm a guess about a foreign request. The node
    // therefore gets neither the caller's limit nor the criteria that could be guesses.
    let text = if query.account.is_some() { "" } else { rights.common_prefix() }.to_owned();
    let mut node_query =
        SearchQuery { text, amount: None, author: None, metadata: Vec::new(), limit: SEARCH_ROWS_MAX, ..query.clone() };
    let mut pages_left = CONFINED_PAGES;
    let mut rows = Vec::new();
    let mut end = loop {
        let mut page = client.search(node_query.clone()).await?;
        page.rows.retain_mut(|row| redact_and_match(row, &query, rights));
        rows.append(&mut page.rows);
        node_query.before = page.end.next;
        pages_left -= 1;
        if page.end.next.is_none() || rows.len() >= wanted || pages_left == 0 {
            break page.end;
        }
    };
    if rows.len() > wanted {
        rows.truncate(wanted);
        let last = &rows[wanted - 1];
        end.next = Some((last.height, last.index));
        end.time_ms = last.time_ms;
    }
    end.examined = rows.len() as u64;
    Ok(SearchPage { rows, end })
}

impl Criteria {
    fn of(pairs: Vec<(String, String)>) -> Result<Self, Problem> {
        let (criteria, meta) = with_repeated(pairs, "meta")?;
        Ok(Self { meta: Some(meta), ..criteria })
    }

    async fn query(self, caller: &Caller) -> Result<SearchQuery, Problem> {
        let pair = |text: String| match text.split_once(':') {
            Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
            _ => Err(Problem::usage("bad_metadata", format!("meta must be KEY:VALUE, but is {text:?}"))),
        };
        let span = span(caller, self.from.as_deref(), self.to.as_deref()).await?;
        let after = self.after.as_deref().map(str::parse::<Position>).transpose()?;
        Ok(SearchQuery {
            text: self.q.unwrap_or_default(),
            account: self.account,
            amount: self.amount,
            author: self.by,
            metadata: self.meta.into_iter().flatten().map(pair).collect::<Result<_, _>>()?,
            from: span.from,
            to: span.to,
            before: after.map(|cursor| (cursor.height, cursor.index)),
            limit: u32::try_from(limit(self.limit, ROWS, SEARCH_ROWS_MAX as usize)?).unwrap_or(SEARCH_ROWS_MAX),
        })
    }
}

impl SearchHit {
    fn new(moved: &Moved, token: &Token, calendar: &Calendar) -> Self {
        let Moved { height, index, time_ms, entry, .. } = moved;
        let rights = &token.rights;
        let request = &entry.request;
        let mut body = EntryBody::from(entry);
        let date = listed_day(entry, *time_ms, calendar.day_of(*time_ms));
        body.operation.date = Some(date.to_string());
        let visible: Vec<_> = moved.lines().into_iter().filter(|line| rights.sees_line(line)).collect();
        let movements = visible.iter().filter(|line| line.moved).map(LegBody::from).collect();
        rights.redact_entry(&mut body, token.is_author(request.by.as_ref(), *time_ms), &visible);
        Self { entry: body, height: *height, index: *index, time_ms: *time_ms, movements }
    }
}
