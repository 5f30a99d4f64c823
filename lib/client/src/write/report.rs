//! The result of the write pipeline.

use raftbank_api::{WriteOutcome, Written};
use raftbank_ledger::{Entry, Request, RequestId};

use super::refusal::Culprit;
use super::warnings::Warning;
use crate::AccountAfter;

/// Everything that a caller reports about a write that has an outcome.
#[derive(Clone, Debug)]
pub struct WriteReport {
    /// The request id.
    pub id: RequestId,
    /// The outcome. A dry run has the position of the next block, unless it is a duplicate.
    pub written: Written,
    /// Whether this was a dry run.
    pub is_dry_run: bool,
    /// The entry of a dry run, or of a committed request whose execution added results to it.
    pub entry: Option<Entry>,
    /// The accounts involved, afterwards. Empty after a refusal.
    pub balances: Vec<AccountAfter>,
    /// The leg or step and the account that caused a refusal.
    pub culprit: Culprit,
    /// That account as the request found it, if it lacked the funds for a single payment.
    pub funds: Option<AccountAfter>,
    /// Probable mistakes in a request that commits.
    pub warnings: Vec<Warning>,
}

impl WriteReport {
    pub(super) fn new(request: &Request, written: Written, balances: Vec<AccountAfter>) -> Self {
        Self {
            id: request.id.clone(),
            written,
            is_dry_run: false,
            entry: None,
            balances,
            culprit: Culprit::default(),
            funds: None,
            warnings: Vec::new(),
        }
    }

    /// Whether the request committed, or would.
    pub fn is_committed(&self) -> bool {
        self.written.outcome == WriteOutcome::Committed
    }
}
