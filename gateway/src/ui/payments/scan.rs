//! Finds the rows that pass a filter, newest first, in steps of bounded work.
//!
//! The node supplies candidates. States, and the amounts of holds, are read for a whole step at once and tested here.

use std::sync::Arc;

use raftbank_client::api::{LineFilter, LineSearch, SEARCH_ROWS_MAX, SearchEnd, SearchQuery};
use raftbank_client::ledger::{Account, LineKind};
use raftbank_client::{ApiError, Matcher, NodeClient, SearchPage};

use super::filter::{Filter, Type};
use super::row::Row;
use crate::caller::Caller;
use crate::tokens::Token;
use crate::ui::payment_state::State;

/// The page size.
pub const PAGE_ROWS: usize = 50;
/// The candidates of each step of one page. Most pages are full after the first.
const CANDIDATES: [u32; 7] = [128, 512, 1_000, 1_000, 1_000, 1_000, 1_000];
/// A page ends once the node has examined this many requests for it.
const EXAMINED_MAX: u64 = 200_000;

/// A search in progress.
pub struct Scan {
    client: NodeClient,
    token: Arc<Token>,
    filter: Filter,
    /// What the node is asked next.
    search: LineSearch,
}

impl Scan {
    /// The caller has made sure that the node is up to date.
    pub fn new(caller: &Caller, filter: Filter) -> Self {
        let (rights, [from, to]) = (&caller.token.rights, filter.span());
        let account = filter.account.as_ref().map(Account::as_str).or(rights.only_account()).map(str::to_owned);
        let query = SearchQuery { account, from, to, before: filter.before, ..SearchQuery::default() };
        let search = if rights.sees_all() {
            LineSearch { query: SearchQuery { text: filter.text.clone(), ..query }, filter: candidates(&filter) }
        } else {
            // The node matches whole requests, and its cursor shows where its work ran out. So it gets none of the
            // criteria that could be guesses about others.
            let text = if query.account.is_some() { "" } else { rights.common_prefix() }.to_owned();
            SearchQuery { text, ..query }.into()
        };
        Self { client: caller.client(), token: Arc::clone(&caller.token), filter, search }
    }

    /// One page, and where to go on. If it is not full and has a cursor, its work has run out.
    ///
    /// # Errors
    /// No node responds.
    pub async fn page(mut self) -> Result<(Vec<Row>, SearchEnd), ApiError> {
        let (mut rows, mut end) = (Vec::new(), SearchEnd { next: None, time_ms: 0, examined: 0 });
        for limit in CANDIDATES {
            let (more, reached) = self.step(limit).await?;
            rows.extend(more);
            end = SearchEnd { examined: end.examined + reached.examined, ..reached };
            if end.next.is_none() || rows.len() > PAGE_ROWS || end.examined >= EXAMINED_MAX {
                break;
            }
        }
        if rows.len() > PAGE_ROWS {
            rows.truncate(PAGE_ROWS);
            let last = &rows[PAGE_ROWS - 1].moved;
            (end.next, end.time_ms) = (Some((last.height, last.index)), last.time_ms);
        }
        Ok((rows, end))
    }

    /// The matches among up to `limit` further candidates. The scan is complete when it returns no cursor.
    ///
    /// # Errors
    /// No node responds.
    pub async fn step(&mut self, limit: u32) -> Result<(Vec<Row>, SearchEnd), ApiError> {
        let rights = &self.token.rights;
        self.search.query.limit = limit.min(SEARCH_ROWS_MAX);
        let SearchPage { mut rows, end } = self.client.search_lines(self.search.clone()).await?;
        self.search.query.before = end.next;
        if !rights.sees_all() {
            let query = SearchQuery { text: self.filter.text.clone(), ..self.search.query.clone() };
            let sees = |account: &Account| rights.sees(account);
            let matcher = Matcher::new(&query).restricted(&sees, false);
            rows.retain_mut(|row| {
                rights.redact_control(&mut row.entry.request);
                rights.sees_request(&row.entry.request, &row.lines()) && matcher.matches_row(row)
            });
        }
        let mut rows = Row::read(&self.client, rights, &rows).await?;
        rows.retain(|row| self.filter.admits(row));
        Ok((rows, end))
    }
}

/// Criteria that every match meets, and that a node can test without knowing its state.
fn candidates(filter: &Filter) -> LineFilter {
    let money = Vec::from_iter(LineKind::ALL.into_iter().filter(|kind| *kind != LineKind::Open));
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
    LineFilter {
        kinds: kinds.iter().map(|kind| *kind as u8).collect(),
        asset: filter.asset.map(|asset| asset.to_string()),
        amount_min: filter.min.map(|min| min.to_string()),
        amount_max: filter.max.map(|max| max.to_string()),
        is_refused: filter.state.map(|state| state == State::Declined),
        only_forced: filter.kind == Type::Forced,
    }
}
