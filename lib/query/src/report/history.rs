//! A page of an account's history in either direction. Unlike a statement, it has no figures and reads only its rows.

use raftbank_api::{HistoryPageReply, HistoryQuery};
use raftbank_ledger::{Account, Asset};

use super::budget::{Budget, metadata_bytes};
use super::postings::{check_change, post_in_zone};
use super::refunded;
use crate::balances::balance_before;
use crate::source::visit;
use crate::wire::asset_row;
use crate::{Error, Moved, Position, Sink, Source, add_up};

/// Reads a page of history. The caller supplies the `asset`, because the index does not know an unused `world`.
///
/// # Errors
/// See [`Error`].
pub fn history_page(
    source: &impl Source,
    query: &HistoryQuery,
    asset: Asset,
    sink: &impl Sink,
) -> Result<HistoryPageReply, Error> {
    let account = Account::parse(&query.account)?;
    let is_reverse = query.is_reverse;
    let head = source.head();
    let mut page = HistoryPageReply { asset: asset_row(asset), rows: Vec::new(), next: None };
    let end = Position::new(head + 1, 0);
    let (start, end) = match is_reverse {
        true => (Position(0), query.after.map_or(end, |(height, index)| Position::new(height, index).min(end))),
        false => (Position::following(query.after), end),
    };
    if start >= end {
        return Ok(page);
    }
    let mut balance = balance_before(source, &account, if is_reverse { end } else { start })?;
    let mut budget = Budget::new(query.limit, sink);
    let mut postings = Vec::new();
    let mut last = None;
    visit(source.mentions(&account, start..=Position(end.0 - 1), is_reverse)?, |mention| {
        if mention.lines == 0 {
            return Ok(true);
        }
        if budget.is_full() || budget.is_spent() {
            page.next = last;
            return Ok(false);
        }
        let moved = Moved::read(source, mention.position)?;
        budget.read(mention.position, moved.related.len())?;
        post_in_zone(source, &account, &moved, &mut postings);
        let before = if is_reverse { balance.wrapping_sub(mention.change) } else { balance };
        let after = add_up(before, &mut postings);
        check_change(&account, mention, after.wrapping_sub(before))?;
        refunded::fill_in(source, &account, &moved, &mut postings, head)?;
        if is_reverse {
            postings.reverse();
        }
        for posting in postings.drain(..) {
            budget.add_row(posting.memo.len() + metadata_bytes(&posting.metadata));
            page.rows.push(posting);
        }
        balance = if is_reverse { before } else { after };
        last = Some((moved.height, moved.index));
        Ok(true)
    })?;
    Ok(page)
}
