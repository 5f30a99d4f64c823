//! A payment with all that has become of it: its holds, their captures and its refunds, from one state.

mod refund_list;
mod refundable;
mod related;

use std::collections::BTreeSet;

use raftbank_api::{NodeReply, Patterns, PaymentQuery, PaymentReply, PaymentScope};
use raftbank_ledger::RequestId;

use self::refund_list::RefundList;
pub use self::refundable::{RefundablePart, refund_balances, refundable_parts, refunded_amount};
use crate::lookup::{RequestState, total_of};
use crate::rows::Rows;
use crate::sink::{check_connected, deliver};
use crate::{Error, Moved, Position, Sink, Source, parse_id};

/// The most captures and adjustments that the details of a hold list. A metered hold can have millions.
pub const HOLD_CHANGES_MAX: usize = 200;
/// The refunds in one message.
const REFUNDS_PER_REPLY: usize = 4_096;

/// Answers a [`PaymentQuery`].
pub(crate) fn answer(source: &impl Source, query: &PaymentQuery, sink: &impl Sink) -> Result<NodeReply, Error> {
    let wanted = parse_id(&query.id)?;
    let state = RequestState::read(source, &wanted)?;
    let patterns = Patterns::new(&query.patterns);
    match query.scope {
        PaymentScope::Details => {}
        PaymentScope::Lists => send_lists(source, &state, &wanted, &patterns, sink)?,
        PaymentScope::Related => return related::answer(source, state, &wanted, &patterns, sink),
    }
    Ok(NodeReply::Payment(Box::new(PaymentReply::new(state.into_reply(source)?))))
}

/// Sends the newest steps of the request's hold, and its refunds.
fn send_lists(
    source: &impl Source,
    state: &RequestState,
    wanted: &RequestId,
    patterns: &Patterns<'_>,
    sink: &impl Sink,
) -> Result<(), Error> {
    let mut rows = Rows::new(sink);
    if let Some((hold, _)) = &state.hold {
        // One more shows whether any are left out.
        for position in source.hold_steps(hold, Position::new(source.head() + 1, 0), HOLD_CHANGES_MAX + 1)? {
            let (time_ms, entry) = source.entry(position)?;
            rows.push(position, time_ms, &entry)?;
        }
    }
    rows.flush()?;
    for refunds in refunds(source, state, wanted, patterns, sink)?.chunks(REFUNDS_PER_REPLY) {
        let rows = refunds.iter().map(|(_, id, amount)| (id.to_string(), amount.clone())).collect();
        deliver(sink, &NodeReply::RefundList { rows })?;
    }
    Ok(())
}

/// The refunds of the request that concern these accounts, as [`RefundList::finish`] returns them.
fn refunds(
    source: &impl Source,
    state: &RequestState,
    wanted: &RequestId,
    patterns: &Patterns<'_>,
    sink: &impl Sink,
) -> Result<Vec<(Position, RequestId, String)>, Error> {
    let hold = state.hold.as_ref().map(|(id, _)| id);
    let parts = refundable_parts(&state.entry, wanted, hold, &state.holds, &state.totals);
    let mut list = RefundList::new(&state.entry.request, state.position, &parts);
    let mut foreign = BTreeSet::new();
    for (id, _) in list.sources() {
        source.refunds(id, &mut |position| {
            let (time_ms, entry) = source.entry(position)?;
            let refund =
                Moved { height: position.height(), index: position.index(), time_ms, entry, related: Vec::new() };
            list.add(&refund);
            if !concerns(&refund, patterns) {
                foreign.insert(position);
            }
            check_connected(sink)
        })?;
    }
    let mut totals = state.totals.clone();
    for id in list.other_captures() {
        let Some((position, _, capture)) = source.find(&id)? else { continue };
        totals.extend(total_of(source, &capture.request, position)?.map(|total| (id, total)));
    }
    Ok(list.finish(&state.holds, &totals).filter(|(position, ..)| !foreign.contains(position)).collect())
}

/// Whether one of a request's lines names one of these accounts.
fn concerns(request: &Moved, patterns: &Patterns<'_>) -> bool {
    request.lines().iter().flat_map(|line| line.accounts()).any(|account| patterns.allow(account.as_str()))
}
