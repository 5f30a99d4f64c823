//! Messages from the node's worker threads to the event loop.

use raftbank_node::Event;
use raftbank_store::StoreError;

/// Messages of the node's own threads that may wait; each thread has one or two at a time.
pub const REPORTS_MAX: usize = 64;

/// What the node's own threads and tasks report.
#[derive(Debug)]
pub enum Report {
    /// An event for the node.
    Event(Event),
    /// Old records could not be read.
    ReadFailed(StoreError),
    /// A verification found damage.
    Damaged(String),
    /// Stop cleanly.
    Shutdown,
}
