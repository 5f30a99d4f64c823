//! Messages from the node's worker threads to the event loop.

use raftbank_node::Event;
use raftbank_store::StoreError;

/// The capacity of the queue. Each thread has at most two in flight.
pub const WORKER_EVENTS_MAX: usize = 64;

/// A message to the event loop.
#[derive(Debug)]
pub enum WorkerEvent {
    /// An event for the node.
    Node(Event),
    /// Old records could not be read.
    ReadFailed(StoreError),
    /// A verification found corruption.
    Corrupt(String),
    /// Stop cleanly.
    Shutdown,
}
