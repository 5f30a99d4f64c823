//! Stands in for the leader's report where there is none: without a leader, or before a new one has reported.
//!
//! A status shows only whom its node hears. So the estimate misses a voter on another machine that stores nothing.

use raftbank_api::consensus::CHECK_LINK;
use raftbank_api::member_health::{Condition, LeaderReport, MemberHealth};
use raftbank_api::{NodeRole, StatusReply};

use super::has_finding;
use crate::members::Member;

/// Estimates the report from one node's status, and from what the other `nodes` say about their own links.
pub(super) fn estimate(status: &StatusReply, nodes: &[StatusReply], rows: &[Member]) -> LeaderReport {
    let mut report = LeaderReport {
        leader: status.leader.clone().unwrap_or_default(),
        term: status.term,
        is_stalled: has_finding(status, "cluster.commit") || has_finding(status, "cluster.disputed"),
        ..LeaderReport::default()
    };
    for relay in &status.relays {
        report.relays_listed += 1;
        report.relays_working += u32::from(relay.connected && relay.refused.is_none());
    }
    for member in &status.members {
        let is_campaigning = rows.iter().any(|row| {
            row.id == member.id && row.role == NodeRole::Candidate.as_str() && row.term == Some(status.term)
        });
        let condition =
            if is_campaigning || status.findings.iter().any(|finding| finding.blames(CHECK_LINK, &member.id)) {
                Condition::CutOff
            } else if member.reachable {
                Condition::Working
            } else {
                Condition::Unreachable
            };
        let mut health = MemberHealth::new(member.id.clone(), member.number, member.part, condition);
        if let Some(own) = nodes.iter().find(|node| node.node == member.id) {
            health.unheard.extend(own.members.iter().filter(|other| !other.reachable).map(|other| other.number));
        }
        report.members.push(health);
    }
    report
}
