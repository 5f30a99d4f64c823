//! The responses to `status`, `doctor` and `watch`. The runtime adds its own measurements.

use raftbank_api::{
    Diagnosis, Dropped, Interest, MemberDiagnosis, MemberStatus, NodeReply, NodeRole, Refused, StatusReply, WatchEvent,
};
use raftbank_consensus::{NodeId, Role};
use raftbank_ledger::Member;

use crate::health::watchers::relay_event;
use crate::membership::roster::member_part;
use crate::message::DropReason;
use crate::node::Node;

impl Node {
    pub(crate) fn status(&self, with_log: bool) -> StatusReply {
        let state = self.chain.state();
        let engine = self.engine.status();
        StatusReply {
            node: self.cx.name(self.cx.id()).to_owned(),
            role: self.wire_role(),
            leader: self.leader_name(),
            term: self.leadership.term(),
            height: state.tip().height,
            head: state.tip().hash.0,
            members: self.cx.members().iter().map(|(number, member)| self.member_status(number, member)).collect(),
            members_version: self.cx.members().version(),
            change_under_way: state.members().unsigned().is_some(),
            relays: self.peers.relays().to_vec(),
            last_index: engine.last_index,
            commit_index: engine.committed,
            applied_index: self.chain.applied(),
            pending: u64::try_from(self.tracker.len()).unwrap_or(u64::MAX),
            findings: self.findings(),
            cluster_id: self.cx.cluster().0,
            incarnation: self.cx.config().incarnation,
            software: self.cx.config().software.clone(),
            uptime_ms: self.cx.uptime_ms(),
            consensus: self.consensus_view(with_log),
        }
    }

    pub(crate) fn diagnosis(&self) -> NodeReply {
        NodeReply::Diagnosis(Box::new(Diagnosis {
            node: self.cx.name(self.cx.id()).to_owned(),
            software: self.cx.config().software.clone(),
            cluster_id: self.chain.state().cluster_id().0,
            findings: [self.findings(), self.passing_checks()].concat(),
            leader: self.leader_name(),
            uptime_ms: self.cx.uptime_ms(),
            relays: self.peers.relays().to_vec(),
            members: self.cx.members().iter().map(|(number, _)| self.member_diagnosis(NodeId(number))).collect(),
            accounts: u64::try_from(self.chain.state().account_count()).unwrap_or(u64::MAX),
            ..Diagnosis::default()
        }))
    }

    pub(crate) fn leader_name(&self) -> Option<String> {
        self.leadership.leader().map(|leader| self.cx.name(leader).to_owned())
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

    fn member_diagnosis(&self, id: NodeId) -> MemberDiagnosis {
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
        let describe = |reason: DropReason, then_ms| Refused {
            code: reason.code().to_owned(),
            message: reason.reason().to_owned(),
            ago_ms: self.cx.since_ms(then_ms),
        };
        let dropped = peer
            .drops
            .iter()
            .map(|(why, count)| Dropped { times: count.times, refused: describe(*why, count.last_ms) });
        MemberDiagnosis {
            id: self.cx.name(id).to_owned(),
            reachable: self.peers.is_reachable(id, &self.cx),
            height: peer.height,
            clock_offset_ms: peer.clock_offset_ms(&self.cx),
            software: peer.software.clone(),
            heard_ms: peer.last_heard_ms.map(|heard_ms| self.cx.since_ms(heard_ms)),
            incarnation: self.peers.incarnation(id),
            refused: peer.last_drop.map(|(why, then_ms)| describe(why, then_ms)),
            dropped: dropped.collect(),
            ..MemberDiagnosis::default()
        }
    }

    /// Subscribes a client, starting with the current role and relay connections.
    pub(crate) fn watch(&mut self, token: u64, interest: Interest) {
        let relays = self.peers.relays().iter().map(relay_event);
        let now = [self.role_event()].into_iter().chain(relays).collect();
        self.watchers.add(token, interest, now, &mut self.cx);
    }

    pub(crate) fn role_event(&self) -> WatchEvent {
        WatchEvent::Role { role: self.wire_role(), leader: self.leader_name(), term: self.leadership.term() }
    }

    pub(crate) fn wire_role(&self) -> NodeRole {
        match self.leadership.role() {
            Role::Leader => NodeRole::Leader,
            Role::Candidate => NodeRole::Candidate,
            Role::Follower if self.cx.is_voter(self.cx.id()) => NodeRole::Follower,
            Role::Follower => NodeRole::Learner,
        }
    }
}
