//! The current state of a payment, which heads its page.

use raftbank_client::ledger::{Balance, Entry, Outcome, Pending, PendingStatus};
use raftbank_client::{Culprit, RefundablePart, when};

use super::amounts::{balance, money};
use crate::rights::Rights;

/// A state in a word or two, and in a sentence.
#[derive(Debug, PartialEq, Eq)]
pub struct PaymentState {
    pub name: &'static str,
    /// See [`badge`](super::layout::badge).
    pub tone: &'static str,
    pub detail: String,
}

impl PaymentState {
    /// `holds` are those that the request places or ends, as they are now; `parts` are its refundable movements.
    pub fn of(entry: &Entry, holds: &[&Pending], parts: &[RefundablePart], rights: &Rights) -> Self {
        let state = |name, tone, detail| Self { name, tone, detail };
        if let Outcome::Refused(why) = entry.outcome {
            let mut culprit = Culprit::of_transaction(entry);
            culprit.account.take_if(|account| !rights.sees(account));
            return state("Declined", "bad", format!("{}. Nothing was changed.", culprit.describe(&why.to_string())));
        }
        if parts.iter().any(|part| part.refunded > 0) {
            let is_all = parts.iter().all(|part| part.refunded == part.amount.amount.get())
                && !holds.iter().any(|hold| hold.is_open());
            let detail = match parts {
                [RefundablePart { amount, refunded, .. }] => {
                    format!("{} of {} was refunded.", balance(amount.asset, (*refunded).into()), money(*amount))
                }
                _ if is_all => "Every movement was refunded in full.".to_owned(),
                _ => "Each movement below shows how much of it was refunded.".to_owned(),
            };
            return state(if is_all { "Refunded" } else { "Partly refunded" }, "plain", detail);
        }
        if let Some(date) = entry.request.date.filter(|date| *date > when::today()) {
            return state("Future-dated", "open", format!("The money has moved. Statements show it on {date}."));
        }
        // An open hold comes first, because it still needs action.
        let open = holds.iter().find(|hold| hold.is_open());
        let posted = holds.iter().find(|hold| hold.status == PendingStatus::Posted);
        match open.or(posted) {
            Some(hold) => Self::of_hold(hold),
            None if holds.is_empty() || entry.request.operation.moves_money() => {
                state("Completed", "good", String::new())
            }
            None => Self::of_hold(holds[0]),
        }
    }

    /// The state of a hold, whatever was refunded.
    pub fn of_hold(hold: &Pending) -> Self {
        let (amount, posted) = (money(hold.amount), balance(hold.amount.asset, Balance::from(hold.posted)));
        let (name, tone, detail) = match hold.status {
            PendingStatus::Pending if hold.not_by.is_some() => {
                ("Awaiting approval", "open", format!("{amount} is reserved until a second person approves it."))
            }
            PendingStatus::Pending => ("Pending", "open", format!("{amount} is reserved, and has not moved yet.")),
            PendingStatus::Posted if hold.posted < hold.amount.amount.get() => {
                ("Captured", "good", format!("{posted} of {amount} was captured, and the rest released."))
            }
            PendingStatus::Posted => ("Captured", "good", format!("{posted} was captured.")),
            PendingStatus::Voided => ("Voided", "plain", format!("{amount} was released to the payer.")),
            PendingStatus::Expired => {
                ("Expired", "plain", format!("Nobody captured it in time, so {amount} was released to the payer."))
            }
        };
        Self { name, tone, detail }
    }
}
