//! `/v1/export`: the journal for accounting programs, byte for byte as `bankctl export` writes it.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use raftbank_client::Span;
use raftbank_client::journal::{Audience, JournalFormat, payments_csv};
use raftbank_client::text::BOM;
use serde::Deserialize;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Checked, span};
use super::responses::Problems;
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// An export is sorted by value date, so all of it is in memory at once.
const PAYMENTS_MAX: usize = 250_000;
/// For the same reason, a gateway builds one at a time.
static BUILDING: Semaphore = Semaphore::const_new(1);

/// The route of exports.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(export_journal))
}

/// The format of a journal.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// An hledger journal.
    Hledger,
    /// A beancount ledger.
    Beancount,
    /// CSV with one row per movement.
    Csv,
}

impl Format {
    /// The extension of a file in this format.
    pub fn extension(self) -> &'static str {
        match self {
            Self::Hledger => "journal",
            Self::Beancount => "beancount",
            Self::Csv => "csv",
        }
    }
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Export {
    /// `hledger`, `beancount` or `csv`.
    #[param(inline)]
    format: Format,
    /// Start of the period: a date such as `2026-11-01`, a time, a relative time such as `-7d`, or a block height.
    from: Option<String>,
    /// End of the period, in the same formats. Default: now.
    to: Option<String>,
}

/// Export the journal.
///
/// The hledger and beancount formats start with the opening balances. A period with more than 250,000 payments fails
/// with 400 `too_many`. Requires a token that can read all accounts.
#[utoipa::path(get, path = "/v1/export", tag = "reports", params(Export),
    responses((status = 200, description = "The journal, as a file.", content((String = "text/plain"), (String = "text/csv"))), Problems))]
async fn export_journal(caller: Caller, Checked(Query(query)): Checked<Query<Export>>) -> Result<Response, Problem> {
    let span = span(query.from.as_deref(), query.to.as_deref())?;
    let text = journal(&caller, query.format, span, Audience::Program).await?;
    let content_type = match query.format {
        Format::Hledger | Format::Beancount => "text/plain; charset=utf-8",
        Format::Csv => "text/csv; charset=utf-8",
    };
    let disposition = format!("attachment; filename=\"raftbank.{}\"", query.format.extension());
    Ok(([(CONTENT_TYPE, content_type), (CONTENT_DISPOSITION, &disposition)], text).into_response())
}

/// The journal of a span as the body of a download. `audience` matters only for CSV.
///
/// # Errors
/// The caller may not read every account, the span has too many payments, or other exports take too long.
pub async fn journal(caller: &Caller, format: Format, span: Span, audience: Audience) -> Result<Bytes, Problem> {
    caller.see_all()?;
    let (bank, place) = (caller.bank(), caller.report()?);
    let Ok(_turn) = timeout(bank.timeout(), BUILDING.acquire()).await else {
        return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "overloaded", "another export is running; retry"));
    };
    let format = match format {
        Format::Hledger => JournalFormat::Hledger,
        Format::Beancount => JournalFormat::Beancount,
        Format::Csv => JournalFormat::Csv,
    };
    bank.catch_up().await?;
    let text = if (format, audience) == (JournalFormat::Csv, Audience::Spreadsheet) {
        BOM.to_owned() + &payments_csv(&bank.payments_up_to(PAYMENTS_MAX, None, span, |_, _| {}).await?, audience)
    } else {
        bank.journal_up_to(PAYMENTS_MAX, format, span, |_, _| {}).await?
    };
    Ok(place.until_sent(text.into_bytes()))
}
