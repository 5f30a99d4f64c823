//! The lines of an account's history or statement.

use raftbank_ledger::{
    Account, Asset, Balance, Day, Line, Metadata, Money, Movement, Operation, Outcome, Pending, Request, RequestId,
    Step, movements,
};

use crate::Moved;

/// One line of an account's history: a movement that involves the account, or a request that names it but moves no
/// money. Each leg of a linked transfer is a separate posting.
#[derive(Clone, Debug)]
pub struct Posting {
    /// Height of the containing block.
    pub height: u64,
    /// The request's index in the block.
    pub index: u32,
    /// Zero-based leg index within a linked transfer, or step within a transaction.
    pub leg: Option<usize>,
    /// The block's time.
    pub time_ms: u64,
    /// The value date.
    pub date: Day,
    /// The request's id.
    pub id: RequestId,
    /// The author; empty if none was recorded.
    pub by: String,
    /// The request's verb.
    pub verb: &'static str,
    /// The request's outcome.
    pub outcome: Outcome,
    /// The hold that it posts or voids, or that a step of a transaction creates.
    pub pending: Option<RequestId>,
    /// The amount reserved, if it creates a hold.
    pub holds: Option<Money>,
    /// The payment that this refunds.
    pub reverses: Option<RequestId>,
    /// The amount refunded so far, and the id of the latest refund.
    pub returned: Option<(String, String)>,
    /// The counterparty, if any.
    pub counterpart: Option<Account>,
    /// The memo. A post or void without one inherits the hold's.
    pub memo: String,
    /// The request's metadata.
    pub metadata: Metadata,
    /// The change of the account's balance.
    pub change: Balance,
    /// The running balance.
    pub balance: Balance,
}

/// An account statement for a range.
#[derive(Clone, Debug)]
pub struct Report {
    /// The account.
    pub account: Account,
    /// The account's asset.
    pub asset: Asset,
    /// First height.
    pub from: u64,
    /// Last height.
    pub to: u64,
    /// The balance before the first posting.
    pub opening: Balance,
    /// The balance after the last one.
    pub closing: Balance,
    /// Net change after the range.
    pub later: Balance,
    /// Whether this is a date range that ends today, in which case `later` is the sum of future-dated payments.
    pub ends_today: bool,
    /// Sorted by value date for a date range, otherwise in chain order.
    pub postings: Vec<Posting>,
    /// Number of older postings omitted.
    pub left_out: usize,
}

impl Report {
    /// Keeps only the newest `most` postings.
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

    /// Total money in and total money out.
    pub fn sums(&self) -> (Balance, Balance) {
        let changes = || self.postings.iter().map(|posting| posting.change);
        // The changes connect two valid balances, so the sums do not overflow.
        (changes().filter(|change| *change > 0).sum(), changes().filter(|change| *change < 0).map(Balance::abs).sum())
    }
}

/// Fills in the running balances and returns the closing balance.
pub fn add_up(opening: Balance, postings: &mut [Posting]) -> Balance {
    let mut balance = opening;
    for posting in postings {
        // A node's data is untrusted, so overflow must not panic.
        balance = balance.wrapping_add(posting.change);
        posting.balance = balance;
    }
    balance
}

/// Calls `each` with the postings that a request produces for the account.
pub fn post(account: &Account, moved: &Moved, mut each: impl FnMut(Posting)) {
    let other = |from: &Account, to: &Account| match account {
        _ if account == from => Some(to.clone()),
        _ if account == to => Some(from.clone()),
        _ => None,
    };
    let Moved { height, index, time_ms, entry, hold, .. } = moved;
    let Request { id, by, date, metadata, operation } = &entry.request;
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
        metadata: metadata.clone(),
        change: 0,
        balance: 0,
    };
    let hold = hold.as_ref();
    match operation {
        Operation::Open { .. }
        | Operation::Overdraft { .. }
        | Operation::Close { .. }
        | Operation::Freeze { .. }
        | Operation::Unfreeze { .. } => each(blank),
        Operation::Transaction(transaction) => {
            for line @ Line { number, step, from, to, amount, .. } in transaction.lines() {
                let Some(counterpart) = other(from, to) else { continue };
                let change = match committed && step.moves_money() {
                    true if account == from => -Balance::from(amount),
                    true => amount.into(),
                    false => 0,
                };
                let (pending, holds, reverses) = match step {
                    Step::Transfer(_) => (None, None, None),
                    Step::Hold { id, .. } => (Some(id.clone()), Some(amount).filter(|_| committed), None),
                    Step::Post { hold, .. } | Step::Void { hold } => (Some(hold.clone()), None, None),
                    Step::Refund { request, .. } => (None, None, Some(request.clone())),
                };
                let (leg, counterpart, memo) = (Some(number), Some(counterpart), moved.memo_of(&line).to_owned());
                each(Posting { leg, counterpart, change, memo, pending, holds, reverses, ..blank.clone() });
            }
        }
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
