//! Batches: independent transfers, each with its own id and outcome.

mod dry_run;

use std::borrow::Cow;
use std::sync::Arc;
use std::vec;

use axum::extract::{self, State};
use axum::response::Response;
use raftbank_client::api::{FactsQuery, FailKind, Many, WriteResult, codes};
use raftbank_client::bodies::{NewMetadata, NewStep, WrittenBody, null_as_default};
use raftbank_client::ledger::Request;
use raftbank_client::{ApiError, Culprit, Facts, Form, Freshness, STALE_FACTS, request_id};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Amount, Whole, day};
use super::json::{self, json};
use super::query::Mode;
use super::responses::{DryRunParam, Problems};
use super::write::{Write, explain_reuse};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The most transfers in a batch.
const BATCH_MAX: usize = 8_192;
/// The maximum size of a batch's body, in bytes.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// The size of a typical result as JSON, in bytes.
const RESULT_BYTES: usize = 128;

/// The route of batches.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(batch))
}

/// One transfer of a batch.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Row<'a> {
    /// The transfer's idempotency key.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    #[serde(borrow)]
    pub id: Cow<'a, str>,
    /// The account to debit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    #[serde(borrow)]
    pub from: Cow<'a, str>,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    #[serde(borrow)]
    pub to: Cow<'a, str>,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// Independent transfers, each with its own outcome.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Batch<'a> {
    /// The transfers, in execution order.
    #[schema(min_items = 1, max_items = 8192)]
    #[serde(borrow)]
    pub transfers: Vec<Row<'a>>,
}

/// The outcomes of a batch.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Results {
    /// One result per transfer, in request order.
    pub results: Vec<RowResult>,
}

/// The outcome of one transfer of a batch. It has `outcome` if it committed. Otherwise it is a problem, with a `code` and
/// the `status` that it would have had on its own.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum RowResult {
    /// Committed.
    Done(WrittenBody),
    /// Refused, not executed or unknown, as its `status` says.
    Problem(Problem),
}

/// The batch's route.
pub const PATH: &str = "/v1/transfers/batch";

/// Why the router would refuse a batch. Only its body tells whether it is a retry, which must get its outcomes.
#[derive(Clone, Debug)]
pub struct Objection(pub String);

impl Objection {
    async fn unless_recorded(self, caller: &Caller, rows: &[Row<'_>]) -> Result<(), Problem> {
        let ids: Vec<_> = rows.iter().filter_map(|row| request_id(&row.id).ok()).collect();
        let query = FactsQuery { entries: ids.iter().map(ToString::to_string).collect(), ..FactsQuery::default() };
        let facts = caller.client().facts(query, Freshness::Current).await?;
        if !ids.is_empty() && ids.iter().all(|id| facts.entries.contains_key(id)) {
            return Ok(());
        }
        Err(self.problem())
    }

    fn problem(&self) -> Problem {
        Problem::usage("bad_request", format!("{}. Then resend the batch with the same ids", self.0))
    }
}

/// Submit a batch of transfers.
///
/// Each transfer has its own idempotency key and outcome. A 503 or 504 applies to the whole batch: resend it unchanged.
/// A dry run takes up to 128 transfers, and needs feature level 2.
#[utoipa::path(post, path = "/v1/transfers/batch", tag = "payments", request_body = Batch<'_>, params(DryRunParam),
    responses((status = 200, description = "The outcome of each transfer.", body = Results), Problems))]
async fn batch(
    State(app): State<Arc<App>>,
    caller: Caller,
    mode: Result<Mode, Problem>,
    request: extract::Request,
) -> Result<Response, Problem> {
    let objection = request.extensions().get::<Objection>().cloned();
    let first = |own: Problem| objection.as_ref().map_or(own, Objection::problem);
    let mode = mode.map_err(first)?;
    // Acquire the permit before buffering the body.
    let permit = caller.large()?;
    let body = Whole::read(request.into_body(), BATCH_BYTES_MAX).await?;
    let _turn = caller.batch(body.0.len()).await?;
    let Batch { transfers: rows } = body.json().map_err(first)?;
    if !(1..=BATCH_MAX).contains(&rows.len()) {
        let why = format!("a batch must have 1 to {BATCH_MAX} transfers, but this one has {}", rows.len());
        return Err(Problem::usage("bad_batch", why));
    }
    caller.send_many(rows.len())?;
    if let Some(objection) = objection {
        Box::pin(objection.unless_recorded(&caller, &rows)).await?;
    }
    if mode.is_dry_run {
        let results = rehearse(&app, &caller, &rows).await?;
        Ok(json(&results, Some(permit)))
    } else {
        let bytes = execute(&app, &caller, &rows).await?;
        Ok(json::response(bytes, Some(permit)))
    }
}

/// Returns the results that the batch would have, and records nothing.
async fn rehearse(app: &App, caller: &Caller, rows: &[Row<'_>]) -> Result<Results, Problem> {
    let mut requests = Vec::new();
    build(app, caller, rows, &mut |request| requests.push(request)).await?;
    let results = Box::pin(dry_run::results(caller, rows, requests)).await?;
    Ok(Results { results })
}

/// Executes the batch, and returns its [`Results`] as JSON.
async fn execute(app: &App, caller: &Caller, rows: &[Row<'_>]) -> Result<Vec<u8>, Problem> {
    let Encoded { parts, rejections } = encode(app, caller, rows).await?;
    let mut replies = send(caller, parts).await?;
    let sent = rows.iter().zip(&rejections).filter(|(_, rejection)| rejection.is_none());
    let mut reused = Vec::new();
    for ((row, _), result) in sent.zip(replies.results.as_slice()) {
        if result.as_ref().is_err_and(|error| error.code == codes::ID_REUSED) {
            reused.push(row.id.to_string());
        }
    }
    let reuses = explain_reuse(caller, reused).await;
    // The results are serialised row by row, because a list of them would be three times the size of the JSON.
    let mut bytes = Vec::with_capacity(rows.len() * RESULT_BYTES);
    let mut statuses = Vec::with_capacity(rows.len());
    bytes.extend_from_slice(br#"{"results":["#);
    for (position, (row, rejection)) in rows.iter().zip(rejections).enumerate() {
        let outcome = match rejection {
            Some(problem) => Err(*problem),
            None => replies.next_outcome(row),
        };
        let result = match outcome {
            Ok(written) => RowResult::Done(written),
            Err(mut problem) => {
                if let Some(message) = reuses.get(&*row.id).filter(|_| problem.code == codes::ID_REUSED) {
                    problem.detail.clone_from(message);
                }
                RowResult::Problem(problem.of(&row.id))
            }
        };
        if position > 0 {
            bytes.push(b',');
        }
        json::append(&mut bytes, &result);
        statuses.push(result.status());
    }
    bytes.extend_from_slice(b"]}");
    app.metrics.batch(statuses);
    Ok(bytes)
}

/// Builds and authorizes each row, in order. One read serves all of them.
async fn build(
    app: &App,
    caller: &Caller,
    rows: &[Row<'_>],
    each: &mut (dyn FnMut(Result<Request, Problem>) + Send),
) -> Result<(), Problem> {
    let query = |freshness| {
        let mut query = FactsQuery {
            accounts: rows.iter().flat_map(|row| [row.from.to_string(), row.to.to_string()]).collect(),
            ..FactsQuery::default()
        };
        if freshness == Freshness::Current {
            query.entries = rows.iter().filter(|row| row.may_be_doubted()).map(|row| row.id.to_string()).collect();
        }
        query
    };
    let mut left = rows;
    let resume = |facts: &Facts| {
        while let [row, rest @ ..] = left {
            match row.write(caller, facts) {
                Err(problem) if problem.code == STALE_FACTS => return Err(problem),
                write => each(write.map(|write| write.request)),
            }
            left = rest;
        }
        Ok(())
    };
    app.assets.with_facts(query, resume).await
}

struct Encoded {
    /// The requests for the node.
    parts: Vec<Many>,
    /// For each row, why it is not among them.
    rejections: Vec<Option<Box<Problem>>>,
}

/// Checks and encodes each row.
async fn encode(app: &App, caller: &Caller, rows: &[Row<'_>]) -> Result<Encoded, Problem> {
    let mut parts = vec![Many::default()];
    let mut bytes = Vec::new();
    let mut push = |request: &Request| {
        bytes.clear();
        request.encode_into(&mut bytes);
        if !parts.last_mut().is_some_and(|part| part.push(&bytes)) {
            // A node's limit on a request is lower than the gateway's.
            let mut part = Many::default();
            part.push(&bytes);
            parts.push(part);
        }
    };
    let mut rejections = Vec::with_capacity(rows.len());
    let mut each = |request: Result<Request, Problem>| rejections.push(request.inspect(&mut push).err().map(Box::new));
    build(app, caller, rows, &mut each).await?;
    Ok(Encoded { parts, rejections })
}

/// What the node has replied for the rows that were sent, in their order.
struct Replies {
    results: vec::IntoIter<WriteResult>,
    /// One for each result that is a refusal.
    culprits: vec::IntoIter<Culprit>,
}

impl Replies {
    /// Takes the outcome of `row`, which must be the next row that was sent.
    fn next_outcome(&mut self, row: &Row<'_>) -> Result<WrittenBody, Problem> {
        let written = self.results.next().unwrap_or_else(|| Err(missing()))?;
        match Problem::unless_committed(&written) {
            Ok(()) => Ok(WrittenBody::new(&row.id, &written, &[])),
            Err(problem) => Err(problem.blaming(&self.culprits.next().unwrap_or_default())),
        }
    }
}

/// Sends the parts of a batch in sequence, and stops at the first that fails.
///
/// # Errors
/// The first part fails, so nothing else was sent.
async fn send(caller: &Caller, parts: Vec<Many>) -> Result<Replies, ApiError> {
    let mut results = Vec::new();
    let mut culprits = Vec::new();
    let mut failed = false;
    for part in parts.into_iter().filter(|part| !part.is_empty()) {
        let count = part.len();
        let sent = if failed { Err(not_sent()) } else { caller.client().execute_many(part).await };
        match sent {
            Ok((sent, blamed)) => {
                results.extend(sent);
                culprits.extend(blamed);
            }
            Err(error) if results.is_empty() => return Err(error),
            Err(error) => {
                failed = true;
                results.resize(results.len() + count, Err(error));
            }
        }
    }
    Ok(Replies { results: results.into_iter(), culprits: culprits.into_iter() })
}

impl RowResult {
    /// The HTTP status that it would have had alone.
    fn status(&self) -> u16 {
        match self {
            Self::Done(written) if written.duplicate => 200,
            Self::Done(_) => 201,
            Self::Problem(problem) => problem.status,
        }
    }
}

fn not_sent() -> ApiError {
    ApiError::new(FailKind::NotExecuted, "not_sent", "not sent because an earlier part of the batch failed")
}

/// The error for a transfer that the node's response omits.
fn missing() -> ApiError {
    ApiError::new(FailKind::Unknown, "outcome_unknown", "the node returned no result for this transfer")
}

impl Row<'_> {
    /// Whether its id may have to be looked up, because only a new transfer is refused as a probable mistake.
    fn may_be_doubted(&self) -> bool {
        (self.date.is_some() || matches!(self.amount, Amount::Number(_))) && request_id(&self.id).is_ok()
    }

    fn write<'a>(&self, caller: &'a Caller, facts: &Facts) -> Result<Write<'a>, Problem> {
        let id = request_id(&self.id)?;
        let date = day(self.date.as_deref())?;
        let step =
            NewStep::transfer(&*self.from, &*self.to, self.amount.clone(), self.asset.clone(), self.memo.clone());
        let write = Write::from_facts(caller, &id, date, &[step], Form::Single, facts)?;
        write.with_metadata(self.metadata.clone())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn names_are_borrowed_from_the_body_unless_they_have_escapes() {
        let body = Whole(br#"{"transfers":[{"id":"a\u003ab","from":"x","to":"\u0079","amount":1}]}"#.to_vec());
        let Batch { transfers } = body.json().unwrap();
        assert!(matches!(transfers[0].from, Cow::Borrowed("x")));
        assert_eq!((&*transfers[0].id, &*transfers[0].to), ("a:b", "y"));
    }
}
