//! The input of a query: the committed chain and its indexes.

use std::ops::RangeInclusive;

use raftbank_ledger::{
    Account, AccountState, Balance, Day, Entry, Fetched, Hash, Header, Metadata, Pending, RequestId, Returned, State,
};

use crate::{Error, Position, TagClause};

/// A request that names an account, as the index records it. Sums over a span need no more than these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mention {
    /// The request's position.
    pub position: Position,
    /// The day that it is listed under: its value date in [`Source::dated_mentions`], otherwise its block's day.
    pub day: Day,
    /// Its value date, if that is not its block's day.
    pub date: Option<Day>,
    /// The net change of the balance.
    pub change: Balance,
    /// The sum of the lines that raised the balance.
    pub money_in: Balance,
    /// The number of its lines in the account's history.
    pub lines: u32,
    /// The number of those lines that changed the balance.
    pub movements: u32,
    /// Whether it was refused because its value date lies in the closed period.
    pub is_period_closed: bool,
}

impl Mention {
    /// The number of its lines that are listed by value date. The others belong to their block's day in the ledger's
    /// zone.
    pub fn dated_lines(&self) -> u32 {
        if self.date.is_some() && !self.is_period_closed { self.lines } else { self.movements }
    }

    /// A request that is known only by its position and its block's day.
    pub fn bare(position: Position, day: Day) -> Self {
        Self { position, day, date: None, change: 0, money_in: 0, lines: 1, movements: 0, is_period_closed: false }
    }
}

/// A lazy sequence of mentions. Each call appends the next few, possibly none, or returns false at the end. Batches
/// keep the cost of the indirect call out of loops over millions of mentions.
pub type Mentions<'a> = Box<dyn FnMut(&mut Vec<Mention>) -> Result<bool, Error> + 'a>;

/// A set of requests that is read newest first, with jumps. Given a position, it returns the same one if that is in the
/// set. Otherwise it returns an earlier one to try next, or `None` at the end. Positions must not increase between calls.
/// It adds its work to the counter, in units of one request that is read in sequence.
pub type Seek<'a> = Box<dyn FnMut(Position, &mut u64) -> Result<Option<Position>, Error> + 'a>;

/// Receives an account's position in a list and some of its mentions.
pub type EachAccount<'a> = &'a mut dyn FnMut(usize, &[Mention]) -> Result<(), Error>;

/// A node's committed chain up to one block, with its indexes. Heights and positions must not exceed the head.
#[allow(clippy::missing_errors_doc)]
pub trait Source {
    /// The height of the last block.
    fn head(&self) -> u64;

    /// The date at a block's time in the ledger's current zone; `None` if the ledger has no zone.
    fn local_day(&self, time_ms: u64) -> Option<Day>;

    /// A block's header.
    fn header(&self, height: u64) -> Result<Header, Error>;

    /// A block's canonical bytes.
    fn block(&self, height: u64) -> Result<Vec<u8>, Error>;

    /// The hash of the complete subtree of the log tree over the blocks `index << level..(index + 1) << level`.
    fn log_node(&self, level: u8, index: u64) -> Result<Hash, Error>;

    /// An entry, with its block's time. Reading neighbouring entries is cheap.
    fn entry(&self, position: Position) -> Result<(u64, Entry), Error>;

    /// The entry with this request id or hold id, with its position and its block's time.
    fn find(&self, id: &RequestId) -> Result<Option<(Position, u64, Entry)>, Error>;

    /// The records, finished holds and refund totals under these ids, as of a block.
    fn fetch(&self, ids: Vec<RequestId>, as_of: u64) -> Result<Fetched, Error>;

    /// An account after the request at this position. Its terms are exact only at the end of a block.
    fn account_state(&self, account: &Account, through: Position) -> Result<Option<AccountState>, Error>;

    /// Up to `limit` names after `after` that some request has named, in name order. Not all are accounts.
    fn names_after(&self, after: Option<&Account>, limit: usize) -> Result<Vec<Account>, Error>;

    /// The requests in a span that name an account, in chain order or its reverse.
    fn mentions(
        &self,
        account: &Account,
        span: RangeInclusive<Position>,
        is_reverse: bool,
    ) -> Result<Mentions<'_>, Error>;

    /// Like [`Source::mentions`] in chain order, but one mention may be the sum of a run of requests, at the position of
    /// the first. They share their day, `is_period_closed`, and whether they have a `date`. The lowest and the highest
    /// balance are at the end of a run.
    fn summed_mentions(&self, account: &Account, span: RangeInclusive<Position>) -> Result<Mentions<'_>, Error>;

    /// The requests that were booked on another day than their value date, sorted by value date and position: those that
    /// name the account, or without one all that committed. They run from `first` to the end of day `last`, with days as
    /// `YYYYMMDD`. `heights` is a hint: requests of other blocks may be included, but none beyond the head. With `may_sum`, runs
    /// within `heights` may be added up as in [`Source::summed_mentions`].
    fn dated_mentions(
        &self,
        account: Option<&Account>,
        first: (u32, Position),
        last: u32,
        heights: RangeInclusive<u64>,
        may_sum: bool,
    ) -> Result<Mentions<'_>, Error>;

    /// [`Source::mentions`] of many accounts in one pass and in no particular order, or with `may_sum` their
    /// [`Source::summed_mentions`]. The accounts are sorted, and `heights` starts with the first block of a day.
    fn mentions_of_all(
        &self,
        accounts: &[&Account],
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), Error>;

    /// Likewise their [`Source::dated_mentions`] with these value dates, in these blocks.
    fn dated_mentions_of_all(
        &self,
        accounts: &[&Account],
        days: RangeInclusive<u32>,
        heights: RangeInclusive<u64>,
        may_sum: bool,
        each: EachAccount<'_>,
    ) -> Result<(), Error>;

    /// The sum of [`Mention::lines`] up to and including a position.
    fn lines_through(&self, account: &Account, position: Position) -> Result<u64, Error>;

    /// [`Source::account_state`] of many accounts in one pass. They are sorted.
    fn account_states(&self, accounts: &[&Account], through: Position) -> Result<Vec<Option<AccountState>>, Error>;

    /// For each of these sorted accounts: its balance by value date at the end of a day, minus its booked balance then.
    fn date_corrections(&self, accounts: &[&Account], day: Day) -> Result<Vec<Balance>, Error>;

    /// Visits the committed refunds of a payment in chain order.
    fn refunds(&self, payment: &RequestId, each: &mut dyn FnMut(Position) -> Result<(), Error>) -> Result<(), Error>;

    /// A payment's or hold's refund total after the last of `heights`. The first is no later than the payment.
    /// `None` without a refund, even for a draw.
    fn refund_total(&self, payment: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Returned>, Error>;

    /// The total with only the [`Returned::drawn`] of a transaction in this block. `None` if that is empty, or if the
    /// block also refunds the transaction.
    fn drawn(&self, payment: &RequestId, height: u64) -> Result<Option<Returned>, Error>;

    /// A hold after the last of `heights`, if one of those blocks ended, adjusted or partly captured it. Otherwise
    /// `None`, or the hold after an earlier change.
    fn changed_hold(&self, hold: &RequestId, heights: RangeInclusive<u64>) -> Result<Option<Pending>, Error>;

    /// The newest `limit` committed requests before a position that adjusted or partly captured a hold, newest first.
    fn hold_steps(&self, hold: &RequestId, before: Position, limit: usize) -> Result<Vec<Position>, Error>;

    /// An account's metadata after a block: see [`annotated`](crate::annotated). Reopening the account with metadata
    /// replaces all of it.
    fn account_metadata(&self, account: &Account, height: u64) -> Result<Metadata, Error>;

    /// The last day of the closed period after a block.
    fn closed_through(&self, height: u64) -> Result<Option<Day>, Error>;

    /// Whether any request may have metadata.
    fn has_metadata(&self) -> Result<bool, Error>;

    /// Visits the requests in a span that may have a metadata pair, newest first, until `each` returns false. An empty key
    /// stands for any, and the value's letter case is ignored.
    fn with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        each: &mut dyn FnMut(Position) -> Result<bool, Error>,
    ) -> Result<(), Error>;

    /// The oldest `limit` requests of [`Source::with_metadata`], in chain order.
    fn first_with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, Error>;

    /// The requests in a span whose tags meet one of the clauses.
    fn tagged(&self, clauses: &[TagClause], span: RangeInclusive<Position>) -> Result<Seek<'_>, Error>;

    /// The blocks that hold the signature of a voter change.
    fn signed_blocks(&self) -> Result<Vec<u64>, Error>;

    /// Up to `limit` holds that expired in the blocks up to `last`, with the bounds of `NodeRequest::Expired`.
    fn expired(
        &self,
        after: &(u64, String),
        until_ms: u64,
        last: u64,
        limit: usize,
    ) -> Result<Vec<(RequestId, Pending)>, Error>;

    /// The state after a block, checked against its state root. `progress` receives the replayed and total block counts.
    fn state_at(&self, height: u64, progress: &mut dyn FnMut(u64, u64) -> Result<(), Error>) -> Result<State, Error>;
}

/// Visits a sequence of mentions until `each` returns false.
pub(crate) fn visit(
    mut mentions: Mentions<'_>,
    mut each: impl FnMut(&Mention) -> Result<bool, Error>,
) -> Result<(), Error> {
    let mut batch = Vec::new();
    while mentions(&mut batch)? {
        for mention in &batch {
            if !each(mention)? {
                return Ok(());
            }
        }
        batch.clear();
    }
    Ok(())
}
