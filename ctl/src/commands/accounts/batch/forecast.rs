//! Predicts which rows of a payment file the ledger would refuse, regardless of balances.
//!
//! The node dry-runs each row on its own, so the ledger's own rules apply. Earlier rows may change balances, so
//! refusals that depend on them are left out.

use raftbank_api::{ApiError, FailKind, WriteOutcome, Written, codes};
use raftbank_client::NodeClient;
use raftbank_ledger::{Account, Refusal, Request};

use super::lookups::concurrently;
use crate::failure::Failure;
use crate::output::note;
use crate::payment_file::Row;

pub struct Forecast {
    node: NodeClient,
    /// The height that the node must have reached; `None` once a dry run has failed.
    can_dry_run: bool,
}

/// The predicted outcome of a row.
#[derive(Default)]
pub struct Prediction {
    /// The ledger already has the row under its id.
    pub is_recorded: bool,
    /// The code and the cause.
    pub refusal: Option<(String, String)>,
}

impl Prediction {
    pub fn warn(&self, line: u64) {
        if let Some((code, cause)) = &self.refusal {
            note(&format!("warning: line {line}: {cause}, so the ledger will refuse this row ({code})"));
        }
    }
}

impl Forecast {
    pub async fn new(node: &NodeClient) -> Self {
        let node = node.catch_up().await.unwrap_or_else(|error| {
            note(&format!("warning: the rows are checked against a node that may be behind: {}", error.message));
            node.local()
        });
        Self { node, can_dry_run: true }
    }

    /// Predicts the outcomes of `rows`, in order.
    pub async fn of(&mut self, rows: &[(Row, Request)]) -> Result<Vec<Prediction>, Failure> {
        let accounts: Vec<&Account> = rows.iter().flat_map(|(row, _)| [&row.from, &row.to]).collect();
        let (_, assets) = self.node.assets(&accounts).await?;
        let mut dry_runs = self.try_all(rows).await.into_iter();
        let prediction = |((row, _), assets): (&(Row, Request), &[_])| {
            // These need no dry run, and name their accounts.
            let evident = match assets {
                _ if row.from == row.to => Some((Refusal::SameAccount, format!("{} pays itself", row.from))),
                [None, _] => Some((Refusal::UnknownAccount, format!("there is no account {}", row.from))),
                [_, None] => Some((Refusal::UnknownAccount, format!("there is no account {}", row.to))),
                [payer, payee] if payer != payee => {
                    Some((Refusal::AssetMismatch, "the accounts have different assets".to_owned()))
                }
                _ => None,
            };
            let evident = evident.map(|(refusal, cause)| (refusal.code().to_owned(), cause));
            match dry_runs.next() {
                None => Prediction { is_recorded: false, refusal: evident },
                Some(Prediction { is_recorded: false, refusal: Some(refusal) }) => {
                    let refusal = evident.filter(|evident| evident.0 == refusal.0).unwrap_or(refusal);
                    Prediction { is_recorded: false, refusal: Some(refusal) }
                }
                Some(prediction) => prediction,
            }
        };
        Ok(rows.iter().zip(assets.chunks(2)).map(prediction).collect())
    }

    /// Returns nothing if the node cannot dry-run requests, since the preview is still useful without that.
    async fn try_all(&mut self, rows: &[(Row, Request)]) -> Vec<Prediction> {
        let Some((first, _)) = rows.first().filter(|_| self.can_dry_run) else { return Vec::new() };
        let requests: Vec<Request> = rows.iter().map(|(_, request)| request.clone()).collect();
        let node = self.node.clone();
        concurrently(requests, move |request| try_one(node.clone(), request)).await.unwrap_or_else(|why| {
            self.can_dry_run = false;
            let line = first.line;
            let cause = why.message;
            note(&format!("warning: from line {line} on, only the accounts' names and assets are checked: {cause}"));
            Vec::new()
        })
    }
}

async fn try_one(node: NodeClient, request: Request) -> Result<Prediction, ApiError> {
    let (Written { outcome, duplicate, .. }, cause) = match node.dry_run(&request).await {
        Ok(run) => (run.written, run.culprit),
        Err(error) if error.code == codes::ID_REUSED => {
            let cause = "its id was used for a different request, which may be paid already".to_owned();
            return Ok(Prediction { is_recorded: false, refusal: Some((error.code, cause)) });
        }
        Err(error) if matches!(error.kind, FailKind::Refused | FailKind::Usage) => {
            return Ok(Prediction { is_recorded: false, refusal: Some((error.code, error.message)) });
        }
        Err(error) => return Err(error),
    };
    let refusal = match outcome {
        WriteOutcome::Committed => None,
        WriteOutcome::Refused { code, message } if duplicate => {
            Some((code, format!("its id was refused before ({message})")))
        }
        WriteOutcome::Refused { code, message }
            if [Refusal::AccountClosed, Refusal::AccountFrozen].iter().any(|refusal| refusal.code() == code) =>
        {
            match cause.account {
                Some(account) => Some((code, format!("{message}: {account}"))),
                None => Some((code, message)),
            }
        }
        WriteOutcome::Refused { code, message } => {
            let on_balances = [Refusal::InsufficientFunds, Refusal::BalanceOverflow];
            if on_balances.iter().any(|refusal| refusal.code() == code) { None } else { Some((code, message)) }
        }
    };
    Ok(Prediction { is_recorded: duplicate, refusal })
}
