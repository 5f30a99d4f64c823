//! The lines of an account's history or statement.

use raftbank_ledger::{
    Account, Asset, Balance, Day, Money, Movement, Operation, Outcome, Pending, Request, RequestId, movements,
};

use crate::Moved;

/// A movement that names the account, or a request that names it and moves nothing. Each transfer of a linked one is a
/// posting of its own.
#[derive(Clone, Debug)]
pub struct Posting {
    /// Height of its block.
    pub height: u64,
    /// The request's place in the block.
    pub index: u32,
    /// Its place among linked transfers, from 0.
    pub leg: Option<usize>,
    /// The block's time.
    pub time_ms: u64,
    /// The day that it counts for.
    pub date: Day,
    /// The request's id.
    pub id: RequestId,
    /// Who asked for it; empty if nobody has said so.
    pub by: String,
    /// The request's verb.
    pub verb: &'static str,
    /// What became of the request.
    pub outcome: Outcome,
    /// The pending transfer that it posts or voids.
    pub pending: Option<RequestId>,
    /// What a pending transfer holds from here on.
    pub holds: Option<Money>,
    /// The payment that it gives money back of.
    pub reverses: Option<RequestId>,
    /// What was given back of it, and the last request that did so.
    pub returned: Option<(String, String)>,
    /// The other side, if there is one.
    pub counterpart: Option<Account>,
    /// What its request says about it; a post or void that says nothing has the memo of its pending transfer.
    pub memo: String,
    /// What it did to the account.
    pub change: Balance,
    /// The balance after it.
    pub balance: Balance,
}

/// An account over a span of time.
#[derive(Clone, Debug)]
pub struct Report {
    /// The account.
    pub account: Account,
    /// What it counts.
    pub asset: Asset,
    /// First height.
    pub from: u64,
    /// Last height.
    pub to: u64,
    /// The balance before the first posting.
    pub opening: Balance,
    /// The balance after the last one.
    pub closing: Balance,
    /// What came to the account after the span.
    pub later: Balance,
    /// The span is one of days and ends today, so `later` is the sum of the payments that are dated ahead.
    pub ends_today: bool,
    /// In the order of their value dates if the span is one of days, else in that of the chain.
    pub postings: Vec<Posting>,
    /// How many older ones were left out of them.
    pub left_out: usize,
}

impl Report {
    /// Leaves out all postings but the newest.
    pub fn keep_newest(&mut self, most: usize) {
        let left_out = self.postings.len().saturating_sub(most);
        self.postings.drain(..left_out);
        self.left_out += left_out;
    }

    /// The sum of the payments that are in the current balance but dated after today, unless it is 0 or the span ends earlier.
    pub fn dated_ahead(&self) -> Option<Balance> {
        (self.ends_today && self.later != 0).then_some(self.later)
    }

    /// The postings that changed the balance.
    pub fn movements(&self) -> impl Iterator<Item = &Posting> {
        self.postings.iter().filter(|posting| posting.change != 0)
    }

    /// What came, and what went.
    pub fn sums(&self) -> (Balance, Balance) {
        let changes = || self.postings.iter().map(|posting| posting.change);
        // They lead from one balance to the other, so they fit.
        (changes().filter(|change| *change > 0).sum(), changes().filter(|change| *change < 0).map(Balance::abs).sum())
    }
}

/// Fills in the balances after the postings, and returns the last one.
pub fn add_up(opening: Balance, postings: &mut [Posting]) -> Balance {
    let mut balance = opening;
    for posting in postings {
        // What a node sends can be anything.
        balance = balance.wrapping_add(posting.change);
        posting.balance = balance;
    }
    balance
}

/// The postings of a request that names the account.
pub fn post(account: &Account, moved: &Moved, mut each: impl FnMut(Posting)) {
    let other = |from: &Account, to: &Account| match account {
        _ if account == from => Some(to.clone()),
        _ if account == to => Some(from.clone()),
        _ => None,
    };
    let Moved { height, index, time_ms, entry, hold } = moved;
    let Request { id, by, date, operation } = &entry.request;
    let committed = entry.outcome == Outcome::Committed;
    let blank = Posting {
        height: *height,
        index: *index,
        leg: None,
        time_ms: *time_ms,
        date: date.unwrap_or_else(|| Day::of(*time_ms)),
        id: id.clone(),
        by: by.as_ref().map(ToString::to_string).unwrap_or_default(),
        verb: entry.request.verb(),
        outcome: entry.outcome,
        pending: None,
        holds: None,
        reverses: None,
        returned: None,
        counterpart: None,
        memo: String::new(),
        change: 0,
        balance: 0,
    };
    let hold = hold.as_ref();
    match operation {
        Operation::Open { .. } | Operation::Overdraft { .. } | Operation::Close { .. } => each(blank),
        Operation::Pending { from, to, amount, memo, .. } => {
            let (counterpart, memo) = (other(from, to), memo.clone());
            each(Posting { counterpart, memo, holds: Some(*amount).filter(|_| committed), ..blank });
        }
        Operation::Void { pending } => {
            let counterpart = hold.and_then(|(Pending { from, to, .. }, _)| other(from, to));
            let memo = hold.map(|(_, memo)| memo.clone()).unwrap_or_default();
            each(Posting { counterpart, memo, pending: Some(pending.clone()), ..blank });
        }
        operation => {
            let (pending, reverses) = match operation {
                Operation::Post { pending, .. } => (Some(pending.clone()), None),
                Operation::Reverse { original, .. } => (None, Some(original.id.clone())),
                _ => (None, None),
            };
            let mut legs = 0..;
            movements(operation, hold.map(|(pending, _)| pending), |Movement { from, to, amount, memo }| {
                let leg = legs.next().filter(|_| matches!(operation, Operation::Linked { .. }));
                let Some(counterpart) = other(from, to) else { return };
                let change = match committed {
                    true if account == from => -Balance::from(amount),
                    true => amount.into(),
                    false => 0,
                };
                let memo = hold.filter(|_| memo.is_empty()).map_or(memo, |(_, memo)| memo).to_owned();
                let (pending, reverses) = (pending.clone(), reverses.clone());
                each(Posting { leg, counterpart: Some(counterpart), change, memo, pending, reverses, ..blank.clone() });
            });
        }
    }
}
