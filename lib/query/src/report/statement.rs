//! The figures of a statement, and the cursor of its first row. They come from the index alone: no entry is read.

use raftbank_api::{
    PAGE_ROWS_MAX, PostingFilter, PostingsPage, ReportPart, ReportRows, RowCursor, StatementFigures, StatementStart,
    Turnover,
};
use raftbank_ledger::Balance;

use super::Page;
use super::chart::Chart;
use super::postings::Scope;
use super::unmoved::{Tally, Unmoved};
use super::walk::{Candidates, SortKey, Walk};
use crate::balances::{SpanBalances, balance_before, booked};
use crate::sink::check_connected;
use crate::source::visit;
use crate::wire::asset_row;
use crate::{Error, Mention, Position, Sink, Source};

/// The least mentions between two waypoints of a scan, and between two checks of the connection. One can be the sum of hundreds
/// of requests.
const WAYPOINT_EVERY: u64 = 256;
/// Up to this many lines, a chart is drawn from single requests: their sums would give too few points.
const DETAILED_CHART_LINES_MAX: u64 = 200_000;

/// A point of a walk: a request, with the rows and the balance before it.
#[derive(Clone, Copy)]
struct Waypoint {
    key: SortKey,
    rows: u64,
    balance: Balance,
}

/// The first row of a report.
struct FirstRow {
    cursor: RowCursor,
    /// The balance before the cursor's request.
    balance: Balance,
    left_out: u64,
}

/// The result of one pass over the span.
struct SpanScan {
    turnover: Turnover,
    rows: u64,
    /// The lines of [`Scope::unmoved`].
    unmoved: Tally,
    chart: Chart,
    /// They let a second walk reach any row quickly. The first precedes all rows. They do not count [`Scope::unmoved`].
    waypoints: Vec<Waypoint>,
}

pub fn figures<S: Source>(
    scope: &Scope<'_, S>,
    start: StatementStart,
    with_chart: bool,
    sink: &impl Sink,
) -> Result<Page, Error> {
    let source = scope.walk.source;
    let account = scope.account;
    let bounds = scope.walk.bounds;
    let SpanBalances { from, to, opening, closing, later, state } = SpanBalances::of(source, account, bounds)?;
    let is_chain_order = bounds.days.is_none();
    let (start, rows, turnover, chart) = match start {
        StatementStart::After(request) if is_chain_order => {
            let position = Position::following(request);
            let position = position.min(Position::new(bounds.end, 0)).max(Position::new(bounds.start, 0));
            let cursor = SortKey { day: 0, position }.cursor(0);
            let balance = balance_before(source, account, position)?;
            (FirstRow { cursor, balance, left_out: 0 }, 0, Turnover::default(), Chart::default())
        }
        StatementStart::After(_) => {
            return Err(Error::bad_range("a page of history is bounded by heights or times, not by value dates"));
        }
        StatementStart::Newest { rows } if is_chain_order && scope.filter == PostingFilter::All => {
            let (start, rows) = newest(scope, rows, closing)?;
            (start, rows, Turnover::default(), Chart::default())
        }
        start => {
            let mut scan = scan_span(scope, Candidates::AccountSums(account), opening, with_chart, sink)?;
            if with_chart && scan.turnover.lines <= DETAILED_CHART_LINES_MAX {
                scan.chart = scan_span(scope, Candidates::Account(account), opening, true, sink)?.chart;
            }
            scan.unmoved = scope.unmoved.as_ref().map(Unmoved::tally).transpose()?.unwrap_or_default();
            scan.turnover.lines += scan.unmoved.lines;
            if scope.unmoved_rows().is_some() {
                scan.rows += scan.unmoved.lines;
            }
            let start = match start {
                StatementStart::At(cursor) => seek_cursor(scope, &scan, cursor)?,
                StatementStart::Window { until: Some(until), rows } => {
                    seek_row(scope, &scan, until.min(scan.rows).saturating_sub(rows))?
                }
                StatementStart::Window { rows, .. } | StatementStart::Newest { rows } => {
                    seek_row(scope, &scan, scan.rows.saturating_sub(rows))?
                }
                StatementStart::After(_) => unreachable!("handled above"),
            };
            let rows = scan.rows - start.left_out;
            (start, rows, scan.turnover, scan.chart)
        }
    };
    // An account that is opened after the span still has an asset.
    let state = if state.is_some() { state } else { booked(source, account, bounds.head + 1)? };
    let FirstRow { cursor, balance, left_out } = start;
    let asset = state.map(|state| asset_row(state.asset));
    let chart = chart.into_points();
    let figures = StatementFigures { asset, from, to, opening, closing, later, turnover, left_out, rows, chart };
    let account = account.to_string();
    let filter = scope.filter;
    let next = PostingsPage { account, filter, with_metadata: false, cursor, balance, limit: PAGE_ROWS_MAX };
    Ok((ReportRows::Statement(figures), Some(ReportPart::Postings(next))))
}

fn scan_span<'a, S: Source>(
    scope: &Scope<'a, S>,
    candidates: Candidates<'a>,
    opening: Balance,
    with_chart: bool,
    sink: &impl Sink,
) -> Result<SpanScan, Error> {
    let mut waypoints = vec![Waypoint { key: SortKey::default(), rows: 0, balance: opening }];
    let mut turnover = Turnover::default();
    let mut chart = Chart::default();
    let mut rows = 0;
    let mut balance = opening;
    let mut keys = 0_u64;
    Walk { candidates, ..scope.walk }.run(SortKey::default(), |key, mention| {
        keys += 1;
        // The spacing grows, so that the waypoints stay few.
        if keys > WAYPOINT_EVERY + waypoints.len() as u64 / 4 {
            keys = 0;
            check_connected(sink)?;
            waypoints.push(Waypoint { key, rows, balance });
        }
        let Some(mention) = mention else { return Ok(true) };
        let lines = if scope.unmoved.is_some() { mention.dated_lines() } else { mention.lines };
        rows += u64::from(scope.rows_of(&Mention { lines, ..*mention }));
        balance += mention.change;
        turnover.lines += u64::from(lines);
        turnover.movements += u64::from(mention.movements);
        turnover.money_in += mention.money_in;
        if with_chart && mention.movements > 0 {
            chart.push(mention.day.number(), mention.movements.into(), balance);
        }
        Ok(true)
    })?;
    turnover.money_out = opening + turnover.money_in - balance;
    Ok(SpanScan { turnover, rows, unmoved: Tally::default(), chart, waypoints })
}

/// Walks from the last waypoint that `precedes` the target to the first request with rows that `is_target` accepts.
/// Returns that request and its number of rows, or else the end of the span and 0.
fn seek<S: Source>(
    scope: &Scope<'_, S>,
    scan: &SpanScan,
    precedes: impl Fn(&Waypoint) -> bool,
    is_target: impl Fn(&Waypoint, u32) -> bool,
) -> Result<(Waypoint, u32), Error> {
    // Sums of the two kinds of lines overlap in the chain, so each probe of this binary search counts the unmoved ones.
    let mut point = scan.waypoints[0];
    let mut candidates = &scan.waypoints[1..];
    while let Some(mut middle) = candidates.get(candidates.len() / 2).copied() {
        if let Some(unmoved) = scope.unmoved_rows().filter(|_| scan.unmoved.lines > 0) {
            middle.rows += unmoved.count_before(middle.key, &scan.unmoved)?;
        }
        if precedes(&middle) {
            point = middle;
            candidates = &candidates[candidates.len() / 2 + 1..];
        } else {
            candidates = &candidates[..candidates.len() / 2];
        }
    }
    let mut found = None;
    scope.run(point.key, |key, mention: Option<&Mention>| {
        let Some(mention) = mention else { return Ok(true) };
        let rows = scope.rows_of(mention);
        point.key = key;
        if rows > 0 && is_target(&point, rows) {
            found = Some((point, rows));
            return Ok(false);
        }
        point.rows += u64::from(rows);
        point.balance += mention.change;
        Ok(true)
    })?;
    let end = SortKey { day: u32::MAX, position: Position(u64::MAX) };
    Ok(found.unwrap_or((Waypoint { key: end, ..point }, 0)))
}

fn seek_row<S: Source>(scope: &Scope<'_, S>, scan: &SpanScan, row: u64) -> Result<FirstRow, Error> {
    let (point, _) = seek(scope, scan, |point| point.rows <= row, |point, rows| point.rows + u64::from(rows) > row)?;
    let skip = u32::try_from(row - point.rows).expect("a request has few rows");
    Ok(FirstRow { cursor: point.key.cursor(skip), balance: point.balance, left_out: row })
}

fn seek_cursor<S: Source>(scope: &Scope<'_, S>, scan: &SpanScan, cursor: RowCursor) -> Result<FirstRow, Error> {
    let target = SortKey::of(cursor);
    let precedes = |point: &Waypoint| point.key <= target || point.rows == 0;
    let (point, rows) = seek(scope, scan, precedes, |point, _| point.key >= target)?;
    let skip = if point.key == target { cursor.skip.min(rows) } else { 0 };
    Ok(FirstRow { cursor: point.key.cursor(skip), balance: point.balance, left_out: point.rows + u64::from(skip) })
}

/// Finds the last `wanted` rows in chain order without a pass over the span. Also returns how many there are.
fn newest<S: Source>(scope: &Scope<'_, S>, wanted: u64, closing: Balance) -> Result<(FirstRow, u64), Error> {
    let source = scope.walk.source;
    let account = scope.account;
    let bounds = scope.walk.bounds;
    let first = Position::new(bounds.start, 0);
    let last = Position::end_of(bounds.end - 1);
    let mut position = Position(last.0 + 1);
    let mut lines = 0;
    let mut balance = closing;
    visit(source.mentions(account, first..=last, true)?, |mention| {
        if lines < wanted {
            position = mention.position;
            lines += u64::from(mention.lines);
            balance -= mention.change;
        }
        Ok(lines < wanted)
    })?;
    let lines_before = |position: Position| match position.0.checked_sub(1) {
        Some(previous) => source.lines_through(account, Position(previous)),
        None => Ok(0),
    };
    let older = if lines < wanted { 0 } else { lines_before(position)?.saturating_sub(lines_before(first)?) };
    let skip = lines.saturating_sub(wanted);
    let cursor = SortKey { day: 0, position }.cursor(u32::try_from(skip).expect("a request has few rows"));
    Ok((FirstRow { cursor, balance, left_out: older + skip }, lines - skip))
}
