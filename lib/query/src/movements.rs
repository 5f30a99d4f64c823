//! Streams of raw entries: the responses to `Movements`, `History` and `Refunds`, which released clients turn into reports.

use raftbank_api::{HistoryReply, HistoryWindow, MovedReply, MovementRow, NodeReply};
use raftbank_ledger::{Account, Entry, Operation, Outcome, Pending, RequestId};

use crate::balances::{SpanBalances, balance_before};
use crate::blocks::decoded;
use crate::sink::{check_connected, deliver, step};
use crate::source::visit;
use crate::span::{Bounds, Span};
use crate::{Error, Mention, Position, Sink, Source, dated};

/// A reply is sent once it reaches this size.
const REPLY_BYTES: usize = 256 << 10;

/// Sends rows in replies of bounded size.
pub struct Rows<'a, S, K> {
    source: &'a S,
    sink: &'a K,
    rows: Vec<MovementRow>,
    bytes: usize,
}

impl<'a, S: Source, K: Sink> Rows<'a, S, K> {
    pub fn new(source: &'a S, sink: &'a K) -> Self {
        Self { source, sink, rows: Vec::new(), bytes: 0 }
    }

    fn push_at(&mut self, position: Position) -> Result<(), Error> {
        let (time_ms, entry) = self.source.entry(position)?;
        self.push(position, time_ms, &entry)
    }

    pub fn push(&mut self, position: Position, time_ms: u64, entry: &Entry) -> Result<(), Error> {
        let hold = ended_hold(self.source, entry, position)?.map(|(hold, memo)| (hold.encode(), memo));
        let entry = entry.encode();
        self.bytes += 32 + entry.len() + hold.as_ref().map_or(0, |(hold, memo)| hold.len() + memo.len());
        self.rows.push(MovementRow { height: position.height(), index: position.index(), time_ms, entry, hold });
        if self.bytes >= REPLY_BYTES { self.flush() } else { Ok(()) }
    }

    pub fn flush(&mut self) -> Result<(), Error> {
        self.bytes = 0;
        match std::mem::take(&mut self.rows) {
            rows if rows.is_empty() => Ok(()),
            rows => deliver(self.sink, &NodeReply::Movements { rows }),
        }
    }
}

/// The hold that an entry posts or voids, as it was placed, with its memo: a post or a void does not say whose money it
/// is about. For a transaction, see [`Operation::ended_hold`].
pub fn ended_hold(source: &impl Source, entry: &Entry, at: Position) -> Result<Option<(Pending, String)>, Error> {
    let Some(id) = entry.request.operation.ended_hold() else { return Ok(None) };
    // A transaction can end its own hold.
    let found = source.find(id)?.filter(|(position, _, entry)| *position <= at && entry.outcome == Outcome::Committed);
    let Some((_, time_ms, Entry { request, .. })) = found else { return Ok(None) };
    let Some(Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }) = request.placed_hold(id) else {
        return Ok(None);
    };
    let hold = Pending::new(from, to, amount, time_ms.saturating_add(timeout_ms));
    Ok(Some((Pending { not_by: request.by.filter(|_| four_eyes), ..hold }, memo)))
}

/// Streams the requests of a span that name an account, or all that moved money, in chain order.
pub fn stream(
    source: &impl Source,
    account: Option<&Account>,
    span: Span,
    after: Option<(u64, u32)>,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let bounds = span.bounds(source, source.head())?;
    let (first, mut rows) = (Position::following(after), Rows::new(source, sink));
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
                    let (position, request) = (Position::new(height, index), &entry.request);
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
    let (start, end) = (Position::new(bounds.start, 0), Position::end_of(moved.to));
    let (first, wanted, is_reverse) = match window {
        HistoryWindow::Oldest { after, lines } => (start.max(Position::following(after)), lines, false),
        HistoryWindow::Newest { lines } => (start, lines, true),
    };
    // Only the two ends are kept, so that a large window costs no memory.
    let (mut ends, mut lines, mut beyond) = (None, 0, None);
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

/// Streams the refunds of a payment.
pub fn refunds(source: &impl Source, payment: &RequestId, sink: &impl Sink) -> Result<NodeReply, Error> {
    let mut rows = Rows::new(source, sink);
    source.refunds(payment, &mut |position| rows.push_at(position))?;
    rows.flush()?;
    Ok(NodeReply::Moved(MovedReply { from: 0, to: source.head(), before: 0, after: 0, state: None }))
}
