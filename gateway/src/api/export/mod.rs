//! `/v1/export`: the journal for accounting programs, or the chain, byte for byte as `bankctl export` writes them.

mod chain;

use std::sync::Arc;

use axum::extract::Query;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use raftbank_client::Span;
use raftbank_client::journal::{AccountTypes, Audience, JournalFormat};
use raftbank_client::text::BOM;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use self::chain::ChainExport;
use super::input::{Checked, span, with_repeated};
use super::responses::Problems;
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::rights::Role;
use crate::streaming::{Download, frame};

/// The route of exports.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(export_journal))
}

/// The format of an export.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// An hledger journal.
    Hledger,
    /// A beancount ledger.
    Beancount,
    /// CSV with one row per movement.
    Csv,
    /// The chain, one JSON object per block.
    Chain,
}

impl Format {
    /// The extension of a file in this format.
    pub fn extension(self) -> &'static str {
        match self {
            Self::Hledger => "journal",
            Self::Beancount => "beancount",
            Self::Csv => "csv",
            Self::Chain => "jsonl",
        }
    }
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Export {
    /// `hledger`, `beancount`, `csv` or `chain`.
    #[param(inline)]
    format: Format,
    /// Start of the period: a date such as `2026-11-01`, a time, a relative time such as `-7d`, or a height such as
    /// `block:120`.
    from: Option<String>,
    /// End of the period, in the same formats. Default: now.
    to: Option<String>,
    /// Add a first line `; raftbank begin NONCE` and, if the export is complete, a last line `; raftbank end NONCE`.
    framed: Option<bool>,
    /// `PREFIX=TYPE`, for hledger and beancount: gives the accounts under the prefix the type `asset`, `liability`,
    /// `equity`, `income` or `expense`, and uses accountants' signs. Repeatable; the longest prefix wins. `sales`
    /// covers `sales:eu`, but only `sales*` covers `salestax`. A prefix that no account has is an error. Other accounts
    /// are liabilities, and `world` is an asset.
    #[expect(dead_code, reason = "it is here for the API's description, and is read as a repeated parameter")]
    account_type: Option<Vec<String>>,
}

/// Export the journal or the chain.
///
/// The hledger and beancount formats start with the opening balances. A long export is streamed; if it fails midway, the
/// connection is aborted. Requires a token that can read all accounts. The chain can be verified offline, and
/// requires the `audit` role, because it has the seeds that blind all proofs.
#[utoipa::path(get, path = "/v1/export", tag = "reports", params(Export),
    responses((status = 200, description = "The export, as a file.", content((String = "text/plain"), (String = "text/csv"))), Problems))]
async fn export_journal(
    caller: Caller,
    Checked(Query(pairs)): Checked<Query<Vec<(String, String)>>>,
) -> Result<Response, Problem> {
    let (query, rules) = with_repeated::<Export>(pairs, "account_type")?;
    let types = AccountTypes::parse(rules.iter().map(String::as_str))?;
    let span = span(&caller, query.from.as_deref(), query.to.as_deref()).await?;
    let body = export_body(caller, query.format, span, types, Audience::Program).await?;
    let body = if query.framed == Some(true) { frame::framed(body) } else { body };
    let content_type = match query.format {
        Format::Hledger | Format::Beancount | Format::Chain => "text/plain; charset=utf-8",
        Format::Csv => "text/csv; charset=utf-8",
    };
    let disposition = format!("attachment; filename=\"raftbank.{}\"", query.format.extension());
    Ok(([(CONTENT_TYPE, content_type), (CONTENT_DISPOSITION, &disposition)], body).into_response())
}

/// The export of a span as the body of a download. `audience` matters only for CSV.
///
/// # Errors
/// The caller has no access, too many downloads are in flight, or no node responds.
pub async fn export_body(
    caller: Caller,
    format: Format,
    span: Span,
    types: AccountTypes,
    audience: Audience,
) -> Result<Response, Problem> {
    caller.see_all()?;
    let format = match format {
        Format::Hledger => JournalFormat::Hledger,
        Format::Beancount => JournalFormat::Beancount,
        Format::Csv => JournalFormat::Csv,
        Format::Chain => {
            types.require_empty()?;
            return chain_body(caller, span).await;
        }
    };
    let client = caller.client();
    let download = Download::admit(caller)?;
    let client = client.catch_up().await?;
    let journal = client.journal_stream(format, span, audience).await?.with_account_types(types)?;
    let pieces = stream::try_unfold(journal, |mut journal| async move {
        Ok(journal.next().await?.map(|piece| (piece.into_bytes(), journal)))
    });
    let start = if (format, audience) == (JournalFormat::Csv, Audience::Spreadsheet) { BOM } else { "" };
    download.respond(start.into(), pieces).await
}

async fn chain_body(caller: Caller, span: Span) -> Result<Response, Problem> {
    caller.need(Role::Audit)?;
    let client = caller.client();
    let download = Download::admit(caller)?;
    let chain = ChainExport::open(client, span).await?;
    let pieces =
        stream::try_unfold(chain, |mut chain| async move { Ok(chain.next().await?.map(|piece| (piece, chain))) });
    download.respond(Vec::new(), pieces).await
}
