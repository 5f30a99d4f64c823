//! How the members change.
//!
//! Operators ask for changes; they are requests in blocks like all others. What depends on how things stand at this moment
//! (is a member running, will there be a majority?) is no matter for the chain: the leader looks at it before it takes such a
//! request. For a rekey, see also [`super::rekey`].
//!
//! Two changes a leader makes by itself, one after the other:
//!
//! - It puts onto the chain that the old voters have signed a change of the voters. Until then these don't change again.
//! - It gives a vote to a new member that has caught up.

use raftbank_api::{ApiError, FailKind, Finding};
use raftbank_consensus::{self as consensus, NodeId};
use raftbank_ledger::{Author, MemberChange, MemberRole, Members, Metadata, Operation, Request, RequestId};

use super::Node;
use super::calls::{CallId, Origin};
use super::kind::{Asked, Kind};
use super::peers::Peer;

/// A new member that lacks no more records than this has caught up: under load there are always some on their way.
const BEHIND_MAX: u64 = 16;
/// How long such a request of the leader's own may take.
const TIMEOUT_MS: u32 = 10_000;

/// The same list for consensus. Who has left gets all records until the change is signed: its signature may be needed.
pub fn roster(members: &Members) -> consensus::Members {
    let before = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
    let left = before.into_iter().map(|(number, _)| number).filter(|number| members.get(*number).is_none());
    let (mut voters, mut learners) = (Vec::new(), left.map(NodeId).collect::<Vec<_>>());
    for (number, member) in members.iter() {
        if member.role == MemberRole::Voter { &mut voters } else { &mut learners }.push(NodeId(number));
    }
    learners.sort_unstable();
    consensus::Members { voters, learners }
}

/// A member lacks little of what this leader has.
pub(super) fn is_close(peer: &consensus::PeerStatus, leader: &consensus::Status) -> bool {
    // One that has never come holds no record, and may be close all the same if there are few.
    peer.matched > 0 && peer.matched + BEHIND_MAX >= leader.last_index
}

impl Node {
    /// The applied state has other members than before.
    pub(super) fn members_changed(&mut self) {
        let members = self.chain.state().members();
        let is_new = !self.cx.members().iter().eq(members.iter());
        self.cx.set_members(members, self.chain.members_ahead());
        self.peers.members_changed(&self.cx);
        if !is_new {
            return;
        }
        let name = |(_, member): (_, &raftbank_ledger::Member)| match member.role {
            MemberRole::Voter => member.name.to_string(),
            MemberRole::Joining | MemberRole::Learner => format!("{} (learner)", member.name),
        };
        let names: Vec<String> = members.iter().map(name).collect();
        self.cx.info(format!("the members are now {}", names.join(", ")));
    }

    /// This node leads: does what it does about the members by itself.
    pub(super) fn tend_members(&mut self) {
        if !self.office.proposes() || self.calls.is_known(&Origin::Own) {
            return;
        }
        let members = self.chain.state().members();
        let change = match members.unsigned() {
            Some(height) => {
                self.heads.change_signed(height).map(|signed| MemberChange::Signed { note: signed.to_string() })
            }
            None => self.caught_up(),
        };
        let Some(change) = change else { return };
        // Nobody else has used this id: the seed is random.
        let id = format!("members-{:016x}-{}", self.cx.config().seed, self.chain.height());
        let id = RequestId::parse(&id).expect("letters, digits and hyphens");
        let by = Author::parse(self.cx.config().name.as_str()).ok();
        let request =
            Request { id, by, date: None, metadata: Metadata::default(), operation: Operation::Member(change) };
        let kind = Kind::Write { request, force: false };
        let asked = Asked { kind, bytes: 0, local: false, balances: false, timeout_ms: TIMEOUT_MS };
        let call = self.calls.add(asked, Origin::Own, self.chain.height(), &self.cx);
        self.route(call);
    }

    /// The vote of a new member that has caught up.
    fn caught_up(&self) -> Option<MemberChange> {
        let engine = self.engine.status();
        let has_caught_up =
            |id: NodeId| engine.peers.iter().any(|peer| peer.id == id && peer.active && is_close(peer, &engine));
        let mut joining = self.chain.state().members().iter().filter(|(_, member)| member.role == MemberRole::Joining);
        let (number, _) = joining.find(|(number, _)| has_caught_up(NodeId(*number)))?;
        let change = MemberChange::Promote { number };
        self.loses_majority(&change).is_none().then_some(change)
    }

    /// Why this leader does not take an operator's change of the members as things stand.
    pub(super) fn objection(&self, call: CallId) -> Option<ApiError> {
        let Kind::Write { request, force: false } = &self.calls.get(call)?.kind else { return None };
        let Operation::Member(change) = &request.operation else { return None };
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
        let message = self.loses_majority(change)?;
        Some(ApiError::new(FailKind::Refused, "no_majority_left", message))
    }

    /// After this change, too few of the voters would be reachable.
    pub(super) fn loses_majority(&self, change: &MemberChange) -> Option<String> {
        // The signature of the change before may reach the chain first, and then the ledger would accept this one.
        let members = self.chain.state().members();
        let signed = members.with(&MemberChange::Signed { note: String::new() });
        let members = signed.as_ref().unwrap_or(members).with(change).ok()?;
        let voters = members.voters().count();
        let is_reachable = |number: u16| self.peers.is_reachable(NodeId(number), &self.cx);
        let here = members.voters().filter(|(number, _)| is_reachable(*number)).count();
        (2 * here <= voters).then(|| {
            format!(
                "the cluster would stall: only {here} of the resulting {voters} voters are reachable. Start the \
                 others first"
            )
        })
    }

    /// The member list names a key for this node that its key file lacked at the start.
    pub(super) fn lacks_listed_key(&self) -> Option<Finding> {
        let member = self.cx.members().get(self.cx.id().0).filter(|member| !self.cx.holds(&member.key))?;
        let message = format!("this node cannot sign or connect: it does not hold its listed key, {}", member.key);
        let remedy = format!(
            "put that key into its key file and restart it. If the key is lost, register the one that raftbankd --key \
             prints with bankctl member rekey {} KEY (membership.md, Replace a lost key)",
            member.name
        );
        Some(Finding::problem("cluster.key", message, remedy))
    }

    /// The previous voters have not signed the last change of the voters.
    pub(super) fn unsigned_change(&self) -> Option<Finding> {
        let members = self.chain.state().members();
        let height = members.unsigned()?;
        // A node that is removed, cut off or catching up would not have heard of the signature.
        let is_ahead = |(_, peer): (NodeId, &Peer)| peer.height > self.chain.height();
        let is_behind = self.peers.reachable(&self.cx).any(is_ahead);
        if is_behind || !self.has_leader() || self.cx.members().get(self.cx.id().0).is_none() {
            return None;
        }
        let before = members.voters_before(height);
        let may_be_missing = before.iter().filter(|(number, old)| match NodeId(*number) {
            id if id == self.cx.id() => !self.cx.holds(&old.key),
            id => !self.peers.is_reachable(id, &self.cx) || members.get(*number).is_some_and(|new| new.key != old.key),
        });
        let missing: Vec<String> =
            may_be_missing.map(|(_, old)| format!("{} with key {}", old.name, old.key)).collect();
        let missing = if missing.is_empty() { "the previous voters".to_owned() } else { missing.join(" or ") };
        let message = format!(
            "the membership change in block {height} is not signed by a quorum of the previous voters, so backups and \
             further changes of the voters fail"
        );
        let remedy = format!(
            "start {missing}; a key file may hold several keys, one per line. If that is impossible, stop the nodes \
             and run raftbankd --refound on one of them (membership.md, Repair an unsigned change)"
        );
        Some(Finding::problem("cluster.unsigned", message, remedy))
    }
}
