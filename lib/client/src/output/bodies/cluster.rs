//! Node status and cluster membership.

use raftbank_api::{Finding, MemberPart, MemberStatus, RelayConnection, StatusReply};
use raftbank_ledger::Hash;

bodies! {
    /// A node's status and its view of the other members.
    struct StatusBody {
        /// Node name.
        node: String,
        /// `leader`, `follower`, `candidate` or `learner`.
        role: String,
        /// The current leader, if known.
        leader: Option<String>,
        /// Current consensus term.
        term: u64,
        /// Height of the node's last block.
        height: u64,
        /// Hash of the node's last block.
        head: String,
        /// All members, including this node.
        members: Vec<ReachBody>,
        /// The node's relay connections.
        relays: Vec<RelayBody>,
        /// Detected problems, root causes first.
        findings: Vec<FindingBody>,
        /// Cluster identity.
        cluster: String,
        /// Requests in flight at this node.
        pending: u64,
        /// Last log index applied to the ledger.
        applied_index: u64,
        /// Highest log index known to be committed.
        commit_index: u64,
        /// Last index in the node's log.
        last_index: u64,
        /// Uptime in milliseconds.
        uptime_ms: u64,
        /// Program name and version.
        software: String,
    }

    /// A member as seen by the responding node.
    struct ReachBody {
        /// Member name.
        id: String,
        /// True if the member was heard from recently.
        reachable: bool,
        /// Last reported height; 0 if none.
        height: u64,
    }

    /// A connection to a relay.
    struct RelayBody {
        /// The relay's address.
        address: String,
        /// True if the connection is up.
        connected: bool,
    }

    /// The result of a health check.
    struct FindingBody {
        /// Name of the check.
        check: String,
        /// `ok`, `note`, `warning` or `problem`.
        level: String,
        /// What the check found.
        message: String,
        /// Suggested fix.
        remedy: Option<String>,
    }

    /// The cluster's membership.
    struct MembersBody {
        /// Incremented by each membership change.
        version: u64,
        /// The members, sorted by number.
        members: Vec<MemberBody>,
    }

    /// A cluster member.
    struct MemberBody {
        /// Member name.
        id: String,
        /// Member number, which is never reused.
        number: u16,
        /// `voter` or `learner`.
        role: String,
        /// True if the member becomes a voter once it has caught up.
        joining: bool,
        /// Public key.
        key: String,
        /// True if the member was heard from recently.
        reachable: bool,
        /// Last reported height; 0 if none.
        height: u64,
    }
}

impl From<&StatusReply> for StatusBody {
    fn from(status: &StatusReply) -> Self {
        let member = |MemberStatus { id, reachable, height, .. }: &MemberStatus| ReachBody {
            id: id.clone(),
            reachable: *reachable,
            height: *height,
        };
        let relay = |RelayConnection { address, connected, .. }: &RelayConnection| RelayBody {
            address: address.clone(),
            connected: *connected,
        };
        Self {
            node: status.node.clone(),
            role: status.role.as_str().to_owned(),
            leader: status.leader.clone(),
            term: status.term,
            height: status.height,
            head: Hash(status.head).to_string(),
            members: status.members.iter().map(member).collect(),
            relays: status.relays.iter().map(relay).collect(),
            findings: status.findings.iter().map(FindingBody::from).collect(),
            cluster: Hash(status.cluster_id).to_string(),
            pending: status.pending,
            applied_index: status.applied_index,
            commit_index: status.commit_index,
            last_index: status.last_index,
            uptime_ms: status.uptime_ms,
            software: status.software.clone(),
        }
    }
}

impl From<&Finding> for FindingBody {
    fn from(Finding { check, level, message, remedy, .. }: &Finding) -> Self {
        let level = level.as_str().to_owned();
        Self { check: check.clone(), level, message: message.clone(), remedy: remedy.clone() }
    }
}

impl From<&StatusReply> for MembersBody {
    fn from(status: &StatusReply) -> Self {
        Self { version: status.members_version, members: status.members.iter().map(MemberBody::from).collect() }
    }
}

impl From<&MemberStatus> for MemberBody {
    fn from(member: &MemberStatus) -> Self {
        Self {
            id: member.id.clone(),
            number: member.number,
            role: if member.part == MemberPart::Voter { "voter" } else { "learner" }.to_owned(),
            joining: member.part == MemberPart::Joining,
            key: Hash(member.key).to_string(),
            reachable: member.reachable,
            height: member.height,
        }
    }
}
