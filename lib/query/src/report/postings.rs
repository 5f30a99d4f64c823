//! A page of an account's postings, with running balances and refund totals.

use raftbank_api::{Posting, PostingFilter, PostingsPage, ReportPart, ReportRows};
use raftbank_ledger::{Account, Balance};

use super::budget::{Budget, metadata_bytes};
use super::unmoved::Unmoved;
use super::walk::{Candidates, Lookahead, SortKey, Walk};
use super::{Page, refunded};
use crate::day::{block_day, other_day};
use crate::span::Bounds;
use crate::{Error, Mention, Moved, Sink, Source, add_up, post};

/// The postings that a statement or history consists of.
pub struct Scope<'a, S> {
    pub walk: Walk<'a, S>,
    pub account: &'a Account,
    pub filter: PostingFilter,
    /// In a span of days, the lines that belong to their block's local day. `walk` then supplies only the others.
    pub unmoved: Option<Unmoved<'a, S>>,
    /// The span's days lie in the closed period, so a later refund must not change the statement.
    is_closed: bool,
}

impl<'a, S: Source> Scope<'a, S> {
    pub fn new(source: &'a S, account: &'a Account, bounds: Bounds, filter: PostingFilter) -> Result<Self, Error> {
        let is_closed = match bounds.days {
            Some((_, Some(last))) => source.closed_through(bounds.head)?.is_some_and(|closed| last <= closed),
            _ => false,
        };
        let walk = Walk { source, candidates: Candidates::Account(account), bounds, by_date: bounds.days.is_some() };
        let unmoved = bounds.days.map(|_| Unmoved::new(source, account, bounds)).transpose()?;
        Ok(Self { walk, account, filter, unmoved, is_closed })
    }

    /// The lines of `unmoved`, if they are rows.
    pub fn unmoved_rows(&self) -> Option<&Unmoved<'a, S>> {
        self.unmoved.as_ref().filter(|_| self.filter == PostingFilter::All)
    }

    /// The number of rows that a request contributes.
    #[inline]
    pub fn rows_of(&self, mention: &Mention) -> u32 {
        match self.filter {
            PostingFilter::All => mention.lines,
            PostingFilter::Movements => mention.movements,
        }
    }

    /// Like [`Walk::run`], merged with [`Scope::unmoved_rows`]. A mention has only the lines that are listed under its
    /// key, so a transaction that pays and places a hold comes twice if its local day is not its day in UTC.
    pub fn run(
        &self,
        first: SortKey,
        mut each: impl FnMut(SortKey, Option<&Mention>) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let Some(unmoved) = self.unmoved_rows() else { return self.walk.run(first, each) };
        let mut unmoved = Lookahead::new(unmoved.from(first)?);
        let mut take_through = |last: Option<SortKey>| -> Result<Option<(SortKey, Mention)>, Error> {
            let Some(&mention) = unmoved.peek()?.first() else { return Ok(None) };
            let key = SortKey { day: mention.day.number(), position: mention.position };
            let is_due = last.is_none_or(|last| key <= last);
            unmoved.consumed += usize::from(is_due);
            Ok(is_due.then_some((key, mention)))
        };
        let mut goes_on = true;
        self.walk.run(first, |key, mention| {
            let mut listed = mention.map(|mention| Mention { lines: mention.dated_lines(), ..*mention });
            while let Some((other_key, other)) = take_through(Some(key))? {
                if other_key == key {
                    listed = Some(listed.map_or(other, |moved| Mention { lines: moved.lines + other.lines, ..moved }));
                    break;
                }
                goes_on = each(other_key, Some(&other))?;
                if !goes_on {
                    return Ok(false);
                }
            }
            goes_on = each(key, listed.as_ref())?;
            Ok(goes_on)
        })?;
        while goes_on && let Some((key, mention)) = take_through(None)? {
            goes_on = each(key, Some(&mention))?;
        }
        Ok(())
    }
}

pub fn page<S: Source>(scope: &Scope<'_, S>, page: &PostingsPage, sink: &impl Sink) -> Result<Page, Error> {
    let source = scope.walk.source;
    let first = SortKey::of(page.cursor);
    let mut rows = Vec::new();
    let mut balance = page.balance;
    let mut next = None;
    if page.with_metadata && !source.has_metadata()? {
        return Ok((ReportRows::Postings { rows, balance }, None));
    }
    let mut budget = Budget::new(page.limit, sink);
    let mut postings = Vec::new();
    scope.run(first, |key, mention| {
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
        post_in_zone(source, scope.account, &moved, &mut postings);
        postings.retain(
            |posting| if posting.change == 0 { mention.lines > mention.movements } else { mention.movements > 0 },
        );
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
            rows.push(posting);
        }
        balance = after;
        Ok(true)
    })?;
    let next = next.map(|cursor| ReportPart::Postings(PostingsPage { cursor, balance, ..page.clone() }));
    Ok((ReportRows::Postings { rows, balance }, next))
}

/// Appends a request's postings, each under the day on which it is listed.
pub fn post_in_zone(source: &impl Source, account: &Account, moved: &Moved, postings: &mut Vec<Posting>) {
    post(account, moved, |mut posting| {
        if posting.change == 0 {
            posting.date = other_day(&moved.entry, moved.time_ms).unwrap_or_else(|| block_day(source, moved.time_ms));
        }
        postings.push(posting);
    });
}

/// The statement's figures come from the index and its rows from the entries, so the two must agree.
pub fn check_change(account: &Account, mention: &Mention, change: Balance) -> Result<(), Error> {
    if change == mention.change {
        return Ok(());
    }
    let height = mention.position.height();
    let index = mention.position.index();
    Err(Error::Corrupt(format!(
        "request {index} of block {height} changes the balance of {account} by {change}, but the index says {}",
        mention.change
    )))
}
