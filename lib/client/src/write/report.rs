//! The result of the write pipeline.

use raftbank_api::{ApiError, ExecutedReply, WriteOutcome, Written};
use raftbank_ledger::{Effect, Entry, Request, RequestId};

use super::draft::decode_holds;
use super::refusal::{self, Culprit};
use crate::AccountAfter;
use crate::read::accounts::after;
use crate::transport::{damaged, unexpected};

/// Everything that a caller reports about a write that has an outcome.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WriteReport {
    /// The request id.
    pub id: RequestId,
    /// The outcome. A dry run has the position of the next block, unless it is a duplicate.
    pub written: Written,
    /// Whether this was a dry run.
    pub is_dry_run: bool,
    /// The entry of a dry run, or of a committed request that does not state all of its amounts and accounts.
    pub entry: Option<Entry>,
    /// The accounts involved, afterwards. Empty after a refusal.
    pub balances: Vec<AccountAfter>,
    /// The leg or step and the account that caused a refusal.
    pub culprit: Culprit,
    /// That account as the request found it, if it lacked the funds for a single payment.
    pub funds: Option<AccountAfter>,
    /// Remarks on a request that commits, such as that it changes nothing.
    pub warnings: Vec<String>,
    /// What its draws, captures, adjustments, voids and refunds did. `None` if it has no such step, or was refused.
    pub effects: Option<Vec<Effect>>,
    /// A remark for people on a refusal. It can name the funds of any account that is involved.
    pub detail: Option<String>,
}

impl WriteReport {
    pub(super) fn decode(request: &Request, reply: ExecutedReply, is_dry_run: bool) -> Result<Self, ApiError> {
        let ExecutedReply { written, balances, entry, holds, cause, detail, warnings, .. } = reply;
        let is_committed = written.outcome == WriteOutcome::Committed;
        let holds = decode_holds(&holds)?;
        let has_entry = is_dry_run || (is_committed && !entry.is_empty());
        let entry = if has_entry { Some(Entry::decode(&entry).map_err(damaged)?) } else { None };
        let effects = if is_committed && request.operation.has_effects() {
            let effects = entry.as_ref().and_then(|entry| entry.effects(&holds));
            Some(effects.ok_or_else(|| unexpected(&"no effects"))?)
        } else {
            None
        };
        let warnings = if is_committed { warnings } else { Vec::new() };
        let id = request.id.clone();
        let balances = after(balances)?;
        let (culprit, funds) = refusal::decode(cause);
        Ok(Self { id, written, is_dry_run, entry, balances, culprit, funds, warnings, effects, detail })
    }

    /// Whether the request committed, or would.
    pub fn is_committed(&self) -> bool {
        self.written.outcome == WriteOutcome::Committed
    }
}
