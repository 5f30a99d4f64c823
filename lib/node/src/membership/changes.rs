//! The leader's checks of membership changes, and the two changes that it makes itself:
//!
//! - It records the previous voters' signatures for a change of the voters.
//! - It promotes a new member once that has caught up.

use raftbank_api::{ApiError, FailKind};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Author, Member, MemberChange, MemberRole, Members, Metadata, Operation, Request, RequestId};

use crate::membership::roster::is_caught_up;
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
        let parsed = ParsedRequest {
            kind,
            bytes: 0,
            local: false,
            details: None,
            is_remainder: false,
            unless: None,
            timeout_ms: TIMEOUT_MS,
        };
        let ticket = self.tracker.add(parsed, Origin::Internal, self.chain.height(), &self.cx);
        self.route(ticket);
    }

    /// Returns the promotion of a new member that has caught up.
    fn promotion(&self) -> Option<MemberChange> {
        let mut joining = self.chain.state().members().iter().filter(|(_, member)| member.role == MemberRole::Joining);
        let (number, _) = joining.find(|(number, _)| self.has_caught_up(NodeId(*number)))?;
        let change = MemberChange::Promote { number };
        self.membership_refusal(&change).is_none().then_some(change)
    }

    fn has_caught_up(&self, id: NodeId) -> bool {
        let engine = self.engine.status();
        engine.peers.iter().any(|peer| peer.id == id && peer.active && is_caught_up(peer, &engine))
    }

    /// Refuses to promote a member that could not take part at once. It would raise the quorum without helping to reach it.
    pub(crate) fn promotion_refusal(
        &self,
        change: &MemberChange,
        is_ready: impl Fn(NodeId) -> bool,
    ) -> Option<ApiError> {
        let MemberChange::Promote { number } = *change else { return None };
        let member = self.chain.state().members().get(number).filter(|member| member.role != MemberRole::Voter)?;
        if rules::may_promote(self.has_caught_up(NodeId(number)), is_ready(NodeId(number))) {
            return None;
        }
        let message = format!("{} was not promoted, because it is down, cut off or behind", member.name);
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
        self.quorum_refusal(change, |id| self.peers.is_reachable(id, &self.cx))
    }

    /// Refuses a change of the voters unless a quorum of the resulting ones is ready to commit it, and a quorum of the
    /// current ones to sign it.
    pub(crate) fn quorum_refusal(&self, change: &MemberChange, is_ready: impl Fn(NodeId) -> bool) -> Option<ApiError> {
        // The previous change's signature may commit first, and the ledger would then accept this one.
        let before = self.chain.state().members();
        let signed = before.with(&MemberChange::Signed { note: String::new() });
        let after = signed.as_ref().unwrap_or(before).with(change).ok().filter(|after| after.unsigned().is_some())?;
        let absent = |members: &Members| {
            let absent = members.voters().filter(|(number, _)| !is_ready(NodeId(*number)));
            Vec::from_iter(absent.map(|(_, member)| format!("{} is down, cut off or behind", member.name)))
        };
        let refused = |what: &str, causes: Vec<String>| {
            let message = format!("{what}, but {}", causes.join(", and "));
            Some(ApiError::new(FailKind::Refused, "no_majority_left", message))
        };
        let causes = absent(&after);
        if 2 * causes.len() >= after.voters().count() {
            return refused("the cluster would stall: it needs a quorum of the resulting voters", causes);
        }
        let mut causes = absent(before);
        let keyless = before.get(self.cx.id().0).filter(|own| !self.cx.has_key(&own.key));
        causes.extend(keyless.map(|own| format!("{} does not hold its listed key", own.name)));
        if rules::is_signable(before.voters().count(), causes.len()) {
            return None;
        }
        refused("the change would stay unsigned: a quorum of the current voters must sign it", causes)
    }
}
