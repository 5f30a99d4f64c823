//! Rolling upgrades: refusing what the chain's feature level does not allow yet, and raising that level.
//!
//! As with membership changes, the leader judges the present state of the cluster before it takes the request. Its
//! refusals are not recorded, so members of a lower level never see them and the request's id stays free.

use raftbank_api::{
    ALREADY_FINALIZED, ApiError, FailKind, Finding, MemberVersion, NodeReply, OLD_CLIENTS, RelayConnection,
    RelayVersion, UPGRADE_REQUIRED, UpgradeReply,
};
use raftbank_consensus::NodeId;
use raftbank_ledger::LEVEL_MIN;

use super::Node;
use super::calls::CallId;
use super::kind::Kind;
use super::status::member_part;
use super::survey::Asker;

const TOO_MANY: &str = "too many upgrade queries are in flight; retry shortly";

/// Whether a call may go on, as far as feature levels are concerned.
#[derive(Debug)]
pub(super) enum Gate {
    Open,
    /// This node leads, but may not have applied the newest level record yet.
    Wait,
    Refused(ApiError),
}

pub(super) fn too_low(needed: u32, level: u32) -> String {
    format!(
        "this request needs feature level {needed}, and the cluster is at level {level}: upgrade every member, then run \
         `bankctl upgrade finalize`"
    )
}

impl Node {
    /// The leader decides, because a follower's own level may lag. A follower refuses only what its leader is too old to
    /// understand.
    pub(super) fn gate(&self, id: CallId) -> Gate {
        let Some(kind) = self.calls.get(id).map(|call| &call.kind) else { return Gate::Open };
        let (needed, level) = (kind.level(), self.cx.level());
        if needed <= level {
            return Gate::Open;
        }
        let refused = |message| Gate::Refused(ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, message));
        if !self.office.leads() {
            let old = self.office.leader().filter(|leader| self.peers.level(*leader).is_some_and(|max| max < needed));
            return old.map_or(Gate::Open, |leader| {
                refused(format!(
                    "the leader, {}, does not support feature level {needed}; upgrade it first",
                    self.cx.name(leader)
                ))
            });
        }
        match kind.raises_level() {
            _ if !self.office.serves() => Gate::Wait,
            Some(_) => Gate::Open,
            None => refused(too_low(needed, level)),
        }
    }

    /// Asks the members on behalf of a client, or of a call that would raise the level.
    pub(super) fn begin_survey(&mut self, asker: Asker) {
        if self.survey.begin(asker, &self.peers, &mut self.cx) {
            return self.conclude_surveys();
        }
        match asker {
            Asker::Status { token } => self.cx.fail(token, FailKind::NotExecuted, "overloaded", TOO_MANY),
            Asker::Finalize(id) => _ = self.calls.decline(id, "overloaded", TOO_MANY, &mut self.cx),
        }
    }

    /// Goes on with those for whom the members have answered.
    pub(super) fn conclude_surveys(&mut self) {
        for (asker, since_ms) in self.survey.take_done(&self.peers, &self.cx) {
            let status = self.upgrade_status(since_ms);
            match asker {
                Asker::Status { token } => self.cx.reply(token, NodeReply::Upgrade(status)),
                Asker::Finalize(id) => self.finalize(id, &status),
            }
        }
    }

    /// The process ends: clients get what is known. Calls are ended with all others.
    pub(super) fn end_surveys(&mut self) {
        for (asker, since_ms) in self.survey.take_all() {
            if let Asker::Status { token } = asker {
                let status = self.upgrade_status(since_ms);
                self.cx.reply(token, NodeReply::Upgrade(status));
            }
        }
    }

    fn finalize(&mut self, id: CallId, status: &UpgradeReply) {
        // Its deadline may have passed.
        let Some(kind @ Kind::Write { force, .. }) = self.calls.get(id).map(|call| &call.kind) else { return };
        match objection(status, kind.level(), *force) {
            Some(error) => drop(self.calls.finish(id, error.into(), &mut self.cx)),
            None => self.batcher.queue(id),
        }
    }

    fn upgrade_status(&self, since_ms: u64) -> UpgradeReply {
        let member = |(number, member): (u16, &raftbank_ledger::Member)| {
            let id = NodeId(number);
            let (answer, announced) = (self.survey.answer_of(id, since_ms, &self.cx), self.peers.level(id));
            let is_heard = self.peers.heard(&self.cx).any(|(heard, _)| heard == id);
            let software = match self.peers.get(id) {
                Some(peer) => peer.software.as_ref().map(|software| software.name.clone()),
                None => Some(self.cx.config().software.clone()),
            };
            MemberVersion {
                id: member.name.to_string(),
                part: member_part(member),
                reachable: answer.is_some() || announced == Some(LEVEL_MIN) && is_heard,
                software,
                supported: answer.as_ref().map(|answer| answer.level).or(announced),
                old_clients: answer.map(|answer| answer.old_clients).unwrap_or_default(),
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

    /// This node, or another member, runs a binary below the chain's level.
    pub(super) fn below_level(&self) -> Option<Finding> {
        let needed =
            self.peers.all().filter_map(|(_, peer)| peer.needs_level).filter(|(_, when)| self.cx.is_lately(*when));
        let (who, level) = match needed.map(|(level, _)| level).max() {
            Some(level) => ("this node".to_owned(), level),
            None => {
                let heard = self.peers.heard(&self.cx).map(|(id, _)| id);
                (self.named(heard.filter(|id| !self.peers.is_reachable(*id, &self.cx))), self.cx.level())
            }
        };
        (!who.is_empty()).then(|| {
            let message =
                format!("the cluster is at feature level {level}, which the binary of {who} does not support");
            Finding::problem("cluster.level", message, "upgrade raftbankd there; `bankctl upgrade` shows all versions")
        })
    }
}

/// Why the level is not raised to `level` as things stand.
fn objection(status: &UpgradeReply, level: u32, force: bool) -> Option<ApiError> {
    let refused = |code, message: String| Some(ApiError::new(FailKind::Refused, code, message));
    if status.level >= level {
        return refused(ALREADY_FINALIZED, format!("the cluster is already at feature level {}", status.level));
    }
    let not_ready = |member: &MemberVersion| match (member.reachable, member.supported) {
        _ if planted!(FinalizeTooEarly) => None,
        (true, Some(supported)) if supported >= level => None,
        (true, _) => Some(format!("{} runs {}", member.id, member.software.as_deref().unwrap_or("an older version"))),
        (false, _) => Some(format!("{} does not respond", member.id)),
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
    refused(OLD_CLIENTS, format!("connected clients cannot read what feature level {level} adds: {}", old.join("; ")))
}
