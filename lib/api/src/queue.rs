//! What waits at a node.

use serde::{Deserialize, Serialize};

use crate::NodeRequest;

/// Most rows of an answer.
pub const QUEUE_ROWS_MAX: usize = 1_000;

/// The requests that a node owes an answer for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueReply {
    /// The node.
    pub node: String,
    /// The leader that it follows; itself if it leads.
    pub leader: Option<String>,
    /// How many there are; a batch counts as its requests.
    pub total: u64,
    /// The oldest of them, at most [`QUEUE_ROWS_MAX`], and fewer if they are long.
    pub rows: Vec<QueueRow>,
}

/// A request that waits, or is in flight.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueRow {
    /// What is asked, and how long its client still waits. Of a batch one `Write` for each request.
    pub request: NodeRequest,
    /// The node that was asked first.
    pub asked_at: String,
    /// Where it is.
    pub place: QueuePlace,
    /// How long it has been at the node that tells this, in milliseconds.
    pub waited_ms: u64,
}

/// Where a request is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueuePlace {
    /// This node knows no leader that it could be sent to.
    Waiting,
    /// It was sent to the leader.
    Forwarded {
        /// The leader's name.
        to: String,
    },
    /// This node leads: the request waits for the next block, or for a majority.
    Queued,
    /// It is in a block that is not committed yet.
    InBlock,
}

impl QueuePlace {
    /// `waiting`, `forwarded`, `queued` or `in_block`.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Forwarded { .. } => "forwarded",
            Self::Queued => "queued",
            Self::InBlock => "in_block",
        }
    }
}
