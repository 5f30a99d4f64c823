//! A page of an account's postings, with running balances and refund totals.

use raftbank_api::{PostingFilter, PostingRow, PostingsPage, ReportPart, ReportRows};
use raftbank_ledger::{Account, Balance};

use super::budget::{Budget, metadata_bytes};
use super::walk::{Candidates, SortKey, Walk};
use super::{Page, refunded};
use crate::span::Bounds;
use crate::{Error, Mention, Moved, Sink, Source, add_up, post};

/// The postings that a statement or history consists of.
pub struct Scope<'a, S> {
    pub walk: Walk<'a, S>,
    pub account: &'a Account,
    pub filter: PostingFilter,
    /// The span's days lie in the closed period. Neither a later refund nor an attempt to backdate may then change the
    /// statement.
    is_closed: bool,
}

impl<'a, S: Source> Scope<'a, S> {
    pub fn new(source: &'a S, account: &'a Account, bounds: Bounds, filter: PostingFilter) -> Result<Self, Error> {
        let is_closed = match bounds.days {
            Some((_, Some(last))) => source.closed_through(bounds.head)?.is_some_and(|closed| last <= closed),
            _ => false,
        };
        let walk = Walk { source, candidates: Candidates::Account(account), bounds, by_date: bounds.days.is_some() };
        Ok(Self { walk, account, filter, is_closed })
    }

    #[inline]
    pub fn hides(&self, mention: &Mention) -> bool {
        self.is_closed && mention.is_period_closed
    }

    /// The number of rows that a request contributes.
    #[inline]
    pub fn rows_of(&self, mention: &Mention) -> u32 {
        match self.filter {
            _ if self.hides(mention) => 0,
            PostingFilter::All => mention.lines,
            PostingFilter::Movements => mention.movements,
        }
    }
}

pub fn page<S: Source>(scope: &Scope<'_, S>, page: &PostingsPage, sink: &impl Sink) -> Result<Page, Error> {
    let (source, first) = (scope.walk.source, SortKey::of(page.cursor));
    let (mut rows, mut balance, mut next) = (Vec::new(), page.balance, None);
    if page.with_metadata && !source.has_metadata()? {
        return Ok((ReportRows::Postings { rows, balance }, None));
    }
    let (mut budget, mut postings) = (Budget::new(page.limit, sink), Vec::new());
    scope.walk.run(first, |key, mention| {
        let mention = mention.filter(|mention| scope.rows_of(mention) > 0);
        // A full page goes on to the next row, so that the last page is known to be the last.
        if budget.is_spent() || (budget.is_full() && mention.is_some()) {
            next = Some(key.cursor(0));
            return Ok(false);
        }
        let Some(mention) = mention else { return budget.spend(1).map(|()| true) };
        let moved = Moved::read(source, mention.position)?;
        budget.read(mention.position, moved.related.len())?;
        postings.clear();
        post(scope.account, &moved, |posting| postings.push(posting));
        let after = add_up(balance, &mut postings);
        check_change(scope.account, mention, after.wrapping_sub(balance))?;
        if !scope.is_closed {
            refunded::fill_in(source, scope.account, &moved, &mut postings, scope.walk.bounds.head)?;
        }
        let selected = postings.drain(..).filter(|posting| scope.filter == PostingFilter::All || posting.change != 0);
        let skip = if key == first { page.cursor.skip as usize } else { 0 };
        for (number, posting) in (0..).zip(selected).skip(skip) {
            if page.with_metadata && posting.metadata.is_empty() {
                continue;
            }
            if budget.is_full() {
                next = Some(key.cursor(number));
                return Ok(false);
            }
            budget.add_row(posting.memo.len() + metadata_bytes(&posting.metadata));
            rows.push(PostingRow::from(posting));
        }
        balance = after;
        Ok(true)
    })?;
    let next = next.map(|cursor| ReportPart::Postings(PostingsPage { cursor, balance, ..page.clone() }));
    Ok((ReportRows::Postings { rows, balance }, next))
}

/// The statement's figures come from the index and its rows from the entries, so the two must agree.
pub fn check_change(account: &Account, mention: &Mention, change: Balance) -> Result<(), Error> {
    if change == mention.change {
        return Ok(());
    }
    let (height, index) = (mention.position.height(), mention.position.index());
    Err(Error::Corrupt(format!(
        "request {index} of block {height} changes the balance of {account} by {change}, but the index says {}",
        mention.change
    )))
}
