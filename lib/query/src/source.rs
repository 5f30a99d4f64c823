//! Where a query reads, and where it writes.

use std::ops::RangeInclusive;

use raftbank_api::NodeReply;
use raftbank_ledger::{Account, AccountState, Balance, Day, Entry, Hash, Header, Pending, RequestId, State};

use crate::Error;

/// Progress is reported once in so many steps.
const PROGRESS_EVERY: u64 = 256;

/// Where a request stands in the chain: its block's height, then 16 bits for its index in the block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position(pub u64);

impl Position {
    /// Values that are too large saturate.
    pub fn new(height: u64, index: u32) -> Self {
        Self(height.min(u64::MAX >> 17) << 16 | u64::from(index.min(0xffff)))
    }

    /// The position after every request of a block.
    pub fn end_of(height: u64) -> Self {
        Self::new(height, u32::MAX)
    }

    /// The block's height.
    pub fn height(self) -> u64 {
        self.0 >> 16
    }

    /// The index in the block.
    pub fn index(self) -> u32 {
        u32::from(self.0 as u16)
    }
}

/// A request that names an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mention {
    /// Where it stands.
    pub position: Position,
    /// What it did to the balance.
    pub change: Balance,
    /// How many lines it has in the account's history.
    pub lines: u32,
    /// Its value date, if that is not its block's day.
    pub date: Option<Day>,
    /// The account afterwards. The terms are exact only after the block's last mention.
    pub state: Option<AccountState>,
}

/// A node's committed chain up to one block, with its indexes. Heights and positions must not exceed the head.
#[allow(clippy::missing_errors_doc)]
pub trait Source {
    /// The height of the last block.
    fn head(&self) -> u64;

    /// A block's header.
    fn header(&self, height: u64) -> Result<Header, Error>;

    /// A block's canonical bytes.
    fn block(&self, height: u64) -> Result<Vec<u8>, Error>;

    /// The hash of the complete subtree of the log tree over the blocks `index << level..(index + 1) << level`.
    fn log_node(&self, level: u8, index: u64) -> Result<Hash, Error>;

    /// An entry, with its block's time.
    fn entry(&self, position: Position) -> Result<(u64, Entry), Error>;

    /// The entry with this request id or hold id, with its position and its block's time.
    fn find(&self, id: &RequestId) -> Result<Option<(Position, u64, Entry)>, Error>;

    /// Visits the requests in a span that name an account, until `each` returns false.
    fn mentions(
        &self,
        account: &Account,
        span: RangeInclusive<Position>,
        is_reverse: bool,
        each: &mut dyn FnMut(&Mention) -> Result<bool, Error>,
    ) -> Result<(), Error>;

    /// The sum of [`Mention::lines`] up to and including a position.
    fn lines_through(&self, account: &Account, position: Position) -> Result<u64, Error>;

    /// The requests with a value date from `first` to `last` that were booked on another day, in chain order: those that
    /// name the account, or without one all that moved money.
    fn dated(&self, account: Option<&Account>, first: Option<Day>, last: Option<Day>) -> Result<Vec<Position>, Error>;

    /// The balance by value date at the end of a day, minus the booked balance then.
    fn date_correction(&self, account: &Account, day: Day) -> Result<Balance, Error>;

    /// The committed refunds of a payment, in chain order.
    fn refunds(&self, payment: &RequestId) -> Result<Vec<Position>, Error>;

    /// Visits the requests in a span that may have a metadata pair, newest first, until `each` returns false. An empty key
    /// stands for any, and the value's letter case is ignored.
    fn with_metadata(
        &self,
        key: &str,
        value: &str,
        span: RangeInclusive<Position>,
        each: &mut dyn FnMut(Position) -> Result<bool, Error>,
    ) -> Result<(), Error>;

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

    /// The state after a block, checked against its state root. `progress` hears how many blocks of how many are replayed.
    fn state_at(&self, height: u64, progress: &mut dyn FnMut(u64, u64) -> Result<(), Error>) -> Result<State, Error>;
}

/// The client of a query.
pub trait Sink {
    /// Sends a progress report, or drops it if the client does not keep up.
    fn send(&self, reply: &NodeReply);

    /// Sends part of the answer, waiting for the client if need be. Returns false if it has gone.
    fn send_blocking(&self, reply: &NodeReply) -> bool;

    /// True if the client has gone.
    fn is_closed(&self) -> bool;
}

/// Sends part of the answer.
pub(crate) fn deliver(sink: &impl Sink, reply: &NodeReply) -> Result<(), Error> {
    sink.send_blocking(reply).then_some(()).ok_or(Error::Disconnected)
}

/// Reports progress now and then, and ends the work if the client has gone.
pub(crate) fn step(sink: &impl Sink, done: u64, total: u64) -> Result<(), Error> {
    if done.is_multiple_of(PROGRESS_EVERY) {
        sink.send(&NodeReply::Progress { done, total });
    }
    if sink.is_closed() { Err(Error::Disconnected) } else { Ok(()) }
}
