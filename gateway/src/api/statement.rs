//! Account statements: streamed whole, or in pages.

use std::sync::Arc;

use axum::extract::Query;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, Stream};
use raftbank_client::bodies::{PostingBody, StatementBody};
use raftbank_client::journal::{Audience, CsvWriter};
use raftbank_client::ledger::{Account, Asset};
use raftbank_client::text::BOM;
use raftbank_client::{
    ApiError, JsonStyle, JsonWriter, Posting, PostingFilter, PostingStream, Span, StatementHeader, StatementPage,
    account,
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Checked, Segment, span};
use super::json;
use super::paging::limit;
use super::responses::Lookups;
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::Rights;
use crate::streaming::Download;

/// The default and the largest size of a page.
const ROWS: usize = 100;
const ROWS_MAX: usize = 1_000;

/// The route of statements.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(statement))
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct StatementQuery {
    /// Start of the period: a date such as `2026-11-01`, a time, a relative time such as `-7d`, or `block:120`.
    from: Option<String>,
    /// End of the period, in the same formats. Default: now.
    to: Option<String>,
    /// Page size. Default: the whole statement, or 100 with `after`.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
    /// Cursor: `next` from the previous page, which had the same `from` and `to`.
    after: Option<String>,
}

/// Get an account statement.
///
/// Without `limit` and `after`, the response is the whole statement. A long one is streamed; if it fails midway, the
/// connection is aborted. Otherwise the response is a page of the postings with `next`, and with the balances and totals
/// of the whole statement. All pages show the ledger as it was at the first one.
#[utoipa::path(get, path = "/v1/accounts/{account}/statement", tag = "accounts",
    params(("account" = String, Path, description = "Account name. Write `.` as `~.` and `..` as `~..`."), StatementQuery),
    responses((status = 200, description = "Opening balance, postings and closing balance.", body = StatementBody), Lookups))]
async fn statement(
    caller: Caller,
    Segment(name): Segment,
    Checked(Query(query)): Checked<Query<StatementQuery>>,
) -> Result<Response, Problem> {
    let account = account(&name)?;
    let span = span(&caller, query.from.as_deref(), query.to.as_deref()).await?;
    if query.limit.is_none() && query.after.is_none() {
        return Ok(([(CONTENT_TYPE, "application/json")], whole(caller, account, span).await?).into_response());
    }
    caller.see(&account)?;
    let limit = limit(query.limit, ROWS, ROWS_MAX)?;
    let client = caller.client();
    let permit = caller.long_read().await?;
    let client = client.catch_up().await?;
    let page = client.statement_page(account, span, query.after.as_deref(), limit).await;
    let StatementPage { header, mut postings, next } = page.map_err(|error| Problem::from(error).of_lookup())?;
    caller.token.rights.redact_postings(&mut postings);
    let postings: Vec<_> = postings.iter().map(|posting| body(posting, header.asset)).collect();
    Ok(json::report(&StatementBody { postings, next: Some(next), ..StatementBody::from(&header) }, permit))
}

async fn whole(caller: Caller, account: Account, span: Span) -> Result<Response, Problem> {
    let (download, postings) = open(caller, account, span).await?;
    let frame = StatementBody::from(postings.header());
    let asset = postings.header().asset;
    let mut writer = JsonWriter::new(JsonStyle::Declared);
    let mut start = String::new();
    writer.begin_list(&mut start, &frame, "postings");
    let pieces = pieces(download.caller(), postings, move |out, posting| match posting {
        Some(posting) => writer.item(out, &body(posting, asset)),
        None => writer.end(out, &frame),
    });
    download.respond(start.into(), pieces).await
}

/// The file that `bankctl -o csv --excel statement` writes, with times in the ledger's zone, as the body of a download.
///
/// # Errors
/// The caller may not read the account, it does not exist, too many downloads are in flight, or no node responds.
pub async fn csv(caller: Caller, account: Account, span: Span) -> Result<Response, Problem> {
    let (download, postings) = open(caller, account, span).await?;
    let calendar = download.caller().client().local().calendar().await?;
    let end = calendar.bounds(span).1;
    let StatementHeader { asset, opening, closing, .. } = *postings.header();
    let mut writer = CsvWriter::new(Audience::Spreadsheet, postings.has_metadata().await?).in_zone_of(calendar);
    let mut start = BOM.to_owned();
    writer.posting_header(&mut start);
    writer.opening(&mut start, span, asset, opening);
    let pieces = pieces(download.caller(), postings, move |out, posting| match posting {
        Some(posting) => writer.posting(out, posting, asset),
        None => writer.closing_at(out, end, asset, closing),
    });
    download.respond(start.into(), pieces).await
}

async fn open(caller: Caller, account: Account, span: Span) -> Result<(Download, PostingStream), Problem> {
    caller.see(&account)?;
    let client = caller.client();
    let download = Download::admit(caller)?;
    let client = client.catch_up().await?;
    let postings = client.postings_stream(account, span, PostingFilter::Movements).await;
    Ok((download, postings.map_err(|error| Problem::from(error).of_lookup())?))
}

/// A piece for each batch of redacted postings. `write` gets `None` after the last posting of a complete statement.
fn pieces<W: FnMut(&mut String, Option<&Posting>)>(
    caller: &Caller,
    postings: PostingStream,
    write: W,
) -> impl Stream<Item = Result<Vec<u8>, ApiError>> + use<W> {
    stream::try_unfold(Some((postings, write, Arc::clone(&caller.token))), |state| async move {
        let Some((mut postings, mut write, token)) = state else { return Ok(None) };
        let batch = postings.next().await?;
        let mut out = String::new();
        let Some(mut batch) = batch else {
            write(&mut out, None);
            return Ok(Some((out.into_bytes(), None)));
        };
        token.rights.redact_postings(&mut batch);
        for posting in &batch {
            write(&mut out, Some(posting));
        }
        Ok(Some((out.into_bytes(), Some((postings, write, token)))))
    })
}

fn body(posting: &Posting, asset: Asset) -> PostingBody {
    let mut body = PostingBody::new(posting, asset);
    Rights::tidy_postings(std::slice::from_mut(&mut body));
    body
}
