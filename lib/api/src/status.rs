//! A node's role and its view of the cluster.

use serde::{Deserialize, Serialize};

use crate::consensus::ConsensusView;
use crate::{Finding, RelayConnection};

/// A node's role in the current term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeRole {
    /// Leads the cluster.
    Leader,
    /// Follows a leader, or waits for one.
    Follower,
    /// Is campaigning for election.
    Candidate,
    /// Follows without voting.
    Learner,
}

impl NodeRole {
    /// `leader`, `follower`, `candidate` or `learner`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Learner => "learner",
        }
    }
}

/// A node's status and its view of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusReply {
    /// This node's id.
    pub node: String,
    /// Its role.
    pub role: NodeRole,
    /// The current leader, which may be this node.
    pub leader: Option<String>,
    /// Its term.
    pub term: u64,
    /// Height of the last block it has applied.
    pub height: u64,
    /// Hash of that block.
    pub head: [u8; 32],
    /// All members in the order of their numbers, this node included.
    pub members: Vec<MemberStatus>,
    /// Version of the member list, incremented by each change.
    pub members_version: u64,
    /// The voters changed, and a quorum of the previous voters has not signed the change yet. No member may be
    /// decommissioned until it has.
    pub change_under_way: bool,
    /// The node's connections to its configured relays.
    pub relays: Vec<RelayConnection>,
    /// Last index of its log.
    pub last_index: u64,
    /// Last index it knows to be committed.
    pub commit_index: u64,
    /// Last index applied to its state.
    pub applied_index: u64,
    /// Problems of this node and of the cluster as it sees it, root causes first.
    pub findings: Vec<Finding>,
    /// The cluster id: the hash of block 0, unless `--refound` has replaced it.
    pub cluster_id: [u8; 32],
    /// The random id assigned when its data directory was created.
    pub incarnation: u64,
    /// Requests in flight at this node.
    pub pending: u64,
    /// Uptime in milliseconds.
    pub uptime_ms: u64,
    /// Name and version, such as `raftbankd/0.1.0`.
    pub software: String,
    /// Its part in consensus.
    pub consensus: ConsensusView,
}

/// A member as a node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// The member's name.
    pub id: String,
    /// Its member number, which is never reused.
    pub number: u16,
    /// Its membership role.
    pub part: MemberPart,
    /// Its public key.
    pub key: [u8; 32],
    /// Whether the member was heard from recently.
    pub reachable: bool,
    /// Its last reported height; 0 if it was never heard from.
    pub height: u64,
}

/// A member's role in the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberPart {
    /// Votes in elections and counts towards the quorum.
    Voter,
    /// Becomes a voter once it has caught up.
    Joining,
    /// Keeps a replica and serves reads, without voting.
    Learner,
}
