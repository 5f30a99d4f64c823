//! The balances that are printed after a write.

use std::time::Duration;

use raftbank_client::{AccountAfter, WriteReport};
use raftbank_ledger::{Operation, Request};
use tokio::time::{Instant, timeout_at};

use crate::context::Context;
use crate::output::describe::terms;
use crate::output::{lines, shown};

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
        let mut is_frozen = if report.written.duplicate { None } else { freezes };
        if is_frozen.is_none() && (freezes.is_some() || after.held > 0) {
            is_frozen =
                timeout_at(deadline, context.node.is_frozen(&after.name, local)).await.ok().and_then(Result::ok);
        }
        frozen.push(is_frozen);
    }
    table(&report.balances, &frozen, freezes.is_some())
}

/// `frozen` has an entry for each row.
fn table(balances: &[AccountAfter], frozen: &[Option<bool>], is_about_freeze: bool) -> Vec<String> {
    let balances: Vec<_> = balances.iter().filter(|after| !after.name.is_world()).collect();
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
    let notes = notes.into_iter().flatten().collect::<Vec<_>>().join("  ");
    [name.to_string(), show(state.balance), state.asset.to_string(), notes]
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::{Account, AccountState, Asset, Balance};

    use super::AccountAfter;

    fn balances_text(balances: Vec<AccountAfter>) -> Vec<String> {
        super::table(&balances, &[Some(false); 11], false)
    }

    fn after(account: &str, balance: Balance, held: Balance) -> AccountAfter {
        let state = AccountState::new(Asset::NONE, 0).with_balance(balance);
        AccountAfter { name: Account::parse(account).expect("a name"), state, held }
    }

    #[test]
    fn balances_are_aligned_and_omit_world() {
        let text = balances_text(vec![after("alice", 1_060, 30), after("bob", 40, 0), after("world", -1_100, 0)]);
        assert_eq!(text, ["alice  1060    held 30, available 1030", "bob      40"]);
        assert!(balances_text(Vec::new()).is_empty());
        let many = |count| balances_text((0..count).map(|at| after(&format!("a{at}"), 0, 0)).collect());
        assert_eq!((many(11).len(), many(256).len()), (11, 11));
        assert_eq!(many(256)[10], "and 246 more: bankctl accounts");
    }
}
