//! Matches a search against only what a confined token may see. A node would match the whole request, so a hit would
//! confirm a guess about a foreign step, or about the reason for a freeze.

use raftbank_client::api::SearchQuery;
use raftbank_client::ledger::{Account, Money, Step, accounts_named, movements};
use raftbank_client::{Moved, matches_search};

use crate::rights::Rights;

/// Redacts a row that the node has found, and returns whether what is left matches.
pub fn redact_and_match(row: &mut Moved, query: &SearchQuery, rights: &Rights) -> bool {
    if !rights.is_confined() {
        return true;
    }
    let is_control = rights.redact_control(&mut row.entry.request);
    if !matches_search(row, query) {
        return false;
    }
    let (request, hold) = (&row.entry.request, row.hold.as_ref().map(|(hold, _)| hold));
    let mut texts = vec![request.id.to_string()];
    texts.extend(request.metadata.iter().map(|(_, value)| value.to_owned()));
    let (mut amounts, mut is_partial) = (Vec::<Money>::new(), false);
    let mut add = |from: &Account, to: &Account, amount, others: [&str; 2]| {
        let sees = rights.sees(from) || rights.sees(to);
        if sees {
            texts.extend([from.as_str(), to.as_str()].into_iter().chain(others).map(str::to_owned));
            amounts.push(amount);
        }
        is_partial |= !sees;
    };
    match request.transaction() {
        Some(transaction) => {
            let lines = transaction.lines();
            lines.iter().for_each(|line| add(line.from, line.to, line.amount, [row.memo_of(line), id_in(line.step)]));
            // The posts, voids and refunds of a refused transaction have no lines.
            is_partial |= lines.len() < transaction.steps.len();
        }
        None => movements(&request.operation, hold, |leg| add(leg.from, leg.to, leg.amount, [leg.memo, ""])),
    }
    if is_control {
        accounts_named(&request.operation, None, |account| texts.push(account.to_string()));
    } else if !is_partial {
        return true;
    }
    let has_amount = |text: &str| amounts.iter().any(|money| money.asset.amount(text) == Ok(money.amount));
    let wanted = query.text.to_lowercase();
    let has_text = texts.iter().any(|text| text.to_lowercase().contains(&wanted)) || has_amount(&wanted);
    has_text && query.amount.as_deref().is_none_or(has_amount)
}

/// The hold or payment that a step names.
fn id_in(step: &Step) -> &str {
    match step {
        Step::Transfer(_) => "",
        Step::Hold { id, .. }
        | Step::Post { hold: id, .. }
        | Step::Void { hold: id }
        | Step::Refund { request: id, .. } => id.as_str(),
    }
}
