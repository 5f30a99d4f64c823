//! Which money a request moves, and which accounts it names.

use crate::amount::Balance;
use crate::asset::Money;
use crate::names::Account;
use crate::pending::Pending;
use crate::request::{Leg, Operation};

/// Money that a request moves, or would have moved if the bank had not refused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Movement<'a> {
    /// Who pays.
    pub from: &'a Account,
    /// Who is paid.
    pub to: &'a Account,
    /// How much.
    pub amount: Money,
    /// What the request says about it, or, if it is a reversal without a memo, the payment that it gives back.
    pub memo: &'a str,
}

/// Hands out everything that a request moves if it is committed, in its order. Whoever asks about a post gives the pending
/// transfer whose id it names, for a post does not say whose money it moves; without it there is nothing.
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
            // One that says nothing has the memo of what it gives back.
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
        Operation::Open { .. }
        | Operation::Put { .. }
        | Operation::Pending { .. }
        | Operation::Void { .. }
        | Operation::Member(_)
        | Operation::Overdraft { .. }
        | Operation::Close { .. }
        | Operation::Asset(_) => {}
    }
}

/// Hands out both sides of all [`movements`], the payer first.
pub fn postings(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(&Account, Balance)) {
    movements(operation, pending, |Movement { from, to, amount, .. }| {
        each(from, -Balance::from(amount));
        each(to, amount.into());
    });
}

/// Hands out all accounts that a request names, some of them twice, whatever became of it. For posts and voids see
/// [`movements`].
pub fn accounts_named(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(&Account)) {
    match (operation, pending) {
        (Operation::Open { account, .. } | Operation::Overdraft { account, .. } | Operation::Close { account }, _) => {
            each(account)
        }
        (Operation::Pending { from, to, .. }, _) | (Operation::Void { .. }, Some(Pending { from, to, .. })) => {
            [from, to].into_iter().for_each(each);
        }
        _ => movements(operation, pending, |movement| [movement.from, movement.to].into_iter().for_each(&mut each)),
    }
}
