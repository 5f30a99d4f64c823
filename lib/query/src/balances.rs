//! Past balances, by height, time or value date.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{AccountsReply, When};
use raftbank_ledger::{Account, AccountState, Balance, Block, Books, Operation, Outcome, postings};

use crate::blocks::walk;
use crate::movements::{Holds, day};
use crate::proofs::proven_tree;
use crate::span::{Part, Span};
use crate::{Error, Sink, Source};

/// All accounts as they were, or one of them. On a day: with all that counts for it or for an earlier one, whenever it was
/// entered.
pub fn accounts_at(
    source: &impl Source,
    only: Option<Account>,
    at: When,
    head: u64,
    sink: &impl Sink,
) -> Result<AccountsReply, Error> {
    if let When::Height(height) = at
        && height > head
    {
        return Err(Error::unknown_block(height));
    }
    let bounds = Span { from: None, to: Some(at) }.bounds(source, head)?;
    let last = bounds.last(head);
    let (mut books, mut holds, mut header) = (Books::default(), Holds::default(), None);
    let (mut later, mut not_yet) = (BTreeMap::<Account, Balance>::new(), BTreeSet::new());
    let mut look = |block: &Block| {
        for entry in &block.entries {
            let hold = holds.of(entry, block.header.time_ms);
            let is_done = entry.outcome == Outcome::Committed;
            if !is_done || bounds.part(block.header.height, day(&entry.request, block.header.time_ms)) != Part::After {
                continue;
            }
            let pending = hold.as_ref().map(|(pending, _)| pending);
            postings(&entry.request.operation, pending, |account, change| {
                *later.entry(account.clone()).or_default() += change;
            });
            if let Operation::Open { account, .. } = &entry.request.operation {
                not_yet.insert(account.clone());
            }
        }
    };
    walk(source, last, sink, |block| {
        look(&block);
        books.apply(&block);
        header = Some(block.header);
        Ok(())
    })?;
    if let Some(header) = header {
        proven_tree(&books, &header)?;
    }
    let accounts = books.accounts().filter(|(account, _)| only.as_ref().is_none_or(|only| only == *account));
    let as_it_was = |(account, state): (&Account, AccountState)| {
        let balance = state.balance - later.get(account).copied().unwrap_or(0);
        let was_there = balance != 0 || !not_yet.contains(account);
        // Overdrafts and closures have no value date: those of today would say nothing about that day.
        let state = if bounds.are_days() { state.with_overdraft(0) } else { state };
        was_there.then(|| (account.as_str().to_owned(), state.with_balance(balance).encode()))
    };
    let accounts = accounts.filter_map(as_it_was).collect();
    Ok(AccountsReply { height: last, accounts })
}
