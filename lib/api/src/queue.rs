//! A node's request queue.

use serde::{Deserialize, Serialize};

use crate::StateQuery;

/// Maximum number of rows in a response.
pub const QUEUE_ROWS_MAX: usize = 1_000;

/// The requests that a node has not responded to yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueReply {
    /// The node.
    pub node: String,
    /// The current leader, which may be this node.
    pub leader: Option<String>,
    /// Total number of requests, counting each request of a batch.
    pub total: u64,
    /// The oldest requests: at most [`QUEUE_ROWS_MAX`], fewer if they are large.
    pub rows: Vec<QueueRow>,
}

/// A queued or in-flight request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueRow {
    /// The request. A batch has one row for each of its requests.
    pub request: QueuedRequest,
    /// The node that received it from the client.
    pub asked_at: String,
    /// The stage it has reached.
    pub place: QueuePlace,
    /// Time spent at the reporting node, in milliseconds.
    pub waited_ms: u64,
}

/// What waits in a node's queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueuedRequest {
    /// A canonically encoded request.
    Write(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A read that waits for the read index.
    Read(StateQuery),
    /// A request for the leader's status.
    Status,
    /// A transfer of leadership to this member.
    Lead(String),
}

/// The stage that a request has reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueuePlace {
    /// This node knows no leader to forward it to.
    Waiting,
    /// Forwarded to the leader.
    Forwarded {
        /// The leader's name.
        to: String,
    },
    /// Queued at this node, the leader, for the next block or for a quorum.
    Queued,
    /// In a block that is not committed yet.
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
