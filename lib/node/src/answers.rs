//! Answers: what a decision, a failure or a peer's reply is to the client that asked.

use std::collections::BTreeSet;

use raftbank_api::{
    ApiError, BalanceAfter, BalanceReply, FailKind, KeysReply, NodeReply, ValueReply, WriteOutcome, WriteResult,
    Written,
};
use raftbank_ledger::{
    Account, AccountState, Decision, Fetched, Outcome, Refundable, Request, RequestId, State, Step, accounts_named,
};

use super::calls::{Call, Place};
use super::kind::{Kind, Read};

/// A failure as the client sees it.
pub(super) fn failed(kind: FailKind, code: &str, message: &str) -> NodeReply {
    ApiError::new(kind, code, message).into()
}

/// The answer to writes that the ledger has decided. `height` is that of the block that includes them.
pub(super) fn decided(kind: &Kind, height: u64, decisions: &[Decision]) -> NodeReply {
    let mut results =
        kind.requests().iter().zip(decisions).map(|(request, decision)| result(request, height, decision));
    match kind {
        Kind::Write { .. } => results.next().expect("one decision for each request").into(),
        _ => NodeReply::WrittenMany { results: results.collect() },
    }
}

fn result(request: &Request, height: u64, decision: &Decision) -> WriteResult {
    let (height, index, outcome, duplicate) = match decision {
        Decision::Included { index, outcome } => (height, *index, outcome, false),
        Decision::Duplicate { height, index, outcome } => (*height, *index, outcome, true),
        Decision::IdReused => {
            let id = &request.id;
            let message =
                format!("the request id {id} was already used for a different request; a new request needs a new id");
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

/// What the accounts have whose money a write moves, holds or frees, by name; nothing if it was refused. `None`: the state
/// does not have it.
pub(super) fn balances(kind: &Kind, state: &State, fetched: &Fetched) -> Option<Vec<BalanceAfter>> {
    let [request] = kind.requests() else { return Some(Vec::new()) };
    let Decision::Duplicate { outcome: Outcome::Committed, .. } = state.decide_with(fetched, request)? else {
        return Some(Vec::new());
    };
    let mut accounts = BTreeSet::new();
    let pending = request.operation.ended_hold().and_then(|id| state.hold_with(fetched, id));
    // Unlike its entry, a transaction as it was sent does not name the accounts of its posts, voids and refunds.
    if let Some(transaction) = request.transaction() {
        let holds =
            transaction.ended_holds().chain(transaction.refunded_ids()).filter_map(|id| state.hold_with(fetched, id));
        accounts.extend(holds.flat_map(|hold| [hold.from.clone(), hold.to.clone()]));
        for step in &transaction.steps {
            let Step::Refund { request, step, .. } = step else { continue };
            for (_, part) in transaction.refunded(request, *step) {
                if let Refundable::Moved { from, to, .. } = part {
                    accounts.extend([from, to]);
                }
            }
        }
    }
    accounts_named(&request.operation, pending, |account| _ = accounts.insert(account.clone()));
    let row = |account: Account| {
        let (now, held) = (state.account(&account)?, state.pendings().held(&account));
        Some(BalanceAfter { account: account.as_str().to_owned(), state: now.encode(), held })
    };
    Some(accounts.into_iter().filter_map(row).collect())
}

/// The answer to a call that ends without an outcome. Of the requests in `copies` this node has another copy. `leader` says
/// what this node knows of one.
pub(super) fn without_outcome(call: &Call, copies: &BTreeSet<&RequestId>, leader: &str) -> NodeReply {
    let declined = match call.place {
        Place::Declined { code, message } => Some((code, message)),
        _ => None,
    };
    let what = match &call.kind {
        Kind::Read(Read::Leads(name)) => {
            let message = format!("{name} is not the leader yet ({leader})");
            let (code, message) = declined.unwrap_or(("timeout", &message));
            return failed(FailKind::NotExecuted, code, message);
        }
        Kind::Read(_) => {
            let message = format!("no majority of voters responded in time ({leader})");
            let (code, message) = declined.unwrap_or(("timeout", &message));
            return failed(FailKind::NotExecuted, code, message);
        }
        Kind::Write { .. } => "request",
        Kind::Many(_) => "batch",
    };
    let has_copy = call.kind.requests().iter().any(|request| copies.contains(&request.id));
    if !has_copy && (!call.may_commit() || planted!(NotExecutedLie)) {
        let message = format!("not executed: this attempt did not reach a leader in time ({leader})");
        let (code, message) = declined.unwrap_or(("no_leader", &message));
        return failed(FailKind::NotExecuted, code, message);
    }
    let (code, why) = declined.unwrap_or(("outcome_unknown", leader));
    let again = match &call.kind {
        Kind::Write { request, .. } => format!("retry with --id {}", request.id),
        _ => "retry with the same ids".to_owned(),
    };
    let message = format!("the outcome of the {what} is not known yet ({why}); it may still commit: {again}");
    failed(FailKind::Unknown, code, &message)
}

/// True for a reply that belongs to the question.
pub(super) fn answers(kind: &Kind, reply: &NodeReply) -> bool {
    match (kind, reply) {
        (_, NodeReply::Failed(_))
        | (Kind::Write { .. }, NodeReply::Written(_))
        | (Kind::Read(Read::Accounts), NodeReply::Accounts(_)) => true,
        (Kind::Many(many), NodeReply::WrittenMany { results }) => many.len() == results.len(),
        (Kind::Read(Read::Balance(asked)), NodeReply::Balance(BalanceReply { account, state, local: false, .. })) => {
            asked.as_str() == account && AccountState::decode(state).is_ok()
        }
        (Kind::Read(Read::Get(asked)), NodeReply::Value(ValueReply { key, .. })) => asked == key,
        (Kind::Read(Read::Keys(prefix, _)), NodeReply::Keys(KeysReply { keys, .. })) => {
            keys.iter().all(|(key, _)| key.starts_with(prefix))
        }
        (Kind::Read(Read::Leads(asked)), NodeReply::Leads { node, .. }) => asked.as_str() == node,
        _ => false,
    }
}

/// Which writes of a reply are called repeats, in their order.
pub(super) fn repeats(reply: &NodeReply) -> Vec<bool> {
    match reply {
        NodeReply::Written(written) => vec![written.duplicate],
        NodeReply::WrittenMany { results } => {
            results.iter().map(|result| matches!(result, Ok(Written { duplicate: true, .. }))).collect()
        }
        _ => Vec::new(),
    }
}

/// Calls those writes of a reply repeats, and no others.
pub(super) fn set_repeats(reply: &mut NodeReply, repeats: &[bool]) {
    let is_repeat = |place: usize| repeats.get(place).copied().unwrap_or(false);
    match reply {
        NodeReply::Written(written) => written.duplicate = is_repeat(0),
        NodeReply::WrittenMany { results } => {
            for (place, result) in results.iter_mut().enumerate() {
                if let Ok(written) = result {
                    written.duplicate = is_repeat(place);
                }
            }
        }
        _ => {}
    }
}
