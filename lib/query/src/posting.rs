//! The lines of an account's history or statement.

use raftbank_ledger::{
    Account, Asset, Balance, Day, EntryLine, LineKind, Metadata, Money, Operation, Outcome, RequestId, Step,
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
    /// The kind of step; `None` for a request that opens, closes, freezes or otherwise manages the account. A step that
    /// opens the account, or a draw that moved nothing, has a kind but no amount. So has the refused refund of a draw,
    /// for one of several sources, because the amount would reveal what the others paid.
    pub kind: Option<LineKind>,
    /// The request's outcome.
    pub outcome: Outcome,
    /// The hold that it captures, adjusts or voids, or that a step of a transaction places.
    pub pending: Option<RequestId>,
    /// The amount that it moved, reserved or released, or that a refused request asked for.
    pub amount: Option<Money>,
    /// The amount reserved, if it places a hold.
    pub holds: Option<Money>,
    /// The payment that this refunds.
    pub reverses: Option<RequestId>,
    /// The amount refunded so far, and the id of the latest refund. One of several captures counts as refunded as far
    /// as the refunds of its hold leave nothing for it.
    pub returned: Option<(String, String)>,
    /// The counterparty, if any.
    pub counterpart: Option<Account>,
    /// The memo. A capture, void or refund without one inherits that of its hold or payment.
    pub memo: String,
    /// The request's metadata, completed by that of its hold or payment.
    pub metadata: Metadata,
    /// The change of the account's balance.
    pub change: Balance,
    /// The running balance.
    pub balance: Balance,
    /// Whether its step skips the checks of funds and freezes.
    pub is_forced: bool,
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
        reverses: step.summary().related.cloned(),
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
        // Which source would have got how much is not recorded, and the whole would tell one what the others paid.
        let is_undivided = entry.is_undivided_refund(&line);
        if is_undivided && !pays {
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
