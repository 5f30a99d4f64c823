//! A node's part in consensus.

use serde::{Deserialize, Serialize};

use crate::NodeRole;
use crate::member_health::LeaderReport;

/// The number of records in [`ConsensusView::log`], unless the log is shorter.
pub const LOG_RECORDS_MAX: u64 = 8;

/// The finding about voters that a node hears, but that cannot work with its leader.
pub const CHECK_LINK: &str = "cluster.link";

/// A node's vote, the end of its log, and what it hears from the other members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsensusView {
    /// `raft` or `paxos`.
    pub engine: String,
    /// The member that has the node's vote in its current term, once that vote is on disk.
    pub vote: Option<String>,
    /// What each peer last said about itself, and how many milliseconds ago.
    pub peers: Vec<(String, Standing, u64)>,
    /// The newest records, oldest first, if they were asked for.
    pub log: Option<Vec<LogRecord>>,
    /// The peers that are running, and have committed other blocks than this node.
    pub forked: Vec<String>,
    /// Its leader's decision on which members work, if it has a leader and has heard from it.
    pub report: Option<LeaderReport>,
}

/// A record of the replicated log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRecord {
    /// Its log index. Each term begins with a no-op record, so this is above its block's height.
    pub index: u64,
    /// The term of the leader that created it.
    pub term: u64,
    /// The height and hash of its block; `None` for a no-op.
    pub block: Option<(u64, [u8; 32])>,
    /// Whether the node knows it to be committed. Until then, a later leader may replace it.
    pub is_committed: bool,
}

/// What a member says about itself in each beacon. Consensus does not depend on it: it is displayed, and
/// `raftbankd --refound` reads it to find a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// Its role.
    pub role: NodeRole,
    /// Its term.
    pub term: u64,
    /// The height of its last block.
    pub height: u64,
    /// The hash of that block.
    pub head: [u8; 32],
}

impl Standing {
    /// Creates a standing.
    pub fn new(role: NodeRole, term: u64, height: u64, head: [u8; 32]) -> Self {
        Self { role, term, height, head }
    }
}
