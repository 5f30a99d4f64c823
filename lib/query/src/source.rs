//! Where a query reads, and where it writes.

use raftbank_api::NodeReply;
use raftbank_ledger::Hash;

use crate::Error;

/// A node's committed chain.
#[allow(clippy::missing_errors_doc)]
pub trait Source {
    /// The canonical bytes of a committed block.
    fn block(&self, height: u64) -> Result<Vec<u8>, Error>;

    /// The canonical bytes of all blocks from block 0 on.
    fn blocks(&self) -> impl Iterator<Item = Result<Vec<u8>, Error>>;

    /// The hash of the complete subtree of the log tree over the blocks `index << level..(index + 1) << level`.
    fn log_node(&self, level: u8, index: u64) -> Result<Hash, Error>;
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
