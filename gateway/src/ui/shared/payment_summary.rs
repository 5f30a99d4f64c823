//! Reads what the summaries of a list need, and puts a payment's state into words.

use std::collections::BTreeSet;

use raftbank_client::api::HELD_ROWS_MAX;
use raftbank_client::ledger::{Entry, EntryLine, LineKind, Money, Original, Outcome};
use raftbank_client::payment::{Progress, State, Summary, refund_sentence};
use raftbank_client::{ApiError, Culprit, NodeClient};

use super::amounts::{balance, money};
use crate::rights::Rights;

/// Takes two reads for every thousand ids, however many requests they belong to, and one for each ambiguous draw.
///
/// # Errors
/// No node responds.
pub async fn read_progress(client: &NodeClient, requests: &[(&Entry, &[EntryLine<'_>])]) -> Result<Progress, ApiError> {
    let mut holds = BTreeSet::new();
    let mut payments = BTreeSet::new();
    // The hold of a declined transaction does not exist, and a later hold may have taken its id.
    for (entry, lines) in requests.iter().filter(|(entry, _)| entry.outcome == Outcome::Committed) {
        for line in lines.iter().filter(|line| line.kind != LineKind::Refund) {
            holds.extend(line.hold.map(ToString::to_string));
            payments.extend(line.hold.into_iter().chain([&entry.request.id]).cloned());
        }
    }
    let mut progress = Progress::default();
    let payments = Vec::from_iter(payments);
    for ids in Vec::from_iter(holds).chunks(HELD_ROWS_MAX) {
        progress.holds.extend(client.held_by_id(ids.to_vec()).await?.rows);
    }
    let totals = client.refund_totals(&payments).await?;
    progress.totals.extend(payments.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))));
    for (Entry { request, .. }, lines) in requests {
        if progress.needs_recorded(&request.id, lines) {
            let recorded = client.look_up_entry(&request.id).await?.entry.request;
            progress.recorded.insert(request.id.clone(), Original::of(&recorded));
        }
    }
    Ok(progress)
}

/// The tone of a state's [`badge`](super::layout::badge).
pub fn tone(state: State) -> &'static str {
    match state {
        State::Completed | State::Captured => "good",
        State::Pending | State::AwaitingApproval | State::PartlyCaptured | State::FutureDated => "open",
        State::Voided | State::Expired | State::PartlyRefunded | State::Refunded => "plain",
        State::Declined => "bad",
    }
}

/// A sentence on the state of these lines of a request. Empty if its name says all.
pub fn detail(summary: &Summary, entry: &Entry, lines: &[EntryLine<'_>], rights: &Rights) -> String {
    match (decline_reason(entry, lines, rights), entry.request.date) {
        (Some(why), _) => format!("{why}. Nothing was changed."),
        (None, Some(date)) if summary.state == State::FutureDated => {
            format!("The money has moved. Statements show it on {date}.")
        }
        _ => refund_sentence(summary, balance),
    }
}

/// Whether to mark these lines of a request as forced.
pub fn is_forced(entry: &Entry, lines: &[EntryLine<'_>], rights: &Rights) -> bool {
    lines.iter().any(|line| line.is_forced) || rights.sees_all() && entry.request.operation.is_forced()
}

/// Why a request was declined, for a reader who is shown these of its lines. `None` if it committed.
pub fn decline_reason(entry: &Entry, lines: &[EntryLine<'_>], rights: &Rights) -> Option<String> {
    let Outcome::Refused(why) = entry.outcome else { return None };
    let mut culprit = Culprit::of_transaction(entry);
    let is_foreign_account = culprit.account.take_if(|account| !rights.sees(account)).is_some();
    let is_hidden = |step: &mut usize| !lines.iter().any(|line| line.step == *step && rights.sees_line(line));
    let is_foreign_step = !rights.sees_all() && !lines.is_empty() && culprit.step.take_if(is_hidden).is_some();
    // Otherwise the cause would seem to be about the movements that are shown.
    let whose = if is_foreign_account || is_foreign_step { " (not about your accounts)" } else { "" };
    Some(format!("{}{whose}", culprit.describe(&why.to_string())))
}

/// Amounts in several currencies, in a sentence.
pub fn listed(amounts: &[Money]) -> String {
    amounts.iter().copied().map(money).collect::<Vec<_>>().join(" and ")
}
