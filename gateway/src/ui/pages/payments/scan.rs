//! Finds the rows that pass a filter, newest first, in steps of bounded work.
//!
//! The node supplies candidates. States, and the amounts of holds, are read for a whole step at once and tested here.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbank_client::api::{LineFilter, LineSearch, SEARCH_ROWS_MAX, SearchEnd, SearchQuery, TaggedSearch, When};
use raftbank_client::ledger::{Account, LineKind, accounts_named};
use raftbank_client::payment::State;
use raftbank_client::{ApiError, Calendar, Matcher, Moved, NodeClient, SearchPage, Span};

use super::clauses::clauses;
use super::filter::{Filter, Type};
use super::row::Row;
use crate::caller::Caller;
use crate::rights::Scope;
use crate::tokens::Token;
use crate::ui::shared::month::{day_at, ordinal, span};

/// The page size.
pub const PAGE_ROWS: usize = 50;
/// The candidates of each step of one page. Most pages are full after the first.
const CANDIDATES: [u32; 7] = [128, 512, 1_000, 1_000, 1_000, 1_000, 1_000];
/// A page ends after the step with which the node has examined this many requests for it.
const EXAMINED_MAX: u64 = 20_000;
/// A restricted token's page ends after this time instead.
const RESTRICTED_TIME: Duration = Duration::from_millis(400);

/// A search in progress.
pub struct Scan {
    client: NodeClient,
    token: Arc<Token>,
    filter: Filter,
    pub calendar: Calendar,
    /// What the node is asked next.
    tagged: TaggedSearch,
}

impl Scan {
    /// The caller has made sure that the node is up to date.
    pub fn new(caller: &Caller, calendar: &Calendar, filter: Filter) -> Self {
        let rights = &caller.token.rights;
        let Span { mut from, to } = span(filter.from, filter.to);
        if filter.state == Some(State::FutureDated) {
            // The tag stays when the date has come.
            let tomorrow = day_at(ordinal(calendar.today()) + 1);
            let first = filter.from.unwrap_or(tomorrow).max(tomorrow);
            from = Some(When::Day(filter.to.unwrap_or(first).min(first).number()));
        }
        let account = filter.account.as_ref().and_then(Scope::account).map(String::from);
        let prefix = if account.is_none() { filter.account.clone().map(String::from) } else { None };
        let account = account.or(rights.only_account().map(str::to_owned));
        let query = SearchQuery { account, from, to, before: filter.before, ..SearchQuery::default() };
        let search = if rights.sees_all() {
            LineSearch {
                query: SearchQuery { text: filter.text.clone(), author: filter.author.clone(), ..query },
                filter: candidates(&filter),
            }
        } else {
            // The node matches whole requests, and its cursor shows where its work ran out. So it gets none of the
            // criteria that could be guesses about others.
            let text = if query.account.is_some() { "" } else { rights.common_prefix() }.to_owned();
            SearchQuery { text, ..query }.into()
        };
        let mut tagged = TaggedSearch::from(search);
        tagged.clauses =
            clauses(&filter, !rights.sees_all() || filter.account.is_some(), calendar.time_zone().is_some());
        // An attestation names no account. It is in the list of all requests alone, as completed or declined.
        let has_attestations =
            filter.kind == Type::All && matches!(filter.state, None | Some(State::Completed | State::Declined));
        if prefix.is_some() || !has_attestations {
            tagged.patterns = rights.patterns_within(prefix.as_slice());
            tagged.patterns.retain(|pattern| !pattern.is_empty());
        }
        Self { client: caller.client(), token: Arc::clone(&caller.token), filter, calendar: calendar.clone(), tagged }
    }

    /// One page, and where to go on. If it is not full and has a cursor, its work has run out. `head` is the
    /// height of the chain.
    ///
    /// # Errors
    /// No node responds.
    pub async fn page(mut self, head: u64) -> Result<(Vec<Row>, SearchEnd), ApiError> {
        let mut rows = Vec::new();
        let mut end = SearchEnd { next: None, time_ms: 0, examined: 0 };
        let began = Instant::now();
        let is_restricted = !self.token.rights.sees_all();
        for step in 0.. {
            // Tags also cover the steps that a restricted token may not see. So its cursor must neither count the
            // candidates nor point at one.
            let jitter = if is_restricted && step > 0 { began.elapsed().subsec_micros() % 500 } else { 0 };
            let (more, reached) = self.step(CANDIDATES.get(step).unwrap_or(&SEARCH_ROWS_MAX) - jitter).await?;
            rows.extend(more);
            end = SearchEnd { examined: end.examined + reached.examined, ..reached };
            let Some(next) = end.next else { break };
            if rows.len() > PAGE_ROWS {
                break;
            }
            if is_restricted && step > 0 && began.elapsed() >= RESTRICTED_TIME {
                let next = rounded(next, self.filter.before.unwrap_or((u64::MAX, 0)).min((head + 1, 0)));
                rows.retain(|row: &Row| (row.moved.height, row.moved.index) >= next);
                end.next = Some(next);
                end.time_ms = 0;
                break;
            }
            if !is_restricted && (step + 1 == CANDIDATES.len() || end.examined >= EXAMINED_MAX) {
                break;
            }
        }
        if rows.len() > PAGE_ROWS {
            rows.truncate(PAGE_ROWS);
            let last = &rows[PAGE_ROWS - 1].moved;
            end.next = Some((last.height, last.index));
            end.time_ms = last.time_ms;
        }
        Ok((rows, end))
    }

    /// The matches among up to `limit` further candidates. The scan is complete when it returns no cursor.
    ///
    /// # Errors
    /// No node responds.
    pub async fn step(&mut self, limit: u32) -> Result<(Vec<Row>, SearchEnd), ApiError> {
        let rights = &self.token.rights;
        self.tagged.search.query.limit = limit.min(SEARCH_ROWS_MAX);
        let SearchPage { mut rows, end } = self.client.search_tagged(self.tagged.clone()).await?;
        self.tagged.search.query.before = end.next;
        if !rights.sees_all() {
            let Filter { text, author, .. } = self.filter.clone();
            let query = SearchQuery { text, author, ..self.tagged.search.query.clone() };
            let sees = |account: &Account| rights.sees(account);
            let matcher = Matcher::new(&query).restricted(&sees);
            rows.retain_mut(|row| {
                rights.redact_row(row);
                rights.sees_row(row) && matcher.matches_row(row)
            });
        }
        let focus = self.filter.account.as_ref();
        // The node takes patterns only as a hint.
        if let Some(prefix) = focus.filter(|scope| scope.account().is_none()) {
            rows.retain(|row| names_any(row, |account| prefix.covers(account.as_str()) && rights.sees(account)));
        }
        let mut rows = Row::read(&self.client, rights, &self.calendar, focus, &rows).await?;
        rows.retain(|row| self.filter.admits(row));
        Ok((rows, end))
    }
}

/// Whether a request names one of these accounts.
fn names_any(row: &Moved, is_wanted: impl Fn(&Account) -> bool) -> bool {
    let mut is_named = row.lines().iter().flat_map(|line| line.accounts()).any(&is_wanted);
    accounts_named(&row.entry.request.operation, None, |account| is_named |= is_wanted(account));
    is_named
}

/// Moves a cursor back towards `start` by up to an eighth of the way, to a round position.
fn rounded(cursor: (u64, u32), start: (u64, u32)) -> (u64, u32) {
    let [cursor, start] = [cursor, start].map(|(height, index)| height << 16 | u64::from(index.min(0xffff)));
    let round = cursor.next_multiple_of(1 << (start.saturating_sub(cursor) / 8).max(1).ilog2());
    (round >> 16, u32::from(round as u16))
}

/// Criteria that every match meets, and that a node can test without tags.
fn candidates(filter: &Filter) -> LineFilter {
    let money: Vec<_> = LineKind::ALL.into_iter().filter(|kind| *kind != LineKind::Open).collect();
    let kinds = match (filter.state, filter.kind) {
        (Some(State::Pending | State::AwaitingApproval | State::PartlyCaptured | State::Expired), _) => {
            &[LineKind::Hold]
        }
        (_, Type::Of(kinds)) => kinds,
        (Some(State::Voided), _) => &[LineKind::Hold, LineKind::Void],
        (Some(State::Captured), _) => &[LineKind::Hold, LineKind::Capture, LineKind::PartialCapture],
        (_, Type::Payments | Type::Forced) => &money[..],
        (_, Type::All) => &[],
    };
    // The node would test the amount of the whole request.
    let (min, max) = if filter.account.is_none() { (filter.min, filter.max) } else { (None, None) };
    LineFilter {
        kinds: kinds.iter().map(|kind| *kind as u8).collect(),
        asset: filter.asset.map(|asset| asset.to_string()),
        amount_min: min.map(|min| min.to_string()),
        amount_max: max.map(|max| max.to_string()),
        is_refused: filter.state.map(|state| state == State::Declined),
        only_forced: filter.kind == Type::Forced,
    }
}

#[test]
fn rounded_cursor_advances_but_hides_its_request() {
    assert_eq!([(130, 7), (131, 0), (190, 99)].map(|cursor| rounded(cursor, (1_000, 0))), [(192, 0); 3]);
    assert_eq!([rounded((5, 1_001), (5, 8_000)), rounded((5, 1), (5, 2))], [(5, 1_024), (5, 1)]);
}
