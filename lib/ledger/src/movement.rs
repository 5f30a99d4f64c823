//! Which money a request moves, and which accounts it names.

use crate::amount::Balance;
use crate::asset::Money;
use crate::names::Account;
use crate::pending::Pending;
use crate::request::{Leg, Line, Operation};

/// Money that a request moves, or would have moved had it not been refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Movement<'a> {
    /// The payer.
    pub from: &'a Account,
    /// The payee.
    pub to: &'a Account,
    /// The amount.
    pub amount: Money,
    /// The memo. A refund without one inherits the original payment's.
    pub memo: &'a str,
}

/// Calls `each` with every movement of a request if it commits, in order. A post does not name its accounts, so the
/// caller supplies the hold as `pending`; without it, a post yields nothing. The posts and refunds of a transaction
/// yield something only once it has committed.
pub fn movements(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(Movement<'_>)) {
    match operation {
        Operation::Transfer { from, to, amount, memo } => each(Movement { from, to, amount: *amount, memo }),
        Operation::Credit { account, amount, memo } => {
            each(Movement { from: &Account::world(amount.asset), to: account, amount: *amount, memo });
        }
        Operation::Debit { account, amount, memo } => {
            each(Movement { from: account, to: &Account::world(amount.asset), amount: *amount, memo });
        }
        Operation::Linked { legs } => {
            legs.iter().for_each(|Leg { from, to, amount, memo }| each(Movement { from, to, amount: *amount, memo }));
        }
        Operation::Post { amount, memo, .. } => {
            if let Some(Pending { from, to, amount: all, .. }) = pending {
                each(Movement { from, to, amount: amount.unwrap_or(*all), memo });
            }
        }
        Operation::Reverse { original, amount, memo } => {
            // A refund without a memo inherits the original's.
            let said = |before| if memo.is_empty() { before } else { memo.as_str() };
            match (&original.operation, amount) {
                (Operation::Linked { legs }, _) => legs.iter().rev().for_each(|Leg { from, to, amount, memo }| {
                    each(Movement { from: to, to: from, amount: *amount, memo: said(memo) });
                }),
                (operation, Some(amount)) => {
                    if let Some((from, to, _)) = operation.payment() {
                        each(Movement { from: &to, to: &from, amount: *amount, memo: said(operation.memo()) });
                    }
                }
                (_, None) => {}
            }
        }
        Operation::Transaction(transaction) => {
            for Line { from, to, amount, memo, .. } in
                transaction.lines().into_iter().filter(|line| line.step.moves_money())
            {
                each(Movement { from, to, amount, memo });
            }
        }
        Operation::Open { .. }
        | Operation::Freeze { .. }
        | Operation::Unfreeze { .. }
        | Operation::ClosePeriod { .. }
        | Operation::ReopenPeriod { .. }
        | Operation::Attest(_)
        | Operation::Put { .. }
        | Operation::Pending { .. }
        | Operation::Void { .. }
        | Operation::Member(_)
        | Operation::Overdraft { .. }
        | Operation::Close { .. }
        | Operation::Asset(_) => {}
    }
}

/// Calls `each` with both sides of all [`movements`], payer first.
pub fn postings(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(&Account, Balance)) {
    movements(operation, pending, |Movement { from, to, amount, .. }| {
        each(from, -Balance::from(amount));
        each(to, amount.into());
    });
}

/// Calls `each` with every account that a request names, whatever its outcome. Accounts may repeat. For posts and
/// voids, see [`movements`].
pub fn accounts_named(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(&Account)) {
    match (operation, pending) {
        (
            Operation::Open { account, .. }
            | Operation::Overdraft { account, .. }
            | Operation::Close { account }
            | Operation::Freeze { account }
            | Operation::Unfreeze { account },
            _,
        ) => each(account),
        (Operation::Pending { from, to, .. }, _) | (Operation::Void { .. }, Some(Pending { from, to, .. })) => {
            [from, to].into_iter().for_each(each);
        }
        (Operation::Transaction(transaction), _) => {
            transaction.lines().iter().flat_map(|line| [line.from, line.to]).for_each(each);
        }
        _ => movements(operation, pending, |movement| [movement.from, movement.to].into_iter().for_each(&mut each)),
    }
}
