//! Searches, newest first. Candidates come from the index of metadata, or else from the intersection of tags and
//! accounts. One call does a bounded amount of work and says where to go on.

use std::ops::RangeInclusive;

use raftbank_api::{
    FailKind, LineSearch, NodeReply, RelatedHoldRow, SEARCH_ROWS_MAX, SearchEnd, SearchQuery, TAG_CLAUSES_MAX,
    TaggedSearch,
};
use raftbank_ledger::{Account, Entry, METADATA_PAIRS_MAX, Outcome, RelatedHold};

use crate::day::{block_day, listed_day, local_heights};
use crate::line_filter::Sieve;
use crate::rows::Rows;
use crate::sink::deliver;
use crate::source::visit;
use crate::span::{Bounds, Span};
use crate::wire::pairs;
use crate::{Error, Matcher, Position, Seek, Sink, Source, candidates, related_holds};

/// The work of one call, in requests that are read in sequence: about a fifth of a second.
const BUDGET: u64 = 200_000;
/// The cost of a random read, in the same unit.
const READ_COST: u64 = 40;
/// Bytes of inherited metadata that cost one unit to send.
const BYTES_PER_COST: u64 = 32;
/// With the largest metadata, a reply then has about 1 MiB.
const HOLDS_PER_REPLY: usize = 64;
/// No text in a request is longer.
const TEXT_BYTES_MAX: usize = 1_024;
/// Pairs of metadata with more index rows than this count as equally common.
const PROBE_ROWS_MAX: u64 = 2_000;

struct Searcher<'a, S, K> {
    source: &'a S,
    sink: &'a K,
    query: &'a SearchQuery,
    matcher: Matcher<'a>,
    sieve: Sieve<'a>,
    account: Option<&'a Account>,
    bounds: Bounds,
    rows: Rows<'a, K>,
    /// The holds of the rows, not yet sent.
    holds: Vec<RelatedHoldRow>,
    found: u32,
    spent: u64,
    end: SearchEnd,
}

/// Rejects criteria that no request can meet and that would only cost time.
pub fn check_size(query: &SearchQuery) -> Result<(), Error> {
    let pairs = query.metadata.iter().flat_map(|(key, value)| [key, value]);
    let is_too_long =
        [&query.text].into_iter().chain(&query.amount).chain(pairs).any(|text| text.len() > TEXT_BYTES_MAX);
    if is_too_long || query.metadata.len() > METADATA_PAIRS_MAX {
        let message =
            format!("a search takes at most {METADATA_PAIRS_MAX} metadata pairs and {TEXT_BYTES_MAX} bytes per text");
        return Err(Error::failed(FailKind::Usage, "bad_argument", message));
    }
    Ok(())
}

/// Streams one page.
pub fn search(
    source: &impl Source,
    TaggedSearch { search: LineSearch { query, filter }, clauses, patterns, .. }: &TaggedSearch,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    check_size(query)?;
    if clauses.len() > TAG_CLAUSES_MAX {
        let message = format!("a search takes at most {TAG_CLAUSES_MAX} clauses");
        return Err(Error::failed(FailKind::Usage, "bad_argument", message));
    }
    let account = query.account.as_deref().map(Account::parse).transpose()?;
    let bounds = Span { from: query.from, to: query.to }.bounds(source, source.head())?;
    let mut search = Searcher {
        source,
        sink,
        query,
        matcher: Matcher::new(query),
        sieve: Sieve::new(filter)?,
        account: account.as_ref(),
        bounds,
        rows: Rows::new(sink),
        holds: Vec::new(),
        found: 0,
        spent: 0,
        end: SearchEnd { next: None, time_ms: 0, examined: 0 },
    };
    if let Some(span) = search.positions()? {
        if let Some((key, value)) = rarest_pair(source, query, &span)? {
            source.with_metadata(key, value, span, &mut |position| search.visit_at(position))?;
        } else {
            let accounts = match &account {
                Some(account) => Some([account.clone()].into()),
                None => candidates::expand(source, patterns)?,
            };
            let mut sets = Vec::from_iter(accounts.map(|names| candidates::naming(source, names, *span.start())));
            if sets.is_empty() || !clauses.contains(&Default::default()) {
                sets.push(source.tagged(clauses, span.clone())?);
            }
            search.intersect(&mut sets, span)?;
        }
    }
    search.rows.flush()?;
    search.flush_holds()?;
    Ok(NodeReply::Searched(if search.is_spent() {
        search.end
    } else {
        SearchEnd { next: None, time_ms: 0, ..search.end }
    }))
}

/// The pair whose index rows are the candidates. All pairs must match, so the one with the fewest rows does least work.
fn rarest_pair<'a>(
    source: &impl Source,
    query: &'a SearchQuery,
    span: &RangeInclusive<Position>,
) -> Result<Option<&'a (String, String)>, Error> {
    let mut rarest = query.metadata.first();
    let mut fewest = PROBE_ROWS_MAX;
    for pair in query.metadata.iter().filter(|_| query.metadata.len() > 1) {
        let mut rows = 0;
        source.with_metadata(&pair.0, &pair.1, span.clone(), &mut |_| {
            rows += 1;
            Ok(rows < fewest)
        })?;
        if rows < fewest {
            rarest = Some(pair);
            fewest = rows;
        }
    }
    Ok(rarest)
}

impl<S: Source, K: Sink> Searcher<'_, S, K> {
    /// The part of the chain that can hold a match. Payments may be dated into a span from outside its blocks.
    fn positions(&self) -> Result<Option<RangeInclusive<Position>>, Error> {
        let local = local_heights(self.source, self.bounds)?;
        let start = self.bounds.start.min(local.start);
        let end = self.bounds.end.max(local.end);
        let dated = crate::dated::extent(self.source, self.account, self.bounds)?;
        let (first, end) =
            dated.map_or((start, end), |(first, last)| (start.min(first.height()), end.max(last.height() + 1)));
        let before = self.query.before.map_or(u64::MAX, |(height, index)| Position::new(height, index).0);
        let first = Position::new(first, 0);
        let end = Position::new(end, 0).0.min(before);
        Ok((first.0 < end).then(|| first..=Position(end - 1)))
    }

    /// Visits the requests that are in all sets. Each set jumps over what another has ruled out.
    fn intersect(&mut self, sets: &mut [Seek<'_>], span: RangeInclusive<Position>) -> Result<(), Error> {
        let mut next = Some(*span.end());
        while let Some(at) = next.filter(|at| span.contains(at)) {
            if self.is_spent() {
                let after = Position(at.0 + 1);
                self.end.next = Some((after.height(), after.index()));
                self.end.time_ms = self.source.header(at.height())?.time_ms;
                return Ok(());
            }
            for set in &mut *sets {
                if next == Some(at) {
                    next = set(at, &mut self.spent)?;
                }
            }
            if next == Some(at) {
                if !self.visit_at(at)? {
                    return Ok(());
                }
                next = at.0.checked_sub(1).map(Position);
            }
        }
        self.end.next = None;
        self.end.time_ms = 0;
        Ok(())
    }

    fn is_spent(&self) -> bool {
        self.spent >= BUDGET || self.found >= self.query.limit.clamp(1, SEARCH_ROWS_MAX)
    }

    fn visit_at(&mut self, position: Position) -> Result<bool, Error> {
        self.spent += match self.end.next {
            Some((height, index)) if height == position.height() => {
                READ_COST.min((index - position.index() - 1).into())
            }
            Some((height, _)) if height == position.height() + 1 => READ_COST / 4,
            _ => READ_COST,
        };
        let (time_ms, entry) = self.source.entry(position)?;
        self.visit(position, time_ms, &entry)
    }

    fn is_in_span(&self, position: Position, time_ms: u64, entry: &Entry) -> Result<bool, Error> {
        let booked = block_day(self.source, time_ms);
        let listed = listed_day(entry, time_ms, booked);
        let is_listed = self.bounds.admits(Some(listed));
        if self.account.is_some()
            || entry.outcome == Outcome::Committed
            || is_listed == self.bounds.admits(Some(booked))
        {
            return Ok(is_listed);
        }
        // Below feature level 6, the index has a decline's value date only under its accounts. Without an account,
        // it can then be found only on its block's day.
        let mut is_indexed = false;
        let height = position.height();
        visit(
            self.source.dated_mentions(None, (listed.number(), position), listed.number(), height..=height, false)?,
            |first| {
                is_indexed = first.position == position;
                Ok(false)
            },
        )?;
        Ok(is_listed == is_indexed)
    }

    /// Returns whether to go on.
    fn visit(&mut self, position: Position, time_ms: u64, entry: &Entry) -> Result<bool, Error> {
        if self.is_in_span(position, time_ms, entry)?
            && self.matcher.has_author(entry)
            && self.sieve.admits_steps(entry)
        {
            let holds = related_holds(self.source, entry, position)?;
            self.spent += READ_COST * holds.len() as u64;
            if self.sieve.admits_lines(entry, &holds) && self.matcher.matches(entry, |id| RelatedHold::find(&holds, id))
            {
                self.rows.push(position, time_ms, entry)?;
                for hold in &holds {
                    self.push_hold(position, hold)?;
                }
                self.found += 1;
            }
        }
        self.spent += self.matcher.cost();
        self.end =
            SearchEnd { next: Some((position.height(), position.index())), time_ms, examined: self.end.examined + 1 };
        Ok(!self.is_spent())
    }

    fn push_hold(&mut self, position: Position, hold: &RelatedHold) -> Result<(), Error> {
        let row = hold_row(position, hold);
        let inherited = row.metadata.iter().chain(&row.capture_metadata);
        // The client keeps a page in memory, and one entry can inherit megabytes.
        self.spent += inherited.map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>() / BYTES_PER_COST;
        self.holds.push(row);
        if self.holds.len() >= HOLDS_PER_REPLY { self.flush_holds() } else { Ok(()) }
    }

    fn flush_holds(&mut self) -> Result<(), Error> {
        let rows = std::mem::take(&mut self.holds);
        if rows.is_empty() { Ok(()) } else { deliver(self.sink, &NodeReply::RelatedHolds { rows }) }
    }
}

/// Sends the holds of one entry.
pub(crate) fn send_holds(position: Position, holds: &[RelatedHold], sink: &impl Sink) -> Result<(), Error> {
    holds.chunks(HOLDS_PER_REPLY).try_for_each(|holds| {
        deliver(sink, &NodeReply::RelatedHolds { rows: holds.iter().map(|hold| hold_row(position, hold)).collect() })
    })
}

fn hold_row(position: Position, hold: &RelatedHold) -> RelatedHoldRow {
    RelatedHoldRow {
        height: position.height(),
        index: position.index(),
        id: hold.id.to_string(),
        pending: hold.pending.encode(),
        memo: hold.memo.clone(),
        metadata: pairs(&hold.metadata),
        capture_metadata: pairs(&hold.capture_metadata),
    }
}
