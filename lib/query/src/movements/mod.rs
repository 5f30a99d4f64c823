//! Streams of raw entries: the responses to `Movements`, `History`, `Refunds` and `HoldSteps`.

mod history;
mod rows;

use raftbank_api::{HELD_ROWS_MAX, MovedReply, NodeReply};
use raftbank_ledger::{Account, Outcome, RequestId};

pub use self::history::history;
pub use self::rows::Rows;
use crate::balances::SpanBalances;
use crate::blocks::decoded;
use crate::sink::{check_connected, step};
use crate::source::visit;
use crate::span::{Bounds, Span};
use crate::{Error, Position, Sink, Source, dated};

/// Streams the requests of a span that name an account, or all that moved money, in chain order.
pub fn stream(
    source: &impl Source,
    account: Option<&Account>,
    span: Span,
    after: Option<(u64, u32)>,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let bounds = span.bounds(source, source.head())?;
    let first = Position::following(after);
    let mut rows = Rows::new(source, sink);
    // Payments that are dated into the span but were booked before or after it.
    dated::for_each(source, account, bounds, (first, bounds.start), |position| rows.push_at(position))?;
    let first = first.max(Position::new(bounds.start, 0));
    match (account, bounds.end.checked_sub(1)) {
        (Some(account), Some(last)) => {
            visit(source.mentions(account, first..=Position::end_of(last), false)?, |mention| {
                if bounds.admits(mention.date) {
                    rows.push_at(mention.position)?;
                }
                check_connected(sink).map(|()| true)
            })?
        }
        (Some(_), None) => {}
        (None, _) => {
            for height in first.height()..bounds.end {
                step(sink, height - first.height(), bounds.end - first.height())?;
                let block = decoded(source, height)?;
                for (index, entry) in (0..).zip(&block.entries) {
                    let position = Position::new(height, index);
                    let request = &entry.request;
                    let is_payment = request.operation.moves_money() && entry.outcome == Outcome::Committed;
                    if is_payment && position >= first && bounds.admits(request.date) {
                        rows.push(position, block.header.time_ms, entry)?;
                    }
                }
            }
        }
    }
    let after_span = (first.max(Position::new(bounds.end, 0)), bounds.head + 1);
    dated::for_each(source, account, bounds, after_span, |position| rows.push_at(position))?;
    rows.flush()?;
    around(source, account, bounds).map(NodeReply::Moved)
}

/// The balances on both sides of a span.
fn around(source: &impl Source, account: Option<&Account>, bounds: Bounds) -> Result<MovedReply, Error> {
    let Some(account) = account else {
        let heights = bounds.dated_heights();
        return Ok(MovedReply { from: heights.start, to: heights.end - 1, before: 0, after: 0, state: None });
    };
    let SpanBalances { from, to, opening, later, state, .. } = SpanBalances::of(source, account, bounds)?;
    Ok(MovedReply { from, to, before: opening, after: later, state: state.map(|state| state.encode()) })
}

/// Streams the refunds of a payment.
pub fn refunds(source: &impl Source, payment: &RequestId, sink: &impl Sink) -> Result<NodeReply, Error> {
    let mut rows = Rows::new(source, sink);
    source.refunds(payment, &mut |position| rows.push_at(position))?;
    rows.flush().map(|()| whole_chain(source))
}

/// Streams the newest adjustments and partial captures of a hold before a height and index.
pub fn hold_steps(
    source: &impl Source,
    hold: &RequestId,
    before: Option<(u64, u32)>,
    limit: u32,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let end = Position::new(source.head() + 1, 0);
    let before = before.map_or(end, |(height, index)| Position::new(height, index).min(end));
    let mut rows = Rows::new(source, sink);
    for position in source.hold_steps(hold, before, HELD_ROWS_MAX.min(limit as usize))? {
        rows.push_at(position)?;
    }
    rows.flush().map(|()| whole_chain(source))
}

fn whole_chain(source: &impl Source) -> NodeReply {
    NodeReply::Moved(MovedReply { from: 0, to: source.head(), before: 0, after: 0, state: None })
}
