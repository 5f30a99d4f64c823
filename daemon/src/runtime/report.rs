//! Messages from the node's worker threads to the event loop.

use raftbank_node::Event;
use raftbank_store::StoreError;

/// The capacity of the report queue. Each thread has at most two in flight.
pub const REPORTS_MAX: usize = 64;

/// A message to the event loop.
#[derive(Debug)]
pub enum Report {
    /// An event for the node.
    Event(Event),
    /// Old records could not be read.
    ReadFailed(StoreError),
    /// A verification found corruption.
    Damaged(String),
    /// Stop cleanly.
    Shutdown,
}
