//! The leader's checks of membership changes, and the two changes that it makes itself:
//!
//! - It records the previous voters' signatures for a change of the voters.
//! - It promotes a new member once that has caught up.

use raftbank_api::member_health::{Condition, largest_connected_group};
use raftbank_api::{ApiError, FailKind};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Author, Member, MemberChange, MemberRole, Members, Metadata, Operation, Request, RequestId};

use crate::node::Node;
use crate::requests::kind::RequestKind;
use crate::requests::parse::ParsedRequest;
use crate::requests::tracked::{Origin, Ticket};
use crate::rules;

/// The timeout of the leader's own requests.
const TIMEOUT_MS: u32 = 10_000;

impl Node {
    /// Reacts to a change in the applied member list.
    pub(crate) fn members_changed(&mut self) {
        let members = self.chain.state().members();
        let is_new = !self.cx.members().iter().eq(members.iter());
        self.cx.set_members(members, self.chain.members_ahead());
        self.peers.members_changed(&self.cx);
        if !is_new {
            return;
        }
        let name = |(_, member): (_, &Member)| match member.role {
            MemberRole::Voter => member.name.to_string(),
            MemberRole::Joining | MemberRole::Learner => format!("{} (learner)", member.name),
        };
        let names: Vec<String> = members.iter().map(name).collect();
        self.cx.info(format!("the members are now {}", names.join(", ")));
    }

    /// Submits the next automatic change, if one is due.
    pub(crate) fn advance_membership(&mut self) {
        if !self.leadership.may_propose() || self.tracker.has_origin(&Origin::Internal) {
            return;
        }
        let members = self.chain.state().members();
        let change = match members.unsigned() {
            Some(height) => self
                .checkpoints
                .change_signed(height, &self.cx)
                .map(|signed| MemberChange::Signed { note: signed.to_string() }),
            None => self.promotion(),
        };
        let Some(change) = change else { return };
        // The seed is random, so this id is unused.
        let id = format!("members-{:016x}-{}", self.cx.config().seed, self.chain.height());
        let id = RequestId::parse(&id).expect("letters, digits and hyphens");
        let by = Author::parse(self.cx.config().name.as_str()).ok();
        let request = Request {
            id,
            by,
            date: None,
            metadata: Metadata::default(),
            operation: Operation::Member(change),
            limit: None,
        };
        let kind = RequestKind::Write { request, force: false };
        let parsed =
            ParsedRequest { kind, bytes: 0, details: None, is_remainder: false, unless: None, timeout_ms: TIMEOUT_MS };
        let ticket = self.tracker.add(parsed, Origin::Internal, self.chain.height(), &self.cx);
        self.route(ticket);
    }

    /// Returns the promotion of a new member that has caught up.
    fn promotion(&self) -> Option<MemberChange> {
        let mut joining = self.chain.state().members().iter().filter(|(_, member)| member.role == MemberRole::Joining);
        let (number, _) = joining.find(|(number, _)| self.is_working(NodeId(*number)))?;
        let change = MemberChange::Promote { number };
        self.membership_refusal(&change).is_none().then_some(change)
    }

    fn is_working(&self, id: NodeId) -> bool {
        self.condition(id, &self.engine.status()) == Condition::Working
    }

    /// Refuses to promote a member that could not take part at once. It would raise the quorum without helping to reach it.
    pub(crate) fn promotion_refusal(
        &self,
        change: &MemberChange,
        is_ready: impl Fn(NodeId) -> bool,
    ) -> Option<ApiError> {
        let MemberChange::Promote { number } = *change else { return None };
        let member = self.chain.state().members().get(number).filter(|member| member.role != MemberRole::Voter)?;
        if rules::may_promote(self.is_working(NodeId(number)), is_ready(NodeId(number))) {
            return None;
        }
        let message = format!("{} was not promoted, because it {}", member.name, self.shortcoming(NodeId(number)));
        Some(ApiError::new(FailKind::Refused, "not_caught_up", message))
    }

    /// Returns a request's membership change, if the leader must check it. Recording signatures is always safe.
    pub(crate) fn unforced_change(&self, ticket: Ticket) -> Option<&MemberChange> {
        let RequestKind::Write { request, force: false } = &self.tracker.get(ticket)?.kind else { return None };
        let Operation::Member(change) = &request.operation else { return None };
        (!matches!(change, MemberChange::Signed { .. })).then_some(change)
    }

    /// Returns the reason to refuse a membership change that follows from which members are reachable.
    pub(crate) fn membership_refusal(&self, change: &MemberChange) -> Option<ApiError> {
        if let MemberChange::Add { name, .. } = change
            && let Some((number, _)) = self.chain.state().members().named(name)
            && self.peers.is_reachable(NodeId(number), &self.cx)
        {
            let message = format!(
                "{name} is running and would be locked out: re-adding is for a member that has lost its disk. Stop \
                 it first"
            );
            return Some(ApiError::new(FailKind::Refused, "member_running", message));
        }
        let is_reachable = |id| self.peers.is_reachable(id, &self.cx);
        self.quorum_refusal(change, is_reachable, is_reachable)
    }

    /// Refuses a change of the voters unless a quorum of the resulting ones is ready to commit it, and a quorum of the
    /// current ones to sign it.
    pub(crate) fn quorum_refusal(
        &self,
        change: &MemberChange,
        is_ready: impl Fn(NodeId) -> bool,
        can_sign: impl Fn(NodeId) -> bool,
    ) -> Option<ApiError> {
        let before = self.chain.state().members();
        let after = self.members_after(change)?;
        let absent = |members: &Members, counts: &dyn Fn(NodeId) -> bool| {
            let absent = members.voters().filter(|(number, _)| !counts(NodeId(*number)));
            absent
                .map(|(number, member)| format!("{} {}", member.name, self.shortcoming(NodeId(number))))
                .collect::<Vec<_>>()
        };
        let refused = |what: &str, causes: Vec<String>| {
            let message = format!("{what}, but {}", causes.join(", and "));
            Some(ApiError::new(FailKind::Refused, "no_majority_left", message))
        };
        let causes = absent(&after, &is_ready);
        if 2 * causes.len() >= after.voters().count() {
            return refused("the cluster would stall: it needs a quorum of the resulting voters", causes);
        }
        let mut causes = absent(before, &can_sign);
        let keyless = before.get(self.cx.id().0).filter(|own| !self.cx.has_key(&own.key));
        causes.extend(keyless.map(|own| format!("{} does not hold its listed key", own.name)));
        if rules::is_signable(before.voters().count(), causes.len()) {
            return None;
        }
        refused("the change would stay unsigned: a quorum of the current voters must sign it", causes)
    }

    /// A leader that removes itself leaves voters whose links to each other it has never depended on. This refusal is
    /// worth waiting out, because a voter that has just started has not heard the others' beacons yet.
    pub(crate) fn succession_refusal(
        &self,
        change: &MemberChange,
        is_ready: impl Fn(NodeId) -> bool,
    ) -> Option<ApiError> {
        let after = self.members_after(change).filter(|after| after.get(self.cx.id().0).is_none())?;
        let report = self.judge_members();
        let ready = after.voters().map(|(number, _)| number).filter(|number| is_ready(NodeId(*number)));
        let ready: Vec<_> = ready.filter_map(|number| report.member(number)).collect();
        if 2 * largest_connected_group(&ready) > after.voters().count() {
            return None;
        }
        let message = "the cluster would stall: the resulting voters must elect a new leader, but too few of them \
                       reach each other";
        Some(ApiError::new(FailKind::Refused, "no_majority_left", message))
    }

    /// Returns the members that a change would leave, if it is valid and changes the voters or their keys.
    fn members_after(&self, change: &MemberChange) -> Option<Members> {
        // The previous change's signature may commit first, and the ledger would then accept this one.
        let before = self.chain.state().members();
        let signed = before.with(&MemberChange::Signed { note: String::new() });
        signed.as_ref().unwrap_or(before).with(change).ok().filter(|after| after.unsigned().is_some())
    }

    /// Says why a member does not count, in words that follow its name.
    fn shortcoming(&self, id: NodeId) -> &'static str {
        match self.condition(id, &self.engine.status()) {
            Condition::Unreachable | Condition::CutOff => "is down or cut off",
            Condition::Forked => "is on a forked ledger",
            Condition::Behind => "is behind or has a stalled disk",
            Condition::OutOfSpace => "is out of disk space",
            // It has failed too recently for the leader to know how.
            _ => "is down, cut off or has a stalled disk",
        }
    }
}
