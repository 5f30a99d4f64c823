//! The decoded rows of a history.

use raftbank_ledger::{AccountState, Balance, Entry, Line, Pending, Step};

/// A request that involves an account or moves money.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    /// Height of the containing block.
    pub height: u64,
    /// Zero-based index in the block.
    pub index: u32,
    /// Time of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The request with its outcome.
    pub entry: Entry,
    /// The hold that it posts or voids, as it was created, and the hold's memo. Of a transaction, the first such hold.
    pub hold: Option<(Pending, String)>,
}

impl Moved {
    /// The memo of a line of its transaction. A post or void of [`Moved::hold`] without one inherits the hold's.
    pub fn memo_of<'a>(&'a self, line: &Line<'a>) -> &'a str {
        let first = self.entry.request.operation.ended_hold();
        match (line.step, &self.hold) {
            (Step::Post { hold, .. } | Step::Void { hold }, Some((_, memo)))
                if line.memo.is_empty() && first == Some(hold) =>
            {
                memo
            }
            _ => line.memo,
        }
    }
}

/// The totals before and after a range of movements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Around {
    /// First height of the range; for a date range, of the chain.
    pub from: u64,
    /// Last height scanned.
    pub to: u64,
    /// Net change of the account before the range.
    pub before: Balance,
    /// Net change after the range, up to the last height.
    pub after: Balance,
    /// The account after the last height.
    pub state: Option<AccountState>,
}
