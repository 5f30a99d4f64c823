//! Projections of [lines](EntryLine) for requests that have no outcome yet.

use super::amount::Balance;
use super::holds::Pending;
use super::lines::{self, EntryLine, HoldRef};
use super::request::Operation;
use crate::names::Account;

/// Calls `each` with every movement of a request if it commits, in order. A post does not name its accounts, so the
/// caller supplies the hold as `pending`; without it, a post yields nothing. The posts and refunds of a transaction
/// yield something only once it has committed.
pub fn movements(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(EntryLine<'_>)) {
    lines::of_operation(operation, pending.map(HoldRef::from), |line| {
        if line.moved {
            each(line);
        }
    });
}

/// Calls `each` with both sides of all [`movements`], payer first.
pub fn postings(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(&Account, Balance)) {
    movements(operation, pending, |EntryLine { from, to, amount, .. }| {
        each(&from, -Balance::from(amount));
        each(&to, amount.into());
    });
}

/// Calls `each` with every account that a request names, whatever its outcome. Accounts may repeat. For posts and
/// voids, see [`movements`].
pub fn accounts_named(operation: &Operation, pending: Option<&Pending>, mut each: impl FnMut(&Account)) {
    for account in operation.managed_accounts() {
        each(account);
    }
    lines::of_operation(operation, pending.map(HoldRef::from), |line| {
        for account in line.accounts() {
            each(account);
        }
    });
}
