//! The requests that touched an account, or all that moved money: the rows of histories, statements and searches.

use std::collections::BTreeMap;

use raftbank_api::{MovedReply, MovementRow, NodeReply};
use raftbank_ledger::{
    Account, Books, Day, Entry, Header, Operation, Outcome, Pending, Request, RequestId, accounts_named, postings,
};

use crate::blocks::walk;
use crate::proofs::proven_tree;
use crate::source::deliver;
use crate::span::{Bounds, Part, Span};
use crate::{Error, Sink, Source};

/// Movements of one reply. Its requests are those of one block, and what is told beside them fits, too.
const ROWS_MAX: usize = 4_096;

/// Pending transfers as they were made, with their memos: a post or a void does not say itself whose money it is about. Those
/// that have ended are kept for who comes too late.
#[derive(Default)]
pub struct Holds(BTreeMap<RequestId, (Pending, String)>);

impl Holds {
    /// The pending transfer that this request posts or voids, or would; one that it makes is remembered.
    pub fn of(&mut self, Entry { request, outcome }: &Entry, time_ms: u64) -> Option<(Pending, String)> {
        match &request.operation {
            Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes } if *outcome == Outcome::Committed => {
                let not_by = request.by.clone().filter(|_| *four_eyes);
                let pending = Pending::new(from.clone(), to.clone(), *amount, time_ms.saturating_add(*timeout_ms));
                self.0.insert(request.id.clone(), (Pending { not_by, ..pending }, memo.clone()));
                None
            }
            Operation::Post { pending, .. } | Operation::Void { pending } => self.0.get(pending).cloned(),
            _ => None,
        }
    }
}

/// The day that a request counts for.
pub fn day(request: &Request, time_ms: u64) -> Day {
    request.date.unwrap_or_else(|| Day::of(time_ms))
}

/// Sends the requests of a span that name an account, or all that move money.
pub fn stream(
    source: &impl Source,
    account: Option<Account>,
    span: Span,
    after: Option<(u64, u32)>,
    head: u64,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let bounds = span.bounds(source, head)?;
    let last = bounds.last(head);
    let (mut books, mut holds, mut header) = (Books::default(), Holds::default(), None);
    let mut moved = MovedReply { from: 0, to: last, before: 0, after: 0, state: None };
    if let Bounds::Blocks(from, _) = bounds {
        moved.from = from;
    }
    walk(source, last, sink, |block| {
        let Header { height, time_ms, .. } = block.header;
        let mut rows = Vec::new();
        for (index, entry) in (0..).zip(&block.entries) {
            let hold = holds.of(entry, time_ms);
            let (operation, pending) = (&entry.request.operation, hold.as_ref().map(|(pending, _)| pending));
            let is_meant = match &account {
                Some(account) => {
                    let mut named = false;
                    accounts_named(operation, pending, |other| named |= other == account);
                    named
                }
                None => operation.moves_money() && entry.outcome == Outcome::Committed,
            };
            if !is_meant {
                continue;
            }
            let part = bounds.part(height, day(&entry.request, time_ms));
            if part == Part::Within {
                if after.is_none_or(|after| (height, index) > after) {
                    let hold = hold.map(|(pending, memo)| (pending.encode(), memo));
                    rows.push(MovementRow { height, index, time_ms, entry: entry.encode(), hold });
                }
            } else if let Some(account) = &account
                && entry.outcome == Outcome::Committed
            {
                let sum = if part == Part::Before { &mut moved.before } else { &mut moved.after };
                postings(operation, pending, |other, change| *sum += if other == account { change } else { 0 });
            }
        }
        if account.is_some() {
            books.apply(&block);
        }
        header = Some(block.header);
        while !rows.is_empty() {
            let rest = rows.split_off(rows.len().min(ROWS_MAX));
            deliver(sink, &NodeReply::Movements { rows: std::mem::replace(&mut rows, rest) })?;
        }
        Ok(())
    })?;
    if let (Some(account), Some(header)) = (&account, header) {
        proven_tree(&books, &header)?;
        moved.state = books.account(account).map(|state| state.encode());
    }
    Ok(NodeReply::Moved(moved))
}
