//! The balances that are printed after a write.

use std::time::Duration;

use raftbank_client::{AccountAfter, WriteReport};
use raftbank_ledger::{Operation, Request};
use tokio::time::{Instant, timeout_at};

use crate::context::Context;
use crate::output::{lines, shown};
use crate::verbs::accounts::terms;

const BALANCES_SHOWN: usize = 10;
/// The write has committed, so its result must not wait long for these details.
const FREEZES_TIMEOUT: Duration = Duration::from_secs(2);

/// Formats one balance per line, without `world`.
pub async fn text(context: &Context, request: &Request, report: &WriteReport) -> Vec<String> {
    let freezes = match request.operation {
        Operation::Freeze { .. } => Some(true),
        Operation::Unfreeze { .. } => Some(false),
        _ => None,
    };
    let deadline = Instant::now() + FREEZES_TIMEOUT;
    // Even a node that is cut off confirms a retry, so only a new write shows that the node is current.
    let local = !report.written.duplicate;
    let mut frozen = Vec::new();
    for after in report.balances.iter().filter(|after| !after.name.is_world()).take(BALANCES_SHOWN + 1) {
        // A retry changes nothing, and a later request may have undone the first attempt.
        let mut is_frozen = freezes.filter(|_| !report.written.duplicate);
        if is_frozen.is_none() && (freezes.is_some() || after.held > 0) {
            is_frozen =
                timeout_at(deadline, context.node.is_frozen(&after.name, local)).await.ok().and_then(Result::ok);
        }
        frozen.push(is_frozen);
    }
    table(&report.balances, &frozen, freezes.is_some())
}

/// `frozen` has an entry for each row.
pub fn table(balances: &[AccountAfter], frozen: &[Option<bool>], is_about_freeze: bool) -> Vec<String> {
    let balances = Vec::from_iter(balances.iter().filter(|after| !after.name.is_world()));
    let count = shown(balances.len(), BALANCES_SHOWN);
    let rows = balances[..count].iter().zip(frozen).map(|(after, is_frozen)| row(after, *is_frozen, is_about_freeze));
    let mut lines = lines(["", ">", "", ""], rows);
    if count < balances.len() {
        lines.push(format!("and {} more: bankctl accounts", balances.len() - count));
    }
    lines
}

/// If `is_frozen` is unknown, so is the available amount.
fn row(after: &AccountAfter, is_frozen: Option<bool>, is_about_freeze: bool) -> [String; 4] {
    let AccountAfter { name, state, held } = after;
    let show = |units| state.asset.show(units);
    let available = match is_frozen {
        Some(true) => show(0),
        Some(false) => after.spending_limit().map_or("unlimited".to_owned(), show),
        None => "unknown".to_owned(),
    };
    let notes = [
        (*held > 0).then(|| format!("held {}, available {available}", show(*held))),
        Some(terms(state)).filter(|text| !text.is_empty()),
        (is_frozen == Some(true)).then(|| "frozen".to_owned()),
        (is_frozen == Some(false) && is_about_freeze).then(|| "not frozen".to_owned()),
    ];
    let notes = Vec::from_iter(notes.into_iter().flatten()).join("  ");
    [name.to_string(), show(state.balance), state.asset.to_string(), notes]
}
