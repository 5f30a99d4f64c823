//! What a node tells about itself and the others: `status`, `doctor` and `watch`. What the runtime measures it adds itself.

use raftbank_api::{
    Diagnosis, Dropped, Interest, MemberDiagnosis, MemberPart, MemberStatus, NodeReply, NodeRole, Refused,
    RelayConnection, StatusReply, WatchEvent,
};
use raftbank_consensus::{NodeId, Role};
use raftbank_ledger::{Member, MemberRole};

use super::Node;
use super::peers::Refusal;

/// How the connection to a relay stands.
pub(super) fn relay_event(RelayConnection { address, connected, .. }: &RelayConnection) -> WatchEvent {
    WatchEvent::Relay { address: address.clone(), connected: *connected }
}

pub(super) fn member_part(member: &Member) -> MemberPart {
    match member.role {
        MemberRole::Voter => MemberPart::Voter,
        MemberRole::Joining => MemberPart::Joining,
        MemberRole::Learner => MemberPart::Learner,
    }
}

impl Node {
    pub(super) fn status(&self) -> NodeReply {
        let (state, engine) = (self.chain.state(), self.engine.status());
        NodeReply::Status(StatusReply {
            node: self.cx.name(self.cx.id()).to_owned(),
            role: self.part(),
            leader: self.leader_name(),
            term: self.office.term(),
            height: state.tip().height,
            head: state.tip().hash.0,
            members: self.cx.members().iter().map(|(number, member)| self.member_status(number, member)).collect(),
            members_version: self.cx.members().version(),
            change_under_way: state.members().unsigned().is_some(),
            relays: self.peers.relays().to_vec(),
            last_index: engine.last_index,
            commit_index: engine.committed,
            applied_index: self.chain.applied(),
            pending: u64::try_from(self.calls.len()).unwrap_or(u64::MAX),
            findings: self.findings(),
            cluster_id: self.cx.cluster().0,
            incarnation: self.cx.config().incarnation,
            software: self.cx.config().software.clone(),
            uptime_ms: self.cx.uptime_ms(),
        })
    }

    pub(super) fn diagnosis(&self) -> NodeReply {
        NodeReply::Diagnosis(Box::new(Diagnosis {
            node: self.cx.name(self.cx.id()).to_owned(),
            software: self.cx.config().software.clone(),
            cluster_id: self.chain.state().cluster_id().0,
            findings: [self.findings(), self.in_order()].concat(),
            leader: self.leader_name(),
            uptime_ms: self.cx.uptime_ms(),
            relays: self.peers.relays().to_vec(),
            members: self.cx.members().iter().map(|(number, _)| self.member(NodeId(number))).collect(),
            accounts: u64::try_from(self.chain.state().account_count()).unwrap_or(u64::MAX),
            ..Diagnosis::default()
        }))
    }

    pub(super) fn leader_name(&self) -> Option<String> {
        self.office.leader().map(|leader| self.cx.name(leader).to_owned())
    }

    fn member_status(&self, number: u16, member: &Member) -> MemberStatus {
        let id = NodeId(number);
        MemberStatus {
            id: member.name.to_string(),
            number,
            part: member_part(member),
            key: member.key.0,
            reachable: self.peers.is_reachable(id, &self.cx),
            height: self.peers.get(id).map_or(self.chain.height(), |peer| peer.height),
        }
    }

    fn member(&self, id: NodeId) -> MemberDiagnosis {
        let Some(peer) = self.peers.get(id) else {
            return MemberDiagnosis {
                id: self.cx.name(id).to_owned(),
                own: true,
                reachable: true,
                height: self.chain.height(),
                clock_offset_ms: Some(0),
                software: Some(self.cx.config().software.clone()),
                heard_ms: Some(0),
                incarnation: Some(self.cx.config().incarnation),
                ..MemberDiagnosis::default()
            };
        };
        let told = |refusal: Refusal, then_ms| Refused {
            code: refusal.code().to_owned(),
            message: refusal.reason().to_owned(),
            ago_ms: self.cx.since_ms(then_ms),
        };
        let dropped =
            peer.refusals.iter().map(|(why, of)| Dropped { times: of.times, refused: told(*why, of.last_ms) });
        MemberDiagnosis {
            id: self.cx.name(id).to_owned(),
            reachable: self.peers.is_reachable(id, &self.cx),
            height: peer.height,
            clock_offset_ms: peer.clock_offset_ms(&self.cx),
            software: peer.software.as_ref().map(|software| software.name.clone()),
            heard_ms: peer.last_heard_ms.map(|heard_ms| self.cx.since_ms(heard_ms)),
            incarnation: self.peers.incarnation(id),
            refused: peer.refused.map(|(why, then_ms)| told(why, then_ms)),
            dropped: dropped.collect(),
            ..MemberDiagnosis::default()
        }
    }

    /// A client wants to know what happens.
    pub(super) fn watch(&mut self, token: u64, interest: Interest) {
        let relays = self.peers.relays().iter().map(relay_event);
        let now = [self.role_event()].into_iter().chain(relays).collect();
        self.watchers.add(token, interest, now, &mut self.cx);
    }

    pub(super) fn role_event(&self) -> WatchEvent {
        WatchEvent::Role { role: self.part(), leader: self.leader_name(), term: self.office.term() }
    }

    fn part(&self) -> NodeRole {
        match self.office.role() {
            Role::Leader => NodeRole::Leader,
            Role::Candidate => NodeRole::Candidate,
            Role::Follower if self.cx.is_voter(self.cx.id()) => NodeRole::Follower,
            Role::Follower => NodeRole::Learner,
        }
    }
}

impl Refusal {
    /// For programs.
    fn code(self) -> &'static str {
        self.texts().0
    }

    /// For people: what the sender did.
    pub fn reason(self) -> &'static str {
        self.texts().1
    }

    /// For people: what helps on the sender's machine.
    pub fn remedy(self) -> &'static str {
        self.texts().2
    }

    /// It speaks of the sender's folder or program, and so of all its frames.
    pub fn lasts(self) -> bool {
        matches!(self, Self::Unreadable | Self::OtherIncarnation)
    }

    fn texts(self) -> (&'static str, &'static str, &'static str) {
        let on_both = "run bankctl doctor on both machines";
        match self {
            Self::Damaged => ("damaged", "its frame was corrupted in transit", on_both),
            Self::WrongRecord => {
                ("wrong_record", "it sent a record that no leader of this cluster could have produced", on_both)
            }
            Self::Impossible => ("impossible", "it made an impossible claim", on_both),
            Self::TimeAhead => ("time_ahead", "its block's timestamp is far ahead of every other clock", on_both),
            Self::Unreadable => (
                "unreadable",
                "its last frame could not be decoded",
                "compare versions with `bankctl upgrade`, and upgrade the oldest",
            ),
            Self::OtherIncarnation => (
                "other_incarnation",
                "it restarted with a different data directory",
                "check that the disk with its data directory is mounted. If the directory is lost, stop the node, \
                 move its current directory aside, and re-add it by running `bankctl member add` on another member \
                 (runbook.md, Lost or corrupt disk)",
            ),
        }
    }
}
