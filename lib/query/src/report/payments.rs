//! A page of the payments that match a search, for `find` and the journals.

use raftbank_api::{MovementRow, Payment, PaymentsPage, ReportPart, ReportRows, SearchQuery};
use raftbank_ledger::{Account, EntryLine, Money};

use super::Page;
use super::budget::{Budget, metadata_bytes};
use super::walk::{Candidates, SortKey, Walk};
use crate::day::local_heights;
use crate::headline::{headline_amounts, shares};
use crate::payment::payments_where;
use crate::search::check_size;
use crate::span::Bounds;
use crate::words::Words;
use crate::{Error, Moved, Position, Search, Sink, Source, line_has_metadata, matches_search};

/// A metadata pair with more requests than this counts as common.
const RARE_PAIR_MAX: usize = 10_000;

/// A payment search, validated and planned.
struct Plan<'a> {
    page: &'a PaymentsPage,
    account: Option<Account>,
    /// The criteria for each leg.
    search: Search,
    words: Words,
    /// The criteria in the form of a general search, without the author, which also matches a hold's.
    query: SearchQuery,
    /// The rarest metadata pair.
    pair: Option<&'a (String, String)>,
    /// All requests that may have that pair, unless it is common.
    rare: Option<Vec<Position>>,
}

impl<'a> Plan<'a> {
    fn new(source: &impl Source, bounds: Bounds, page: &'a PaymentsPage) -> Result<Self, Error> {
        let PaymentsPage { text, account, author, amount, metadata, .. } = page.clone();
        let query = SearchQuery { text: text.clone(), account, amount, metadata, ..SearchQuery::default() };
        check_size(&query)?;
        let account = query.account.as_deref().map(Account::parse).transpose()?;
        let words = Words::new(&text);
        let search = Search { text, account: account.clone().filter(|_| !page.with_all_legs), author };
        let mut plan = Self { page, account, search, words, query, pair: page.metadata.first(), rare: None };
        let heights = bounds.dated_heights();
        let span = Position::new(heights.start, 0)..=Position::end_of(heights.end - 1);
        for pair in &page.metadata {
            let limit = plan.rare.as_ref().map_or(RARE_PAIR_MAX, Vec::len);
            let positions = source.first_with_metadata(&pair.0, &pair.1, span.clone(), limit)?;
            if positions.len() < limit {
                plan.pair = Some(pair);
                plan.rare = Some(positions);
            }
        }
        Ok(plan)
    }

    fn candidates(&self) -> Candidates<'_> {
        match (self.pair, &self.account) {
            (Some(pair), account) if account.is_none() || (self.rare.is_some() && !self.page.with_all_legs) => {
                Candidates::Metadata(pair)
            }
            (_, Some(account)) => Candidates::Account(account),
            _ => Candidates::All,
        }
    }

    /// False if the request at this position cannot match.
    fn may_match(&self, position: Position) -> bool {
        self.rare.as_ref().is_none_or(|positions| positions.binary_search(&position).is_ok())
    }

    /// The payments of a request, reduced to the legs that match.
    fn select(&self, moved: &Moved) -> Vec<Payment> {
        let is_wanted = |line: &EntryLine<'_>| line_has_metadata(&moved.entry, line, &self.page.metadata);
        let needs_sums = self.page.amount.is_some() || self.words.has_amount();
        let mut sums = if needs_sums { sums(moved, is_wanted) } else { Vec::new() }.into_iter();
        let is_amount =
            |money: &Money| self.page.amount.as_ref().is_none_or(|text| money.asset.amount(text) == Ok(money.amount));
        let mut payments = payments_where(moved, is_wanted);
        payments.retain_mut(|payment| {
            let mut parts = std::mem::take(&mut payment.parts);
            parts.retain(|part| {
                let sums = sums.next().unwrap_or([part.amount; 2]);
                (is_amount(&part.amount) || sums.iter().any(is_amount))
                    && self.search.matches_words(&self.words, payment, part, &sums)
            });
            payment.parts = parts;
            !(payment.parts.is_empty() || self.page.with_metadata && payment.metadata.is_empty())
        });
        payments
    }
}

/// For each leg of [`payments_where`], the amounts that it is a share of: that of its step, and that of the request
/// unless one step has that. Empty if there is only one leg.
fn sums(moved: &Moved, is_wanted: impl Fn(&EntryLine<'_>) -> bool) -> Vec<[Money; 2]> {
    let mut lines = moved.lines();
    let mut sums = Vec::new();
    lines.retain(|line| line.moved);
    if lines.len() > 1 {
        let of_steps: Vec<_> = shares(&lines).map(|step| headline_amounts(step)[0]).collect();
        let mut wholes = headline_amounts(&lines);
        wholes.retain(|whole| !of_steps.contains(whole));
        for (step, own) in shares(&lines).zip(of_steps) {
            let whole = *wholes.iter().find(|whole| whole.asset == own.asset).unwrap_or(&own);
            sums.extend(step.iter().filter(|line| is_wanted(line)).map(|_| [own, whole]));
        }
    }
    sums
}

pub fn page(source: &impl Source, bounds: Bounds, page: &PaymentsPage, sink: &impl Sink) -> Result<Page, Error> {
    let plan = Plan::new(source, bounds, page)?;
    let mut budget = Budget::new(page.limit, sink);
    let mut rows = Vec::new();
    let mut next = None;
    let mut blocks_done = 0;
    let blocks = bounds.end.saturating_sub(bounds.start);
    if page.with_metadata && !source.has_metadata()? {
        return Ok((ReportRows::Payments { rows, blocks: (blocks, blocks) }, None));
    }
    let candidates = plan.candidates();
    let knows_movements = matches!(candidates, Candidates::Account(_)) && !page.with_all_legs;
    Walk { source, candidates, bounds, by_date: true }.run(SortKey::of(page.cursor), |key, mention| {
        if budget.is_spent() || budget.is_full() {
            next = Some(key.cursor(0));
            return Ok(false);
        }
        if !mention.is_some_and(|mention| plan.may_match(key.position) && (mention.movements > 0 || !knows_movements)) {
            return budget.spend(1).map(|()| true);
        }
        let moved = Moved::read(source, key.position)?;
        budget.read(key.position, moved.related.len())?;
        if moved.date().number() != key.day {
            return Ok(true);
        }
        blocks_done = moved.height.saturating_sub(bounds.start).min(blocks);
        for payment in plan.select(&moved) {
            // Each leg counts as a row, and the metadata once.
            let mut shared_bytes = metadata_bytes(&payment.metadata);
            for part in &payment.parts {
                budget.add_row(part.memo.len() + std::mem::take(&mut shared_bytes));
            }
            rows.push(payment);
        }
        Ok(true)
    })?;
    let blocks = (if next.is_some() { blocks_done } else { blocks }, blocks);
    let next = next.map(|cursor| ReportPart::Payments(PaymentsPage { cursor, ..page.clone() }));
    Ok((ReportRows::Payments { rows, blocks }, next))
}

/// The requests with the search's text and metadata that moved no money, such as holds and opened accounts.
pub fn other_requests(
    source: &impl Source,
    bounds: Bounds,
    page: &PaymentsPage,
    sink: &impl Sink,
) -> Result<Page, Error> {
    let plan = Plan::new(source, bounds, page)?;
    let mut budget = Budget::new(page.limit, sink);
    let mut rows = Vec::new();
    let mut next = None;
    let candidates = match (plan.pair, &plan.account) {
        (Some(pair), _) => Candidates::Metadata(pair),
        (None, _) if page.text.is_empty() => return Ok((ReportRows::OtherRequests(rows), None)),
        (None, Some(account)) => Candidates::Account(account),
        (None, None) => Candidates::All,
    };
    let query = SearchQuery { author: page.author.clone(), ..plan.query };
    let heights = local_heights(source, bounds)?;
    let blocks = Bounds { start: heights.start, end: heights.end, days: None, ..bounds };
    let walk = Walk { source, candidates, bounds: blocks, by_date: false };
    walk.run(SortKey::of(page.cursor), |key, mention| {
        if budget.is_spent() || budget.is_full() {
            next = Some(key.cursor(0));
            return Ok(false);
        }
        // The key of an empty block names no request.
        if mention.is_none() && matches!(candidates, Candidates::All) {
            return budget.spend(1).map(|()| true);
        }
        let moved = Moved::read(source, key.position)?;
        budget.read(key.position, moved.related.len())?;
        let moves_money = moved.lines().iter().any(|line| line.moved);
        if !moves_money && matches_search(&moved, &query) {
            let row = MovementRow::from(&moved);
            budget.add_row(row.entry.len());
            rows.push(row);
        }
        Ok(true)
    })?;
    let next = next.map(|cursor| ReportPart::OtherRequests(PaymentsPage { cursor, ..page.clone() }));
    Ok((ReportRows::OtherRequests(rows), next))
}
