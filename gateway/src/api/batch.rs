//! Batches: independent transfers, each with its own id and outcome.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::{self, State};
use axum::response::Response;
use raftbank_client::api::{FactsQuery, FailKind, Many, WriteResult, codes};
use raftbank_client::bodies::{NewMetadata, NewStep, WrittenBody, null_as_default};
use raftbank_client::ledger::{Leg, Operation, Request, STEPS_MAX, Step, Transaction};
use raftbank_client::{ApiError, Culprit, Facts, Form, STALE_FACTS, Warning, request_id};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Amount, Notation, Whole, day};
use super::json::{self, json};
use super::query::Mode;
use super::responses::{DryRunParam, Problems};
use super::write::Write;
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

/// Submit a batch of transfers.
///
/// Each transfer has its own idempotency key and outcome. A 503 or 504 applies to the whole batch: resend it unchanged.
/// A dry run takes up to 128 transfers, and needs feature level 2.
#[utoipa::path(post, path = "/v1/transfers/batch", tag = "payments", request_body = Batch<'_>, params(DryRunParam),
    responses((status = 200, description = "The outcome of each transfer.", body = Results), Problems))]
async fn batch(
    State(app): State<Arc<App>>,
    caller: Caller,
    mode: Mode,
    request: extract::Request,
) -> Result<Response, Problem> {
    // Acquire the permit before buffering the body.
    let permit = caller.large()?;
    let body = Whole::read(request.into_body(), BATCH_BYTES_MAX).await?;
    let _turn = caller.batch(body.0.len()).await?;
    let Batch { transfers: rows } = body.json()?;
    if !(1..=BATCH_MAX).contains(&rows.len()) {
        let why = format!("a batch must have 1 to {BATCH_MAX} transfers, but this one has {}", rows.len());
        return Err(Problem::usage("bad_batch", why));
    }
    caller.send_many(rows.len())?;
    let notation = &body.notation()?;
    if mode.is_dry_run {
        let mut requests = Vec::new();
        let mut warnings = build(&app, &caller, &rows, notation, &mut |request| requests.push(request)).await?;
        let mut results = Box::pin(dry_run(&caller, &rows, requests)).await?;
        for (row, result) in results.iter_mut().enumerate() {
            result.warn(warnings.remove(&row).unwrap_or_default());
        }
        for result in &mut results {
            result.warn(mode.warning());
        }
        let misdating = date_warning(&caller).await;
        for result in &mut results {
            result.warn(misdating.clone());
        }
        return Ok(json(&Results { results }, Some(permit)));
    }
    let Encoded { parts, rejections, mut warnings } = encode(&app, &caller, &rows, notation).await?;
    let (sent, misdating) = tokio::join!(send(&caller, parts), date_warning(&caller));
    // One result for each row that was not rejected.
    let (sent, culprits) = sent?;
    let mut sent = sent.into_iter();
    let mut culprits = culprits.into_iter();
    let mut outcome = |row: &Row<'_>| -> Result<WrittenBody, Problem> {
        let written = sent.next().unwrap_or_else(|| Err(missing()))?;
        Problem::unless_committed(&written).map_err(|problem| problem.blaming(&culprits.next().unwrap_or_default()))?;
        Ok(WrittenBody::new(&row.id, &written, &[]))
    };
    // `Results`, serialised row by row: a list of them would be three times the size of the JSON.
    let mut bytes = Vec::with_capacity(rows.len() * RESULT_BYTES);
    let mut statuses = Vec::with_capacity(rows.len());
    bytes.extend_from_slice(br#"{"results":["#);
    for (row, rejection) in rows.iter().zip(rejections) {
        let outcome = rejection.map_or_else(|| outcome(row), |problem| Err(*problem));
        let mut result = outcome.map_or_else(|problem| RowResult::Problem(problem.of(&row.id)), RowResult::Done);
        result.warn(warnings.remove(&statuses.len()).unwrap_or_default());
        result.warn(mode.warning());
        result.warn(misdating.clone());
        if !statuses.is_empty() {
            bytes.push(b',');
        }
        json::append(&mut bytes, &result);
        statuses.push(result.status());
    }
    bytes.extend_from_slice(b"]}");
    app.metrics.batch(statuses);
    Ok(json::response(bytes, Some(permit)))
}

/// A node's reply to a batch has no room for warnings. If the calendar cannot be read, the outcomes must still be reported.
async fn date_warning(caller: &Caller) -> Option<String> {
    let calendar = caller.client().calendar().await.ok()?;
    raftbank_frontend::dates::future_date_warning(&calendar, raftbank_os::time::now_ms())
}

/// Builds and authorizes each row, in order. One read serves all of them.
async fn build(
    app: &App,
    caller: &Caller,
    rows: &[Row<'_>],
    notation: &Notation,
    each: &mut (dyn FnMut(Result<Request, Problem>) + Send),
) -> Result<Warnings, Problem> {
    let query = |_| {
        let mut query = FactsQuery::default();
        query.accounts = rows.iter().flat_map(|row| [row.from.to_string(), row.to.to_string()]).collect();
        query
    };
    let mut left = rows;
    let mut warnings = Warnings::new();
    let now_ms = raftbank_os::time::now_ms();
    let resume = |facts: &Facts| {
        while let [row, rest @ ..] = left {
            match row.write(caller, facts) {
                Err(problem) if problem.code == STALE_FACTS => return Err(problem),
                Err(problem) => each(Err(problem)),
                Ok(write) => {
                    let position = rows.len() - left.len();
                    let warning = write.whole_amounts.first().and_then(|(_, money)| notation.warning(position, *money));
                    let far_ahead = Warning::of_value_date(write.request.date, now_ms);
                    for text in warning.into_iter().chain(far_ahead) {
                        warnings.entry(position).or_default().push(text);
                    }
                    each(Ok(write.request));
                }
            }
            left = rest;
        }
        Ok(())
    };
    app.assets.with_facts(query, resume).await?;
    Ok(warnings)
}

/// By the position of their row.
type Warnings = BTreeMap<usize, Vec<String>>;

struct Encoded {
    /// The requests for the node.
    parts: Vec<Many>,
    /// For each row, why it is not among them.
    rejections: Vec<Option<Box<Problem>>>,
    warnings: Warnings,
}

/// Checks and encodes each row.
async fn encode(app: &App, caller: &Caller, rows: &[Row<'_>], notation: &Notation) -> Result<Encoded, Problem> {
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
    let warnings = build(app, caller, rows, notation, &mut each).await?;
    Ok(Encoded { parts, rejections, warnings })
}

/// Sends the parts of a batch in sequence, and stops at the first that fails.
///
/// # Errors
/// The first part fails, so nothing else was sent.
async fn send(caller: &Caller, parts: Vec<Many>) -> Result<(Vec<WriteResult>, Vec<Culprit>), ApiError> {
    let mut results = Vec::new();
    let mut culprits = Vec::new();
    let mut failed = false;
    for part in parts.into_iter().filter(|part| !part.is_empty()) {
        let count = part.len();
        let sent = match failed {
            false => caller.client().execute_many(part).await,
            true => Err(ApiError::new(
                FailKind::NotExecuted,
                "not_sent",
                "not sent because an earlier part of the batch failed",
            )),
        };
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
    Ok((results, culprits))
}

/// Returns the outcome that each transfer would have after those before it.
///
/// A node dry-runs one request at a time. So each transfer is tried alone for everything but the balances. The rest are
/// then tried as the steps of a transaction, leaving out the refused step until none is refused.
async fn dry_run(
    caller: &Caller,
    rows: &[Row<'_>],
    requests: Vec<Result<Request, Problem>>,
) -> Result<Vec<RowResult>, Problem> {
    if rows.len() > STEPS_MAX || rows.iter().map(|row| &row.id).collect::<BTreeSet<_>>().len() < rows.len() {
        let why = format!("a dry run takes up to {STEPS_MAX} transfers, and their ids must differ");
        return Err(Problem::usage("bad_batch", why));
    }
    let client = caller.client();
    let mut results = Vec::new();
    let mut steps = Vec::new();
    let mut free_id = None;
    for (row, request) in rows.iter().zip(requests) {
        results.push(match request {
            Err(problem) => Err(problem),
            Ok(request) => match client.dry_run(&request).await {
                Err(error) if error.kind == FailKind::Refused => Err(error.into()),
                Err(error) => return Err(error.into()),
                Ok(run) => match (Problem::unless_committed(&run.written), request.operation) {
                    (Err(problem), _) if run.written.duplicate || !depends_on_balances(&problem) => {
                        Err(problem.blaming(&run.culprit))
                    }
                    (_, operation) => {
                        if let (Operation::Transfer { from, to, amount, memo }, false) =
                            (operation, run.written.duplicate)
                        {
                            steps.push((results.len(), Step::Transfer(Leg { from, to, amount, memo })));
                            free_id = Some(request.id);
                        }
                        Ok(WrittenBody { dry_run: Some(true), ..WrittenBody::new(&row.id, &run.written, &[]) })
                    }
                },
            },
        });
    }
    while let Some(id) = free_id.clone().filter(|_| !steps.is_empty()) {
        let together = Transaction::new(steps.iter().map(|(_, step)| step.clone()).collect(), Vec::new());
        let run =
            client.dry_run(&raftbank_client::request(id, None, Operation::Transaction(Box::new(together)))?).await?;
        let Err(problem) = Problem::unless_committed(&run.written) else { break };
        let Some(step) = run.culprit.step.filter(|step| *step < steps.len()) else { return Err(problem.of_dry_run()) };
        results[steps.remove(step).0] = Err(problem.blaming(&Culprit { step: None, ..run.culprit }));
    }
    let result = |(row, result): (&Row<'_>, Result<WrittenBody, Problem>)| {
        result.map_or_else(|problem| RowResult::Problem(problem.of(&row.id).of_dry_run()), RowResult::Done)
    };
    Ok(rows.iter().zip(results).map(result).collect())
}

fn depends_on_balances(problem: &Problem) -> bool {
    matches!(problem.code.as_str(), codes::INSUFFICIENT_FUNDS | codes::BALANCE_OVERFLOW)
}

impl RowResult {
    fn warn(&mut self, warnings: impl IntoIterator<Item = String>) {
        let Self::Done(written) = self else { return };
        for warning in warnings {
            written.warnings.get_or_insert_default().push(warning);
        }
    }

    /// The HTTP status that it would have had alone.
    fn status(&self) -> u16 {
        match self {
            Self::Done(written) if written.duplicate => 200,
            Self::Done(_) => 201,
            Self::Problem(problem) => problem.status,
        }
    }
}

/// The error for a transfer that the node's response omits.
fn missing() -> ApiError {
    ApiError::new(FailKind::Unknown, "outcome_unknown", "the node returned no result for this transfer")
}

impl Row<'_> {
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
