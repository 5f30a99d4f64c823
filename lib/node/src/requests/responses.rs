//! Builds responses from the ledger's decisions, and checks the responses of peers.

use std::collections::BTreeSet;

use raftbank_api::{ApiError, BalanceAfter, FailKind, NodeReply, WriteOutcome, WriteResult, Written};
use raftbank_ledger::{Account, Decision, Fetched, Outcome, Pending, Refundable, Request, State, Step, accounts_named};

use crate::context::failed;
use crate::message::is_well_formed;
use crate::requests::kind::{Read, RequestKind};

/// Returns the response to writes that are already in the ledger, or that can never be.
pub(crate) fn recorded(kind: &RequestKind, state: &State, fetched: &Fetched) -> Option<NodeReply> {
    if let RequestKind::Batch(batch) = kind
        && let Err(message) = batch.requests()
    {
        return Some(failed(FailKind::Usage, "bad_request", &message));
    }
    let decisions: Option<Vec<Decision>> =
        kind.requests().iter().map(|request| state.decide_with(fetched, request)).collect();
    decisions.filter(|all| !all.is_empty()).map(|all| decided(kind, state.tip().height, &all))
}

/// Returns the response to writes that were decided in the block at `height`.
pub(crate) fn decided(kind: &RequestKind, height: u64, decisions: &[Decision]) -> NodeReply {
    let mut results =
        kind.requests().iter().zip(decisions).map(|(request, decision)| write_result(request, height, decision));
    match kind {
        RequestKind::Write { .. } => results.next().expect("one decision for each request").into(),
        _ => NodeReply::WrittenMany { results: results.collect(), causes: Vec::new() },
    }
}

fn write_result(request: &Request, height: u64, decision: &Decision) -> WriteResult {
    let (height, index, outcome, duplicate) = match decision {
        Decision::Included { index, outcome } => (height, *index, outcome, false),
        Decision::Duplicate { height, index, outcome } => (*height, *index, outcome, true),
        Decision::IdReused => {
            let id = &request.id;
            // It does not tell that request's outcome, which this caller may not be allowed to see.
            let message = format!(
                "the request id {id} was already used for a different request, so this attempt moved no money. Even \
                 another memo or date makes a request different. Look up the earlier request first, because a new id \
                 could pay twice"
            );
            return Err(ApiError::new(FailKind::Refused, "id_reused", message));
        }
    };
    let outcome = match outcome {
        Outcome::Committed => WriteOutcome::Committed,
        Outcome::Refused(refusal) => {
            WriteOutcome::Refused { code: refusal.code().to_owned(), message: refusal.to_string() }
        }
    };
    Ok(Written { outcome, height, index, duplicate })
}

/// Returns the balances of those of these accounts that exist.
pub(crate) fn balances(accounts: BTreeSet<Account>, state: &State) -> Vec<BalanceAfter> {
    let row = |account: Account| {
        let current = state.account(&account)?;
        let held = state.pendings().held(&account);
        Some(BalanceAfter { account: account.as_str().to_owned(), state: current.encode(), held })
    };
    accounts.into_iter().filter_map(row).collect()
}

/// Returns the accounts that a write may affect. Unlike its entry, a submitted transaction does not name those of the
/// holds that it uses and the payments that it refunds.
pub(crate) fn affected_accounts(request: &Request, state: &State, fetched: &Fetched) -> BTreeSet<Account> {
    let mut accounts = BTreeSet::new();
    let hold = request.operation.ended_hold().and_then(|id| state.hold_with(fetched, id));
    accounts_named(&request.operation, hold, |account| _ = accounts.insert(account.clone()));
    let Some(transaction) = request.transaction() else { return accounts };
    let holds =
        transaction.used_holds().chain(transaction.refunded_ids()).filter_map(|id| state.hold_with(fetched, id));
    accounts.extend(holds.flat_map(Pending::accounts).cloned());
    for step in &transaction.steps {
        if let Step::Hold { from, to, .. } = step {
            accounts.extend(from.iter().chain([to]).cloned());
        }
    }
    for part in transaction.refunded_parts().all().cloned() {
        match part {
            Refundable::Moved { from, to, .. } => accounts.extend([from, to]),
            Refundable::Drawn { from, to, .. } => accounts.extend(from.iter().chain([to]).cloned()),
            Refundable::Hold(_) | Refundable::PartialCapture { .. } => {}
        }
    }
    accounts
}

/// Returns whether a response has the right shape for a request.
pub(crate) fn matches_request(kind: &RequestKind, reply: &NodeReply) -> bool {
    match (kind, reply) {
        (_, NodeReply::Failed(_))
        | (RequestKind::Write { .. }, NodeReply::Written(_) | NodeReply::RemainderWritten { .. })
        | (RequestKind::Read(Read::Index(_) | Read::Local(_)), NodeReply::ReadIndex(_)) => true,
        (RequestKind::Read(Read::Status | Read::Members), NodeReply::Status(status)) => {
            status.consensus.report.as_ref().is_some_and(is_well_formed)
        }
        (RequestKind::Batch(batch), NodeReply::WrittenMany { results, .. }) => batch.len() == results.len(),
        (RequestKind::Read(Read::Leads(requested)), NodeReply::Leads { node, .. }) => requested.as_str() == node,
        _ => false,
    }
}

/// Returns the `duplicate` flag of each write in a response.
pub(crate) fn duplicate_flags(reply: &NodeReply) -> Vec<bool> {
    match reply {
        NodeReply::Written(written) | NodeReply::RemainderWritten { written, .. } => vec![written.duplicate],
        NodeReply::WrittenMany { results, .. } => {
            results.iter().map(|result| matches!(result, Ok(Written { duplicate: true, .. }))).collect()
        }
        _ => Vec::new(),
    }
}

/// Overwrites the `duplicate` flag of each write in a response.
pub(crate) fn set_duplicate_flags(reply: &mut NodeReply, flags: &[bool]) {
    let is_duplicate = |position: usize| flags.get(position).copied().unwrap_or(false);
    match reply {
        NodeReply::Written(written) => written.duplicate = is_duplicate(0),
        NodeReply::WrittenMany { results, .. } => {
            for (position, result) in results.iter_mut().enumerate() {
                if let Ok(written) = result {
                    written.duplicate = is_duplicate(position);
                }
            }
        }
        _ => {}
    }
}
