//! A node's role and its view of the cluster.

use serde::{Deserialize, Serialize};

use crate::{Finding, RelayConnection};

/// A node's part in its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeRole {
    /// It leads.
    Leader,
    /// It follows, or waits for a leader.
    Follower,
    /// It asks for votes.
    Candidate,
    /// It has no vote, and follows.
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

/// A node, and the cluster as it sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusReply {
    /// This node's id.
    pub node: String,
    /// Its role.
    pub role: NodeRole,
    /// The leader it follows; itself if it leads.
    pub leader: Option<String>,
    /// Its term.
    pub term: u64,
    /// Height of the last block it has applied.
    pub height: u64,
    /// Hash of that block.
    pub head: [u8; 32],
    /// All members in the order of their numbers, this node included.
    pub members: Vec<MemberStatus>,
    /// Counts the changes of that list.
    pub members_version: u64,
    /// The voters have changed, and not enough of those before have signed that yet. Until then nobody may leave for good.
    pub change_under_way: bool,
    /// Its connections to the relays, as configured.
    pub relays: Vec<RelayConnection>,
    /// Last index of its log.
    pub last_index: u64,
    /// Last index it knows to be committed.
    pub commit_index: u64,
    /// Last index in its state.
    pub applied_index: u64,
    /// What is wrong with it, and with the bank as it sees it; causes first.
    pub findings: Vec<Finding>,
    /// The bank's identity: the hash of its block 0, unless it was founded anew.
    pub cluster_id: [u8; 32],
    /// The random number that its data folder was born with.
    pub incarnation: u64,
    /// Requests in flight at this node.
    pub pending: u64,
    /// Milliseconds since it started.
    pub uptime_ms: u64,
    /// Name and version, such as `raftbankd/0.1.0`.
    pub software: String,
}

/// A member as a node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// Its id.
    pub id: String,
    /// Its number, which no other member ever has.
    pub number: u16,
    /// What it does.
    pub part: MemberPart,
    /// Its public key.
    pub key: [u8; 32],
    /// It was heard lately.
    pub reachable: bool,
    /// Its height when it was last heard; 0 if never.
    pub height: u64,
}

/// What a member does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberPart {
    /// It votes.
    Voter,
    /// It will vote once it has caught up.
    Joining,
    /// It holds a copy and answers reads.
    Learner,
}
