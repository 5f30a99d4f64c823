//! The decoded rows of a history.

use raftbank_ledger::{AccountState, Balance, Entry, Pending};

/// A request that concerns an account, or moves money.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    /// Height of its block.
    pub height: u64,
    /// Its place in the block, from 0.
    pub index: u32,
    /// Time of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The request with its outcome.
    pub entry: Entry,
    /// The pending transfer that it posts or voids, as it was made, with its memo.
    pub hold: Option<(Pending, String)>,
}

/// What lies around the movements of a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Around {
    /// First height of the span; for days, of the chain.
    pub from: u64,
    /// The last height that was looked at.
    pub to: u64,
    /// What had come to the account before the span.
    pub before: Balance,
    /// What came to it after the span, up to the last height.
    pub after: Balance,
    /// The account after the last height.
    pub state: Option<AccountState>,
}
