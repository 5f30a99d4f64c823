//! The response to `History`: the oldest or the newest entries of an account.

use raftbank_api::{HistoryReply, HistoryWindow, NodeReply};
use raftbank_ledger::Account;

use super::{Rows, around};
use crate::balances::balance_before;
use crate::source::visit;
use crate::span::Span;
use crate::{Error, Mention, Position, Sink, Source};

/// Streams one end of an account's history in a span of heights or times.
pub fn history(
    source: &impl Source,
    account: &Account,
    span: Span,
    window: HistoryWindow,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let bounds = span.bounds(source, source.head())?;
    if bounds.days.is_some() {
        return Err(Error::bad_range("a page of history is bounded by heights or times, not by value dates"));
    }
    let mut moved = around(source, Some(account), bounds)?;
    let start = Position::new(bounds.start, 0);
    let end = Position::end_of(moved.to);
    let (first, wanted, is_reverse) = match window {
        HistoryWindow::Oldest { after, lines } => (start.max(Position::following(after)), lines, false),
        HistoryWindow::Newest { lines } => (start, lines, true),
    };
    // Only the two ends are kept, so that a large window costs no memory.
    let mut ends = None;
    let mut lines = 0;
    let mut beyond = None;
    visit(source.mentions(account, first..=end, is_reverse)?, |mention| {
        if lines >= wanted {
            beyond = Some(*mention);
        } else {
            ends = Some((ends.map_or(*mention, |(first, _)| first), *mention));
            lines += u64::from(mention.lines);
        }
        Ok(beyond.is_none())
    })?;
    let ends = ends.map(|(one, other)| if is_reverse { (other, one) } else { (one, other) });
    let mut rows = Rows::new(source, sink);
    if let Some((oldest, newest)) = ends {
        visit(source.mentions(account, oldest.position..=newest.position, false)?, |mention| {
            rows.push_at(mention.position).map(|()| true)
        })?;
    }
    let closing = balance_before(source, account, Position::new(bounds.end, 0))?;
    let before = |mention: Mention| balance_before(source, account, mention.position);
    // An empty window lies just before the next line, or else at the end of the span.
    let oldest = ends.map(|(oldest, _)| oldest).or(beyond.filter(|_| !is_reverse));
    moved.before = oldest.map_or(Ok(closing), before)?;
    moved.after =
        closing - ends.map_or(Ok(moved.before), |(_, newest)| before(newest).map(|sum| sum + newest.change))?;
    let mut left_out = 0;
    if let Some(older) = beyond.filter(|_| is_reverse) {
        let earlier = start.0.checked_sub(1).map_or(Ok(0), |last| source.lines_through(account, Position(last)))?;
        left_out = source.lines_through(account, older.position)? - earlier;
    }
    rows.flush()?;
    Ok(NodeReply::History(HistoryReply { moved, left_out, has_more: beyond.is_some() }))
}
