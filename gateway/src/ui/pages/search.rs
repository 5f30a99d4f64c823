//! The search page. Indexed results come first: an exact id, accounts, and metadata values. A bounded scan of the chain
//! follows, which reports how far it got and can be continued.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::{AccountQuery, SearchEnd, SearchQuery, UNSUPPORTED};
use raftbank_client::ledger::{Account, RequestId};
use raftbank_client::{AccountPage, ApiError, Matcher, Moved, SearchPage};
use serde::Deserialize;

use super::accounts;
use super::payments::{Row, table};
use crate::api::lookup::found;
use crate::api::search::find;
use crate::app::App;
use crate::position::Position;
use crate::problem::Problem;
use crate::ui::shared::amounts::grouped;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::layout::{page_with_query, request, text, time, url};
use crate::ui::shared::search_progress::stopped_early;
use crate::ui::shared::session::Visitor;

const ACCOUNTS_MAX: u32 = 10;
/// The most requests in each section.
const ROWS_MAX: u32 = 25;

#[derive(Default, Deserialize)]
#[serde(default)]
struct SearchParams {
    q: String,
    /// Continues the matches of metadata after this position.
    tagged: Option<String>,
    /// Continues the scan.
    scanned: Option<String>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/search", get(search))
}

async fn search(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Query(wanted): Query<SearchParams>,
) -> Result<Markup, ErrorPage> {
    let q = wanted.q.trim();
    let page = |body: Markup| page_with_query(&visitor, "/search", "Search", q, &body);
    if q.is_empty() {
        return Ok(page(
            html! { p.says { "Enter an id, an account, words of a memo, an amount, or metadata as a value or key:value." } },
        ));
    }
    let cursor = |text: &Option<String>| text.as_deref().map(str::parse::<Position>).transpose();
    let tagged_after = cursor(&wanted.tagged)?;
    let scanned_after = cursor(&wanted.scanned)?;
    let is_first = tagged_after.is_none() && scanned_after.is_none();
    let exact = by_id(&visitor, q).await?;
    let named = if is_first { by_name(&app, &visitor, q).await? } else { None };

    let by_value = by_metadata(&visitor, q).await?;
    let mut tagged = None;
    if scanned_after.is_none() {
        tagged = requests(&visitor, by_value.clone(), tagged_after).await?;
    }
    let mut scanned = None;
    if tagged_after.is_none() {
        let query = SearchQuery { text: q.to_owned(), ..SearchQuery::default() };
        scanned = requests(&visitor, query, scanned_after).await?;
    }
    // Each request is in one section only, on whichever page.
    let is_exact =
        |row: &Moved| exact.as_ref().is_some_and(|(_, exact)| exact.entry.request.id == row.entry.request.id);
    let sees = |account: &Account| visitor.caller.token.rights.sees(account);
    let is_tagged = |row: &Moved| Matcher::new(&by_value).restricted(&sees, false).matches_row(row);
    if let Some(page) = &mut tagged {
        page.rows.retain(|row| !is_exact(row));
    }
    if let Some(page) = &mut scanned {
        page.rows.retain(|row| !is_exact(row) && !is_tagged(row));
    }
    let is_too_old = tagged.is_none() && scanned.is_none();
    let tagged = tagged.filter(|page| !is_first || !page.rows.is_empty() || page.end.next.is_some());
    let has_others = !is_first || exact.is_some() || named.is_some() || tagged.is_some();

    // Rows that belong to another section do not fill this one.
    let is_unfinished =
        scanned.as_ref().is_some_and(|page| page.end.next.is_some() && page.rows.len() < ROWS_MAX as usize);
    let head = if is_unfinished { Some(visitor.caller.client().caught_up_height().await?) } else { None };
    let exact_rows = rows(&visitor, exact.as_ref().map_or(&[], |(_, moved)| std::slice::from_ref(moved))).await?;
    let mut tagged_rows = rows(&visitor, tagged.as_ref().map_or(&[], |page| &page.rows)).await?;
    let mut scanned_rows = rows(&visitor, scanned.as_ref().map_or(&[], |page| &page.rows)).await?;
    let by_text = SearchQuery { text: q.to_owned(), ..SearchQuery::default() };
    for rows in [&mut tagged_rows, &mut scanned_rows] {
        fold_captured_holds(&visitor, rows, &[&by_value, &by_text]).await?;
    }
    Ok(page(html! {
        @if is_first && let Some((id, _)) = &exact {
            section.card {
                h2 { "Id " (request(id.as_str())) }
                @if exact_rows.iter().any(is_captured_hold) {
                    p { "This hold has been captured. Its page has the amounts." }
                } @else { (table(&visitor, &exact_rows)) }
            }
        }
        @if let Some(named @ AccountPage { more, .. }) = &named {
            section.card {
                h2 { "Accounts" }
                (accounts::table(&visitor, named))
                @if *more > 0 {
                    p { a href=(url("/accounts", &[("find", q)])) { (grouped(&more.to_string())) " more" } }
                }
            }
        }
        @if let Some(SearchPage { end, .. }) = &tagged {
            section.card {
                h2 { "Metadata “" (text(q)) "”" }
                @if !tagged_rows.is_empty() { (table(&visitor, &tagged_rows)) }
                @if end.next.is_some() { p { a href=(further(q, "tagged", end)) { "Older" } } }
                @else if tagged_rows.is_empty() { p { "No further matches." } }
            }
        }
        @if let Some(scanned) = &scanned { (scan(&visitor, q, &scanned_rows, &scanned.end, head, has_others)) }
        @if is_too_old { p.says { "Until the nodes are upgraded, only exact ids and account names can be found." } }
    }))
}

async fn rows(visitor: &Visitor, requests: &[Moved]) -> Result<Vec<Row>, ApiError> {
    Row::read(&visitor.caller.client(), &visitor.caller.token.rights, &visitor.calendar, None, requests).await
}

/// Such a row shows the money of its captures again, and so looks like a second charge.
fn is_captured_hold(row: &Row) -> bool {
    row.summary.is_redundant && !row.summary.ended_by.is_empty()
}

/// Leaves out each captured hold whose capture is a result too, on whichever page. A hold stays if it alone matches, as
/// by the amount that was first held.
async fn fold_captured_holds(visitor: &Visitor, rows: &mut Vec<Row>, queries: &[&SearchQuery]) -> Result<(), Problem> {
    let rights = &visitor.caller.token.rights;
    let sees = |account: &Account| rights.sees(account);
    let mut kept = Vec::new();
    for row in std::mem::take(rows) {
        if is_captured_hold(&row) {
            let client = visitor.caller.client();
            let mut capture = client.resolved(&client.look_up_entry(&row.summary.ended_by[0]).await?).await?;
            rights.redact_control(&mut capture.entry.request);
            if queries.iter().any(|query| Matcher::new(query).restricted(&sees, false).matches_row(&capture)) {
                continue;
            }
        }
        kept.push(row);
    }
    *rows = kept;
    Ok(())
}

/// `head` is the height of the chain, if the scan stopped early.
fn scan(visitor: &Visitor, q: &str, rows: &[Row], end: &SearchEnd, head: Option<u64>, has_others: bool) -> Markup {
    html! { section.card data-page-rows=(ROWS_MAX) {
        h2 { @if has_others { "Other matches" } @else { "Matches" } }
        @if !rows.is_empty() { (table(visitor, rows)) } @else {
            p.nothing {
                "No " @if has_others { "other " } "request matches “" (text(q)) "”"
                @if end.next.is_some() { span.so-far { " so far" } } "."
            }
        }
        div.row.pager {
            span.faint.grow.extent role="status" {
                @if let Some(head) = head { (stopped_early(visitor, end, head)) } @else {
                    "Searched back to " @if end.next.is_some() { (time(visitor, end.time_ms)) } @else { "the start of the ledger" } "."
                }
            }
            @if end.next.is_some() { a.button href=(further(q, "scanned", end)) { "Search further back" } }
        }
    } }
}

fn further(q: &str, section: &str, end: &SearchEnd) -> String {
    let after = end.next.map(|(height, index)| Position { height, index }.to_string()).unwrap_or_default();
    url("/search", &[("q", q), (section, &after)])
}

/// The index of ids is case-sensitive, so the usual spellings are tried. The scan finds any other.
async fn by_id(visitor: &Visitor, q: &str) -> Result<Option<(RequestId, Moved)>, Problem> {
    let mut spellings = vec![q.to_owned()];
    spellings.extend([q.to_lowercase(), q.to_uppercase()].into_iter().filter(|other| other != q));
    for id in spellings.iter().filter_map(|text| RequestId::parse(text).ok()) {
        match found(&visitor.caller, &id).await {
            Ok(found) => return Ok(Some((id, visitor.caller.client().resolved(&found).await?))),
            Err(problem) if [403, 404].contains(&problem.status) => {}
            Err(problem) => return Err(problem),
        }
    }
    Ok(None)
}

/// The accounts whose names contain the text. One with exactly that name is always first.
async fn by_name(app: &App, visitor: &Visitor, q: &str) -> Result<Option<AccountPage>, Problem> {
    if Account::parse(q).is_err() {
        return Ok(None);
    }
    let rights = &visitor.caller.token.rights;
    let any = AccountQuery { limit: ACCOUNTS_MAX, ..AccountQuery::default() };
    let mut page = app.accounts(AccountQuery { contains: q.to_owned(), ..any.clone() }, rights).await?;
    let is_exact = |name: &Account| name.as_str().eq_ignore_ascii_case(q);
    if page.more > 0 && !page.rows.iter().any(|(name, _)| is_exact(name)) {
        let patterns = vec![q.to_owned(), q.to_lowercase(), q.to_uppercase()];
        let exact = app.accounts(AccountQuery { patterns, ..any }, rights).await?;
        page.more = page.more.saturating_sub(exact.rows.len() as u64);
        page.rows.extend(exact.rows);
        page.frozen.extend(exact.frozen);
    }
    page.rows.sort_by_key(|(name, _)| !is_exact(name));
    Ok(Some(page).filter(|page| !page.rows.is_empty()))
}

/// The query that the index of metadata can serve: for the text as a value, or else as `key:value`.
async fn by_metadata(visitor: &Visitor, q: &str) -> Result<SearchQuery, Problem> {
    let by_value =
        |value: &str| SearchQuery { metadata: vec![(String::new(), value.to_owned())], ..SearchQuery::default() };
    let Some((_, value)) = q.split_once(':').filter(|(_, value)| !value.is_empty()) else { return Ok(by_value(q)) };
    // A value such as a URL has a colon too.
    let is_value = requests(visitor, by_value(q), None).await?.is_some_and(|page| !page.rows.is_empty());
    Ok(if is_value { by_value(q) } else { SearchQuery { text: q.to_owned(), ..by_value(value) } })
}

/// `None` if the node is too old to search.
async fn requests(
    visitor: &Visitor,
    query: SearchQuery,
    after: Option<Position>,
) -> Result<Option<SearchPage>, Problem> {
    let before = after.map(|cursor| (cursor.height, cursor.index));
    match find(&visitor.caller, SearchQuery { before, limit: ROWS_MAX, ..query }).await {
        Err(problem) if problem.code == UNSUPPORTED => Ok(None),
        page => page.map(Some),
    }
}
