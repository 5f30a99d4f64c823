//! Searches, newest first. Candidates come from the index of metadata, the index of an account, or else a scan of the
//! blocks. One call does a bounded amount of work and says where to go on.

use std::ops::RangeInclusive;

use raftbank_api::{ACCOUNT_METADATA_KEY, FailKind, NodeReply, SEARCH_ROWS_MAX, SearchEnd, SearchQuery};
use raftbank_ledger::{
    Account, Day, Entry, METADATA_PAIRS_MAX, Money, Operation, Outcome, Pending, accounts_named, movements,
};

use crate::blocks::decoded;
use crate::movements::{Rows, ended_hold};
use crate::span::{Bounds, Span};
use crate::{Error, Moved, Position, Sink, Source};

/// The work of one call, in requests that are read in sequence: about a fifth of a second.
const BUDGET: u64 = 200_000;
/// What a random read costs, in the same unit.
const READ_COST: u64 = 40;
/// No text in a request is longer.
const TEXT_BYTES_MAX: usize = 1_024;
/// Pairs of metadata with more index rows than this count as equally common.
const PROBE_ROWS_MAX: u64 = 2_000;

struct Search<'a, S, K> {
    source: &'a S,
    query: &'a SearchQuery,
    text: String,
    account: Option<&'a Account>,
    bounds: Bounds,
    rows: Rows<'a, S, K>,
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

pub fn search(source: &impl Source, query: &SearchQuery, sink: &impl Sink) -> Result<NodeReply, Error> {
    check_size(query)?;
    let account = query.account.as_deref().map(Account::parse).transpose()?;
    let bounds = Span { from: query.from, to: query.to }.bounds(source, source.head())?;
    let mut search = Search {
        source,
        query,
        text: query.text.to_lowercase(),
        account: account.as_ref(),
        bounds,
        rows: Rows::new(source, sink),
        found: 0,
        spent: 0,
        end: SearchEnd { next: None, time_ms: 0, examined: 0 },
    };
    if let Some(span) = search.positions()? {
        match (rarest_pair(source, query, &span)?, &account) {
            (Some((key, value)), _) => {
                source.with_metadata(key, value, span, &mut |position| search.visit_at(position))?
            }
            (None, Some(account)) => crate::source::visit(source.mentions(account, span, true)?, |mention| {
                search.visit_at(mention.position)
            })?,
            (None, None) => search.scan(span)?,
        }
    }
    search.rows.flush()?;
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
    let (mut rarest, mut fewest) = (query.metadata.first(), PROBE_ROWS_MAX);
    for pair in query.metadata.iter().filter(|_| query.metadata.len() > 1) {
        let mut rows = 0;
        source.with_metadata(&pair.0, &pair.1, span.clone(), &mut |_| {
            rows += 1;
            Ok(rows < fewest)
        })?;
        if rows < fewest {
            (rarest, fewest) = (Some(pair), rows);
        }
    }
    Ok(rarest)
}

impl<S: Source, K: Sink> Search<'_, S, K> {
    /// The part of the chain that can hold a match. Payments may be dated into a span from outside its blocks.
    fn positions(&self) -> Result<Option<RangeInclusive<Position>>, Error> {
        let Bounds { start, end, .. } = self.bounds;
        let dated = crate::dated::extent(self.source, self.account, self.bounds)?;
        let (first, end) =
            dated.map_or((start, end), |(first, last)| (start.min(first.height()), end.max(last.height() + 1)));
        let before = self.query.before.map_or(u64::MAX, |(height, index)| Position::new(height, index).0);
        let (first, end) = (Position::new(first, 0), Position::new(end, 0).0.min(before));
        Ok((first.0 < end).then(|| first..=Position(end - 1)))
    }

    fn scan(&mut self, span: RangeInclusive<Position>) -> Result<(), Error> {
        for height in (span.start().height()..=span.end().height()).rev() {
            let block = decoded(self.source, height)?;
            self.spent += READ_COST / 4;
            for (index, entry) in block.entries.iter().enumerate().rev() {
                let position = Position::new(height, u32::try_from(index).expect("blocks are bounded"));
                if span.contains(&position) && !self.visit(position, block.header.time_ms, entry)? {
                    return Ok(());
                }
            }
            // Also after a block without requests.
            (self.end.next, self.end.time_ms) = (Some((height, 0)), block.header.time_ms);
            if self.is_spent() {
                break;
            }
        }
        Ok(())
    }

    fn is_spent(&self) -> bool {
        self.spent >= BUDGET || self.found >= self.query.limit.clamp(1, SEARCH_ROWS_MAX)
    }

    fn visit_at(&mut self, position: Position) -> Result<bool, Error> {
        self.spent += READ_COST;
        let (time_ms, entry) = self.source.entry(position)?;
        self.visit(position, time_ms, &entry)
    }

    /// Returns whether to go on.
    fn visit(&mut self, position: Position, time_ms: u64, entry: &Entry) -> Result<bool, Error> {
        if self.matches(position, time_ms, entry)? {
            self.rows.push(position, time_ms, entry)?;
            self.found += 1;
        }
        self.spent += 1;
        self.end =
            SearchEnd { next: Some((position.height(), position.index())), time_ms, examined: self.end.examined + 1 };
        Ok(!self.is_spent())
    }

    fn matches(&mut self, position: Position, time_ms: u64, entry: &Entry) -> Result<bool, Error> {
        if !self.bounds.admits(Some(entry.request.date.unwrap_or_else(|| Day::of(time_ms))))
            || !has_labels(entry, self.query)
        {
            return Ok(false);
        }
        if self.text.is_empty() && self.query.amount.is_none() && self.account.is_none() {
            return Ok(true);
        }
        let hold = ended_hold(self.source, entry, position)?;
        self.spent += if hold.is_some() { READ_COST } else { 0 };
        Ok(has_content(entry, hold.as_ref(), &self.text, self.query))
    }
}

/// Whether a request meets every criterion of a search, apart from its period.
pub fn matches_search(row: &Moved, query: &SearchQuery) -> bool {
    has_labels(&row.entry, query) && has_content(&row.entry, row.hold.as_ref(), &query.text.to_lowercase(), query)
}

/// The criteria that need no further read: metadata and author.
fn has_labels(entry: &Entry, query: &SearchQuery) -> bool {
    let request = &entry.request;
    let has_pair = |(key, value): &(String, String)| match key.as_str() {
        "" => request.metadata.iter().any(|(_, found)| found.to_lowercase() == value.to_lowercase()),
        ACCOUNT_METADATA_KEY => described_account(entry).is_some_and(|account| account.as_str() == value),
        key => request.metadata.get(key) == Some(value),
    };
    query.metadata.iter().all(has_pair)
        && query.author.as_ref().is_none_or(|author| request.by.as_ref().is_some_and(|by| by.as_str() == author))
}

/// Text, account and amount. `hold` is the one that the request ends, with its memo; `text` is in lower case.
fn has_content(entry: &Entry, hold: Option<&(Pending, String)>, text: &str, query: &SearchQuery) -> bool {
    let request = &entry.request;
    let (pending, memo) = hold.map(|(pending, memo)| (pending, memo.as_str())).unzip();
    let contains = |found: &str| contains_ignoring_case(found, text);
    let mut has_text = entry.ids().any(|id| contains(id.as_str()))
        || request.metadata.iter().any(|(_, value)| contains(value))
        || memo.is_some_and(contains);
    let (mut has_account, mut has_amount) = (query.account.is_none(), query.amount.is_none());
    accounts_named(&request.operation, pending, |account| {
        has_account |= Some(account.as_str()) == query.account.as_deref();
        has_text = has_text || contains(account.as_str());
    });
    let may_be_amount = text.starts_with(|c: char| c.is_ascii_digit());
    amounts(&request.operation, pending, |money, memo| {
        let is_amount = |text: &str| money.asset.amount(text).is_ok_and(|amount| amount == money.amount);
        has_amount = has_amount || query.amount.as_deref().is_some_and(is_amount);
        has_text = has_text || contains(memo) || may_be_amount && is_amount(text);
    });
    has_text = has_text
        || match &request.operation {
            Operation::Post { pending, .. } | Operation::Void { pending } => contains(pending.as_str()),
            Operation::Reverse { original, .. } => contains(original.id.as_str()),
            Operation::Attest(attestation) => contains(attestation.prefix.as_str()),
            Operation::Transaction(all) => all.ended_holds().chain(all.refunded_ids()).any(|id| contains(id.as_str())),
            _ => false,
        };
    has_text && has_account && has_amount
}

/// The account that an entry opens with metadata.
fn described_account(entry: &Entry) -> Option<&Account> {
    let Operation::Open { account, .. } = &entry.request.operation else { return None };
    (entry.outcome == Outcome::Committed && !entry.request.metadata.is_empty()).then_some(account)
}

/// The pairs under which an entry must be indexed, for [`Source::with_metadata`].
pub fn indexed_pairs(entry: &Entry) -> impl Iterator<Item = (&str, &str)> {
    let pairs = entry.request.metadata.iter().flat_map(|(key, value)| [(key, value), ("", value)]);
    pairs.chain(described_account(entry).map(|account| (ACCOUNT_METADATA_KEY, account.as_str())))
}

/// Every amount that a request moves, holds or releases, with its memo.
fn amounts(operation: &Operation, hold: Option<&Pending>, mut each: impl FnMut(Money, &str)) {
    match operation {
        Operation::Pending { amount, memo, .. } => each(*amount, memo),
        Operation::Void { .. } => hold.iter().for_each(|hold| each(hold.amount, "")),
        Operation::Transaction(transaction) => transaction.lines().iter().for_each(|line| each(line.amount, line.memo)),
        _ => movements(operation, hold, |movement| each(movement.amount, movement.memo)),
    }
}

/// `part` is in lower case. Most texts are ASCII, and need no copy.
fn contains_ignoring_case(text: &str, part: &str) -> bool {
    if part.is_empty() || !text.is_ascii() {
        return text.to_lowercase().contains(part);
    }
    text.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()))
}
