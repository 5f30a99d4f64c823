//! The list of payments: one row for each, newest first, with filters and a download.
//!
//! `filter` reads the URL and draws the form, `clauses` and `scan` find the matches, `row` says what a row consists of,
//! and `table` and `csv` write rows out.

mod clauses;
mod csv;
mod filter;
mod row;
mod scan;
mod table;

use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use maud::{Markup, html};

use self::filter::{Filter, FilterParams};
pub use self::row::Row;
use self::scan::{PAGE_ROWS, Scan};
pub use self::table::table;
use crate::app::App;
use crate::position::Position;
use crate::problem::Problem;
use crate::rights::Scope;
use crate::ui::shared::error_page::Params;
use crate::ui::shared::layout::{count, page, url};
use crate::ui::shared::search_progress::stopped_early;
use crate::ui::shared::session::Visitor;

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/payments", get(list)).route("/payments.csv", get(csv::download))
}

async fn list(visitor: Visitor, Params(params): Params<FilterParams>) -> Result<Response, Problem> {
    let caller = &visitor.caller;
    let client = visitor.caller.client();
    let _permit = caller.long_read().await?;
    let head = client.caught_up_height().await?;
    let (assets, _) = client.assets(&[]).await?;
    let respond = |status: StatusCode, body: Markup| {
        (
            status,
            page(&visitor, "/payments", "Payments", &html! { section.card.list data-page-rows=(PAGE_ROWS) { (body) } }),
        )
            .into_response()
    };
    let filter = match Filter::new(&params, &assets, &caller.token.rights, head) {
        Ok(filter) => filter,
        Err(wrong) => return Ok(respond(wrong.problem.code(), wrong.with(&params.form(&assets, Some(&wrong))))),
    };
    let (rows, end) = Scan::new(caller, &visitor.calendar, filter.clone()).page(head).await?;
    let is_first = params.before.is_empty();
    let older = end.next.map(|(height, index)| params.url("/payments", &Position { height, index }.to_string()));
    // A declined payment can name an account that does not exist, so that is no error.
    let unknown = match filter.account.as_ref().and_then(Scope::account) {
        Some(account) if rows.is_empty() => {
            let (_, account_assets) = client.assets(&[&account]).await?;
            let exists = account_assets[0].is_some();
            if exists { None } else { Some(account) }
        }
        _ => None,
    };
    let body = html! {
        (params.form(&assets, None))
        @if !rows.is_empty() { (table(&visitor, &rows)) } @else {
            p.empty.nothing {
                @if let Some(account) = unknown {
                    "There is no account " span.name { (account) } ". For all names that start like this, add a *."
                } @else if params.count() == 0 && older.is_none() {
                    @if is_first { "No payments yet." } @else { "No older payments." }
                } @else {
                    "No " @if !is_first { "older " } "payment matches" @if older.is_some() { span.so-far { " so far" } } "."
                }
                @if !filter.text.is_empty() {
                    " " a href=(url("/search", &[("q", &filter.text)])) { "Search all requests" }
                }
            }
        }
        div.row.pager {
            span.faint.grow role="status" {
                span.found { @if !rows.is_empty() { (count(rows.len() as u64, "payment")) ". " } }
                span.extent { @if rows.len() < PAGE_ROWS { (stopped_early(&visitor, &end, head)) } }
            }
            @if !is_first { a href=(params.url("/payments", "")) { "Newest" } }
            @if let Some(older) = &older {
                a.button href=(older) { @if rows.len() < PAGE_ROWS { "Search further back" } @else { "Older" } }
            }
        }
    };
    Ok(respond(StatusCode::OK, body))
}
