//! The dry run of a batch.
//!
//! A node dry-runs one request at a time. So each transfer is tried alone for everything but the balances. The rest are
//! then tried as the steps of a transaction, leaving out the refused step until none is refused.

use std::collections::BTreeSet;

use raftbank_client::api::{FailKind, Written, codes};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::ledger::{Operation, Request, RequestId, STEPS_MAX, Step, Transaction};
use raftbank_client::{ApiError, Culprit, NodeClient};

use super::{Row, RowResult};
use crate::caller::Caller;
use crate::problem::Problem;

type RowOutcome = Result<WrittenBody, Problem>;

/// Returns the result that each transfer would have after those before it.
pub(super) async fn results(
    caller: &Caller,
    rows: &[Row<'_>],
    requests: Vec<Result<Request, Problem>>,
) -> Result<Vec<RowResult>, Problem> {
    if rows.len() > STEPS_MAX || rows.iter().map(|row| &row.id).collect::<BTreeSet<_>>().len() < rows.len() {
        let why = format!("a dry run takes up to {STEPS_MAX} transfers, and their ids must differ");
        return Err(Problem::usage("bad_batch", why));
    }
    let client = caller.client();
    let mut outcomes = Vec::new();
    let mut together = Together::default();
    for (position, (row, request)) in rows.iter().zip(requests).enumerate() {
        let outcome = match request {
            Err(problem) => Err(problem),
            Ok(request) => match try_alone(&client, &request).await? {
                Trial::Refused(problem) => Err(problem),
                Trial::Possible(written) => {
                    // A duplicate moves no money, so it must not count against the balances.
                    if !written.duplicate {
                        together.add(position, request);
                    }
                    Ok(WrittenBody { dry_run: Some(true), ..WrittenBody::new(&row.id, &written, &[]) })
                }
            },
        };
        outcomes.push(outcome);
    }
    together.mark_refused(&client, &mut outcomes).await?;
    let results = rows.iter().zip(outcomes).map(|(row, outcome)| match outcome {
        Ok(written) => RowResult::Done(written),
        Err(problem) => RowResult::Problem(problem.of(&row.id).of_dry_run()),
    });
    Ok(results.collect())
}

/// What the dry run of a single transfer shows.
enum Trial {
    /// It would be refused whatever the earlier transfers do.
    Refused(Problem),
    /// Nothing but the balances could stand in its way.
    Possible(Written),
}

async fn try_alone(client: &NodeClient, request: &Request) -> Result<Trial, ApiError> {
    let run = match client.dry_run(request).await {
        Err(error) if error.kind == FailKind::Refused => return Ok(Trial::Refused(error.into())),
        run => run?,
    };
    match Problem::unless_committed(&run.written) {
        Err(problem) if run.written.duplicate || !depends_on_balances(&problem) => {
            Ok(Trial::Refused(problem.blaming(&run.culprit)))
        }
        _ => Ok(Trial::Possible(run.written)),
    }
}

fn depends_on_balances(problem: &Problem) -> bool {
    matches!(problem.code.as_str(), codes::INSUFFICIENT_FUNDS | codes::BALANCE_OVERFLOW)
}

/// The transfers that are tried as one transaction.
#[derive(Default)]
struct Together {
    /// Each step with the position of its row.
    steps: Vec<(usize, Step)>,
    /// The transaction borrows the id of one of the transfers, which is known to be unused.
    free_id: Option<RequestId>,
}

impl Together {
    fn add(&mut self, position: usize, request: Request) {
        self.steps.extend(request.steps().iter().map(|step| (position, step.clone())));
        self.free_id = Some(request.id);
    }

    /// Replaces the outcome of each row whose step would be refused.
    async fn mark_refused(self, client: &NodeClient, outcomes: &mut [RowOutcome]) -> Result<(), Problem> {
        let Self { mut steps, free_id: Some(id) } = self else { return Ok(()) };
        while !steps.is_empty() {
            let transaction = Transaction::new(steps.iter().map(|(_, step)| step.clone()).collect(), Vec::new());
            let request = raftbank_client::request(id.clone(), None, Operation::Transaction(Box::new(transaction)))?;
            let run = client.dry_run(&request).await?;
            let Err(problem) = Problem::unless_committed(&run.written) else { break };
            let Some(step) = run.culprit.step.filter(|step| *step < steps.len()) else {
                return Err(problem.of_dry_run());
            };
            let (position, _) = steps.remove(step);
            outcomes[position] = Err(problem.blaming(&Culprit { step: None, ..run.culprit }));
        }
        Ok(())
    }
}
