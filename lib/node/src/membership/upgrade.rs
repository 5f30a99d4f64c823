//! Rolling upgrades: refuses what the cluster's feature level does not allow yet, and raises that level.

use raftbank_api::{
    ALREADY_FINALIZED, ApiError, FailKind, MemberVersion, NodeReply, OLD_CLIENTS, RelayConnection, RelayVersion,
    UPGRADE_REQUIRED, UpgradeReply,
};
use raftbank_consensus::NodeId;
use raftbank_ledger::LEVEL_MIN;

use crate::membership::roster::member_part;
use crate::membership::survey::Requester;
use crate::node::Node;
use crate::requests::kind::{LevelCheck, Read, RequestKind, level_too_low};
use crate::requests::tracked::Ticket;
use crate::rules;

const TOO_MANY: &str = "too many upgrade queries are in flight; retry shortly";

impl Node {
    /// Checks a request against the cluster's feature level. The leader decides, because a follower's level may lag. A
    /// follower refuses only what its leader is too old to understand.
    pub(crate) fn check_level(&self, ticket: Ticket) -> LevelCheck {
        let Some(kind) = self.tracker.get(ticket).map(|tracked| &tracked.kind) else { return LevelCheck::Open };
        // Later releases refuse a request that they do not know, but a leader of level 1 would not respond.
        if matches!(kind, RequestKind::Read(Read::Status | Read::Members))
            && let Some(leader) = self.leadership.leader().and_then(|leader| self.peers.get(leader))
            && let Some(software) = leader.software.as_ref().filter(|software| software.level == LEVEL_MIN)
        {
            return LevelCheck::Refused(ApiError::unsupported(&software.name));
        }
        let needed = kind.level();
        let level = self.cx.level();
        if needed <= level {
            return LevelCheck::Open;
        }
        let refused = |message| LevelCheck::Refused(ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, message));
        if !self.leadership.is_leader() {
            let old =
                self.leadership.leader().filter(|leader| self.peers.level(*leader).is_some_and(|max| max < needed));
            return old.map_or(LevelCheck::Open, |leader| {
                refused(format!(
                    "the leader, {}, does not support feature level {needed}; upgrade it first",
                    self.cx.name(leader)
                ))
            });
        }
        match kind.raises_level() {
            _ if !self.leadership.is_serving() => LevelCheck::Wait,
            Some(_) => LevelCheck::Open,
            None => refused(level_too_low(needed, level)),
        }
    }

    /// Surveys the members for a status query, or for a request to raise the level.
    pub(crate) fn begin_survey(&mut self, requester: Requester) {
        let has_begun = self.survey.begin(requester, &self.peers, &mut self.cx);
        if has_begun {
            return self.conclude_surveys();
        }
        match requester {
            Requester::Status { token } => self.cx.fail(token, FailKind::NotExecuted, "overloaded", TOO_MANY),
            Requester::Finalize(ticket) => _ = self.tracker.decline(ticket, "overloaded", TOO_MANY, &mut self.cx),
        }
    }

    /// Resumes the requests whose survey is complete.
    pub(crate) fn conclude_surveys(&mut self) {
        for (requester, since_ms) in self.survey.take_done(&self.peers, &self.cx) {
            let status = self.upgrade_status(since_ms);
            match requester {
                Requester::Status { token } => self.cx.reply(token, NodeReply::Upgrade(status)),
                Requester::Finalize(ticket) => self.finalize(ticket, &status),
            }
        }
    }

    /// On exit, answers status queries with what is known. Requests to finalize end with all other tracked requests.
    pub(crate) fn end_surveys(&mut self) {
        for (requester, since_ms) in self.survey.take_all() {
            if let Requester::Status { token } = requester {
                let status = self.upgrade_status(since_ms);
                self.cx.reply(token, NodeReply::Upgrade(status));
            }
        }
    }

    fn finalize(&mut self, ticket: Ticket, status: &UpgradeReply) {
        // Its deadline may have passed.
        let Some(kind @ RequestKind::Write { force, .. }) = self.tracker.get(ticket).map(|tracked| &tracked.kind)
        else {
            return;
        };
        match finalize_refusal(status, kind.level(), *force).or_else(|| self.unsigned_refusal()) {
            Some(error) => drop(self.tracker.finish(ticket, error.into(), &mut self.cx)),
            None => self.batcher.queue(ticket, &self.tracker),
        }
    }

    fn unsigned_refusal(&self) -> Option<ApiError> {
        let height = rules::change_that_blocks_finalize(self.chain.state().members())?;
        let message = format!(
            "the previous voters have not signed the membership change in block {height}, and might be unable to at a \
             higher feature level. Start them first, including one that was removed; `bankctl doctor` names them"
        );
        Some(ApiError::new(FailKind::Refused, "change_under_way", message))
    }

    fn upgrade_status(&self, since_ms: u64) -> UpgradeReply {
        let member = |(number, member): (u16, &raftbank_ledger::Member)| {
            let id = NodeId(number);
            let response = self.survey.response_of(id, since_ms, &self.cx);
            let announced = self.peers.level(id);
            let is_live = self.peers.live(&self.cx).any(|(live, _)| live == id);
            let software = match self.peers.get(id) {
                Some(peer) => peer.software.as_ref().map(|software| software.name.clone()),
                None => Some(self.cx.config().software.clone()),
            };
            MemberVersion {
                id: member.name.to_string(),
                part: member_part(member),
                reachable: response.is_some() || announced == Some(LEVEL_MIN) && is_live,
                software,
                supported: response.as_ref().map(|response| response.level).or(announced),
                old_clients: response.map(|response| response.old_clients).unwrap_or_default(),
            }
        };
        let members: Vec<MemberVersion> = self.cx.members().iter().map(member).collect();
        let supported = members.iter().map(|member| member.supported.unwrap_or(self.cx.level())).min();
        // The runtime adds what each relay has announced.
        let relay = |RelayConnection { address, connected, .. }: &RelayConnection| RelayVersion {
            address: address.clone(),
            connected: *connected,
            software: None,
        };
        UpgradeReply {
            level: self.cx.level(),
            supported: supported.unwrap_or(LEVEL_MIN),
            members,
            relays: self.peers.relays().iter().map(relay).collect(),
        }
    }
}

/// Returns the reason not to raise the feature level to `level` now.
fn finalize_refusal(status: &UpgradeReply, level: u32, force: bool) -> Option<ApiError> {
    let refused = |code, message: String| Some(ApiError::new(FailKind::Refused, code, message));
    if status.level >= level {
        return refused(ALREADY_FINALIZED, format!("the cluster is already at feature level {}", status.level));
    }
    let not_ready = |member: &MemberVersion| match member.reachable {
        _ if rules::is_ready_for_level(member, level) => None,
        true => Some(format!("{} runs {}", member.id, member.software.as_deref().unwrap_or("an older version"))),
        false => Some(format!("{} does not respond", member.id)),
    };
    let not_ready: Vec<String> = status.members.iter().filter_map(not_ready).collect();
    if !not_ready.is_empty() {
        let message = format!("every member must support feature level {level}, but {}", not_ready.join(", and "));
        return refused(UPGRADE_REQUIRED, message);
    }
    let mut old = Vec::new();
    for member in status.members.iter().filter(|_| !force) {
        let clients = member.old_clients.iter().filter(|client| client.level < level);
        old.extend(clients.map(|client| format!("{} at {}", client.name, member.id)));
    }
    if old.is_empty() {
        return None;
    }
    refused(OLD_CLIENTS, format!("connected clients lack support for feature level {level}: {}", old.join("; ")))
}
