//! One row for each member of a cluster, from the nodes that can be asked.
//!
//! A node speaks for itself. For a member on another machine, or one that does not respond, a row repeats what a node
//! last heard from it, and says so.

use raftbank_api::member_health::{Condition, LeaderReport, MemberHealth};
use raftbank_api::{MemberPart, MemberStatus, NodeRole, StatusReply};

use crate::words::ago;

/// The role of a member that no responding node is in contact with.
pub const UNREACHABLE: &str = "unreachable";
/// The role of a member that has another chain than the node that reports it.
pub const FORKED: &str = "forked";
/// The role of a leader that has yet to learn of its successor.
pub const DEPOSED: &str = "deposed";

/// A node's row for a member.
fn row(status: &StatusReply, member: &MemberStatus) -> Member {
    let id = member.id.clone();
    if id == status.node {
        let StatusReply { role, term, height, head, .. } = *status;
        return Member {
            id,
            role: role.as_str(),
            term: Some(term),
            height: Some(height),
            head: Some(head),
            via: None,
            health: None,
        };
    }
    let heard = status.consensus.peers.iter().find(|(peer, ..)| *peer == id);
    let standing = heard.map(|(_, standing, _)| standing);
    let role = match standing {
        _ if status.consensus.forked.contains(&id) => FORKED,
        _ if !member.reachable => UNREACHABLE,
        Some(standing) => standing.role.as_str(),
        None if status.leader.as_ref() == Some(&id) => NodeRole::Leader.as_str(),
        None if member.part == MemberPart::Voter => NodeRole::Follower.as_str(),
        None => NodeRole::Learner.as_str(),
    };
    Member {
        id,
        role,
        term: standing.map(|standing| standing.term),
        // A member that was never heard from has height 0 in a status.
        height: Some(member.height).filter(|height| *height > 0 || member.reachable || standing.is_some()),
        head: standing.map(|standing| standing.head),
        via: Some(Via { node: status.node.clone(), age_ms: heard.map(|(.., age_ms)| *age_ms) }),
        health: None,
    }
}

/// A member's state. What is unknown is `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name.
    pub id: String,
    /// Its role in consensus, [`DEPOSED`], [`FORKED`] or [`UNREACHABLE`].
    pub role: &'static str,
    /// Its term.
    pub term: Option<u64>,
    /// The height of its last block.
    pub height: Option<u64>,
    /// The hash of that block.
    pub head: Option<[u8; 32]>,
    /// Set if the row is second-hand.
    pub via: Option<Via>,
    /// The leader's decision on whether it works.
    pub health: Option<MemberHealth>,
}

/// The origin of a second-hand row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Via {
    /// The node that passed it on.
    pub node: String,
    /// How long ago that node heard it.
    pub age_ms: Option<u64>,
}

impl Member {
    /// Whether it leads the newest term that is known to have a leader.
    pub fn is_leader(&self) -> bool {
        self.role == NodeRole::Leader.as_str()
    }

    /// Says why a member does not work, if its role and height do not show that.
    pub fn trouble(&self) -> Option<String> {
        let health = self.health.as_ref()?;
        match (health.condition, health.lag_ms / 1_000) {
            (Condition::OutOfSpace, _) => Some("out of disk space".to_owned()),
            (Condition::Behind, 0) => Some("behind".to_owned()),
            (Condition::Behind, seconds) => Some(format!("{seconds} s behind")),
            _ => None,
        }
    }

    /// Marks a row that is second-hand or old. Empty if the member has responded itself.
    pub fn source(&self) -> String {
        let Some(Via { node, age_ms }) = &self.via else { return String::new() };
        let age = age_ms.map(|ms| format!(", {}", ago(ms))).unwrap_or_default();
        match (self.role, self.height) {
            (UNREACHABLE, None) => format!("never heard by {node}"),
            (UNREACHABLE, Some(_)) => format!("old: via {node}{age}"),
            _ => format!("via {node}{age}"),
        }
    }
}

/// The node with the newest member list, and among those the most advanced.
pub fn newest(nodes: &[StatusReply]) -> Option<&StatusReply> {
    nodes.iter().max_by_key(|status| (status.members_version, status.term, status.height))
}

/// The most recent report of the newest leader.
pub fn newest_report(nodes: &[StatusReply]) -> Option<&LeaderReport> {
    nodes.iter().filter_map(|node| node.consensus.report.as_ref()).max_by_key(|report| (report.term, report.time_ms))
}

/// The best row for each member of the newest member list: its own, or else the most recent that a peer has.
pub fn merge(nodes: &[StatusReply]) -> Vec<Member> {
    let best_row = |id: &str| {
        let rows = nodes.iter().filter_map(|node| Some(row(node, node.members.iter().find(|it| it.id == id)?)));
        rows.min_by_key(|row| row.via.as_ref().map(|via| (row.role == UNREACHABLE, via.age_ms.unwrap_or(u64::MAX))))
    };
    let listed = newest(nodes).into_iter().flat_map(|node| &node.members);
    let mut members: Vec<_> = listed.filter_map(|member| best_row(&member.id)).collect();
    let newest_term = members.iter().filter(|member| member.is_leader()).filter_map(|member| member.term).max();
    let judged = newest_report(nodes).map_or(&[][..], |report| &report.members);
    for member in &mut members {
        member.health = judged.iter().find(|health| health.name == member.id).cloned();
        if member.is_leader() && member.term.is_some() && member.term < newest_term {
            member.role = DEPOSED;
        }
        // Its own row would make the longer of two chains look like the newest.
        if nodes.iter().any(|node| node.role == NodeRole::Leader && node.consensus.forked.contains(&member.id)) {
            member.role = FORKED;
        }
    }
    members
}

#[cfg(test)]
pub(crate) mod tests {
    use raftbank_api::consensus::Standing;

    use super::*;

    /// A node of the cluster n1, n2, n3 that can reach these peers, each of which it last saw at height 4.
    pub fn node(name: &str, role: NodeRole, term: u64, reachable: &[&str]) -> StatusReply {
        let member = |id: &str| MemberStatus {
            id: id.to_owned(),
            number: id[1..].parse().expect("a numbered name"),
            part: MemberPart::Voter,
            key: [0; 32],
            reachable: id == name || reachable.contains(&id),
            height: 4,
        };
        StatusReply {
            node: name.to_owned(),
            role,
            leader: None,
            term,
            height: 5,
            head: [5; 32],
            members: ["n1", "n2", "n3"].map(member).to_vec(),
            members_version: 1,
            change_under_way: false,
            relays: Vec::new(),
            last_index: 7,
            commit_index: 7,
            applied_index: 7,
            findings: Vec::new(),
            cluster_id: [0; 32],
            incarnation: 1,
            pending: 0,
            uptime_ms: 0,
            software: String::new(),
            consensus: Default::default(),
        }
    }

    fn rows(nodes: &[StatusReply]) -> Vec<String> {
        merge(nodes).iter().map(|row| format!("{} {:?} {}", row.role, row.term, row.source())).collect()
    }

    #[test]
    fn each_row_comes_from_the_best_source_and_names_it() {
        let follower = |term| Standing::new(NodeRole::Follower, term, 4, [4; 32]);
        let mut isolated = node("n1", NodeRole::Leader, 1, &[]);
        isolated.consensus.peers = vec![("n2".to_owned(), follower(1), 15_000), ("n3".to_owned(), follower(1), 15_000)];
        let mut successor = node("n2", NodeRole::Leader, 2, &["n3"]);
        successor.consensus.peers = vec![("n3".to_owned(), follower(2), 300)];
        let old = "unreachable Some(1) old: via n1, 15 s ago";
        assert_eq!(rows(&[isolated.clone()]), ["leader Some(1) ", old, old]);
        assert_eq!(
            rows(&[isolated, successor]),
            ["deposed Some(1) ", "leader Some(2) ", "follower Some(2) via n2, 0.3 s ago"]
        );
    }

    #[test]
    fn nothing_is_invented_for_peers_that_say_nothing_about_themselves() {
        let mut old = node("n1", NodeRole::Follower, 3, &["n2"]);
        old.leader = Some("n2".to_owned());
        old.members[2].height = 0;
        assert_eq!(
            rows(&[old.clone()]),
            ["follower Some(3) ", "leader None via n1", "unreachable None never heard by n1"]
        );
        assert_eq!(merge(&[old]).iter().map(|row| row.height).collect::<Vec<_>>(), [Some(5), Some(4), None]);
    }
}
