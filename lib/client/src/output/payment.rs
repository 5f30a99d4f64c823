//! A payment's amount and state, as [`Summary`] defines them: in JSON and in a sentence.

use raftbank_ledger::{Asset, Balance, Entry, EntryLine, LineKind, Money, Outcome, RequestId, Step};
use raftbank_query::summary::RefundedTo;

use crate::bodies::{PaymentAmountBody, PaymentSummaryBody, RefundedToBody, RequestBody};
use crate::{Calendar, Shown};
pub use raftbank_query::summary::{Progress, State, Summary, main_step};
pub use raftbank_query::{listed_day, refund_balances};

use crate::words::{counted, listed};

/// The most recipients of refunds that a sentence names.
const RECIPIENTS_NAMED_MAX: usize = 8;

impl RequestBody {
    /// The JSON of a request. One that states no date and moved no money has its block's day in the ledger's zone.
    pub fn with_payment(shown: &Shown, summary: &Summary, calendar: &Calendar) -> Self {
        let entry = &shown.found.entry;
        let time_ms = shown.found.block.header.time_ms;
        let mut request = Self::from(shown);
        let date = entry.request.date.unwrap_or_else(|| listed_day(entry, time_ms, calendar.day_of(time_ms)));
        request.entry.operation.date = Some(date.to_string());
        let figures = |whole: &Money| {
            let asset = whole.asset;
            let unpaid = i128::from(*whole) - units_of(&summary.paid, asset);
            PaymentAmountBody {
                asset: (!asset.is_none()).then(|| asset.to_string()),
                amount: whole.number(),
                unpaid: (unpaid > 0).then(|| asset.show(unpaid)),
                refunded: asset.show(units_of(&summary.refunded, asset)),
            }
        };
        let amounts: Vec<_> = summary.amounts.iter().map(figures).collect();
        let refunded_to: Vec<_> = summary
            .refunded_to
            .iter()
            .map(|RefundedTo { account, asset, units }| RefundedToBody {
                account: account.to_string(),
                asset: (!asset.is_none()).then(|| asset.to_string()),
                amount: asset.show(*units),
            })
            .collect();
        request.payment =
            (!amounts.is_empty()).then(|| PaymentSummaryBody { state: summary.state.code(), amounts, refunded_to });
        request
    }
}

fn units_of(amounts: &[Money], asset: Asset) -> i128 {
    amounts.iter().find(|money| money.asset == asset).map_or(0, |money| i128::from(*money))
}

/// Keeps the lines that `id` stands for. The id of a hold that a transaction has placed stands for that hold alone.
pub fn retain_lines_of(id: &str, request: &RequestId, lines: &mut Vec<EntryLine<'_>>) {
    if request.as_str() != id {
        lines.retain(|line| line.kind == LineKind::Hold && line.hold.is_some_and(|hold| hold.as_str() == id));
    }
}

/// Sentences on what the amounts of these lines stand for, if their request was declined. The ledger then records neither
/// how much was left of a hold or payment, nor how it would have been divided.
pub fn amount_caveats(entry: &Entry, lines: &[EntryLine<'_>]) -> Vec<&'static str> {
    let steps = entry.request.steps();
    let is_unstated = |line: &&EntryLine<'_>| match steps.get(line.step) {
        Some(Step::Post { amount: None, .. } | Step::Void { .. }) => true,
        // A single verb without an amount refunds every leg in full.
        Some(Step::Refund { amount: None, .. }) => entry.request.transaction().is_some(),
        _ => false,
    };
    let line = if entry.outcome == Outcome::Committed { None } else { lines.iter().find(is_unstated) };
    let unstated = line.map(|line| match line.kind {
        LineKind::Refund if line.hold.is_some() => {
            "This request asked for whatever was left to refund. The amount shown can exceed what was captured from \
             the hold."
        }
        LineKind::Refund => {
            "This request asked for whatever was left to refund, and is shown with the original amount."
        }
        _ => "This request asked for whatever was still held, and is shown with the hold's original amount.",
    });
    let is_undivided = lines.iter().any(|line| line.is_undivided);
    let undivided = is_undivided.then_some("The payment comes from several accounts; the amount is for all of them.");
    unstated.into_iter().chain(undivided).collect()
}

/// Who got how much back, such as `5.00 EUR of 50.00 EUR was refunded to ada.` Empty without refunds.
pub fn refund_sentence(summary: &Summary, show: impl Fn(Asset, Balance) -> String) -> String {
    let Summary { amounts, paid, refunded, refunded_to, state, not_refunded, .. } = summary;
    let money = |money: &Money| show(money.asset, (*money).into());
    let mut sentence = match (&refunded_to[..], &paid[..]) {
        ([], _) => return String::new(),
        ([only], [paid]) if units_of(refunded, only.asset) == only.units => {
            // Only what has moved can be refunded.
            let captured = if amounts.contains(paid) { "" } else { "the captured " };
            format!("{} of {captured}{} was refunded to {}.", show(only.asset, only.units), money(paid), only.account)
        }
        // A sum would count the money twice that an account has passed on, such as a fee.
        _ => {
            let named = refunded_to.iter().take(RECIPIENTS_NAMED_MAX);
            let mut parts: Vec<_> = named.map(|to| format!("{} to {}", show(to.asset, to.units), to.account)).collect();
            let others = refunded_to.len() - parts.len();
            if others > 0 {
                parts.push(format!("more to {}", counted(others, "other account")));
            }
            format!("Refunded {}.", listed(&parts))
        }
    };
    // The state leaves out money that was passed on, so it would not tell what is left.
    if let Some(((left, [from, to]), others)) = not_refunded.split_first()
        && (*state == State::Refunded || refunded == paid || refunded.len() < paid.len())
    {
        let more = if others.is_empty() { String::new() } else { format!(", and {} more", others.len()) };
        sentence += &format!(" Not refunded: {} from {from} to {to}{more}.", money(left));
    }
    sentence
}
