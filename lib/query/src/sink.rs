//! The output of a query.

use raftbank_api::NodeReply;

use crate::Error;

/// Steps between two progress reports.
const PROGRESS_EVERY: u64 = 256;

/// The client of a query.
pub trait Sink {
    /// Sends a progress report, or drops it if the client does not keep up.
    fn send(&self, reply: &NodeReply);

    /// Sends part of the response, waiting for the client if necessary. Returns false if it has disconnected.
    fn send_blocking(&self, reply: &NodeReply) -> bool;

    /// Whether the client has disconnected.
    fn is_closed(&self) -> bool;
}

/// Sends part of the response.
pub(crate) fn deliver(sink: &impl Sink, reply: &NodeReply) -> Result<(), Error> {
    sink.send_blocking(reply).then_some(()).ok_or(Error::Disconnected)
}

/// Reports progress periodically, and aborts the query if the client has disconnected.
pub(crate) fn step(sink: &impl Sink, done: u64, total: u64) -> Result<(), Error> {
    if done.is_multiple_of(PROGRESS_EVERY) {
        sink.send(&NodeReply::Progress { done, total });
    }
    check_connected(sink)
}

/// Aborts the query if the client has disconnected.
pub(crate) fn check_connected(sink: &impl Sink) -> Result<(), Error> {
    if sink.is_closed() { Err(Error::Disconnected) } else { Ok(()) }
}
