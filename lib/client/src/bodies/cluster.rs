//! A node, and the members of its bank.

use raftbank_api::{Finding, MemberPart, MemberStatus, RelayConnection, StatusReply};
use raftbank_ledger::Hash;

bodies! {
    /// A node, and the others as it sees them.
    struct StatusBody {
        /// Its id.
        node: String,
        /// `leader`, `follower`, `candidate` or `learner`.
        role: String,
        /// The leader that it follows; itself if it leads.
        leader: Option<String>,
        /// Its term.
        term: u64,
        /// Height of its last block.
        height: u64,
        /// Hash of that block.
        head: String,
        /// All members, this one included.
        members: Vec<ReachBody>,
        /// Its connections to the relays.
        relays: Vec<RelayBody>,
        /// What is wrong, causes first.
        findings: Vec<FindingBody>,
        /// The bank's identity.
        cluster: String,
        /// Requests that are under way at this node.
        pending: u64,
        /// Last index of its log that is in its state.
        applied_index: u64,
        /// Last index that it knows to be committed.
        commit_index: u64,
        /// Last index of its log.
        last_index: u64,
        /// Milliseconds since it started.
        uptime_ms: u64,
        /// Name and version of its program.
        software: String,
    }

    /// How a node sees another one.
    struct ReachBody {
        /// Its id.
        id: String,
        /// It was heard lately.
        reachable: bool,
        /// Its height when it was last heard; 0 if never.
        height: u64,
    }

    /// A connection to a relay.
    struct RelayBody {
        /// Where the relay listens.
        address: String,
        /// The connection is there.
        connected: bool,
    }

    /// Something that was looked at, and how it is.
    struct FindingBody {
        /// What was looked at.
        check: String,
        /// `ok`, `note`, `warning` or `problem`.
        level: String,
        /// What was found.
        message: String,
        /// What helps.
        remedy: Option<String>,
    }

    /// All members of a bank.
    struct MembersBody {
        /// Counts their changes.
        version: u64,
        /// In the order of their numbers.
        members: Vec<MemberBody>,
    }

    /// A member of a bank.
    struct MemberBody {
        /// Its id.
        id: String,
        /// Its number, which no other member ever has.
        number: u16,
        /// `voter` or `learner`.
        role: String,
        /// It gets its vote once it has caught up.
        joining: bool,
        /// Its public key.
        key: String,
        /// It was heard lately.
        reachable: bool,
        /// Its height when it was last heard; 0 if never.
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
    fn from(Finding { check, level, message, remedy }: &Finding) -> Self {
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
