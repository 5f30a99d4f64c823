//! Rolling upgrades: refuses what the cluster's feature level does not allow yet, and raises that level.

use raftbank_api::{
    ALREADY_FINALIZED, ApiError, FailKind, MemberVersion, NodeReply, RelayConnection, RelayVersion, UPGRADE_REQUIRED,
    UpgradeReply,
};
use raftbank_consensus::NodeId;
use raftbank_ledger::LEVEL_MIN;

use crate::inquiries::{Inquiry, Progress, Question, Requester, response_timeout_ms};
use crate::membership::roster::member_part;
use crate::membership::survey::Survey;
use crate::node::Node;
use crate::requests::kind::{LevelCheck, level_too_low};
use crate::requests::tracked::Ticket;
use crate::rules;

impl Node {
    /// Checks a request against the cluster's feature level. The leader decides, because a follower's level may lag.
    pub(crate) fn check_level(&self, ticket: Ticket) -> LevelCheck {
        let Some(kind) = self.tracker.get(ticket).map(|tracked| &tracked.kind) else { return LevelCheck::Open };
        let needed = kind.level();
        let level = self.cx.level();
        if needed <= level || !self.leadership.is_leader() {
            return LevelCheck::Open;
        }
        match kind.raises_level() {
            _ if !self.leadership.is_serving() => LevelCheck::Wait,
            Some(_) => LevelCheck::Open,
            None => {
                LevelCheck::Refused(ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, level_too_low(needed, level)))
            }
        }
    }

    /// Surveys the members for a status query, or for a request to raise the level.
    pub(crate) fn begin_survey(&mut self, requester: Requester) {
        self.inquire(requester, Question::Levels(Survey::new(&self.cx)));
    }

    pub(crate) fn survey_answered(&mut self, from: NodeId, asked_ms: u64, level: u32) {
        let now_ms = self.cx.now_ms();
        for inquiry in &mut self.inquiries {
            if let Question::Levels(survey) = &mut inquiry.question
                && (inquiry.since_ms..=now_ms).contains(&asked_ms)
            {
                survey.levels.insert(from, level);
            }
        }
        self.advance_inquiries();
    }

    /// Resumes a request once every member has responded or timed out. A request to finalize waits as long for the
    /// signatures of the last change.
    pub(crate) fn conclude_survey(&mut self, requester: Requester, survey: &Survey, since_ms: u64) -> Progress {
        let members = self.cx.members();
        let awaits_signatures = matches!(requester, Requester::Tracked(_)) && members.unsigned().is_some();
        let have_all_answered = members.iter().all(|(number, _)| survey.levels.contains_key(&NodeId(number)));
        if (awaits_signatures || !have_all_answered) && self.cx.since_ms(since_ms) < response_timeout_ms(&self.cx) {
            return Progress::Waiting;
        }
        let status = self.upgrade_status(survey);
        match requester {
            Requester::Client { token } => self.cx.reply(token, NodeReply::Upgrade(status)),
            Requester::Tracked(ticket) => self.finalize(ticket, &status),
        }
        Progress::Concluded
    }

    /// On exit, answers status queries with what is known. The other inquiries end with their tracked requests.
    pub(crate) fn end_surveys(&mut self) {
        for inquiry in std::mem::take(&mut self.inquiries) {
            if let Inquiry { requester: Requester::Client { token }, question: Question::Levels(survey), .. } = inquiry
            {
                let status = self.upgrade_status(&survey);
                self.cx.reply(token, NodeReply::Upgrade(status));
            }
        }
    }

    fn finalize(&mut self, ticket: Ticket, status: &UpgradeReply) {
        let Some(tracked) = self.tracker.get(ticket) else { return };
        match finalize_refusal(status, tracked.kind.level()).or_else(|| self.unsigned_refusal()) {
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

    fn upgrade_status(&self, survey: &Survey) -> UpgradeReply {
        let member = |(number, member): (u16, &raftbank_ledger::Member)| {
            let id = NodeId(number);
            let answer = survey.levels.get(&id).copied();
            let software = match self.peers.get(id) {
                Some(peer) => peer.software.clone(),
                None => Some(self.cx.config().software.clone()),
            };
            MemberVersion {
                id: member.name.to_string(),
                part: member_part(member),
                reachable: answer.is_some(),
                software,
                supported: answer.or(self.peers.level(id)),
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
fn finalize_refusal(status: &UpgradeReply, level: u32) -> Option<ApiError> {
    let refused = |code, message: String| Some(ApiError::new(FailKind::Refused, code, message));
    if status.level >= level {
        return refused(ALREADY_FINALIZED, format!("the cluster is already at feature level {}", status.level));
    }
    let not_ready = |member: &MemberVersion| match member.reachable {
        _ if rules::is_ready_for_level(member, level) => None,
        true => Some(format!("{} runs {}", member.id, member.software.as_deref().unwrap_or("an unknown version"))),
        false => Some(format!("{} does not respond", member.id)),
    };
    let not_ready: Vec<String> = status.members.iter().filter_map(not_ready).collect();
    if not_ready.is_empty() {
        return None;
    }
    refused(
        UPGRADE_REQUIRED,
        format!("every member must support feature level {level}, but {}", not_ready.join(", and ")),
    )
}
