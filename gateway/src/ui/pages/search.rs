//! The search page. Indexed results come first: an exact id, accounts, and metadata values. A bounded scan of the chain
//! follows, which reports how far it got and can be continued.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::{AccountQuery, SearchEnd, SearchQuery};
use raftbank_client::ledger::{Account, RequestId};
use raftbank_client::{AccountPage, ApiError, Matcher, Moved, SearchPage};
use serde::Deserialize;

use super::accounts;
use super::payments::{Row, table};
use crate::api::lookup::{self, found};
use crate::api::search::find;
use crate::app::App;
use crate::position::Position;
use crate::problem::Problem;
use crate::rights::Rights;
use crate::ui::shared::amounts::grouped;
use crate::ui::shared::error_page::Params;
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
    Params(wanted): Params<SearchParams>,
) -> Result<Markup, Problem> {
    let q = wanted.q.trim();
    let page = |body: Markup| page_with_query(&visitor, "/search", "Search", q, &body);
    if q.is_empty() {
        return Ok(page(
            html! { p.says { "Enter an id, an account, words of a memo, an amount, or metadata as a value or key:value." } },
        ));
    }
    let cursors = Cursors::of(&wanted)?;
    let matches = Matches::find(&app, &visitor, q, cursors).await?;
    let head =
        if matches.is_scan_unfinished() { Some(visitor.caller.client().caught_up_height().await?) } else { None };
    let rows = SectionRows::read(&visitor, &matches).await?;
    Ok(page(sections(&visitor, q, &matches, &rows, head)))
}

/// Where a later page continues. It continues one section, and leaves out the other.
#[derive(Clone, Copy)]
struct Cursors {
    tagged: Option<Position>,
    scanned: Option<Position>,
}

impl Cursors {
    fn of(params: &SearchParams) -> Result<Self, Problem> {
        let parse = |text: &Option<String>| text.as_deref().map(str::parse::<Position>).transpose();
        Ok(Self { tagged: parse(&params.tagged)?, scanned: parse(&params.scanned)? })
    }
}

/// What a search has found, by section.
struct Matches {
    is_first_page: bool,
    /// The request whose id is the text.
    exact: Option<(RequestId, Moved)>,
    /// The accounts whose names contain the text.
    named: Option<AccountPage>,
    /// The requests that the index of metadata has for `metadata_query`.
    tagged: Option<SearchPage>,
    /// The requests that the scan has found for `text_query`.
    scanned: Option<SearchPage>,
    metadata_query: SearchQuery,
    text_query: SearchQuery,
}

impl Matches {
    async fn find(app: &App, visitor: &Visitor, q: &str, cursors: Cursors) -> Result<Self, Problem> {
        let is_first_page = cursors.tagged.is_none() && cursors.scanned.is_none();
        let exact = by_id(visitor, q).await?;
        let named = if is_first_page { by_name(app, visitor, q).await? } else { None };
        let metadata_query = by_metadata(visitor, q).await?;
        let text_query = SearchQuery { text: q.to_owned(), ..SearchQuery::default() };
        let mut matches = Self { is_first_page, exact, named, tagged: None, scanned: None, metadata_query, text_query };
        if cursors.scanned.is_none() {
            matches.tagged = Some(requests(visitor, matches.metadata_query.clone(), cursors.tagged).await?);
        }
        if cursors.tagged.is_none() {
            matches.scanned = Some(requests(visitor, matches.text_query.clone(), cursors.scanned).await?);
        }
        matches.remove_repeats(&visitor.caller.token.rights);
        Ok(matches)
    }

    /// Leaves each request in the first section that it belongs to, even if that section shows it on another page.
    fn remove_repeats(&mut self, rights: &Rights) {
        let exact_id = self.exact.as_ref().map(|(_, exact)| &exact.entry.request.id);
        let is_exact = |row: &Moved| exact_id == Some(&row.entry.request.id);
        let sees = |account: &Account| rights.sees(account);
        let is_tagged = |row: &Moved| Matcher::new(&self.metadata_query).restricted(&sees).matches_row(row);
        if let Some(page) = &mut self.tagged {
            page.rows.retain(|row| !is_exact(row));
        }
        if let Some(page) = &mut self.scanned {
            page.rows.retain(|row| !is_exact(row) && !is_tagged(row));
        }
    }

    /// Whether the scan stopped before it had filled its section. Rows that belong to another section do not count.
    fn is_scan_unfinished(&self) -> bool {
        self.scanned.as_ref().is_some_and(|page| page.end.next.is_some() && page.rows.len() < ROWS_MAX as usize)
    }
}

/// The table rows for the requests in [`Matches`].
struct SectionRows {
    exact: Vec<Row>,
    tagged: Vec<Row>,
    scanned: Vec<Row>,
}

impl SectionRows {
    async fn read(visitor: &Visitor, matches: &Matches) -> Result<Self, Problem> {
        let exact = rows(visitor, matches.exact.as_ref().map_or(&[], |(_, moved)| std::slice::from_ref(moved))).await?;
        let mut tagged = rows(visitor, matches.tagged.as_ref().map_or(&[], |page| &page.rows)).await?;
        let mut scanned = rows(visitor, matches.scanned.as_ref().map_or(&[], |page| &page.rows)).await?;
        let queries = [&matches.metadata_query, &matches.text_query];
        fold_captured_holds(visitor, &mut tagged, &queries).await?;
        fold_captured_holds(visitor, &mut scanned, &queries).await?;
        Ok(Self { exact, tagged, scanned })
    }
}

/// `head` is the height of the chain, if the scan stopped early.
fn sections(visitor: &Visitor, q: &str, matches: &Matches, rows: &SectionRows, head: Option<u64>) -> Markup {
    let Matches { is_first_page, exact, named, tagged, scanned, .. } = matches;
    // The first page has no section for metadata if nothing matches.
    let tagged = tagged.as_ref().filter(|page| !is_first_page || !page.rows.is_empty() || page.end.next.is_some());
    let has_others = !is_first_page || exact.is_some() || named.is_some() || tagged.is_some();
    html! {
        @if *is_first_page && let Some((id, _)) = exact { (id_section(visitor, id, &rows.exact)) }
        @if let Some(page) = named { (accounts_section(visitor, q, page)) }
        @if let Some(page) = tagged { (metadata_section(visitor, q, &rows.tagged, &page.end)) }
        @if let Some(page) = scanned { (scan_section(visitor, q, &rows.scanned, &page.end, head, has_others)) }
    }
}

fn id_section(visitor: &Visitor, id: &RequestId, rows: &[Row]) -> Markup {
    html! { section.card {
        h2 { "Id " (request(id.as_str())) }
        @if rows.iter().any(is_captured_hold) {
            p { "This hold has been captured. Its page has the amounts." }
        } @else { (table(visitor, rows)) }
    } }
}

fn accounts_section(visitor: &Visitor, q: &str, page: &AccountPage) -> Markup {
    html! { section.card {
        h2 { "Accounts" }
        (accounts::table(visitor, page))
        @if page.more > 0 {
            p { a href=(url("/accounts", &[("find", q)])) { (grouped(&page.more.to_string())) " more" } }
        }
    } }
}

fn metadata_section(visitor: &Visitor, q: &str, rows: &[Row], end: &SearchEnd) -> Markup {
    html! { section.card {
        h2 { "Metadata “" (text(q)) "”" }
        @if !rows.is_empty() { (table(visitor, rows)) }
        @if end.next.is_some() { p { a href=(further(q, "tagged", end)) { "Older" } } }
        @else if rows.is_empty() { p { "No further matches." } }
    } }
}

/// `head` is the height of the chain, if the scan stopped early.
fn scan_section(
    visitor: &Visitor,
    q: &str,
    rows: &[Row],
    end: &SearchEnd,
    head: Option<u64>,
    has_others: bool,
) -> Markup {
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
                    "Searched back to "
                    @if end.next.is_some() { (time(visitor, end.time_ms)) } @else { "the start of the ledger" } "."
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
            let capture = lookup::row(&visitor.caller, &client.look_up_entry(&row.summary.ended_by[0]).await?).await?;
            if queries.iter().any(|query| Matcher::new(query).restricted(&sees).matches_row(&capture)) {
                continue;
            }
        }
        kept.push(row);
    }
    *rows = kept;
    Ok(())
}

/// The index of ids is case-sensitive, so the usual spellings are tried. The scan finds any other.
async fn by_id(visitor: &Visitor, q: &str) -> Result<Option<(RequestId, Moved)>, Problem> {
    let mut spellings = vec![q.to_owned()];
    spellings.extend([q.to_lowercase(), q.to_uppercase()].into_iter().filter(|other| other != q));
    for id in spellings.iter().filter_map(|text| RequestId::parse(text).ok()) {
        match found(&visitor.caller, &id).await {
            Ok(found) => return Ok(Some((id, lookup::row(&visitor.caller, &found).await?))),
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
    let any = AccountQuery { limit: ACCOUNTS_MAX, counts_rest: true, ..AccountQuery::default() };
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
    let Some((_, value)) = q.split_once([':', '=']).filter(|(_, value)| !value.is_empty()) else {
        return Ok(by_value(q));
    };
    // A value such as a URL has a colon too.
    let is_value = !requests(visitor, by_value(q), None).await?.rows.is_empty();
    Ok(if is_value { by_value(q) } else { SearchQuery { text: q.to_owned(), ..by_value(value) } })
}

async fn requests(visitor: &Visitor, query: SearchQuery, after: Option<Position>) -> Result<SearchPage, Problem> {
    let before = after.map(|cursor| (cursor.height, cursor.index));
    find(&visitor.caller, SearchQuery { before, limit: ROWS_MAX, ..query }).await
}
