//! The lines of an account's history or statement.

use raftbank_api::Posting;
use raftbank_ledger::{Account, Asset, Balance, EntryLine, LineKind, Operation, Outcome, Step};

use crate::Moved;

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
        // The opening balance can come from a client's cursor, so overflow must not panic.
        balance = balance.wrapping_add(posting.change);
        posting.balance = balance;
    }
    balance
}

/// Calls `each` with the postings that a request produces for the account.
pub fn post(account: &Account, moved: &Moved, mut each: impl FnMut(Posting)) {
    let Moved { height, index, time_ms, entry, .. } = moved;
    let request = &entry.request;
    let blank = |metadata| Posting {
        height: *height,
        index: *index,
        leg: None,
        time_ms: *time_ms,
        date: moved.date(),
        id: request.id.clone(),
        by: moved.author(),
        verb: request.verb(),
        kind: None,
        outcome: entry.outcome,
        pending: None,
        amount: None,
        holds: None,
        reverses: None,
        returned: None,
        counterpart: None,
        memo: String::new(),
        metadata,
        change: 0,
        balance: 0,
        is_forced: false,
    };
    if request.operation.managed_account() == Some(account) {
        each(blank(request.metadata.clone()));
    }
    let steps = request.transaction().map_or(&[][..], |transaction| &transaction.steps);
    let refunds = entry.refused_refund_parties().map(|(number, named)| (number, &steps[number], named));
    let mut lineless: Vec<_> =
        lineless_steps(&request.operation).chain(refunds).filter(|(.., named)| *named == account).collect();
    lineless.sort_by_key(|(number, ..)| *number);
    let mut lineless = lineless.into_iter().peekable();
    let of_step = |(number, step, _): (usize, &Step, &Account)| Posting {
        reverses: step.summary().related.filter(|_| matches!(step, Step::Refund { .. })).cloned(),
        pending: step.summary().related.filter(|_| !matches!(step, Step::Refund { .. })).cloned(),
        is_forced: step.is_forced(),
        leg: Some(number),
        kind: Some(step.summary().kind),
        memo: step.memo().to_owned(),
        ..blank(request.metadata.clone())
    };
    let post_line = |line: EntryLine<'_>| {
        while let Some(step) = lineless.next_if(|(number, ..)| *number < line.step) {
            each(of_step(step));
        }
        let pays = *line.from == *account;
        let receives = *line.to == *account;
        if !pays && !receives {
            return;
        }
        // Which source would have got or paid how much is not recorded, and the whole would tell one what the others
        // have. So only the payee gets the amount.
        let is_undivided = line.is_undivided;
        let is_payee = if line.kind == LineKind::Refund { pays } else { receives };
        if is_undivided && !is_payee {
            return each(of_step((line.step, &steps[line.step], account)));
        }
        let direction = if line.moved { Balance::from(receives) - Balance::from(pays) } else { 0 };
        let is_reserved = line.kind == LineKind::Hold && entry.outcome == Outcome::Committed;
        each(Posting {
            leg: request.operation.has_steps().then_some(line.step),
            // A refund names its payment instead, and a single hold has the request's id.
            pending: line
                .hold
                .filter(|hold| line.refunds.is_none() && (line.kind != LineKind::Hold || **hold != request.id))
                .cloned(),
            kind: Some(line.kind),
            amount: Some(line.amount),
            holds: is_reserved.then_some(line.amount),
            reverses: line.refunds.cloned(),
            counterpart: (!is_undivided).then(|| Account::clone(if pays { &line.to } else { &line.from })),
            memo: line.memo.to_owned(),
            change: direction * Balance::from(line.amount),
            is_forced: line.is_forced,
            ..blank(moved.metadata_of(&line))
        });
    };
    entry.for_each_line(|id| moved.related_hold(id), post_line);
    for step in lineless {
        each(of_step(step));
    }
}

/// The steps of a recorded transaction that name an account in no line, with their numbers and that account: opens, and
/// draws that moved nothing.
pub fn lineless_steps(operation: &Operation) -> impl Iterator<Item = (usize, &Step, &Account)> {
    let transaction = if let Operation::Transaction(transaction) = operation { Some(transaction) } else { None };
    transaction.into_iter().flat_map(|transaction| {
        transaction.steps.iter().enumerate().flat_map(move |(number, step)| {
            let (many, one) = match step {
                Step::Open { account, .. } => (&[][..], Some(account)),
                _ if !transaction.effects_of(number).is_empty() => (&[][..], None),
                Step::Draw { from, to, amount: None, .. } => (&from[..], Some(to)),
                // It was refused, and has a line from its last source.
                Step::Draw { from, .. } => (&from[..from.len() - 1], None),
                _ => (&[][..], None),
            };
            many.iter().chain(one).map(move |account| (number, step, account))
        })
    })
}
